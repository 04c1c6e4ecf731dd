import type { Cancel, Counter, Gauge, Histogram, Metrics, Timers } from '../ports.ts'
import type { KeyRange, LaterWrite, Op } from './store.ts'
import { StoreBroken } from './store.ts'

/** What the queue writes to. It makes one call at a time. */
export interface BatchTarget {
  batch(ops: readonly Op[]): Promise<void>
  clear(range: KeyRange): Promise<void>
  flush(): Promise<void>
}

interface Waiter {
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

type Write = readonly Op[] | LaterWrite

type Job =
  | { readonly kind: 'batch'; readonly writes: Write[]; bytes: number; readonly waiters: Waiter[] }
  | { readonly kind: 'clear'; readonly range: KeyRange; readonly waiters: Waiter[] }
  | { readonly kind: 'flush'; readonly waiters: Waiter[] }

/** A batch that has reached this size takes no more calls, bytes. A call is never split. */
const maxBatchBytes = 4 * 1024 * 1024
/** How long a call that may wait does so, ms. */
const maxWaitMs = 50
/** Above this many bytes nothing waits any longer. To hand over so much takes about 1 ms. */
const maxIdleBytes = 256 * 1024

/**
 * Writes batches, one at a time. Calls that come meanwhile share the next one, in their order. Calls
 * that may wait gather until another one comes, `hurry` is called, or their time is over. The
 * queue has no bound of its own: Raft bounds what it hands out for applying (maxApplyingBytes for
 * each group).
 */
export class WriteQueue {
  readonly #target: BatchTarget
  readonly #onFatal: (error: Error) => void
  readonly #waiting: Gauge
  readonly #batches: Counter
  readonly #opsPerBatch: Histogram
  readonly #timers: Timers | undefined
  #jobs: Job[] = []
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

  writeLater(later: LaterWrite): Promise<void> {
    const job = this.#join(later, later.bytes)
    return this.#enter(job, this.#waitingBytes <= maxIdleBytes)
  }

  /** Adds a write to the last batch, or to a new one. */
  #join(write: Write, bytes: number): Job {
    let job = this.#jobs[this.#jobs.length - 1]
    if (job?.kind !== 'batch' || job.bytes > maxBatchBytes) {
      job = { kind: 'batch', writes: [], bytes: 0, waiters: [] }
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
    const job: Job = { kind: 'clear', range, waiters: [] }
    this.#jobs.push(job)
    return this.#enter(job)
  }

  /** Calls that wait for the same flush share it. */
  flush(): Promise<void> {
    let job = this.#jobs[this.#jobs.length - 1]
    if (job?.kind !== 'flush') {
      job = { kind: 'flush', waiters: [] }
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
      return Promise.reject(this.#error)
    }
    const answer = new Promise<void>((resolve, reject) => {
      job.waiters.push({ resolve, reject })
    })
    if (!mayWait || this.#timers === undefined) this.hurry()
    else if (!this.#isDue) this.#waitsUntil ??= this.#timers.after(maxWaitMs, () => this.hurry())
    return answer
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
        await this.#carryOut(job)
        for (const { resolve } of job.waiters) resolve()
      } catch (error) {
        this.#poison(error, job)
      }
    }
    this.#busy = null
  }

  /**
   * The flush covers what was written before it. Later batches need not wait for it. One flush runs
   * at a time.
   */
  async #flushInBackground(before: Promise<void>, job: Job): Promise<void> {
    try {
      await Promise.all([this.#target.flush(), before])
      if (this.#error !== null) throw this.#error
      for (const { resolve } of job.waiters) resolve()
    } catch (error) {
      this.#poison(error, job)
    }
  }

  async #carryOut(job: Job): Promise<void> {
    switch (job.kind) {
      case 'batch': {
        const ops = opsOf(job.writes.splice(0))
        this.#waitingBytes -= job.bytes
        this.#batches.add()
        this.#opsPerBatch.observe(ops.length)
        return this.#target.batch(ops)
      }
      case 'clear':
        return this.#target.clear(job.range)
      case 'flush':
        return // it runs in the background
    }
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
    for (const job of jobs) for (const { reject } of job.waiters) reject(broken)
    return broken
  }

  #poison(cause: unknown, failed: Job): void {
    const broken = this.fail('a write of the store failed; what it held is unknown', cause)
    for (const { reject } of failed.waiters) reject(broken)
  }
}

/** The ops of all writes, in order. Of a key that changes often only the last value is left. */
function opsOf(writes: readonly Write[]): Op[] {
  const ops: Op[] = []
  /** Where the latest value of each such key stands, by its hash. If two keys have the same, both values are written. */
  const places = new Map<number, number>()
  for (const write of writes) {
    const later = 'ops' in write ? write : null
    if (later === null) places.clear() // values from before must not move behind these
    for (const op of later?.ops() ?? (write as readonly Op[])) {
      const hash = later?.changesOften(op.key) === true ? hashOf(op.key) : undefined
      const place = hash === undefined ? undefined : places.get(hash)
      if (place !== undefined && Buffer.compare((ops[place] as Op).key, op.key) === 0)
        ops[place] = op
      else {
        if (hash !== undefined) places.set(hash, ops.length)
        ops.push(op)
      }
    }
  }
  return ops
}

/** 30 bits, which V8 keeps without an object. */
function hashOf(key: Uint8Array): number {
  let hash = 0
  for (let at = 0; at < key.length; at++) hash = (Math.imul(hash, 257) + (key[at] as number)) | 0
  return hash & 0x3fff_ffff
}
