import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Errand } from '../partition/receiver.ts'
import type { Cancel, Logger, Timers } from '../ports.ts'
import { someAtOnce } from '../limits.ts'
import { fewOf } from './second-looks.ts'
import type { Published } from './second-looks.ts'

/** Members of all topics who wait for their accounts. Above: the notice for a further one is given up. */
const maxWaiting = 20_000
/** Pause before somebody is asked again who did not answer, ms. */
export const askAgainMs = 500
/** Accounts that are asked at the same time: for one message, and for all who wait for theirs. */
export const askedAtOnce = 32

/** What a member has not heard of. */
export interface Missed {
  /** The latest first. The others count if it is deleted meanwhile. */
  readonly messages: readonly Published[]
  readonly errand: Errand
}

interface Waiting extends Missed {
  readonly topic: TopicName
  readonly uid: UserId
  /** Lets the delivery of the latest message end. Only the first call counts. */
  readonly settle: (isDone: boolean) => void
  /** Its delivery has ended without it, so it is only in the memory of this node. */
  isParked: boolean
}

export interface SilentAccountsDeps {
  readonly timers: Timers
  readonly logger: Logger
  owns(topic: TopicName): boolean
  /** Asks the account. It must not reject. */
  answers(topic: TopicName, uid: UserId): Promise<boolean>
  /** Calls `release` in a turn of the topic. It must not reject. */
  catchUp(topic: TopicName, latest: Published): Promise<unknown>
}

/**
 * Members whose account does not answer, as when its partition has no owner. They wait here, so that their topics go on.
 * Each keeps the delivery of the latest message open, so the notice survives this node, unless that holds up other deliveries.
 */
export class SilentAccounts {
  readonly #deps: SilentAccountsDeps
  /** By topic and user. */
  readonly #waiting = new Map<string, Waiting>()
  /** Those whose accounts have answered, until their topic has a turn for them. A large one may take minutes, so nobody waits for that. */
  readonly #back = new Map<TopicName, Set<UserId>>()
  #looking: Cancel | null = null
  #isAsking = false
  #isClosed = false

  constructor(deps: SilentAccountsDeps) {
    this.#deps = deps
  }

  has(topic: TopicName, uid: UserId): boolean {
    return this.#waiting.size > 0 && this.#waiting.has(`${topic} ${uid}`)
  }

  /** Resolves when the delivery of `errand` may end. False: the notice was given up. */
  add(topic: TopicName, uid: UserId, news: readonly Published[], errand: Errand): Promise<boolean> {
    const key = `${topic} ${uid}`
    const known = this.#waiting.get(key)
    known?.settle(true)
    if (this.#isClosed || (known === undefined && this.#waiting.size >= maxWaiting))
      return Promise.resolve(false)
    errand.failed('the account of a member does not answer')
    this.#looking ??= this.#deps.timers.every(askAgainMs, () => this.#look())
    const messages = fewOf([...news, ...(known?.messages ?? [])])
    return new Promise((settle) => {
      const waiting = { topic, uid, messages, errand, settle, isParked: false }
      this.#waiting.set(key, waiting)
    })
  }

  /** Members whose accounts are back wait here no longer. `tell` resolves with the notices that are on their way; this resolves with it. */
  async release(
    topic: TopicName,
    tell: (uid: UserId, missed: Missed) => Promise<Promise<boolean>[]>,
  ): Promise<void> {
    const back = [...(this.#back.get(topic) ?? [])]
    this.#back.delete(topic)
    await someAtOnce(askedAtOnce, back, (uid) =>
      this.#releaseOne(topic, uid, (it) => tell(uid, it)),
    )
  }

  async #releaseOne(
    topic: TopicName,
    uid: UserId,
    tell: (missed: Missed) => Promise<Promise<boolean>[]>,
  ): Promise<void> {
    const waiting = this.#waiting.get(`${topic} ${uid}`)
    if (waiting === undefined) return
    this.#waiting.delete(`${topic} ${uid}`)
    const isWanted = (): boolean => this.#isWanted(waiting)
    const errand: Errand = {
      get isWanted() {
        return isWanted()
      },
      get isInTheWay() {
        return !waiting.isParked && waiting.errand.isInTheWay === true
      },
      courier: waiting.errand.courier,
      failed: (why) => waiting.errand.failed(why),
    }
    const complain = (error: unknown): void => {
      this.#deps.logger.error(
        { topic, error: String(error) },
        'a notice that had waited for its account failed',
      )
      waiting.settle(false)
    }
    await tell({ messages: waiting.messages, errand }).then((sending) => {
      Promise.all(sending).then((each) => waiting.settle(each.every(Boolean)), complain)
    }, complain)
  }

  close(): void {
    this.#isClosed = true
    this.#look()
  }

  #isWanted({ topic, isParked, errand }: Waiting): boolean {
    return !this.#isClosed && (isParked ? this.#deps.owns(topic) : errand.isWanted)
  }

  #look(): void {
    for (const [key, waiting] of this.#waiting) {
      if (!this.#isWanted(waiting)) {
        this.#waiting.delete(key)
        waiting.settle(false)
      } else if (!waiting.isParked && waiting.errand.isInTheWay === true) {
        waiting.isParked = true
        waiting.settle(true)
      }
    }
    if (this.#waiting.size === 0) {
      this.#looking?.()
      this.#looking = null
    } else if (!this.#isAsking) void this.#askAll()
  }

  async #askAll(): Promise<void> {
    this.#isAsking = true
    const all = [...this.#waiting.values()]
    await someAtOnce(askedAtOnce, all, async ({ topic, uid, messages: [latest] }) => {
      if (latest === undefined || !this.has(topic, uid) || this.#back.get(topic)?.has(uid)) return
      if (!(await this.#deps.answers(topic, uid))) return
      const back = this.#back.get(topic)
      this.#back.set(topic, (back ?? new Set<UserId>()).add(uid))
      if (back === undefined) void this.#deps.catchUp(topic, latest)
    })
    this.#isAsking = false
  }
}
