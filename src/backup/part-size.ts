/** Bytes of rows. Four of the smallest parts take a quarter of a second on a line of 1 Mbit/s. */
export const partBytes = { least: 8 * 1024, most: 1024 * 1024 } as const

/**
 * How many bytes of rows go into the next part of a backup or restore. Parts share the links between nodes with messages and
 * heartbeats, which wait behind them. So parts begin small, and grow only while that makes them little slower.
 */
export class PartSize {
  readonly #slackMs: number
  #bytes: number = partBytes.least
  /** What a part takes whatever its size: round trips, commits, late event loops. ms */
  #baseMs = Infinity

  /** `slackMs`: so much longer than the quickest may a part take. */
  constructor(slackMs: number) {
    this.#slackMs = slackMs
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Sends a part of so many bytes, and learns from its time. `monotonic`: ms. */
  async time<T>(bytes: number, monotonic: () => number, send: () => Promise<T>): Promise<T> {
    const [asked, began] = [this.#bytes, monotonic()]
    const answer = await send()
    this.arrived(asked, bytes, monotonic() - began)
    return answer
  }

  /** A part that began when the size was `asked` has brought `bytes`, and was on its way for `ms`. */
  arrived(asked: number, bytes: number, ms: number): void {
    // If even the smallest are slow, their size is not the cause.
    this.#baseMs = asked === partBytes.least ? ms : Math.min(this.#baseMs, ms)
    const factor = Math.min(2, this.#slackMs / (ms - this.#baseMs))
    const next =
      factor < 1
        ? Math.min(this.#bytes, asked * factor)
        : Math.max(this.#bytes, Math.min(asked, bytes) * factor)
    this.#bytes = Math.round(Math.min(partBytes.most, Math.max(partBytes.least, next)))
  }
}
