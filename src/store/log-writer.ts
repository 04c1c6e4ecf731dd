import { assert } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Counter, Gauge, Histogram, Metrics } from '../ports.ts'
import type { Term } from '../raft/entry.ts'
import { confsFrom, withConf } from './conf-history.ts'
import { frameHeadBytes, sealBytes, sealOf, writeFrameHead } from './frame.ts'
import type { GroupState } from './group-log.ts'
import { LogBroken } from './log.ts'
import type { Position } from './position-index.ts'
import type { LogRecord } from './record.ts'
import { recordBytes, writeFiller, writeRecord } from './record.ts'
import type { Incarnation } from './segment.ts'
import type { SegmentChain } from './segment-chain.ts'

/** One record on its way to the disk. */
export interface Job {
  readonly record: LogRecord
  readonly sync: boolean
  /**
   * Called with the position of the record as soon as it is on disk, before any `done` of the same
   * write.
   */
  readonly settled: ((at: Position) => void) | null
  done: (() => void) | null
}

interface Queued extends Job {
  readonly bytes: number
  /** Counts the records in the order of the calls. */
  readonly number: number
  offset: number
}

/**
 * A write that has reached this size takes no more records, bytes. A single record may be larger.
 */
const maxFrameBytes = 8 * 1024 * 1024
/**
 * Records that need no sync wait for one that does. Above this many bytes they are written without
 * waiting.
 */
const maxRidingBytes = 256 * 1024
/** The buffer of a frame is used again if it is at most this large, bytes. */
const keptBufferBytes = 1024 * 1024
/** For microtasks. `queueMicrotask` of Node makes an AsyncResource for each. */
const resolved = Promise.resolve()

/**
 * Writes the log. One write and sync runs at a time; everything that arrives meanwhile goes into
 * the next one. It has no bound of its own: each group has at most its uncommitted bytes and its
 * in-flight windows here. The first error ends it (STORE-6).
 */
export class LogWriter {
  readonly #chain: SegmentChain
  readonly #incarnation: Incarnation
  readonly #onFatal: (error: Error) => void
  /** The state of each group at the point of the log that was encoded last. */
  readonly #states: Map<GroupId, GroupState>
  readonly #rolled: () => void
  readonly #admit: (term: Term) => Promise<void> | null
  readonly #meters: Meters
  #sequence: number
  #syncedFrames: number
  #queue: Queued[] = []
  #queuedBytes = 0
  /** Number of the last record that was queued, and of the last one that is on disk. */
  #queued = 0
  #durable = 0
  /** Records with `sync` that are queued or being written. */
  #outstanding = 0
  #busy = false
  #scheduled = false
  #broken = false
  #buffer = Buffer.alloc(0)
  #view = new DataView(this.#buffer.buffer)
  #idle: (() => void)[] = []

  constructor(deps: {
    chain: SegmentChain
    incarnation: Incarnation
    states: Map<GroupId, GroupState>
    sequence: number
    onFatal: (error: Error) => void
    /** Called when a new segment has begun. */
    rolled: () => void
    /** Wait for this promise before anything of `term` is written. Null: no need to wait. */
    admit: (term: Term) => Promise<void> | null
    metrics: Metrics
  }) {
    this.#chain = deps.chain
    this.#incarnation = deps.incarnation
    this.#states = deps.states
    this.#sequence = deps.sequence
    this.#syncedFrames = deps.sequence
    this.#onFatal = deps.onFatal
    this.#rolled = deps.rolled
    this.#admit = deps.admit
    this.#meters = meters(deps.metrics)
  }

  get broken(): boolean {
    return this.#broken
  }

  /** Sequence of the next frame. */
  get sequence(): number {
    return this.#sequence
  }

  /** So many frames are on disk, at least. */
  get syncedFrames(): number {
    return this.#syncedFrames
  }

  /** Begins the first segment of this run. */
  async start(previousEnd: number): Promise<void> {
    await this.#roll(previousEnd)
  }

