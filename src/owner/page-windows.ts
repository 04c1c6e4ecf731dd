import { sometimes } from '../assert.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { limits } from '../limits.ts'
import type { Cancel, Clock, Counter, Gauge, Link, Metrics, Timers } from '../ports.ts'

/** A page of at most this size is sent at once, and not counted, bytes. Most pages of most chats are so small. */
export const smallPageBytes = 16 * 1024
/** No window is smaller, and no page is cut shorter, bytes. Above `smallPageBytes`, so that a cut page is always counted. */
export const leastWindowBytes = 32 * 1024
/** The window of a link that has carried no page for `idleMs` is at most this, bytes. The line may have changed. */
export const firstWindowBytes = 128 * 1024
const idleMs = 5_000
const mostWindowBytes = 8 * 1024 * 1024
/** A window is what the line carries in two of its shortest round trips and so many ms. Other messages wait about that long. */
const queueMs = 250
/** A window grows to at most so many times what has arrived in one round trip. A line may let a short burst pass faster. */
const maxGain = 4
/** A page that has waited so long is refused, ms. The rest of its deadline is for the way. */
export const maxPageWaitMs = limits.requestDeadlineMs / 2
/** Of the pages that wait for one link, bytes. One reader may have as much as is free. Above: the page is refused. */
export const maxWaitingBytes = 16 * 1024 * 1024
/** A page for which there is no memory is refused only after this time, ms: the edge asks for it again at once. */
const refusalMs = 250

export interface PageWindowsDeps {
  /** Undefined for this node itself, and for one that is no member. Missing: no page ever waits. */
  linkTo?(node: NodeIndex): Link | undefined
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
}

/** Exactly one of `send` and `refuse` is called, `send` perhaps at once. */
export interface OfferedPage {
  readonly bytes: number
  send(): void
  /** Must not hold the page: it may be called a little after the page was let go. */
  readonly refuse: () => void
}

/** The pages of one reader that wait, oldest first, each with what ends its timer. */
interface Reader {
  readonly pages: Map<OfferedPage, Cancel>
  bytes: number
}

/** What this node knows of the line to one other node. Sizes are bytes. */
class PageWindow {
  /** So much may be under way. One page always may. */
  size = firstWindowBytes
  /** A page has taken too long. It is false again once the window can double: then nobody will wait for long. */
  isNarrow = false
  underWay = 0
  /** Of all pages so far. */
  arrived = 0
  /** Monotonic ms. */
  lastArrivalAt = -Infinity
  /** In the order of their turns. */
  readonly readers = new Map<string, Reader>()
  waiting = 0

  hasRoom(bytes: number): boolean {
    return this.underWay === 0 || this.underWay + bytes <= this.size
  }

  /** A page has taken `tookMs`, in which `bytes` have arrived, its own included. A quick page shows only what the line can at least. */
  fit(bytes: number, tookMs: number, leastRttMs: number): void {
    const gain = Math.min(maxGain, (2 * leastRttMs + queueMs) / tookMs)
    if (gain < 1 || gain >= 2) this.isNarrow = gain < 1
    const size = gain < 1 ? gain * bytes : Math.max(this.size, gain * bytes)
    this.size = Math.max(leastWindowBytes, Math.min(mostWindowBytes, Math.floor(size)))
  }
}

/**
 * Holds large pages of messages back, so that they wait here, and not in the queue of a narrow line. There the messages of everybody
 * would wait behind them, and a page that misses its deadline is asked for again while it still fills the line (P10).
 *
 * Each link has a window, as in TCP. A ping behind each page tells when it has arrived. Readers take turns.
 */
export class PageWindows {
  readonly #deps: PageWindowsDeps
  readonly #windows = new Map<NodeIndex, PageWindow>()
  readonly #waiting: Gauge
  readonly #refused: Counter

