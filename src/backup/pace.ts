import { performance } from 'node:perf_hooks'
import type { Clock, Timers } from '../ports.ts'

/** A node that is busy with other work for this share of the time reads slowly for a backup. */
const busyShare = 0.4
/** Of its time, the backup then gets this share. */
const backupShare = 0.025
/** The longest pause after a page, ms for each byte that was asked for: a second for 1 MiB. So a backup goes on, whatever people do. */
const maxPauseMsPerByte = 1_000 / 2 ** 20

/** How long the event loop has worked and waited so far, ms. */
interface LoopTimes {
  readonly active: number
  readonly idle: number
}

/** Lets one page after the other be read for backups, and makes pauses while people need the node. */
export class BackupPace {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #timers: Pick<Timers, 'after'>
  #last: Promise<unknown> = Promise.resolve()
  readonly #loopTimes: () => LoopTimes
  #seen: LoopTimes

  constructor(
    clock: Pick<Clock, 'monotonic'>,
    timers: Pick<Timers, 'after'>,
    loopTimes = (): LoopTimes => performance.eventLoopUtilization(),
  ) {
    this.#loopTimes = loopTimes
    this.#seen = loopTimes()
    this.#clock = clock
    this.#timers = timers
  }

  /** Reads a page of so many bytes when it is its turn. */
  take<T>(bytes: number, read: () => Promise<T>): Promise<T> {
    const page = this.#last.then(async () => {
      const began = this.#clock.monotonic()
      const found = await read()
      return { found, tookMs: this.#clock.monotonic() - began }
    })
    this.#last = page.then(
      ({ tookMs }) => this.#rest(bytes, tookMs),
      () => undefined, // whoever asked hears of it
    )
    return page.then(({ found }) => found)
  }

  #rest(bytes: number, tookMs: number): Promise<void> {
    const now = this.#loopTimes()
    const [active, idle] = [now.active - this.#seen.active, now.idle - this.#seen.idle]
    this.#seen = now
    const others = Math.max(0, active - tookMs) / Math.max(1, active + idle)
    const pauseMs = Math.min(bytes * maxPauseMsPerByte, tookMs * (1 / backupShare - 1))
    if (others < busyShare) return Promise.resolve()
    return new Promise((resolve) => void this.#timers.after(pauseMs, resolve))
  }
}