  enqueue(job: Job): void {
    if (this.#broken) return
    const { record, sync, settled, done } = job
    const number = ++this.#queued
    const bytes = recordBytes(record)
    const queued: Queued = { record, sync, settled, done, bytes, number, offset: 0 }
    if (sync) this.#outstanding++
    else if (this.#outstanding === 0 && done !== null) {
      void resolved.then(done)
      queued.done = null
    }
    this.#queue.push(queued)
    this.#queuedBytes += bytes
    if (sync || this.#queuedBytes > maxRidingBytes) this.#kick()
  }

  /** Resolves when everything that was queued is on disk, or the log has failed. */
  async flush(): Promise<void> {
    while (!this.#broken && (this.#busy || this.#queue.length > 0)) {
      const settled = new Promise<void>((resolve) => this.#idle.push(resolve))
      if (!this.#busy) this.#start()
      await settled
    }
  }

  /** Starts when the current run of code ends, so that all groups of a turn share one write. */
  #kick(): void {
    if (this.#busy || this.#scheduled) return
    this.#scheduled = true
    void resolved.then(this.#kicked)
  }

  readonly #kicked = (): void => {
    this.#scheduled = false
    try {
      if (!this.#busy) this.#start()
    } catch (error) {
      this.#poison(error)
    }
  }

  #start(): void {
    if (this.#queue.length === 0 || this.#broken) return
    this.#busy = true
    const jobs = this.#take()
    let bytes = frameHeadBytes
    let term = 0
    for (const job of jobs) {
      bytes += job.bytes
      term = Math.max(term, job.record.hardState?.term ?? 0)
    }
    bytes = this.#chain.filled(0, bytes)
    const admitted = this.#admit(term)
    if (admitted === null) return this.#place(jobs, bytes)
    admitted.then(
      () => this.#place(jobs, bytes),
      (error: unknown) => this.#poison(error),
    )
  }

  #place(jobs: Queued[], bytes: number): void {
    if (this.#chain.fits(bytes)) return this.#write(jobs, bytes)
    this.#roll(this.#chain.offset).then(
      () => this.#write(jobs, bytes),
      (error: unknown) => this.#poison(error),
    )
  }

  #take(): Queued[] {
    let count = 0
    let bytes = 0
    for (const job of this.#queue) {
      if (count > 0 && bytes + job.bytes > maxFrameBytes) break
      bytes += job.bytes
      count++
    }
    this.#queuedBytes -= bytes
    if (count < this.#queue.length) return this.#queue.splice(0, count)
    const all = this.#queue
    this.#queue = []
    return all
  }

  #write(jobs: Queued[], bytes: number): void {
    const { current, offset } = this.#chain
    const frame = this.#encode(jobs, bytes, current.number, offset)
    this.#meters.records.observe(jobs.length)
    this.#meters.bytes.add(bytes)
    this.#meters.waiting.set(this.#queuedBytes)
    this.#chain.append(frame, (error) => {
      if (error === null) this.#complete(jobs, current.number)
      else this.#poison(error)
    })
  }

  #complete(jobs: Queued[], segment: number): void {
    assert(!this.#broken, 'STORE-6', { segment })
    this.#syncedFrames = this.#sequence
    const dones: (() => void)[] = []
    for (const { number, sync, settled, done, offset, bytes } of jobs) {
      assert(number === this.#durable + 1, 'STORE-1', { number, durable: this.#durable })
      this.#durable = number
      if (sync) this.#outstanding--
      if (settled !== null) settled({ segment, offset, bytes })
      if (done !== null) dones.push(done)
    }
    // Records without `sync` wait only for the synced ones before them.
    for (const job of this.#queue) {
      if (job.sync) break
      if (job.done !== null) dones.push(job.done)
      job.done = null
    }
    this.#busy = false
    // The disk should not be idle while the callbacks run.
    if (this.#outstanding > 0 || this.#queuedBytes > maxRidingBytes) this.#start()
    for (const done of dones) done()
    if (!this.#busy) this.#wakeIdle()
  }

  #encode(jobs: readonly Queued[], bytes: number, segment: number, offset: number): Buffer {
    if (this.#buffer.length < bytes || this.#buffer.length > Math.max(bytes, keptBufferBytes)) {
      this.#buffer = Buffer.allocUnsafeSlow(Math.max(bytes, 64 * 1024))
      this.#view = new DataView(this.#buffer.buffer)
    }
    let at = frameHeadBytes
    for (const job of jobs) {
      job.offset = offset + at
      at = writeRecord(job.record, this.#buffer, this.#view, at)
      this.#advance(job.record)
    }
    return this.#seal(this.#buffer.subarray(0, bytes), this.#view, at, segment, offset)
  }

  /** Gives a frame whose records end at `end` its filler, its head and its seal. `view`: of `frame`. */
  #seal(frame: Buffer, view: DataView, end: number, segment: number, offset: number): Buffer {
    const sealAt = frame.length - sealBytes
    writeFiller(frame, end, sealAt)
    const bodyBytes = sealAt - frameHeadBytes
    const sequence = this.#sequence++
    const incarnation = this.#incarnation
    writeFrameHead({ sequence, bodyBytes, offset, durable: offset, segment, incarnation }, frame, 0)
    view.setInt32(sealAt, sealOf(view, 0, sealAt), true)
    return frame
  }

  async #roll(previousEnd: number): Promise<void> {
    await this.#chain.roll(this.#sequence, previousEnd, (segment, offset) => {
      const records = [...this.#states].map(([group, state]) => stateRecord(group, state))
      let bytes = frameHeadBytes
      for (const record of records) bytes += recordBytes(record)
      const frame = Buffer.allocUnsafeSlow(this.#chain.filled(offset, bytes))
      const view = new DataView(frame.buffer)
      let at = frameHeadBytes
      for (const record of records) at = writeRecord(record, frame, view, at)
      return this.#seal(frame, view, at, segment, offset)
    })
    this.#meters.segments.add()
    this.#rolled()
  }

  #advance(record: LogRecord): void {
    const before = this.#states.get(record.group) ?? emptyState
    const isGone = record.hardState === null && record.owed === null
    if (record.kind === 'removed' && isGone) this.#states.delete(record.group)
    else this.#states.set(record.group, nextState(before, record))
  }

  #poison(cause: unknown): void {
    if (this.#broken) return
    this.#broken = true
    this.#queue = []
    this.#onFatal(
      new LogBroken('the log cannot be written; what was under way is unknown', { cause }),
    )
    this.#wakeIdle()
  }

