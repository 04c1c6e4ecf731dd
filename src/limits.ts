import type { Clock, Gauge, Timers } from './ports.ts'

/**
 * Bounds that more than one room needs, each with its unit, its reason and what happens above it. A
 * bound of one room stands at the top of the file that applies it.
 */
export const limits = {
  /**
   * Every client request is answered within this time, ms. The stock SDKs give up after 5,000.
   * Above: ctrl 503 or 504.
   */
  requestDeadlineMs: 4_000,
  /**
   * How long a request waits in a line at its owner, ms. Above: 503 queue-full. While more come than are served, each waits
   * about that long. So it must leave time for the work and the ways, or every answer would come just too late.
   */
  maxWaitAtOwnerMs: 3_000,
  /** How far a time may be ahead of a node's clock, ms. Above: a wrong clock has made it, and it does not count. */
  maxClockAheadMs: 5_000,
  /**
   * Requests of one session that have no answer yet. Above: the node stops reading its socket until
   * answers leave.
   */
  maxOutstandingPerSession: 256,
  /** Messages in one page of history. A larger `limit` is cut to this. */
  maxHistoryPage: 100,
  /** Messages that one step of a search looks through. A search takes many steps. */
  searchedMessages: 1_000,
  /** Bytes of history that are fetched at a time; at least one message. */
  historyPageBytes: 256 * 1024,
  /** Rows in one list (subscriptions, reactions, search). Above: the list is cut. */
  maxListRows: 1_024,
  /**
   * Bytes of one partition that are evaluated and not committed. Above: 503 queue-full, and nothing
   * was done.
   */
  maxUncommittedBytes: 16 * 1024 * 1024,
  /** Bytes of effects in one Raft entry, encoded. A batch that has grown past this is closed. */
  maxBatchBytes: 512 * 1024,
  /**
   * Largest Raft entry, bytes. The changes of one evaluation cannot be split. This is less than a
   * link can carry (wire/peer-frames.ts), or Raft would send such an entry for ever. Above: the
   * request is refused with 413, and nothing was done.
   */
  maxEntryBytes: 30 * 1024 * 1024,
  /** Bytes of outbox messages that travel together; at least one message. */
  maxDeliveryBytes: 512 * 1024,
} as const

/**
 * A copy of a text, or of another value that JSON can carry. In V8 a part that was cut from a text keeps all of it in memory, and
 * msgpackr cuts short texts from one of up to 6 kB. So copy what is kept for long: bounds count it as short, and the rest may be a password.
 */
export function ownJson<T extends object | string | number | boolean | null>(value: T): T {
  return JSON.parse(JSON.stringify(value)) as T
}

/** Memory that many objects of a node use together, up to one bound. Each adds what it takes and gives back. */
export class MemoryShare {
  readonly maxBytes: number
  readonly #gauge: Gauge
  #bytes = 0

  constructor(maxBytes: number, gauge: Gauge) {
    this.maxBytes = maxBytes
    this.#gauge = gauge
  }

  get bytes(): number {
    return this.#bytes
  }

  get freeBytes(): number {
    return this.maxBytes - this.#bytes
  }

  get isFull(): boolean {
    return this.#bytes >= this.maxBytes
  }

  /** Each may have as much as stays free. True: one may take `more` bytes, and so have `inAll`. */
  allows(more: number, inAll: number): boolean {
    return inAll <= this.freeBytes - more
  }

  add(bytes: number): void {
    this.#bytes += bytes
    this.#gauge.set(this.#bytes)
  }
}

/** Counts what is taken of something, by who has it (an address, a user): places, bytes or calls. */
export class Shares {
  readonly #taken = new Map<string, { count: number }>()
  readonly #keptUpTo: number
  #all = 0

  /**
   * Up to `keptUpTo` owners stay in the table when they have nothing. That is for shares that come and go with each request: a Map
   * that is always added to and deleted from makes its table anew again and again.
   */
  constructor(keptUpTo = 0) {
    this.#keptUpTo = keptUpTo
  }

  /** How many owners the table has. */
  get size(): number {
    return this.#taken.size
  }

  take(who: string, count = 1): void {
    const share = this.#taken.get(who)
    if (share === undefined) this.#taken.set(who, { count })
    else share.count += count
    this.#all += count
  }

