import { isDiskFailure, isNoSpace } from '../errors.ts'
import type { Clock, Counter, Gauge, Metrics, Timers } from '../ports.ts'
import { Places } from './places.ts'

/** Writes and syncs of copies at the same time. The process has more threads for that; they are for the log. */
const maxDiskWork = 3
/** People write messages while the log takes so many writes per ms, apart from those that uploads cause. */
const busyLog = 10 / 1_000
/** Writes of the log for each new copy: its manifest, and what the user and the cluster have stored. On average, with any number of nodes. */
const writesOfCopy = 6
/** So much may wait for the disk: of one copy, and of all copies of the node, bytes. Then a write that takes long does not stop what arrives. */
const maxWaitingBytes = { copy: 2 * 1024 * 1024, all: 64 * 1024 * 1024 } as const
/** They are counted for so long at least, ms. */
const countMs = 500
/**
 * Copies are written in pieces of this size while nobody writes messages, bytes. Few large writes take least of the
 * process's thread pool.
 */
const quietPieceBytes = 512 * 1024
/**
 * The same while somebody does. Each piece is synced, and a write of the log waits for the one that is under way. So they are as
 * small as the lowest rate allows: on a disk that takes long for any sync they grow.
 */
const sharedPieceBytes = { least: 128 * 1024, most: 1024 * 1024 } as const
/** After each piece copies rest for so many times as long as it took. */
const restTimes = 9
/** A copy is written at this rate at least, bytes per ms: 1 GiB in 4 minutes. */
const leastRate = 4 * 1024

/**
 * Each node begins its pieces in a part of its own of this period, ms. An upload sends every piece to all its keepers at once, so
 * otherwise their disks would be busy at the same time, and a message waits for a majority of them.
 */
const periodMs = sharedPieceBytes.least / leastRate
/** As many as most partitions have replicas. */
const partsOfPeriod = 3

/** How long the node at that place waits for its part of the period, ms; 0 within it. `now`: the time that the cluster agrees on, ms. */
export function waitForTurn(place: number, now: number): number {
  // In thirds of a ms, so that nothing is rounded.
  const all = periodMs * partsOfPeriod
  const sinceBegin = (now * partsOfPeriod + all - (place % partsOfPeriod) * periodMs) % all
  return sinceBegin < periodMs ? 0 : (all - sinceBegin) / partsOfPeriod
}

/**
 * How long copies leave the disk to the log after a piece of `bytes` that took `tookMs`, ms. The time also has in it what the
 * piece waited for: other work of the disk, threads and the event loop. So the more there is to do, the longer
 * copies rest (Douceur and Bolosky, Progress-based regulation of low-importance processes, 1999). `waiting`: copies
 * whose next piece is due. They share the rests, or a node that gets many pictures would never be done with them.
 */
export function restAfter(bytes: number, tookMs: number, waiting: number): number {
  const alone = Math.min(tookMs * restTimes, bytes / leastRate - tookMs)
  return Math.max(0, alone / (1 + waiting))
}

/**
 * Size of the next piece after one of `bytes` that took `tookMs`. It doubles if the lowest rate leaves less than half of the rest that
 * is due, and halves if it leaves all of it.
 */
export function sizeAfter(bytes: number, tookMs: number): number {
  const neededMs = tookMs * (1 + restTimes)
  const allowedMs = bytes / leastRate
  if (neededMs > 2 * allowedMs) return Math.min(2 * bytes, sharedPieceBytes.most)
  if (neededMs < allowedMs) return Math.max(bytes / 2, sharedPieceBytes.least)
  return bytes
}

export function inPieces(chunk: Uint8Array, bytes: number): Uint8Array[] {
  const count = Math.ceil(chunk.length / bytes)
  return Array.from({ length: count }, (_, i) => chunk.subarray(i * bytes, (i + 1) * bytes))
}

export interface CopyDiskDeps {
  /** The place of this node among those that hold data. Neighbours take turns. */
  place(): number
  /** The node's log, which counts its writes. */
  readonly log: { stats(): { readonly lastSequence: number } }
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
  /** Is told when a write finds no space, so that the cluster hears of a quota. */
  readonly space: { refused(): void }
  /** Ends the node. */
  readonly fatal: (error: Error) => void
}

