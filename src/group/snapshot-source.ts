import { sometimes } from '../assert.ts'
import { asError } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import { SeldomLines } from '../limits.ts'
import type { Clock, Counter, Gauge, Logger, Metrics, Timers } from '../ports.ts'
import type { Index, RaftId, SnapshotMeta } from '../raft/entry.ts'
import type { Message } from '../raft/message.ts'
import { groupRange } from '../store/keys.ts'
import type { Store, StoreSnapshot } from '../store/store.ts'
import { encodeRaft } from '../wire/raft-frames.ts'
import { dataFormat } from '../wire/versions.ts'
import type { Group } from './group.ts'
import type { BulkPort, BulkSink } from '../peer/bulk-port.ts'
import { Pace } from './pace.ts'
import { encodeChunk } from './snapshot-chunk.ts'

/** Rows in one chunk, bytes. A single row may be larger. */
const chunkBytes = 256 * 1024
/**
 * Snapshots that this node sends at a time. Above: later, because Raft asks again. But a node to which none is on its way always
 * gets one: streams to a node whose disk hangs last long.
 */
const maxStreams = 4
/** A snapshot that nobody fetches is dropped after this many ticks. */
const idleTicks = 100
/**
 * A stream is broken off if its receiver takes no chunk for so long, ms. Its view keeps the files that the store merges, and what
 * people delete, so a disk that hangs on one node would fill those of the others.
 */
export const maxStallMs = 300_000
/**
 * For its answer the receiver has `maxStallMs`, and so much more for each MiB that it must put in place, ms. The log keeps all
 * entries behind the snapshot so long. A follower that answers later may need another one.
 */
const installMsPerMiB = 1_000
/** A follower refuses further streams while it hangs. Until one has arrived, Raft hears of each that fails so much later, ms. */
export const afterStallMs = 10_000

/**
 * `unanswered`: all rows were sent. The follower may have been stopped while it put them in place, and then its next start
 * does that. So Raft is told that they have arrived. It asks the follower, and sends another snapshot only if they have not.
 */
type StreamEnd = 'installed' | 'unanswered' | 'broken'

interface Offer {
  readonly index: Index
  readonly view: StoreSnapshot
  /** Streams that still read the view. */
  readers: number
  ticks: number
}

/**
 * Sends snapshots to followers that need entries which the log no longer holds. A snapshot is a
 * view of the store at an index that the machine has applied exactly. It is streamed on a
 * connection of its own.
 */