  leave(who: string, count = 1): void {
    const share = this.#taken.get(who)
    if (share === undefined) return
    const left = Math.min(count, share.count)
    this.#all -= left
    share.count -= left
    if (share.count === 0 && this.#taken.size > this.#keptUpTo) this.#taken.delete(who)
  }

  /**
   * Each may have as much as is free (dynamic thresholds, Choudhury and Hahne, 1998). Alone one gets half
   * of all, and others always find some.
   */
  admits(who: string, free: number): boolean {
    return free > 0 && (this.#all <= free || (this.#taken.get(who)?.count ?? 0) <= free)
  }
}

/** Counts how often each item is held, so that what many share is paid for once. True if `item` got its first use, or lost its last. */
export function countUse<Item>(uses: Map<Item, number>, item: Item, more: 1 | -1): boolean {
  const before = uses.get(item) ?? 0
  if (before + more === 0) uses.delete(item)
  else uses.set(item, before + more)
  return before === 0 || before + more === 0
}

/** Ends a task. Further calls do nothing. */
export type EndTask = () => void
type Task = (done: EndTask) => void

/** Tasks that have begun are removed from a line so many at a time. */
const removedAtOnce = 1_024

/** The tasks with one key. The first `begun` of them have begun. */
interface Line {
  readonly tasks: Task[]
  begun: number
}

/**
 * Tasks that take a while, of which only so many run at the same time. Keys, such as users, take turns, so whoever
 * brings many tasks delays only their own. The tasks with one key begin in order.
 */
export class FairQueue<Key> {
  readonly #maxRunning: number
  readonly #gauge: Gauge
  /** In the order of their turns. */
  readonly #lines = new Map<Key, Line>()
  /** It never reaches the end. A new one for each task would step over all that were deleted: thousands, in a crowd. */
  readonly #turns = this.#lines.entries()
  #running = 0
  #waiting = 0
  #isStarting = false

  /** `gauge` gets the number of tasks that wait. */
  constructor(maxRunning: number, gauge: Gauge) {
    this.#maxRunning = maxRunning
    this.#gauge = gauge
  }

  /** True if one more task would wait. */
  get isFull(): boolean {
    return this.#running >= this.#maxRunning
  }

  add(key: Key, task: Task): void {
    const line = this.#lines.get(key)
    if (line === undefined) this.#lines.set(key, { tasks: [task], begun: 0 })
    else line.tasks.push(task)
    this.#waiting++
    this.#next()
  }

  /** Forgets a task that waits. It does nothing if the task has begun. */
  withdraw(key: Key, task: Task): void {
    const line = this.#lines.get(key)
    const at = line?.tasks.indexOf(task, line.begun) ?? -1
    if (line === undefined || at < 0) return
    line.tasks.splice(at, 1)
    if (line.begun === line.tasks.length) this.#lines.delete(key)
    this.#gauge.set(--this.#waiting)
  }

  /** Like `add`, for a task that has ended when its promise has. */
  async run<T>(key: Key, task: () => Promise<T>): Promise<T> {
    const done = await new Promise<() => void>((begin) => this.add(key, begin))
    try {
      return await task()
    } finally {
      done()
    }
  }

  #next(): void {
    if (this.#isStarting) return // a task has ended at once, and the loop goes on with the next
    this.#isStarting = true
    while (this.#running < this.#maxRunning && this.#waiting > 0) this.#startNext()
    this.#isStarting = false
    this.#gauge.set(this.#waiting)
  }

  /** A task that ends at once does not use up the turn. Otherwise a key with many stale tasks would never get to the others. */
  #startNext(): void {
    const [key, line] = this.#turns.next().value as [Key, Line]
    const running = this.#running
    do this.#startFirst(key, line)
    while (this.#running === running && this.#lines.get(key) === line)
  }

  #startFirst(key: Key, line: Line): void {
    const task = line.tasks[line.begun++] as Task
    this.#lines.delete(key)
    if (line.begun < line.tasks.length) this.#lines.set(key, line)
    if (line.begun === removedAtOnce) line.tasks.splice(0, removedAtOnce)
    line.begun %= removedAtOnce
    this.#waiting--
    this.#start(task)
  }

  #start(task: Task): void {
    let isDone = false
    this.#running++
    task(() => {
      if (isDone) return
      isDone = true
      this.#running--
      this.#next()
    })
  }
}

/** Work of one kind that a node does in one go, ms. Above: the rest waits until its sockets and timers have had their turn. */
export const sliceMs = 30
/** Less work than this needs no timer, ms. It counts for the next slice. */
const littleMs = 3

/**
 * Keeps many short steps from becoming one long step. A session may send 256 requests at once, and its user pays only when they
 * are answered. Whoever does such steps looks at `isOver` before each, and calls `spent` afterwards.
 */
export class TimeSlice {
  readonly #clock: Clock
  readonly #timers: Timers
  /** In the order of their turns. */
  readonly #waiting = new Set<() => void>()
  #spentMs = 0
  #isPlanned = false

