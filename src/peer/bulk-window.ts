import type { Clock } from '../ports.ts'

/** The span is the shortest round trip of a link and so much more, ms. */
const slackMs = 15
/** No span is longer, ms. Earlier arrivals are forgotten. */
const maxSpanMs = 1_000
/** For each byte that has arrived in the last span, so many may be under way. Above 1, so that windows grow until the line is full. */
const gain = 2
/** A window loses this part at most in a round trip. Otherwise each pause of a disk would close it, and on a long link it opens slowly. */
const maxShrink = 1 / 4
/** What the streams of a node may have under way besides, in equal shares. A line of 10 Mbit/s needs 26 ms for it. */
const sharedBytes = 32 * 1024
/** A receiver reports when so many further bytes have come. No window is smaller, or its stream would wait for ever. */
export const reportBytes = 2 * 1024

/** When the bytes of all streams that this node sends have arrived, as their receivers report it. */
export class Arrivals {
  total = 0
  readonly #clock: Pick<Clock, 'monotonic'>
  /** One for each ms in which something was reported, oldest first. `before`: the total until then. */
  readonly #moments: { readonly at: number; readonly before: number }[] = []

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** Counts the bytes. Returns how many have arrived in the last `spanMs`, with them. */
  add(bytes: number, spanMs: number): number {
    const moments = this.#moments
    const at = Math.floor(this.#clock.monotonic())
    if (moments.at(-1)?.at !== at) moments.push({ at, before: this.total })
    while ((moments[0]?.at ?? at) < at - maxSpanMs) moments.shift()
    this.total += bytes
    const first = moments.findLastIndex((moment) => moment.at < at - spanMs) + 1
    return this.total - (moments[first]?.before ?? 0)
  }
}

export interface BulkWindowDeps {
  readonly arrivals: Arrivals
  /** The shortest round trip of the link to the receiver, ms. Those of a stream will not do: it may begin behind a queue. */
  leastRttMs(): number
  /** How many streams this node sends now. */
  streams(): number
  write(slices: readonly Buffer[]): void
}

/** A write that is under way: where in the stream it ends, and what had arrived when it left, of this stream and of all. */
interface Flight {
  readonly end: number
  readonly own: number
  readonly all: number
}

/**
 * Holds the bytes of a stream back, so that they wait here, and not before the messages in the queue of a narrow line.
 *
 * All streams of a node together have `gain` times as much under way as has arrived in the last span. Each gets the part that
 * it had of the arrivals during its last round trip. So a stream whose receiver hangs takes nothing from the others.
 */
export class BulkWindow {
  /** Bytes that are held back. */
  heldBytes = 0
  readonly #deps: BulkWindowDeps
  readonly #held: Buffer[] = []
  readonly #flights: Flight[] = []
  #sent = 0
  #arrived = 0
  /** Bytes that may be under way besides the share. Null: no report has come. A node of 0.3.29 makes none, and gets all at once. */
  #earned: number | null = null

  constructor(deps: BulkWindowDeps) {
    this.#deps = deps
  }

  /** Never change the bytes afterwards. */
  send(frames: readonly Buffer[]): void {
    for (const frame of frames) {
      this.#held.push(frame)
      this.heldBytes += frame.length
    }
    this.#release()
  }

  /** The receiver reports that it has got `total` bytes of the stream. What cannot be true is ignored: it would spoil the windows of all streams. */
  arrived(total: number): void {
    if (!(total >= this.#arrived && total <= this.#sent)) return
    const { arrivals } = this.#deps
    const bytes = total - this.#arrived
    const recent = arrivals.add(bytes, this.#deps.leastRttMs() + slackMs)
    this.#arrived = total
    const flight = this.#flights.find(({ end }) => end >= total)
    while ((this.#flights[0]?.end ?? Infinity) <= total) this.#flights.shift()
    const part = flight && bytes > 0 ? (total - flight.own) / (arrivals.total - flight.all) : 0
    // A busy node answers late, too. But it reports a whole window at once, which a narrow line cannot have brought.
    const earned = gain * Math.max(part * recent, bytes)
    this.#earned = Math.max(earned, (this.#earned ?? 0) - bytes * maxShrink)
    this.#release()
  }

  #release(): void {
    const share = Math.max(reportBytes, sharedBytes / Math.max(1, this.#deps.streams()))
    let room = Math.floor(share + (this.#earned ?? Infinity)) - (this.#sent - this.#arrived)
    const slices: Buffer[] = []
    while (room > 0 && this.#held.length > 0) {
      const frame = this.#held.shift() as Buffer
      if (frame.length > room) this.#held.unshift(frame.subarray(room))
      const slice = frame.subarray(0, room)
      slices.push(slice)
      room -= slice.length
      this.#sent += slice.length
      this.heldBytes -= slice.length
    }
    if (slices.length === 0) return
    const flight = { end: this.#sent, own: this.#arrived, all: this.#deps.arrivals.total }
    if (this.#earned !== null) this.#flights.push(flight)
    this.#deps.write(slices)
  }
}
