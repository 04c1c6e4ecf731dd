import type { Json } from '../chat/command.ts'
import { jsonSize } from '../chat/json-memory.ts'
import { FairQueue, limits } from '../limits.ts'
import type { Clock, Metrics, Timers } from '../ports.ts'
import type { Calls } from './calls.ts'
import type { Distance } from './distance.ts'
import { FairPlaces } from './fair-places.ts'
import type { KeptPages } from './kept-pages.ts'
import { lruCache } from './lru-cache.ts'
import type { WorkDebts } from './work-debts.ts'

/** Rows of one list that are asked for at the same time: at first and of near nodes, and at most. */
const rowsAtOnce = 16
const maxRowsAtOnce = 128
/** Rows of all lists that are under way. Nobody knows their size before they come. Above: they wait, and users take turns. */
export const maxRowsUnderWay = 512
/** A row keeps its place for so long, ms. Otherwise an owner that hangs would stop all lists. */
const placeMs = 2_000
/** A row that takes more memory is large, bytes. */
export const largeRowBytes = 64 * 1024
/** After a large row the lists of its user fetch single rows, until so many were small. */
const smallInARow = 16
/** Single rows that are under way, besides the others: of all users, and of one. Above: they wait, and users take turns. */
export const maxSingleRows = 8
const singlesOfUser = 2
/** Users of whom that is remembered. Above: the one not seen for longest begins anew. */
const maxRemembered = 16_384

/** What a list shows of one item. Undefined if an owner did not answer in time. `until`: the deadline, if it is not a new one. */
type Fetch<Item> = (item: Item, until?: number) => Promise<readonly Json[] | undefined>
/** `dropped`: it was not asked for, or had no room to wait for the others. */
type Fetched = readonly Json[] | 'dropped' | undefined

interface ListRowsDeps {
  readonly calls: Pick<Calls, 'lacksOwner'>
  readonly distance: Distance
  readonly pages: KeptPages
  readonly debts: Pick<WorkDebts, 'paid'>
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
}

/** Approximate bytes in memory. */
export function weightOf(value: Json): number {
  const { chars, extraBytes } = jsonSize(value)
  return chars + extraBytes
}

/**
 * Fetches the rows of all lists that hold cards: members, chats, hits of searches. Most rows are small, but each may take
 * megabytes. So only so many are under way on a node, and who gets large ones gets them one by one, and pays in between (P10).
 */
export class ListRows {
  readonly #deps: ListRowsDeps
  readonly #underWay: FairQueue<string>
  readonly #singles: FairQueue<string>
  readonly #singlesOfUsers = new FairPlaces({ inAll: Infinity, forOne: singlesOfUser })
  /** Users who get single rows, each with the number of small ones that are still needed. */
  readonly #singly = lruCache<string, number>(maxRemembered)

  constructor(deps: ListRowsDeps) {
    this.#deps = deps
    const gauge = (name: string, rows: string) =>
      deps.metrics.gauge(name, `${rows} that wait until they may be fetched`)
    const usual = gauge('list_rows_waiting', 'Rows of lists and searches')
    const single = gauge('list_single_rows_waiting', 'Rows for users who have just got large ones')
    this.#underWay = new FairQueue(maxRowsUnderWay, usual)
    this.#singles = new FairQueue(maxSingleRows, single)
  }

  /**
   * Gives the rows of the items in order, a few at a time. Take them out of their array, or they stay in memory until the next
   * step. Undefined: some did not come, and the next step asks again. `until`: the deadline for the first ones, monotonic ms.
   */
  async *inSteps<Item>(
    payer: string,
    items: readonly Item[],
    fetch: Fetch<Item>,
    until?: number,
  ): AsyncGenerator<Json[] | undefined, void> {
    const batches = this.#deps.distance.batches(rowsAtOnce, maxRowsAtOnce)
    for (let at = 0, isFirst = true; at < items.length; isFirst = false) {
      const some = items.slice(at, at + batches.size)
      const rows: Json[] = []
      let count = await batches.run(() =>
        this.#together(payer, some, fetch, rows, isFirst ? until : undefined),
      )
      if (count === 0) {
        if (isFirst) yield [] // a list of chats gives up its turn, for this may take long
        count = await this.#alone(payer, some[0] as Item, fetch, rows)
      }
      at += count ?? 0
      yield count === undefined ? undefined : rows
    }
  }

  /** Adds the rows of the first items to `rows`, and returns how many items those were. */
  async #together<Item>(
    payer: string,
    items: readonly Item[],
    fetch: Fetch<Item>,
    rows: Json[],
    until: number | undefined,
  ): Promise<number | undefined> {
    if (this.#singly.has(payer)) return 0
    const giveBacks: (() => void)[] = []
    const fetchAndKeep = async (item: Item, hasWaited: boolean): Promise<Fetched> => {
      if (this.#singly.has(payer)) return 'dropped'
      if (until !== undefined && this.#deps.clock.monotonic() >= until) return undefined
      // With the little time that is left a row would come late: nobody would be charged, and its place would be free too early.
      const found = await fetch(item, hasWaited ? undefined : until)
      const bytes = this.#largeBytes(payer, found)
      if (bytes === 0) return found
      const giveBack = this.#deps.pages.keep(payer, bytes)
      if (giveBack === null) return 'dropped'
      giveBacks.push(giveBack)
      return found
    }
    const asked = items.map((item) => {
      const mustWait = this.#underWay.isFull && !this.#deps.calls.lacksOwner
      return this.#inPlace(this.#underWay, payer, () => fetchAndKeep(item, mustWait))
    })
    const results = await Promise.allSettled(asked)
    for (const giveBack of giveBacks) giveBack()
    for (const [count, result] of results.entries()) {
      if (result.status === 'rejected') throw result.reason
      if (result.value === undefined) return undefined
      if (result.value === 'dropped') return count
      rows.push(...result.value)
    }
    return items.length
  }

  /** The same for one item, whose rows need not wait for others. */
  async #alone<Item>(
    payer: string,
    item: Item,
    fetch: Fetch<Item>,
    rows: Json[],
  ): Promise<1 | undefined> {
    const { debts, timers } = this.#deps
    if (!(await this.#singlesOfUsers.enterWithin(payer, limits.requestDeadlineMs, timers)))
      return undefined
    try {
      await debts.paid(payer)
      const found = await this.#inPlace(this.#singles, payer, () => fetch(item))
      if (found === undefined) return undefined
      if (this.#largeBytes(payer, found) === 0) this.#wasSmall(payer)
      rows.push(...found)
      return 1
    } finally {
      this.#singlesOfUsers.leave(payer)
    }
  }

  /** While a partition has no owner, any row may wait for that, and so takes no place. */
  #inPlace<T>(queue: FairQueue<string>, payer: string, task: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) =>
      queue.add(payer, (leave) => {
        const cancel = this.#deps.timers.after(placeMs, leave)
        void task().then(resolve, reject).then(cancel).then(leave)
        if (this.#deps.calls.lacksOwner) leave()
      }),
    )
  }

  /** 0 for small rows. Large ones were charged as they came (answer-work.ts, member-rows.ts), so it costs their user if they are dropped. */
  #largeBytes(payer: string, found: readonly Json[] | undefined): number {
    const bytes = found === undefined ? 0 : weightOf(found as Json)
    if (bytes <= largeRowBytes) return 0
    this.#singly.set(payer, smallInARow)
    return bytes
  }

  #wasSmall(payer: string): void {
    const needed = (this.#singly.get(payer) ?? 0) - 1
    if (needed > 0) this.#singly.set(payer, needed)
    else this.#singly.delete(payer)
  }
}
