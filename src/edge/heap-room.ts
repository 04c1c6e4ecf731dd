import type { NodeIndex } from '../ids/node-index.ts'
import { SeldomLines } from '../limits.ts'
import type { Cancel, Clock, Counter, Gauge, Heap, Logger, Metrics, Timers } from '../ports.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { HeapMessage, Post } from '../wire/topic-messages.ts'

/** Who holds no more topics is never closed for a full heap, and is refused one only at the brim. */
export const ordinaryTopics = 100
/** Who holds more is closed first. */
const manyTopics = 1_000
/** Shares of the heap. It is full from the first on, until it is below the second. From the third on the node takes no new client. */
const [fullShare, roomyShare, shutShare] = [0.8, 0.75, 0.85]
/** From this share on, until the heap is below `shutShare`, it is full to the brim: nobody but root attaches to anything. */
const brimShare = 0.9
/** Only while open topics take this share of the heap. Else refusing them frees too little, and a leak would lock all users out. */
const openShare = 0.2
/** What an open topic takes on a node, and each session or watcher there, bytes. */
export const [topicBytes, listenerBytes] = [900, 400]
/** Below the brim, what has not helped after so long will not help. Then the node works as if it had room, and V8 ends it if it has none, ms. */
export const giveUpAfterMs = 60_000
/** Those with many topics are closed when a heap has been full for so long, and the others after twice that, ms. */
export const closeAfterMs = 3_000
/** A node whose heap is full says so again and again, ms. The others believe it for `believedMs`. */
const tellEveryMs = 1_000
export const believedMs = 3_000
/** For `giveUpAfterMs` after that, a long list holds up the next for so long a topic, ms. Those who were closed all come back at once. */
const msPerListedTopic = 2
/** Of its bound, the cache of entities keeps so much in a full heap. It would hold the heap full after all users have gone. */
const cachedShare = 0.5
/** Measuring takes at most one part in so many of the time. V8 ends a process that is full and mostly collects. */
const measuredPart = 3
/** What was admitted counts by its estimate until the next measurement, but only so long: it may have gone again, ms. */
const unmeasuredMs = 1_000

const cure =
  'give the nodes a larger heap (NODE_OPTIONS=--max-old-space-size=MEGABYTES) or add nodes; if strangers fill it, close sign-up'

export interface HeapRoomDeps {
  /** Missing: there is always room here. */
  readonly heap?: Heap
  /** Drops idle entities until they take that share of their bound. */
  shrinkCache?(share: number): void
  readonly post: Post
  /** The other members. */
  nodes(): Iterable<NodeIndex>
  /** How many members may own partitions. */
  dataNodes(): number
  /** True if this node owns a partition. Then the sessions of all nodes take memory here. */
  isOwner(): boolean
  /** What is open on this node, as an edge and as an owner. It visits every topic. */
  open(): { readonly topics: number; readonly listeners: number }
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

/**
 * The last bound on memory (P10): while the heap of this node or of any owner is full, users with many topics give way here,
 * and at the brim all do. But one sick node must not stop the cluster: the brim of another node counts only while most are full.
 * Other bounds count one kind of thing, or one user. This one goes by what is measured (decisions/0028-a-full-heap-refuses.md).
 */
export class HeapRoom {
  readonly #deps: HeapRoomDeps
  readonly #closers: ((mayKeep: number) => number)[] = []
  readonly #lines: SeldomLines
  readonly #refused: Counter
  readonly #closed: Counter
  readonly #gauge: Gauge
  readonly #watching: Cancel | undefined
  /** Until when each other owner is believed to be full. */
  readonly #fullOwners = new Map<NodeIndex, number>()
  /** The latest measurement, and what was admitted since. All times are monotonic ms. */
  #latest = { share: 0, at: 0 }
  #unmeasured = { share: 0, until: 0 }
  /** Null: the heap is below that mark. */
  #fullSince: number | null = null
  #shutSince: number | null = null
  /** Infinity: the heap is full to the brim now. */
  #brimUntil = -Infinity
  #ownerIsFullUntil = -Infinity
  #ownerBrimUntil = -Infinity
  #nextListAt = -Infinity
  /** Infinity: a measurement is under way. */
  #measureAt = 0
  #looking: Cancel | null = null

