import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock, Gauge, Metrics, Timers } from '../ports.ts'
import type { Answer } from './answer.ts'
import type { Calls } from './calls.ts'
import type { Proxies } from './proxies.ts'

/** Lists of chats that fetch their order and their first rows at the same time. Above: they wait, and users take turns. */
export const maxLists = 32
/** Topics of a list that keeps its place while others wait. Above: it goes on without, or a few such lists could stop all others. */
const maxTopicsInPlace = 512
/** How often to look at the lists while some wait, ms. */
const lookMs = 250
/**
 * How often the list of a `{sub}` is begun in a crowd. After a restart the owners read each topic from the disk first, and
 * what they have read is there the next time. Above: the client gets an error.
 */
const maxBeginnings = 4
/** A list is not begun with less time than this, ms. */
const neededMs = limits.requestDeadlineMs / 2

/** Gives rows, or undefined if they have not come. `until`: the deadline for the first ones, monotonic ms. */
type List<Rows> = (until: number) => AsyncGenerator<Rows | undefined, void>

interface Turn {
  readonly topics: number
  isWanted(): boolean
  /** False: it has got no place. */
  endWait(hasPlace: boolean): void
}

interface ListTurnsDeps {
  readonly calls: Calls
  readonly proxies: Pick<Proxies, 'get'>
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
}

/**
 * Begins the lists of chats a few at a time. A list asks every topic in it, and is worth nothing until all have answered. If a
 * crowd that comes back began its lists at once, each would slow the others, all would miss their deadlines, and so would
 * their repetitions.
 */
export class ListTurns {
  readonly #deps: ListTurnsDeps
  readonly #gauge: Gauge
  /** The lists that have a place. */
  readonly #placed = new Set<Pick<Turn, 'topics'>>()
  /** In the order of the users' turns. A session has no more here than it has steps (LongAnswers). */
  readonly #lines = new Map<UserId, Set<Turn>>()
  #waiting = 0
  /** How many waits have ended so far. */
  #waited = 0
  #isLooking = false

  constructor(deps: ListTurnsDeps) {
    this.#deps = deps
    const help = 'Lists of chats that wait until they may be begun'
    this.#gauge = deps.metrics.gauge('lists_waiting', help)
  }

  /** What `list` gives when it is its turn; only undefined if that does not come. `topics`: how many it has. */
  async *inTurn<Rows>(answer: Answer, topics: number, list: List<Rows>): ReturnType<List<Rows>> {
    if (topics < 2) return yield* list(answer.until) // apps ask for one row after each change, and only once
    for (let tries = 1; ; tries++) {
      const waited = this.#waited
      const place = this.#placed.size < maxLists ? { topics } : await this.#wait(answer, topics)
      if (place === null) return yield undefined
      this.#placed.add(place)
      const now = this.#deps.clock.monotonic()
      const rows = list(answer.isAnswered ? now + limits.requestDeadlineMs : answer.until)
      let isInCrowd = false
      const first = await rows.next().finally(() => {
        isInCrowd = this.#placed.delete(place) && (this.#waiting > 0 || this.#waited > waited)
        this.#next()
      })
      if (first.done === true) return
      const mayRepeat = answer.isAnswered && isInCrowd && tries < maxBeginnings
      if (first.value === undefined && mayRepeat && !answer.reader.subscriber.hasEnded) continue
      yield first.value
      return yield* rows
    }
  }

  /** Null: too little time is left, or the session has left `me`. The list of a `{sub}` waits as long as it must. */
  #wait({ reader, until, isAnswered }: Answer, topics: number): Promise<Turn | null> {
    const { clock, proxies } = this.#deps
    const { subscriber } = reader
    const me = proxies.get(reader.topic)?.sessions.get(subscriber.sid)
    const visit = me?.visit
    // The list names the chats as they were when it was asked for, so it would undo news that overtook it.
    const goOn = me?.prolongHold()
    return new Promise((resolve) => {
      const turn: Turn = {
        topics,
        isWanted: () =>
          !subscriber.hasEnded &&
          me?.visit === visit &&
          (isAnswered || clock.monotonic() <= until - neededMs),
        endWait(hasPlace) {
          goOn?.()
          resolve(hasPlace ? turn : null)
        },
      }
      this.#lines.set(subscriber.uid, (this.#lines.get(subscriber.uid) ?? new Set()).add(turn))
      this.#gauge.set(++this.#waiting)
      this.#lookLater()
    })
  }

  #next(): void {
    for (const [uid, line] of this.#lines) {
      if (this.#placed.size >= maxLists) return
      const turn = line.values().next().value as Turn
      this.#lines.delete(uid)
      this.#lines.set(uid, line) // behind the others
      this.#endWait(uid, line, turn, turn.isWanted())
    }
  }

  #endWait(uid: UserId, line: Set<Turn>, turn: Turn, hasPlace: boolean): void {
    line.delete(turn)
    if (line.size === 0) this.#lines.delete(uid)
    this.#gauge.set(--this.#waiting)
    this.#waited++
    if (hasPlace) this.#placed.add(turn)
    turn.endWait(hasPlace)
  }

  #lookLater(): void {
    if (this.#isLooking || this.#waiting === 0) return
    this.#isLooking = true
    this.#deps.timers.after(lookMs, () => this.#look())
  }

  /** While a partition has no owner, any list may wait for that, and others need not. */
  #look(): void {
    this.#isLooking = false
    for (const [uid, line] of this.#lines)
      for (const turn of line) if (!turn.isWanted()) this.#endWait(uid, line, turn, false)
    const { lacksOwner } = this.#deps.calls
    for (const place of this.#placed)
      if (lacksOwner || place.topics > maxTopicsInPlace) this.#placed.delete(place)
    this.#next()
    this.#lookLater()
  }
}
