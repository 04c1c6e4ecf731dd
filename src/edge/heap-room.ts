import type { NodeIndex } from '../ids/node-index.ts'
import { SeldomLines } from '../limits.ts'
import type { Cancel, Clock, Counter, Gauge, Heap, Logger, Metrics, Timers } from '../ports.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { HeapMessage, Post } from '../wire/topic-messages.ts'

/** From this share of the heap on, users are closed. Here V8 begins to count collections that free little, and it ends a process for them. */
const fullShare = 0.8
/** From each share of the heap on, a user may come to hold so many topics. */
const steps = [
  { share: 0.85, mayTake: 0 },
  { share: fullShare, mayTake: 50 },
  { share: 0.7, mayTake: 250 },
  { share: 0.6, mayTake: 1_000 },
] as const
/** While the heap stays full, users with more topics are closed: those with most first. */
const keptTopics = [Infinity, 1_000, 200, 50, 10] as const
/** What they held takes so long to go. Then the next are closed, ms. */
export const closeEveryMs = 3_000
/** A node whose heap is tight says so again and again, ms. The others believe it for `believedMs`. */
const tellEveryMs = 1_000
export const believedMs = 5_000
/** A tight heap is measured for at most one part in so many of the time. A full one is measured each second. */
const measuredPart = 20
/** What was admitted counts by its estimate until the next measurement, but only so long: it may have gone again, ms. */
const unmeasuredMs = 1_000

const cure =
  'give the nodes a larger heap (NODE_OPTIONS=--max-old-space-size=MEGABYTES) or add nodes; if strangers fill it, close sign-up'

/** Topics of one user. */
interface Allowance {
  readonly mayTake: number
  readonly mayKeep: number
}
const any: Allowance = { mayTake: Infinity, mayKeep: Infinity }

export interface HeapRoomDeps {
  /** Missing: there is always room here. */
  readonly heap?: Heap
  readonly post: Post
  /** The other members. */
  nodes(): Iterable<NodeIndex>
  /** True if this node owns a partition. Then the sessions of all nodes take memory here. */
  isOwner(): boolean
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

/**
 * The last bound on memory (P10): the fuller the heap of this node or of any owner is, the fewer topics may a user hold here.
 * Other bounds count one kind of thing, or one user. This one goes by what is measured (decisions/0028-a-full-heap-refuses.md).
 */
export class HeapRoom {
  readonly #deps: HeapRoomDeps
  readonly #others = new Map<NodeIndex, Allowance & { readonly until: number }>()
  readonly #closers: ((mayKeep: number) => number)[] = []
  readonly #lines: SeldomLines
  readonly #refused: Counter
  readonly #closed: Counter
  readonly #gauge: Gauge
  readonly #watching: Cancel | undefined
  #own = any
  #mayTake = Infinity
  /** The latest measurement. */
  #share = 0
  /** What was admitted since. */
  #unmeasured = { share: 0, until: 0 }
  /** The place in `keptTopics`, and since when, monotonic ms. -1: the heap is not full. */
  #round = -1
  #roundAt = -Infinity
  /** When a heap that is only tight is measured next, monotonic ms. Infinity: a measurement is under way. */
  #measureAt = 0
  #looking: Cancel | null = null