/**
 * The disk, as all copies of a node use it together. They have all of it while nobody writes messages. While people
 * do, they go on in small pieces, one at a time, and rest after each.
 */
export class CopyDisk {
  readonly #deps: CopyDiskDeps | null
  readonly #turns = new Places(maxDiskWork)
  readonly #pieces = new Places(1)
  readonly #rested: Counter | undefined
  #sharedPieceBytes: number = sharedPieceBytes.least
  #isShared = false
  readonly #waitingGauge: Gauge | undefined
  #waitingBytes = 0
  /** How many writes the log had taken when they were counted last, and when that was, monotonic ms. */
  #logged = 0
  #countedAt = 0
  /** Writes of the log that new copies cause: since the last count, and what was left then because they had not come yet. */
  #ownWrites = 0
  #ownWritesLeft = 0

  /** Null: there is no log that is written. */
  constructor(deps: CopyDiskDeps | null) {
    this.#deps = deps
    this.#logged = deps?.log.stats().lastSequence ?? 0
    this.#countedAt = deps?.clock.monotonic() ?? 0
    this.#rested = deps?.metrics.counter(
      'files_rest_seconds_total',
      'How long copies have left the disk to the log while messages were written',
    )
    this.#waitingGauge = deps?.metrics.gauge(
      'files_waiting_bytes',
      'Bytes of copies that wait for the disk',
    )
  }

  /** True while messages are written. */
  get isShared(): boolean {
    if (this.#deps === null) return false
    const now = this.#deps.clock.monotonic()
    const elapsed = now - this.#countedAt
    if (elapsed < countMs) return this.#isShared
    const logged = this.#deps.log.stats().lastSequence
    const writes = logged - this.#logged
    const own = Math.min(writes, this.#ownWrites + this.#ownWritesLeft)
    this.#isShared = writes - own >= busyLog * elapsed
    this.#ownWritesLeft = Math.min(this.#ownWrites, this.#ownWrites + this.#ownWritesLeft - own)
    this.#ownWrites = 0
    this.#logged = logged
    this.#countedAt = now
    return this.#isShared
  }

  /** An upload has brought a copy. */
  uploaded(): void {
    this.#ownWrites += writesOfCopy
  }

  /** Copies should be sent and written in pieces of this size now. */
  get pieceBytes(): number {
    return this.isShared ? this.#sharedPieceBytes : quietPieceBytes
  }

  /** So many more bytes of copies wait for the disk, or so many fewer. */
  addWaiting(bytes: number): void {
    this.#waitingBytes += bytes
    this.#waitingGauge?.set(this.#waitingBytes)
  }

  /** True if a copy of which `bytes` wait must wait, too, before it takes more. */
  holdsUp(bytes: number): boolean {
    return (
      this.isShared || bytes >= maxWaitingBytes.copy || this.#waitingBytes >= maxWaitingBytes.all
    )
  }

  /** Does some writing or syncing when there is a place. */
  run<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(() => this.orStop(work))
  }

  /** After a failed write or sync a copy may look whole although the disk lacks it (P11). A full disk costs only that copy. */
  async orStop<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (cause) {
      if (isNoSpace(cause)) this.#deps?.space.refused()
      if (isDiskFailure(cause))
        this.#deps?.fatal(new Error('EIO: the disk has failed to write a file', { cause }))
      throw cause
    }
  }

  /** Writes and syncs one piece of `bytes`. Resolves after the rest. */
  piece(bytes: number, work: () => Promise<void>): Promise<void> {
    return this.#pieces.run(async () => {
      if (this.#deps === null) return work()
      const { clock, timers } = this.#deps
      const rested = (ms: number) => new Promise<void>((resolve) => timers.after(ms, resolve))
      const wait = waitForTurn(this.#deps.place(), clock.now())
      if (wait > 0) await rested(wait)
      const began = clock.monotonic()
      await this.orStop(work)
      const took = clock.monotonic() - began
      if (bytes === this.#sharedPieceBytes) this.#sharedPieceBytes = sizeAfter(bytes, took)
      const rest = restAfter(bytes, took, this.#pieces.waiting)
      this.#rested?.add(rest / 1_000)
      await rested(rest)
    })
  }
}