  constructor(deps: HeapRoomDeps) {
    const { metrics } = deps
    this.#deps = deps
    this.#lines = new SeldomLines(deps.clock)
    this.#gauge = metrics.gauge(
      'heap_full',
      '1 while this node refuses topics or clients, because its heap is full. Give it a larger one, or add nodes',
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

  /** By the latest measurement of this node. */
  get wasFull(): boolean {
    return this.#latest.share >= fullShare
  }

  /** False: the heap of this node has no room for a new session. */
  get takesClients(): boolean {
    return !this.#lasts(this.#shutSince)
  }

  /** Whether a session may attach to anything new. */
  admitsAny(): boolean {
    const now = this.#deps.clock.monotonic()
    const fits = now >= this.#brimUntil && (now >= this.#ownerBrimUntil || !this.#areMostFull())
    if (!fits) this.#refused.add()
    return fits
  }

  /**
   * Whether a user may come to hold so many topics. `bytes`: what that takes at once. Many long lists can come in one turn,
   * and no measurement lies between them.
   */
  admits(topics: number, bytes = 0): boolean {
    const now = this.#deps.clock.monotonic()
    if (now >= this.#unmeasured.until) this.#unmeasured = { share: 0, until: now + unmeasuredMs }
    if (topics > ordinaryTopics) {
      const isPaced = bytes > 0 && now < this.#ownerIsFullUntil + giveUpAfterMs
      if (this.#isFull() || now < this.#ownerIsFullUntil || (isPaced && now < this.#nextListAt)) {
        this.#refused.add()
        return false
      }
      if (isPaced) this.#nextListAt = now + topics * msPerListedTopic
    }
    this.#unmeasured.share += bytes / (this.#deps.heap?.limitBytes ?? Infinity)
    return true
  }

  /** `close` closes the users who hold more than `mayKeep` topics, and returns how many they were. */
  whenFull(close: (mayKeep: number) => number): void {
    this.#closers.push(close)
  }

  heard(from: NodeIndex, [, fullMs, isAtBrim]: HeapMessage): void {
    const until = this.#deps.clock.monotonic() + believedMs
    this.#fullOwners.set(from, until)
    if (isAtBrim === true) {
      this.#ownerBrimUntil = until
      this.#startLooking() // it may have given up, and the others must hear whether it is full too
    }
    if (fullMs >= giveUpAfterMs && !this.#areMostFull()) return
    this.#ownerIsFullUntil = until
    this.#closeHeavy(fullMs)
  }

  close(): void {
    this.#watching?.()
    this.#looking?.()
  }

  #isFull(): boolean {
    if (this.#fullSince !== null) return this.#lasts(this.#fullSince)
    return this.#latest.share + this.#unmeasured.share >= fullShare
  }

  /** True: the death of a full owner would cure nothing, for its topics would come to another. */
  #areMostFull(): boolean {
    const now = this.#deps.clock.monotonic()
    for (const [node, until] of this.#fullOwners) if (now >= until) this.#fullOwners.delete(node)
    const own = this.#fullSince !== null && this.#deps.isOwner() ? 1 : 0
    return this.#fullOwners.size + own > this.#deps.dataNodes() / 2
  }

  /** A step lasts for `giveUpAfterMs` from its beginning, or from when this heap or that of an owner left the brim. */
  #lasts(since: number | null): since is number {
    if (since === null) return false
    const from = Math.max(since, this.#brimUntil, this.#ownerBrimUntil)
    return this.#deps.clock.monotonic() < from + giveUpAfterMs
  }

  #measured(share: number): void {
    const now = this.#deps.clock.monotonic()
    this.#latest = { share, at: now }
    this.#unmeasured.share = 0
    if (share >= fullShare) this.#fullSince ??= now
    else if (share < roomyShare) this.#fullSince = null
    this.#shutSince = share >= shutShare ? (this.#shutSince ?? now) : null
    this.#brimUntil = this.#isAtBrim(share) ? Infinity : Math.min(this.#brimUntil, now)
    if (this.#brimUntil === Infinity)
      this.#warn('open topics fill the heap to the brim, so only root may attach to more')
    this.#startLooking()
  }

  #startLooking(): void {
    if (this.#looking !== null || (!this.#lasts(this.#fullSince) && this.takesClients)) return
    this.#looking = this.#deps.timers.every(tellEveryMs, () => this.#look())
    this.#gauge.set(1)
    this.#warn('the heap is nearly full, so the node refuses what it can')
    this.#look()
  }

  #isAtBrim(share: number): boolean {
    if (share < (this.#brimUntil === Infinity ? shutShare : brimShare)) return false
    const { topics, listeners } = this.#deps.open()
    const bytes = topics * topicBytes + listeners * listenerBytes
    return bytes >= openShare * (this.#deps.heap?.limitBytes ?? Infinity)
  }

  #look(): void {
    if (this.#lasts(this.#fullSince)) {
      // Only a later measurement shows that the heap has stayed full. The first may have counted garbage.
      const fullMs = Math.floor(this.#latest.at - this.#fullSince)
      const news: HeapMessage = [topicKinds.heap, fullMs, this.#brimUntil === Infinity]
      if (this.#deps.isOwner()) for (const node of this.#deps.nodes()) this.#deps.post(node, news)
      this.#closeHeavy(fullMs)
    } else if (this.takesClients) return this.#stopLooking()
    this.#measureIfDue()
  }

  #stopLooking(): void {
    this.#looking?.()
    this.#looking = null
    this.#gauge.set(0)
    if (this.#fullSince !== null)
      this.#warn('refusing has not freed the heap, so the node serves all again, and may end')
  }

  #closeHeavy(fullMs: number): void {
    if (!(fullMs >= closeAfterMs)) return
    const mayKeep = fullMs < 2 * closeAfterMs ? manyTopics : ordinaryTopics
    const users = this.#closers.reduce((sum, close) => sum + close(mayKeep), 0)
    this.#closed.add(users)
    if (users > 0)
      this.#warn('a heap stays full, so users with more topics were closed', { users, mayKeep })
  }

  /** A node that refuses makes little garbage. V8 would not collect, and nobody would learn that there is room again. */
  #measureIfDue(): void {
    const now = this.#deps.clock.monotonic()
    if (now < this.#measureAt) return
    this.#measureAt = Infinity
    this.#deps.shrinkCache?.(cachedShare)
    this.#deps.heap?.measure(() => {
      this.#measureAt = now + measuredPart * (this.#deps.clock.monotonic() - now)
    })
  }

  #warn(says: string, fields: object = { percent: Math.round(100 * this.#latest.share) }): void {
    if (this.#lines.isDue(says)) this.#deps.logger.warn({ ...fields, cure }, says)
  }
}