export class SnapshotSource {
  readonly #store: Store
  readonly #bulk: BulkPort | undefined
  readonly #logger: Logger
  readonly #lines: SeldomLines
  readonly #timers: Timers
  readonly #guard: (task: () => void) => void
  readonly #isExchanging: (id: GroupId) => boolean
  readonly #offers = new Map<Group, Offer>()
  readonly #making = new Set<Group>()
  /** Followers whose stream was broken off for `maxStallMs`, and that have installed none since. */
  readonly #stalled = new Set<RaftId>()
  readonly #pace: Pace
  readonly #meters: {
    readonly sent: Counter
    readonly failed: Counter
    readonly stalled: Counter
    readonly wanted: Counter
    readonly bytes: Counter
    readonly held: Gauge
  }
  /** The streams under way, by the messages at their heads. */
  readonly #streams = new Map<Message, { readonly group: Group; chunks: number }>()

  constructor(deps: {
    store: Store
    bulk?: BulkPort
    logger: Logger
    metrics: Metrics
    clock: Clock
    timers: Timers
    /** For all streams of this node together. */
    bytesPerSecond: number
    guard: (task: () => void) => void
    /**
     * True while the rows of a group are being replaced. A view of them would belong to no index.
     */
    isExchanging: (id: GroupId) => boolean
  }) {
    this.#isExchanging = deps.isExchanging
    this.#pace = new Pace(deps.bytesPerSecond, deps.clock, deps.timers)
    this.#store = deps.store
    this.#bulk = deps.bulk
    this.#logger = deps.logger
    this.#lines = new SeldomLines(deps.clock)
    this.#timers = deps.timers
    this.#guard = deps.guard
    const { metrics } = deps
    this.#meters = {
      sent: metrics.counter(
        'group_snapshots_sent_total',
        'Snapshots that a follower has installed',
      ),
      failed: metrics.counter('group_snapshots_failed_total', 'Snapshots that did not arrive'),
      stalled: metrics.counter(
        'group_snapshots_stalled_total',
        'Snapshots that were broken off because their follower hung',
      ),
      wanted: metrics.counter('group_snapshots_wanted_total', 'Snapshots asked for by a core'),
      bytes: metrics.counter('group_snapshot_sent_bytes_total', 'Bytes of rows sent in snapshots'),
      held: metrics.gauge(
        'group_snapshots_held',
        'Streams of snapshots and files that wait for their rate',
      ),
    }
  }

  /**
   * Raft wants to send a snapshot. If there is no way to send one, the follower stays behind, and a
   * gauge shows it.
   */
  make(group: Group): void {
    this.#meters.wanted.add()
    if (this.#bulk === undefined || this.#making.has(group)) return
    const offer = this.#offers.get(group)
    if (offer !== undefined && offer.index >= group.log.snapshotFrom) return
    sometimes(offer !== undefined, 'group: a snapshot of members of the past was thrown away')
    this.forget(group)
    this.#making.add(group)
    this.#capture(group).then(
      () => this.#making.delete(group),
      (error: unknown) => {
        this.#making.delete(group)
        this.#logger.error({ group: group.id, error: String(error) }, 'no snapshot could be made')
      },
    )
  }

  /** Sends a message of kind `snapshot` at the head of a stream of rows. */
  send(group: Group, m: Message): void {
    const offer = this.#offers.get(group)
    const isHeld = offer !== undefined && offer.index === m.snapshot?.meta.index
    if (!isHeld || !this.#hasRoomFor(m.to)) {
      sometimes(isHeld, 'group: a snapshot waited for others to be sent')
      group.snapshotSent(m.to, false)
      return
    }
    offer.readers++
    const stream = { group, chunks: 0 }
    this.#streams.set(m, stream)
    const moved = (): void => void stream.chunks++
    void this.#stream(group, offer, m, moved).then((end) => this.#sent(group, offer, m, end))
  }

  /** How far the streams of this group that are under way have come, together. */
  chunksSent(group: Group): number {
    const own = [...this.#streams.values()].filter((stream) => stream.group === group)
    return own.reduce((sum, { chunks }) => sum + chunks, 0)
  }

  tick(): void {
    for (const [group, offer] of this.#offers) {
      if (offer.readers === 0 && --offer.ticks <= 0) this.forget(group)
    }
  }

  forget(group: Group): void {
    const offer = this.#offers.get(group)
    if (offer === undefined) return
    this.#offers.delete(group)
    group.log.offerSnapshot(null)
    // The last stream that reads the view closes it.
    if (offer.readers === 0) this.#close(offer)
  }

  close(): void {
    for (const group of this.#offers.keys()) this.forget(group)
    this.#pace.close()
  }

  /**
   * Holds the machine back until the store holds exactly what it was given, and then calls `look`.
   * Null: the group was closed meanwhile, or its rows are being replaced.
   */
  async exactly<T>(group: Group, look: (index: Index) => T): Promise<T | null> {
    const release = group.delivery.hold()
    this.#store.hurry?.()
    try {
      await group.delivery.quiet(group.appliedIndex)
      const isWhole = group.isOpen && !this.#isExchanging(group.id)
      return isWhole ? look(group.appliedIndex) : null
    } finally {
      this.#guard(release)
    }
  }

  #hasRoomFor(node: RaftId): boolean {
    return (
      this.#streams.size < maxStreams || ![...this.#streams.keys()].some(({ to }) => to === node)
    )
  }

  async #capture(group: Group): Promise<void> {
    const isMade = await this.exactly(group, (index) => {
      const { log } = group
      // A change of members waits for the disk before the machine gets it. The next tick asks
      // again.
      if (index < log.snapshotFrom) return false
      const meta: SnapshotMeta = { index, term: log.term(index), conf: log.confAt(index) }
      const view = this.#store.snapshot()
      this.#offers.set(group, { index, view, readers: 0, ticks: idleTicks })
      log.offerSnapshot({ meta, data: Uint8Array.of(dataFormat) })
      return true
    })
    if (isMade === true) this.#guard(() => group.askAgain())
  }

  async #stream(group: Group, offer: Offer, m: Message, moved: () => void): Promise<StreamEnd> {
    let sink: BulkSink | undefined
    let end: StreamEnd = 'broken'
    let bytes = 0
    try {
      try {
        const opened = (this.#bulk as BulkPort).openBulk(m.to, encodeRaft(group.id, m))
        sink = opened
        await offer.view.iterate(groupRange(group.id), chunkBytes, async (pairs) => {
          const chunk = encodeChunk(pairs)
          await this.#pass(chunk.length)
          if (group.isOpen) await this.#within(maxStallMs, m.to, opened.write(chunk))
          bytes += chunk.length
          moved()
          return group.isOpen
        })
      } finally {
        // Not only when the follower answers: it may have to wait for the space to put the rows in place.
        this.#release(group, offer)
      }
      if (group.isOpen) {
        end = 'unanswered'
        const installMs = Math.floor(bytes / 2 ** 20) * installMsPerMiB
        await this.#within(maxStallMs + installMs, m.to, sink.end())
        this.#stalled.delete(m.to)
        return 'installed'
      }
    } catch (error) {
      // A follower that takes in others closes the stream without a reason, and Raft soon tries again.
      const level = this.#lines.isDue(`${m.to} ${asError(error).name}`) ? 'warn' : 'debug'
      this.#logger[level]({ group: group.id, to: m.to, error: String(error) }, 'snapshot not sent')
    }
    sink?.abort()
    if (this.#stalled.has(m.to))
      await new Promise<void>((go) => this.#timers.after(afterStallMs, go))
    return end
  }

  #within(ms: number, to: RaftId, answer: Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = this.#timers.after(ms, () => {
        this.#stalled.add(to)
        this.#meters.stalled.add()
        reject(new Error(`the follower has not gone on for ${ms} ms: check its disk`))
      })
      answer.finally(cancel).then(resolve, reject)
    })
  }

  /** Resolves when `bytes` more may be sent. Copies of files share this rate, because they share the line. */
  async take(bytes: number): Promise<void> {
    const turn = this.#pace.take(bytes)
    this.#meters.held.set(this.#pace.waiting)
    await turn
    this.#meters.held.set(this.#pace.waiting)
  }

  async #pass(bytes: number): Promise<void> {
    await this.take(bytes)
    this.#meters.bytes.add(bytes)
  }

  #sent(group: Group, offer: Offer, m: Message, end: StreamEnd): void {
    const ok = end === 'installed'
    this.#streams.delete(m)
    ;(ok ? this.#meters.sent : this.#meters.failed).add()
    if (ok) this.#logger.info({ group: group.id, to: m.to, index: offer.index }, 'snapshot sent')
    if (group.isOpen) this.#guard(() => group.snapshotSent(m.to, end !== 'broken'))
  }

  #release(group: Group, offer: Offer): void {
    if (--offer.readers > 0) return
    // The next follower gets a newer one.
    if (this.#offers.get(group) === offer) this.forget(group)
    else this.#close(offer)
  }

  #close({ view }: Offer): void {
    view.close().catch((error: unknown) => {
      this.#logger.error({ error: String(error) }, 'a view of the store could not be closed')
    })
  }
}
