/**
 * What rooms need from the outside world: time, randomness, timers, a log, counters. They get these
 * through their constructors, so that five nodes can run in one process under a virtual clock.
 */

export interface Clock {
  /**
   * Wall clock, ms since 1970. For display and ids only: nothing that must be safe may rely on it.
   */
  now(): number
  /** Monotonic time in ms, with fractions. For deadlines and measurements. */
  monotonic(): number
  /** Processor time of all threads of the process, ms. It may be 1 ms old. Missing: unknown. */
  cpuTime?(): number
  /** True: the wall clock has leapt and may be wrong, so nothing may be deleted for its age. */
  readonly isInDoubt?: boolean
  /** The last time that was not in doubt, counted on while the node runs, ms since 1970. */
  readonly knownTime?: number
}

export interface Random {
  /** A random integer from 0 to `bound` - 1, all equally likely. `bound` is 1 to 2^32. */
  below(bound: number): number
}

/** Cancels a timer. You may call it twice, or after the timer has fired. */
export type Cancel = () => void

export interface Timers {
  /** Runs `task` once, `ms` from now. */
  after(ms: number, task: () => void): Cancel
  /**
   * Runs `task` every `ms`, the first time within that time. A later period may be short, too: measure no time
   * with it. After a stall it runs once, not once for each missed period.
   */
  every(ms: number, task: () => void): Cancel
  /** Runs `task` at the end of this turn of the event loop, after all input that is ready now. Of a chain of such tasks, eight run in one turn. */
  soon(task: () => void): void
}

/** How long work that nobody waits for may wait for more of it, ms. It is a tick of Raft, for which a busy node wakes anyway. */
export const lullMs = 50

/** Runs `task` once, within {@link lullMs}. All such tasks of a node run together. */
export function afterLull(timers: Timers, task: () => void): Cancel {
  const cancel = timers.every(lullMs, () => {
    cancel()
    task()
  })
  return cancel
}

/** The memory of the process for objects. */
export interface Heap {
  readonly limitBytes: number
  /** Calls `measured` whenever all garbage was collected, with the share of the heap that stayed in use: 0 to 1. */
  watch(measured: (share: number) => void): Cancel
  /** Has all garbage collected, in small steps beside other work. */
  measure(done: () => void): void
}

/** Writes structured lines; pino fits. No line holds a secret or the content of a message. */
export interface Logger {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
  /** Returns a logger that adds `fields` to each line. */
  child(fields: object): Logger
}

export interface Counter {
  add(n?: number): void
}
export interface Gauge {
  set(value: number): void
}
export interface Histogram {
  observe(value: number): void
}

/**
 * Metrics by name. The same name always gives the same metric. Names are snake_case without the
 * prefix `flotilla_`, which the registry adds. Units are seconds and bytes.
 */
export interface Metrics {
  counter(name: string, help: string): Counter
  gauge(name: string, help: string): Gauge
  histogram(name: string, help: string, buckets: readonly number[]): Histogram
}

/** For tests, and for rooms that run without an operator. */
export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child: () => silentLogger,
}

export const noMetrics: Metrics = {
  counter: () => ({ add() {} }),
  gauge: () => ({ set() {} }),
  histogram: () => ({ observe() {} }),
}

/** Hears how long things take on one way: the entries of a partition until they commit, or the pings of a link. */
export interface QueueWatch {
  /** What began at `since` has ended `now`, monotonic ms. `bytes`: what was on the way with it. */
  ended(since: number, now: number, bytes: number): void
}

export type Timed = 'commits' | 'pings'

export interface Queues {
  /** Ask again when the way has become another: for each term, and each connection. */
  watch(timed: Timed): QueueWatch
}

export const noQueues: Queues = { watch: () => ({ ended() {} }) }

/** The way of this node's messages to one other node. */
export interface Link {
  /** The shortest round trip of late, ms. Undefined if none is known. */
  readonly leastRttMs: number | undefined
  /**
   * Calls `then` once, never at once: when all that was posted so far has arrived, or with false when the link has broken.
   * Returns false, and never calls, if the link is not up.
   */
  whenArrived(then: (hasArrived: boolean) => void): boolean
}

/** A certificate with its private key, PEM. */
export interface TlsCredentials {
  /** The node's certificate, then those that lead to the authority. */
  readonly cert: string
  readonly key: string
  /** Authorities whose certificates are accepted from the other side. */
  readonly ca?: string
}

/** Credentials that may be replaced while the process runs. */
export interface CertificateSource {
  /** Those for new connections. */
  current(): TlsCredentials
  /** Calls `listener` with each replacement. */
  onChange(listener: (fresh: TlsCredentials) => void): void
}
