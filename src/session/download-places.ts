import { FairPlaces } from '../edge/fair-places.ts'
import type { Cancel, Clock, Timers } from '../ports.ts'
import type { HttpCall } from './http-route.ts'
import type { SessionMetrics } from './session-metrics.ts'
import type { SessionOptions } from './session-options.ts'

/** While others wait, a download may be cut if its client has taken nothing for so long, ms. */
export const patienceMs = 10_000

type Download = Pick<HttpCall, 'address' | 'response'>

interface DownloadPlacesDeps {
  readonly timers: Timers
  readonly clock: Pick<Clock, 'monotonic'>
  readonly options: Pick<SessionOptions, 'stallMs'>
  readonly metrics: Pick<SessionMetrics, 'delayedDownloads' | 'hoarders'>
}

/**
 * Bounds the downloads that run at the same time. Each holds a part of its file in memory until the client has taken it, and
 * clients may never do that. The others wait, which takes no such memory, and addresses take turns.
 */
export class DownloadPlaces {
  readonly #deps: DownloadPlacesDeps
  readonly #places: FairPlaces
  /** Each with the bytes that its client had taken at the last look. Null: nothing waited for the client then. */
  readonly #running = new Map<Download, number | null>()
  #looking: Cancel | null = null
  #lookedAt = -Infinity

  constructor(count: number, deps: DownloadPlacesDeps) {
    this.#deps = deps
    this.#places = new FairPlaces({ inAll: Math.max(1, Math.floor(count)), forOne: Infinity })
  }

  /** Calls `send` when the download has a place. False: it got none in `stallMs`, or its client has gone. */
  async run(download: Download, send: () => void | Promise<void>): Promise<boolean> {
    if (!this.#places.enterNow(download.address) && !(await this.#wait(download))) return false
    this.#running.set(download, null)
    try {
      await send()
      return true
    } finally {
      this.#running.delete(download)
      this.#places.leave(download.address)
    }
  }

  async #wait({ address, response }: Download): Promise<boolean> {
    if (response.closed) return false
    const { timers, metrics, options } = this.#deps
    const over = new AbortController()
    response.once('close', () => over.abort())
    const cancel = timers.after(options.stallMs, () => over.abort())
    metrics.delayedDownloads.add()
    if (this.#looking === null) {
      // What was noted in an earlier wait is too old.
      for (const download of this.#running.keys()) this.#running.set(download, null)
      this.#looking = timers.every(patienceMs, () => this.#cutStalled())
    }
    const hasPlace = await this.#places.enter(address, over.signal)
    cancel()
    if (this.#places.waiting === 0) {
      this.#looking?.()
      this.#looking = null
    }
    return hasPlace
  }

  /** An address that could have another place is in nobody's way. So a flood does not end the slow downloads of others. */
  #cutStalled(): void {
    const now = this.#deps.clock.monotonic()
    if (now - this.#lookedAt < 0.9 * patienceMs) return // any period may be short
    this.#lookedAt = now
    for (const [download, before] of this.#running) {
      const taken = takenOf(download)
      this.#running.set(download, taken)
      if (taken === null || taken !== before || this.#places.admits(download.address)) continue
      this.#deps.metrics.hoarders.add()
      download.response.destroy()
    }
  }
}

/** The bytes that the kernel has taken for the client. Null if that is all of them: then the node is what is slow. */
function takenOf({ response: { socket } }: Download): number | null {
  if (socket === null || socket.writableLength === 0) return null
  return socket.bytesWritten - socket.writableLength
}