  constructor(deps: HeapRoomDeps) {
    const { metrics } = deps
    this.#deps = deps
    this.#lines = new SeldomLines(deps.clock)
    this.#gauge = metrics.gauge(
      'heap_tight',
      '1 while users may hold fewer topics, because the heap of this node is nearly full. Give it a larger one, or add nodes',
    )
    this.#refused = metrics.counter(
      'heap_refusals_total',
      'Topics that users did not get, because the heap of this node or of an owner is nearly full',
    )
    this.#closed = metrics.counter(
      'heap_closed_users_total',
      'Users with many topics who were closed with 1013, because the heap of this node or of an owner stayed full',
    )
    this.#watching = deps.heap?.watch((share) => this.#measured(share))
  }

  /** False: the heap of this node has no room for a new session. */
  get takesClients(): boolean {
    return this.#own.mayTake > 0
  }

  /**
   * Whether a user may come to hold so many topics. `bytes`: what that takes at once. Many long lists can come in one turn,
   * and no measurement lies between them.
   */
  admits(topics: number, bytes = 0): boolean {
    const now = this.#deps.clock.monotonic()
    if (now >= this.#unmeasured.until) this.#unmeasured = { share: 0, until: now + unmeasuredMs }
    const mayTake = stepOf(this.#share + this.#unmeasured.share)?.mayTake ?? Infinity
    if (topics > Math.min(mayTake, this.#mayTake)) {
      this.#refused.add()
      return false
    }
    this.#unmeasured.share += bytes / (this.#deps.heap?.limitBytes ?? Infinity)
    return true
  }

  /** `close` closes the users who hold more than `mayKeep` topics, and returns how many they were. */
  whenFull(close: (mayKeep: number) => number): void {
    this.#closers.push(close)
  }

  heard(from: NodeIndex, [, mayTake, mayKeep]: HeapMessage): void {
    this.#others.set(from, { mayTake, mayKeep, until: this.#deps.clock.monotonic() + believedMs })
    this.#apply()
  }

  close(): void {
    this.#watching?.()
    this.#looking?.()
  }

  /** One measurement is enough to refuse. It takes two to let go, and two to close anybody. */
  #measured(share: number): void {
    const now = this.#deps.clock.monotonic()
    const higher = Math.max(share, this.#share)
    this.#share = share
    this.#unmeasured.share = 0
    if (share < fullShare) this.#round = -1
    else if (this.#round < 0 || now - this.#roundAt >= closeEveryMs) {
      this.#round = Math.min(this.#round + 1, keptTopics.length - 1)
      this.#roundAt = now
    }
    const mayKeep = keptTopics[this.#round] ?? Infinity
    const step = stepOf(higher)
    if (step === undefined && this.#own === any) return
    this.#own = step === undefined ? any : { mayTake: Math.min(step.mayTake, mayKeep), mayKeep }
    this.#gauge.set(step === undefined ? 0 : 1)
    if (step !== undefined && this.#lines.isDue(step)) {
      const fields = { percent: Math.round(100 * higher), topicsPerUser: step.mayTake, cure }
      this.#deps.logger.warn(fields, 'the heap is nearly full, so users may hold fewer topics')
    }
    this.#tell()
    this.#apply()
  }

  #tell(): void {
    if (!this.#deps.isOwner()) return
    const message: HeapMessage = [topicKinds.heap, this.#own.mayTake, this.#own.mayKeep]
    for (const node of this.#deps.nodes()) this.#deps.post(node, message)
  }

  #apply(): void {
    const all = [this.#own, ...this.#others.values()]
    this.#mayTake = Math.min(...all.map(({ mayTake }) => mayTake))
    if (this.#mayTake < Infinity)
      this.#looking ??= this.#deps.timers.every(tellEveryMs, () => this.#look())
    else {
      this.#looking?.()
      this.#looking = null
    }
    const mayKeep = Math.min(...all.map((it) => it.mayKeep))
    if (mayKeep === Infinity) return
    const users = this.#closers.reduce((sum, close) => sum + close(mayKeep), 0)
    this.#closed.add(users)
    if (users > 0 && this.#lines.isDue(mayKeep)) {
      const fields = { users, topicsPerUser: mayKeep, cure }
      this.#deps.logger.warn(fields, 'a heap stays full, so users with more topics were closed')
    }
  }

  #look(): void {
    const now = this.#deps.clock.monotonic()
    for (const [node, { until }] of this.#others) if (until <= now) this.#others.delete(node)
    if (this.#own !== any) {
      this.#tell()
      this.#measureIfDue(now)
    }
    this.#apply()
  }

  /** A node that refuses makes little garbage. V8 would not collect, and nobody would learn that there is room again. */
  #measureIfDue(now: number): void {
    const isUrgent = this.#own.mayTake <= steps[1].mayTake
    if (this.#measureAt === Infinity || (now < this.#measureAt && !isUrgent)) return
    this.#measureAt = Infinity
    this.#deps.heap?.measure(() => {
      this.#measureAt = now + measuredPart * (this.#deps.clock.monotonic() - now)
    })
  }
}

function stepOf(share: number): (typeof steps)[number] | undefined {
  return steps.find((step) => share >= step.share)
}