  constructor(deps: PageWindowsDeps) {
    this.#deps = deps
    this.#waiting = deps.metrics.gauge(
      'page_bytes_waiting',
      'Pages of messages that wait for room on a link to another node',
    )
    this.#refused = deps.metrics.counter(
      'pages_refused_total',
      'Pages of messages for which a link had no room in time. They are asked for again',
    )
  }

  /** How large the next page for this node should be, so that all who wait get their turn soon, bytes. */
  pageBytes(to: NodeIndex): number {
    if (this.#deps.linkTo?.(to) === undefined) return Infinity
    const window = this.#windowOf(to)
    const isShort = window.isNarrow || window.waiting > maxWaitingBytes / 2
    const shares = isShort ? 1 + window.readers.size : 1
    return Math.max(leastWindowBytes, Math.floor(window.size / shares))
  }

  offer(to: NodeIndex, readerName: string, page: OfferedPage): void {
    if (page.bytes <= smallPageBytes || this.#deps.linkTo?.(to) === undefined) return page.send()
    const window = this.#windowOf(to)
    if (window.readers.size === 0 && window.hasRoom(page.bytes)) return this.#send(to, window, page)
    const reader = window.readers.get(readerName) ?? { pages: new Map(), bytes: 0 }
    if (reader.bytes + page.bytes > maxWaitingBytes - window.waiting)
      return this.#refuseSoon(page.refuse)
    sometimes(true, 'owner: a page waited for room on its link')
    const giveUp = (): void => {
      this.#takeOut(window, readerName, page)
      this.#refused.add()
      page.refuse()
      this.#release(to, window)
    }
    reader.pages.set(page, this.#deps.timers.after(maxPageWaitMs, giveUp))
    window.readers.set(readerName, reader)
    this.#count(window, reader, page.bytes)
  }

  #windowOf(to: NodeIndex): PageWindow {
    let window = this.#windows.get(to)
    if (window === undefined) this.#windows.set(to, (window = new PageWindow()))
    if (window.underWay === 0 && this.#deps.clock.monotonic() - window.lastArrivalAt > idleMs)
      window.size = Math.min(window.size, firstWindowBytes)
    return window
  }

  #send(to: NodeIndex, window: PageWindow, page: OfferedPage): void {
    const { clock } = this.#deps
    const [sentAt, arrivedBefore, { bytes }] = [clock.monotonic(), window.arrived, page]
    const link = this.#deps.linkTo?.(to)
    page.send()
    const isAwaited = link?.whenArrived((hasArrived) => {
      window.underWay -= bytes
      if (hasArrived) {
        window.arrived += bytes
        window.lastArrivalAt = clock.monotonic()
        const tookMs = window.lastArrivalAt - sentAt
        window.fit(window.arrived - arrivedBefore, tookMs, link.leastRttMs ?? 0)
      }
      this.#release(to, window)
    })
    if (isAwaited === true) window.underWay += bytes
  }

  /** Sends the first page of each reader in turn, while there is room. */
  #release(to: NodeIndex, window: PageWindow): void {
    for (const [name, reader] of window.readers) {
      const [page] = reader.pages.keys()
      if (page === undefined || !window.hasRoom(page.bytes)) return
      this.#takeOut(window, name, page)
      if (window.readers.delete(name)) window.readers.set(name, reader)
      this.#send(to, window, page)
    }
  }

  #takeOut(window: PageWindow, name: string, page: OfferedPage): void {
    const reader = window.readers.get(name) as Reader
    reader.pages.get(page)?.()
    reader.pages.delete(page)
    if (reader.pages.size === 0) window.readers.delete(name)
    this.#count(window, reader, -page.bytes)
  }

  #count(window: PageWindow, reader: Reader, bytes: number): void {
    reader.bytes += bytes
    window.waiting += bytes
    this.#waiting.set([...this.#windows.values()].reduce((sum, it) => sum + it.waiting, 0))
  }

  #refuseSoon(refuse: () => void): void {
    this.#refused.add()
    this.#deps.timers.after(refusalMs, refuse)
  }
}
