import type { BenchSession } from '../load/bench-session.ts'
import { Refused } from '../load/bench-session.ts'
import { Ledger } from '../load/ledger.ts'
import { numberIn, payload } from '../load/payload.ts'

const giveUpMs = 30_000
/** How long to wait for what is still on its way after the load has ended. */
const lingerMs = 300
/** The publisher has caught up when an acknowledgement takes no longer than this, ms. */
const promptMs = 50
/** On slow disks it never has. So it is waited for no longer than this, ms. */
const catchUpMs = 5_000

/** From the loss of a node to the first sign of life of what was sent after it, ms; Infinity: none came. */
export interface Recovery {
  readonly ackMs: number
  readonly liveMs: number
}

/** One session publishes every `everyMs`, whatever the answers do, and another one reads live. */
export class Probe {
  readonly ledger: Ledger
  /** Live messages that were not the next of the topic. */
  gaps = 0
  readonly #publisher: BenchSession
  readonly #reader: BenchSession
  readonly #topic: string
  readonly #size: number
  readonly #codes: Record<string, number>
  readonly #timer: NodeJS.Timeout
  /** Publishes without an answer so far. */
  readonly #open = new Set<Promise<void>>()
  readonly #sentAt: number[] = []
  #lastSeq = 0
  #lastAck = 0
  #longestGap = 0
  #lostAt = Number.POSITIVE_INFINITY
  #firstAck: number | undefined
  #firstLive: number | undefined
  #onPromptAck: (() => void) | undefined

  /** Both sessions must be attached. */
  constructor(
    sessions: { readonly publisher: BenchSession; readonly reader: BenchSession },
    topic: string,
    { size, everyMs }: { readonly size: number; readonly everyMs: number },
    codes: Record<string, number>,
  ) {
    this.#publisher = sessions.publisher
    this.#reader = sessions.reader
    this.#topic = topic
    this.#size = size
    this.#codes = codes
    this.ledger = new Ledger(topic)
    this.#reader.onData = (frame) => this.#live(frame)
    this.#timer = setInterval(() => this.#one(), everyMs)
  }

  /**
   * Waits until no old publishes are open, which would count as part of the recovery. A fast publisher has many at first: the
   * cluster holds it back for the sake of the reader (docs/decisions/0024-heavy-work-starts-slowly.md).
   */
  caughtUp(): Promise<void> {
    return new Promise((resolve) => {
      this.#onPromptAck = resolve
      setTimeout(resolve, catchUpMs).unref()
    })
  }

  /** Waits for the first ack and the first live message of what was sent after `lostAt`. */
  async recovered(lostAt: number): Promise<Recovery> {
    this.#lostAt = lostAt
    const end = lostAt + giveUpMs
    while (this.#firstAck === undefined || this.#firstLive === undefined) {
      if (performance.now() > end) break
      await new Promise((resolve) => setTimeout(resolve, 2))
    }
    const since = (at: number | undefined) => (at ?? Number.POSITIVE_INFINITY) - lostAt
    return { ackMs: since(this.#firstAck), liveMs: since(this.#firstLive) }
  }

  /**
   * Ends the load and waits for its answers. Returns the longest time without an acknowledgement,
   * ms.
   */
  async stop(): Promise<number> {
    await new Promise((resolve) => setTimeout(resolve, lingerMs))
    clearInterval(this.#timer)
    await Promise.all(this.#open)
    return this.#longestGap
  }

  #one(): void {
    const sentAt = performance.now()
    const n = this.#sentAt.push(sentAt) - 1
    this.ledger.sent(n)
    const done = this.#publisher.publish(this.#topic, payload(n, this.#size)).then(
      (seq) => {
        this.ledger.acked(n, seq)
        const now = performance.now()
        if (this.#lastAck > 0) this.#longestGap = Math.max(this.#longestGap, now - this.#lastAck)
        this.#lastAck = now
        if (sentAt > this.#lostAt) this.#firstAck ??= now
        if (now - sentAt <= promptMs) this.#onPromptAck?.()
      },
      (error: unknown) => {
        const code = error instanceof Refused ? error.code : String(error)
        this.#codes[code] = (this.#codes[code] ?? 0) + 1
      },
    )
    this.#open.add(done)
    void done.then(() => this.#open.delete(done))
  }

  #live(frame: Buffer): void {
    const n = numberIn(frame)
    if (n < 0) return
    const { data } = JSON.parse(frame.toString()) as { data: { seq: number } }
    if (this.#lastSeq > 0 && data.seq !== this.#lastSeq + 1) this.gaps++
    this.#lastSeq = data.seq
    if ((this.#sentAt[n] ?? 0) > this.#lostAt) this.#firstLive ??= performance.now()
  }
}
