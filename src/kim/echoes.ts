import type { Timers } from '../ports.ts'
import type { DataObject } from '../session/client-protocol.ts'

/** A message without the right to read it comes back to nobody: then the time of the answer counts, ms. */
const echoMs = 3_000
/** Own messages whose times are remembered. */
const maxEchoes = 256

/** The times of a client's own messages. The number of a message holds its time, which comes with the message itself. */
export class Echoes {
  readonly #timers: Pick<Timers, 'after'>
  /** Answers that wait for a time, and times that wait for an answer, by topic and number. */
  readonly #unanswered = new Map<string, (ts: string) => void>()
  readonly #times = new Map<string, string>()

  constructor(timers: Pick<Timers, 'after'>) {
    this.#timers = timers
  }

  /** Calls `done` once, with the time of the message. `answered`: the time of the answer to its `{pub}`. */
  when(topic: string, seq: number, answered: string, done: (ts: string) => void): void {
    const place = `${topic} ${seq}`
    const known = this.#times.get(place)
    if (known !== undefined) return done(known)
    const earlier = this.#unanswered.get(place) // the client has sent it twice
    let isDone = false
    const finish = (ts: string): void => {
      if (isDone) return
      isDone = true
      if (this.#unanswered.get(place) === finish) this.#unanswered.delete(place)
      earlier?.(ts)
      done(ts)
    }
    this.#unanswered.set(place, finish)
    this.#timers.after(echoMs, () => finish(answered))
  }

  came({ topic, seq, ts }: DataObject): void {
    const place = `${topic} ${seq}`
    this.#unanswered.get(place)?.(ts)
    // A repeated request, or an answer that comes late, asks for it again.
    this.#times.set(place, ts)
    const [first] = this.#times.keys()
    if (this.#times.size > maxEchoes) this.#times.delete(first as string)
  }
}
