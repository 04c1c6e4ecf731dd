import type { UserId } from '../ids/user-id.ts'
import { type EndTask, FairQueue, limits } from '../limits.ts'
import type { Clock, Metrics, Timers } from '../ports.ts'
import type { Answer } from './answer.ts'
import type { Calls } from './calls.ts'
import type { Proxies } from './proxies.ts'

/** Lists of chats that fetch their order and their first rows at the same time. Above: they wait, and users take turns. */
export const maxLists = 32
/**
 * Longer lists have fewer places, or they would miss their deadlines together. These are places of their own, so they stop no short
 * list. A list belongs to the first row that has room for its topics.
 */
const lengths = [
  { maxTopics: 128, places: maxLists },
  { maxTopics: 512, places: 8 },
  { maxTopics: Infinity, places: 4 },
] as const
/** How often to look at the lists while some wait, ms. */
const lookMs = 250
/**
 * How often the list of a `{sub}` is begun while owners are slow. After a restart they read each topic from the disk first, and
 * what they have read is there the next time. Above: the client gets an error, and stock apps do not ask again.
 */
const maxBeginnings = 4
/** A list is not begun with less time than this, ms. */
const neededMs = limits.requestDeadlineMs / 2

/** Gives rows, or undefined if they have not come. `until`: the deadline for the first ones, monotonic ms. */
type List<Rows> = (until: number) => AsyncGenerator<Rows | undefined, void>

type Queue = FairQueue<UserId>

/** Whose list it is, and among which places. */
interface Claim {
  readonly uid: UserId
  readonly queue: Queue
}

interface Wait extends Claim {
  isWanted(): boolean
  giveUp(): void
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
  /** A session has no more lists here than it has steps (LongAnswers). */
  readonly #queues: readonly Queue[]
  /** What frees the place of each list that has one. */
  readonly #places = new Map<EndTask, Claim>()
  readonly #waits = new Set<Wait>()
  #isLooking = false

  constructor(deps: ListTurnsDeps) {
    this.#deps = deps
    const help = 'Lists of chats that wait until they may be begun'
    const gauge = deps.metrics.gauge('lists_waiting', help)
    const ofAll = { set: () => gauge.set(this.#waits.size) }
    this.#queues = lengths.map(({ places }) => new FairQueue(places, ofAll))
  }

  /** What `list` gives when it is its turn; only undefined if that does not come. `topics`: how many it has. */
  async *inTurn<Rows>(answer: Answer, topics: number, list: List<Rows>): ReturnType<List<Rows>> {
    if (topics < 2) return yield* list(answer.until) // apps ask for one row after each change, and only once
    const queue = this.#queues[lengths.findIndex((it) => topics <= it.maxTopics)] as Queue
    for (let tries = 1; ; tries++) {
      const place = await (queue.isFull ? this.#wait(queue, answer) : this.#take(queue, answer))
      if (place === null) return yield undefined
      this.#places.set(place, { uid: answer.reader.subscriber.uid, queue })
      const now = this.#deps.clock.monotonic()
      const rows = list(answer.isAnswered ? now + limits.requestDeadlineMs : answer.until)
      const first = await rows.next().finally(() => this.#free(place))
      if (first.done === true) return
      const mayRepeat =
        answer.isAnswered && tries < maxBeginnings && this.#deps.calls.knowsAllOwners
      if (first.value === undefined && mayRepeat && !answer.reader.subscriber.hasEnded) continue
      yield first.value
      return yield* rows
    }
  }

  #take(queue: Queue, { reader }: Answer): Promise<EndTask> {
    return new Promise((begin) => queue.add(reader.subscriber.uid, begin))
  }

  /** Null: too little time is left, or the session has left `me`. The list of a `{sub}` waits as long as it must. */
  #wait(queue: Queue, { reader, until, isAnswered }: Answer): Promise<EndTask | null> {
    const { clock, proxies } = this.#deps
    const { subscriber } = reader
    const me = proxies.get(reader.topic)?.sessions.get(subscriber.sid)
    const visit = me?.visit
    // The list names the chats as they were when it was asked for, so it would undo news that overtook it.
    const goOn = me?.prolongHold()
    const isWanted = (): boolean =>
      !subscriber.hasEnded &&
      me?.visit === visit &&
      (isAnswered || clock.monotonic() <= until - neededMs)
    return new Promise((resolve) => {
      const end = (place: EndTask | null): void => {
        this.#waits.delete(wait)
        goOn?.()
        resolve(place)
      }
      const begin = (place: EndTask): void => {
        if (isWanted()) return end(place)
        end(null)
        place()
      }
      const giveUp = (): void => {
        end(null)
        queue.withdraw(subscriber.uid, begin)
      }
      const wait = { uid: subscriber.uid, queue, isWanted, giveUp }
      this.#waits.add(wait)
      queue.add(subscriber.uid, begin)
      this.#lookLater()
    })
  }

  #free(place: EndTask): void {
    this.#places.delete(place)
    place()
  }

  #lookLater(): void {
    if (this.#isLooking || this.#waits.size === 0) return
    this.#isLooking = true
    this.#deps.timers.after(lookMs, () => this.#look())
  }

  /** While a partition has no owner, any list may wait for that, and others need not. */
  #look(): void {
    this.#isLooking = false
    for (const wait of this.#waits) if (!wait.isWanted()) wait.giveUp()
    if (this.#deps.calls.lacksOwner) for (const place of this.#places.keys()) this.#free(place)
    else this.#shareLongest()
    this.#lookLater()
  }

  /** The longest lists may take all their time. So while somebody waits who has none of these places, each user keeps only one. */
  #shareLongest(): void {
    const isLongest = ({ queue }: Claim): boolean => queue === this.#queues.at(-1)
    const taken = [...this.#places].filter(([, claim]) => isLongest(claim))
    const kept = new Map(taken.map(([place, { uid }]) => [uid, place]))
    if (![...this.#waits].some((wait) => isLongest(wait) && !kept.has(wait.uid))) return
    for (const [place, { uid }] of taken) if (kept.get(uid) !== place) this.#free(place)
  }
}
