import type { EntityRequest } from '../chat/ask.ts'
import type { EntityResult } from '../chat/entity.ts'
import type { SentScheduled } from '../chat/scheduled.ts'
import type { Clock, Counter, Metrics } from '../ports.ts'
import type { Index } from '../raft/entry.ts'
import { keyAfter } from '../store/keys.ts'
import type { PartitionMemory } from './entity-memory.ts'
import type { Sink } from './evaluation.ts'
import type { PartitionListener } from './partition-deps.ts'
import type { PartitionRows } from './partition-rows.ts'
import { PassingDue } from './passing-due.ts'
import { dueRange, readDueKey } from './rows.ts'

/** Messages whose topics are asked at a time. The others follow when these have committed. */
const dueAtOnce = 64
/** Messages that a partition sends or removes between two looks of its timer, and a few more: others want to be served as well. */
const sentPerLook = 256
/** If nothing could be sent, the partition tries again after so long, ms. */
const retryMs = 1_000
/** The same after a rule has failed: that costs the partition all that it has in memory. */
const afterFailureMs = 60_000
/** The topic whose rule has failed is left alone for so long, ms: it would fail again, and hold up all others. */
export const leftAloneMs = 3_600_000

type DueMessage = ReturnType<typeof readDueKey>

const send: EntityRequest = { kind: 'send-scheduled' }

export interface DueTopicsDeps {
  readonly rows: PartitionRows
  readonly memory: Pick<PartitionMemory, 'loads'>
  readonly clock: Clock
  readonly metrics: Metrics
  readonly listener: Pick<PartitionListener, 'happened'>
  readonly ask: (name: string, ask: EntityRequest, sink: Sink<EntityResult>) => void
  readonly broken: (error: unknown) => void
}

/**
 * Has topics send their scheduled messages when the time has come. In memory there is only the time of the next one, so
 * any number may wait. `look` is called often.
 */
export class DueTopics {
  readonly #deps: DueTopicsDeps
  readonly #sent: Counter
  readonly #unsent: Counter
  /** No message is due earlier, apart from those of topics that are left alone, ms. */
  #next = Infinity
  /** The rows are complete when the store has applied this entry. */
  #lastIndex: Index = 0
  /** Since the last look of the timer. */
  #sentNow = 0
  /** Monotonic, ms. It outlasts the term, because a failed rule begins another one. */
  #notBefore = 0
  /** Topics whose rule has failed, and until when each is left alone, monotonic ms. One a minute, so never many. */
  readonly #failed = new Map<string, number>()
  /** Not null while topics are asked; another one in each term. */
  #round: object | null = null
  /** Not null while more are due than are asked at a time. */
  #passing: PassingDue | null = null
  /** Once for each look of the timer: the search reads many rows. */
  #mayPass = false

  constructor(deps: DueTopicsDeps) {
    this.#deps = deps
    this.#sent = deps.metrics.counter(
      'scheduled_sent_total',
      'Messages that this node, as owner, sent at the time that their authors had chosen',
    )
    this.#unsent = deps.metrics.counter(
      'scheduled_unsent_total',
      'Messages that were not sent at their time, because their authors had lost the right to',
    )
  }

  /** Something waits, or may wait. */
  get isWaiting(): boolean {
    return this.#next < Infinity || this.#round !== null
  }

  /** This node owns the partition now. The rows say what earlier owners have left. */
  start(): void {
    this.#next = 0
  }

  stop(): void {
    this.#next = Infinity
    this.#lastIndex = 0
    this.#round = null
    this.#passing = null
  }

  /** A topic has written its rows with that entry. `at`: when it has to send something, ms. */
  noticed(at: number, index: Index): void {
    this.#lastIndex = index
    this.#next = Math.min(this.#next, at)
  }

  look(): void {
    this.#sentNow = 0
    this.#mayPass = true
    this.#send()
  }

  #send(): void {
    const { rows, memory, clock, broken } = this.#deps
    if (this.#round !== null || clock.now() < this.#next) return
    if (clock.monotonic() < this.#notBefore) return
    const round = {}
    this.#round = round
    // LevelDB would step over the rows of all that were sent before. But those of a topic that is left alone lie there.
    const since = this.#failed.size === 0 ? this.#next : 0
    this.#next = Infinity // `noticed` lowers it if something is scheduled meanwhile
    const read = async () => (this.#round === round ? this.#nextDue(since) : [])
    rows.whenApplied(this.#lastIndex, () => {
      memory.loads.run('upkeep', read).then((found) => {
        if (this.#round === round) this.#ask(found, round) // else the term ended meanwhile
      }, broken)
    })
  }

  /** What topics have to send next, the first message first. None of it belongs to a topic that is left alone. */
  async #nextDue(since: number): Promise<readonly DueMessage[]> {
    const limit = dueAtOnce
    const { gte, lt } = dueRange(since)
    for (let from = gte; ;) {
      const found = await this.#deps.rows.between(from, lt, { limit })
      const keys = found.map(([key]) => key).filter(this.#isWanted)
      const last = found[limit - 1]?.[0]
      if (keys.length > 0 || last === undefined)
        return [...keys, ...(await this.#thosePassing(last))].map(readDueKey)
      from = keyAfter(last)
    }
  }

  /** `last`: the end of those whose turn it is. Undefined: none waits behind them. */
  async #thosePassing(last: Uint8Array | undefined): Promise<Uint8Array[]> {
    const now = this.#deps.clock.now()
    if (last === undefined || readDueKey(last).at > now) this.#passing = null
    else if (this.#mayPass) {
      this.#mayPass = false
      this.#passing ??= new PassingDue(this.#deps.rows)
      return this.#passing.next(last, now, dueAtOnce, this.#isWanted)
    }
    return []
  }

  #ask(found: readonly DueMessage[], round: object): void {
    const now = this.#deps.clock.now()
    const againAt = this.#failed.size === 0 ? Infinity : now + leftAloneMs
    this.#next = Math.min(this.#next, found[0]?.at ?? Infinity, againAt)
    const topics = new Set(found.filter(({ at }) => at <= now).map(({ name }) => name))
    let open = topics.size
    let isStuck = true
    const done = (): void => {
      if (--open > 0 || this.#round !== round) return
      this.#round = null
      if (isStuck) this.#wait(retryMs)
      else if (this.#sentNow < sentPerLook) this.#send()
    }
    if (open === 0) this.#round = null
    for (const name of topics) {
      this.#deps.ask(name, send, {
        released: ({ response, events }) => {
          const { sent, unsent, expired } = response as SentScheduled
          this.#sentNow += sent + unsent + expired
          this.#sent.add(sent)
          this.#unsent.add(unsent)
          if (sent + unsent + expired > 0) isStuck = false
          this.#deps.listener.happened(name, events)
          done()
        },
        refused: (why) => {
          if (why === 'internal') this.#leaveAlone(name)
          done()
        },
      })
    }
  }

  #leaveAlone(name: string): void {
    this.#failed.set(name, this.#deps.clock.monotonic() + leftAloneMs)
    this.#wait(afterFailureMs)
  }

  /** False for the rows of a topic that is left alone. */
  readonly #isWanted = (key: Uint8Array): boolean => {
    const { name } = readDueKey(key)
    const until = this.#failed.get(name)
    if (until === undefined) return true
    if (this.#deps.clock.monotonic() < until) return false
    this.#failed.delete(name)
    return true
  }

  #wait(ms: number): void {
    this.#notBefore = Math.max(this.#notBefore, this.#deps.clock.monotonic() + ms)
  }
}