  #wakeIdle(): void {
    for (const wake of this.#idle.splice(0)) wake()
  }
}

export const emptyState: GroupState = {
  hardState: { term: 0, vote: 0, commit: 0 },
  marker: { index: 0, term: 0 },
  owed: null,
  confs: [],
}

/** The state of a group after `record`. */
export function nextState(state: GroupState, record: LogRecord): GroupState {
  if (record.kind === 'removed') {
    return { ...emptyState, hardState: record.hardState ?? emptyState.hardState, owed: record.owed }
  }
  const hardState = record.hardState ?? state.hardState
  const { owed } = state
  const marker = record.marker ?? state.marker
  if (record.kind === 'compact')
    return { hardState, marker, owed, confs: confsFrom(state.confs, marker.index) }
  if (record.marker !== null) return { hardState, marker, owed, confs: record.confs }
  let { confs } = state
  for (const conf of record.confs) confs = withConf(confs, conf)
  return { hardState, marker, owed, confs }
}

function stateRecord(group: GroupId, state: GroupState): LogRecord {
  return { kind: 'state', group, ...state, entries: [] }
}

interface Meters {
  readonly records: Histogram
  readonly bytes: Counter
  readonly waiting: Gauge
  readonly segments: Counter
}

function meters(metrics: Metrics): Meters {
  const sizes = [1, 4, 16, 64, 256, 1024, 4096]
  return {
    records: metrics.histogram('log_write_records', 'Records in one write of the log', sizes),
    bytes: metrics.counter('log_written_bytes_total', 'Bytes written to the log'),
    waiting: metrics.gauge('log_waiting_bytes', 'Bytes that wait for the write under way'),
    segments: metrics.counter('log_segments_total', 'Segments started'),
  }
}