  constructor({ clock, timers }: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = clock
    this.#timers = timers
  }

  get isOver(): boolean {
    return this.#spentMs >= sliceMs
  }

  /** A step has ended. `began`: monotonic ms. Returns the time now. */
  spent(began: number): number {
    const now = this.#clock.monotonic()
    this.#spentMs += now - began
    if (this.#spentMs >= littleMs) this.#plan()
    return now
  }

  /** Calls `goOn` once in a later slice, behind those who wait already. */
  later(goOn: () => void): void {
    this.#waiting.add(goOn)
    this.#plan()
  }

  #plan(): void {
    if (this.#isPlanned) return
    this.#isPlanned = true
    this.#timers.after(1, () => this.#next()) // `soon` may run in this same turn
  }

  #next(): void {
    this.#isPlanned = false
    this.#spentMs = 0
    for (const goOn of this.#waiting) {
      if (this.isOver) return
      this.#waiting.delete(goOn)
      goOn()
    }
  }
}

/**
 * Calls `take` for each item, for at most so many at the same time. Rejects with the first failure, once nothing is under way
 * any more. `ended` tells the others of it.
 */
export async function someAtOnce<T>(
  most: number,
  items: readonly T[],
  take: (item: T, ended: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const end = new AbortController()
  let next = 0
  const worker = async (): Promise<void> => {
    try {
      while (next < items.length && !end.signal.aborted) await take(items[next++] as T, end.signal)
    } catch (error) {
      end.abort(error)
    }
  }
  await Promise.all(Array.from({ length: Math.min(most, items.length) }, worker))
  end.signal.throwIfAborted()
}

/** How often `waitWhile` looks, ms. */
const lookMs = 10

/** For a node that stops: resolves when `holds` is false, or after `withinMs`. */
export async function waitWhile(
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  holds: () => boolean,
  withinMs: number,
): Promise<void> {
  const until = clock.monotonic() + withinMs
  while (holds() && clock.monotonic() < until)
    await new Promise<void>((resolve) => timers.after(lookMs, resolve))
}

/** Pauses that a node which stops cuts short. */
export class Pauses {
  readonly #timers: Timers
  readonly #open = new Set<() => void>()
  #areOver = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  get areOver(): boolean {
    return this.#areOver
  }

  /** Calls `goOn` after `ms`, or when all pauses are over. */
  after(ms: number, goOn: () => void): void {
    if (this.#areOver) return goOn()
    const end = (): void => {
      cancel()
      this.#open.delete(end)
      goOn()
    }
    const cancel = this.#timers.after(ms, end)
    this.#open.add(end)
  }

  endAll(): void {
    this.#areOver = true
    for (const end of this.#open) end()
  }
}

/** Anybody can cause failures. This keeps them from filling the log. */
export class SeldomLines {
  readonly #loggedAt = new Map<unknown, number>()
  readonly #clock: Clock
  readonly #everyMs: number

  /** The log tells of one kind of failure at most once in `everyMs`. */
  constructor(clock: Clock, everyMs = 60_000) {
    this.#clock = clock
    this.#everyMs = everyMs
  }

  /** True: write the line now. Each `kind` is remembered for ever, so it must be nothing that a client has written. */
  isDue(kind: unknown): boolean {
    const now = this.#clock.monotonic()
    if (now - (this.#loggedAt.get(kind) ?? -Infinity) < this.#everyMs) return false
    this.#loggedAt.set(kind, now)
    return true
  }
}

/**
 * One block of the pool from which Node cuts small buffers, bytes. Each of them keeps its whole block in memory, which no bound
 * counts. Node's own 64 KiB would let a few small frames that wait for a slow client keep eight times as much.
 */
export const poolBytes = 8 * 1024
