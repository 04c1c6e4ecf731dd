import type { Cancel, Counter, Gauge, Histogram, Metrics, Timers } from '../ports.ts'
import type { KeyRange, LaterWrite, NewMessageRows, Op } from './store.ts'
import { StoreBroken } from './store.ts'

/** What the queue writes to. It makes one call at a time. */
export interface BatchTarget {
  batch(ops: readonly (Op | NewMessageRows)[]): Promise<void>
  /** Removes a bounded piece from the start of the range. Resolves with the rest, if there may be one. */
  clear(range: KeyRange): Promise<KeyRange | void>
  flush(): Promise<void>
}

/** How a job ends. All its callers share one promise. */
class End {
  resolve!: () => void
  reject!: (error: Error) => void
  readonly promise = new Promise<void>((resolve, reject) => {
    this.resolve = resolve
    this.reject = reject
  })
}

type Write = readonly Op[] | LaterWrite

/** Once it has begun, it goes to the end of the queue after each piece, with what is left in `rest`. */
interface Clear {
  readonly kind: 'clear'
  readonly range: KeyRange
  rest: KeyRange
  readonly end: End
}

type Job =
  | { readonly kind: 'batch'; readonly writes: Write[]; bytes: number; readonly end: End }
  | Clear
  | { readonly kind: 'flush'; readonly end: End }
  | { readonly kind: 'alone'; readonly task: () => Promise<void>; readonly end: End }

/** A batch that has reached this size takes no more calls, bytes. A call is never split. */
const maxBatchBytes = 4 * 1024 * 1024
/** How long a call that may wait does so, ms. */
const maxWaitMs = 100
/** Above this many bytes nothing waits any longer. */
const maxIdleBytes = 1024 * 1024

/**
 * Writes batches, one at a time. Calls that come meanwhile share the next one, in their order. Calls
 * that may wait gather until another one comes, `hurry` is called, or their time is over. The
 * queue has no bound of its own: Raft bounds what it hands out for applying (maxApplyingBytes for
 * each group). A range is removed in pieces, and batches that do not touch it go between them.
 */
export class WriteQueue {
  readonly #target: BatchTarget
  readonly #onFatal: (error: Error) => void
  readonly #waiting: Gauge
  readonly #batches: Counter
  readonly #opsPerBatch: Histogram
  readonly #timers: Timers | undefined
  #jobs: Job[] = []
  /** Those that have begun and not ended. */
  readonly #clears = new Set<Clear>()
  /** What is queued now must be written. False: all of it may wait. */
  #isDue = false
  #waitsUntil: Cancel | null = null
  #busy: Promise<void> | null = null
  #flushes: Promise<void> = Promise.resolve()
  #waitingBytes = 0
  #error: StoreBroken | null = null

  /** Without `timers` nothing waits. */
  constructor(
    target: BatchTarget,
    options: { onFatal: (error: Error) => void; metrics: Metrics; timers?: Timers },
  ) {
    const { metrics } = options
    this.#timers = options.timers
    this.#target = target
    this.#onFatal = options.onFatal
    this.#waiting = metrics.gauge('store_waiting_bytes', 'Bytes that wait for the batch under way')
    this.#batches = metrics.counter('store_batches_total', 'Batches written to the store')
    this.#opsPerBatch = metrics.histogram(
      'store_batch_ops',
      'Keys in one batch of the store',
      [1, 4, 16, 64, 256, 1024, 4096],
    )
  }

  get waitingBytes(): number {
    return this.#waitingBytes
  }

  get broken(): boolean {
    return this.#error !== null
  }

  write(ops: readonly Op[]): Promise<void> {
    if (ops.length === 0)
      return this.#error === null ? Promise.resolve() : Promise.reject(this.#error)
    let bytes = 0
    for (const { key, value } of ops) bytes += key.length + (value === null ? 0 : value.length)
    return this.#enter(this.#join(ops, bytes))
  }

  writeLater(later: LaterWrite, bytes: number): Promise<void> {
    const job = this.#join(later, bytes)
    return this.#enter(job, this.#waitingBytes <= maxIdleBytes)
  }

  growLater(later: LaterWrite, bytes: number): boolean {
    const job = this.#jobs[this.#jobs.length - 1]
    if (job?.kind !== 'batch' || job.bytes > maxBatchBytes || !job.writes.includes(later))
      return false
    job.bytes += bytes
    this.#waitingBytes += bytes
    if (this.#waitingBytes > maxIdleBytes) this.hurry()
    return true
  }

  /** Adds a write to the last batch, or to a new one. */
  #join(write: Write, bytes: number): Job {
    let job = this.#jobs[this.#jobs.length - 1]
    if (job?.kind !== 'batch' || job.bytes > maxBatchBytes) {
      job = { kind: 'batch', writes: [], bytes: 0, end: new End() }
      this.#jobs.push(job)
    }
    job.writes.push(write)
    job.bytes += bytes
    this.#waitingBytes += bytes
    return job
  }

  /** Writes now what waits for others. */
  hurry(): void {
    this.#waitsUntil?.()
    this.#waitsUntil = null
    if (this.#jobs.length === 0 || this.#isDue) return
    this.#isDue = true
    // The calls of a turn share the first batch, too: it begins when all of them are made.
    this.#busy ??= Promise.resolve().then(() => this.#run())
  }

  clear(range: KeyRange): Promise<void> {
    const job: Job = { kind: 'clear', range, rest: range, end: new End() }
    this.#jobs.push(job)
    return this.#enter(job)
  }

  /** Runs `task` between two batches, so no row changes while it reads. If it fails, so does the store. */
  alone(task: () => Promise<void>): Promise<void> {
    const job: Job = { kind: 'alone', task, end: new End() }
    this.#jobs.push(job)
    return this.#enter(job)
  }

  /** Calls that wait for the same flush share it. */
  flush(): Promise<void> {
    let job = this.#jobs[this.#jobs.length - 1]
    if (job?.kind !== 'flush') {
      job = { kind: 'flush', end: new End() }
      this.#jobs.push(job)
    }
    return this.#enter(job)
  }

  /** Waits until nothing is under way. Later calls are refused. */
  async end(): Promise<void> {
    while (this.#busy !== null) await this.#busy
    await this.#flushes
    this.#error ??= new StoreBroken('the store is closed')
  }

  #enter(job: Job, mayWait = false): Promise<void> {
    if (this.#error !== null) {
      this.#jobs = []
      job.end.reject(this.#error)
      return job.end.promise
    }
    if (!mayWait || this.#timers === undefined) this.hurry()
    else if (!this.#isDue) this.#waitsUntil ??= this.#timers.after(maxWaitMs, () => this.hurry())
    return job.end.promise
  }

  async #run(): Promise<void> {
    for (;;) {
      const job = this.#isDue ? this.#jobs.shift() : undefined
      if (job === undefined || this.#error !== null) break
      this.#isDue = this.#jobs.length > 0
      this.#waiting.set(this.#waitingBytes)
      if (job.kind === 'flush') {
        this.#flushes = this.#flushInBackground(this.#flushes, job)
        continue
      }
      try {
        if (job.kind === 'batch') await this.#write(job)
        else if (job.kind === 'alone') await job.task().then(job.end.resolve)
        else if (await this.#clearPiece(job)) {
          this.#clears.add(job)
          this.#jobs.push(job)
          this.#isDue = true
        }
      } catch (error) {
        this.#poison(error, job)
      }
    }
    this.#busy = null
  }

  /**
   * The flush covers what was written before it. Later batches need not wait for it. Flushes end in
   * their order.
   */
  async #flushInBackground(before: Promise<void>, job: Job): Promise<void> {
    try {
      await Promise.all([this.#target.flush(), before])
      if (this.#error !== null) throw this.#error
      job.end.resolve()
    } catch (error) {
      this.#poison(error, job)
    }
  }

  async #write(job: Job & { kind: 'batch' }): Promise<void> {
    const ops: (Op | NewMessageRows)[] = []
    for (const write of job.writes.splice(0)) {
      for (const op of 'take' in write ? write.take() : write) ops.push(op)
    }
    this.#waitingBytes -= job.bytes
    this.#batches.add()
    this.#opsPerBatch.observe(ops.length)
    for (const clear of this.#clears) {
      // It was called first, so it must not remove what this batch writes. Messages that
      // begin before the rest may reach into it, so the whole range counts.
      if (!ops.some(({ key }) => isIn(clear.range, key))) continue
      while (await this.#clearPiece(clear));
      this.#jobs = this.#jobs.filter((other) => other !== clear)
      this.#isDue &&= this.#jobs.length > 0
    }
    await this.#target.batch(ops)
    job.end.resolve()
  }

  /** Returns true if there is more to remove. */
  async #clearPiece(clear: Clear): Promise<boolean> {
    const rest = await this.#target.clear(clear.rest)
    if (this.#error !== null) throw this.#error
    if (rest !== undefined) {
      clear.rest = rest
      return true
    }
    this.#clears.delete(clear)
    clear.end.resolve()
    return false
  }

  /**
   * Another part of the store has failed. Nothing more is written, and callers that wait are
   * rejected.
   */
  fail(says: string, cause: unknown): StoreBroken {
    const isFirst = this.#error === null
    const broken = this.#error ?? new StoreBroken(says, { cause })
    this.#error = broken
    const jobs = this.#jobs
    this.#jobs = []
    this.#waitsUntil?.()
    if (isFirst) this.#onFatal(broken)
    for (const job of jobs) job.end.reject(broken)
    return broken
  }

  #poison(cause: unknown, failed: Job): void {
    const broken = this.fail('a write of the store failed; what it held is unknown', cause)
    failed.end.reject(broken)
  }
}

function isIn({ gte, lt }: KeyRange, key: Uint8Array): boolean {
  return Buffer.compare(key, gte) >= 0 && Buffer.compare(key, lt) < 0
}
