import type { EntityResponse, EntityRequest } from '../chat/ask.ts'
import { rowOfRequest } from '../chat/entity-requests.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { limits } from '../limits.ts'
import type { Clock, Timers } from '../ports.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import { answerWork } from './answer-work.ts'
import type { Calls, OwnerCaller } from './calls.ts'
import type { AskEntity } from './cards.ts'
import { hasKey, inDoubt, nullIfUnreadable, Unanswered } from './topics.ts'
import type { WorkDebts } from './work-debts.ts'

/** A request that is `retried` is asked again after this pause, ms. Each further pause is twice as long. */
const firstPauseMs = 250

interface EntityCallsDeps {
  readonly partitions: number
  readonly calls: Calls
  readonly debts: WorkDebts
  readonly clock: Clock
  readonly timers: Timers
}

/** Questions and orders to entities, wherever they live. Unlike the requests of sessions, they need no attachment and no proxy. */
export class EntityCalls {
  readonly #count: number
  readonly #calls: Calls
  readonly #debts: WorkDebts
  readonly #clock: Clock
  readonly #timers: Timers

  constructor(deps: EntityCallsDeps) {
    this.#count = deps.partitions
    this.#calls = deps.calls
    this.#debts = deps.debts
    this.#clock = deps.clock
    this.#timers = deps.timers
  }

  /** Undefined if no answer comes in time. */
  async ask(
    entity: string,
    ask: EntityRequest,
    until?: number,
    payer?: string,
  ): Promise<EntityResponse | undefined> {
    const answer = await this.#withRetries(entity, ask, until, payer)
    return answer instanceof Unanswered ? undefined : answer
  }

  /** As `ask`, for one of many: null also if the entity cannot be read. */
  async askIfReadable(...question: Parameters<AskEntity>): ReturnType<AskEntity> {
    return nullIfUnreadable(await this.#withRetries(...question))
  }

  /**
   * Repeats a refused question until its deadline. Who asks does not learn the reason, and would give up as if the owner were lost.
   * A request with a `payer` gets 503 at once: its client can repeat it.
   */
  async #withRetries(
    ...[entity, ask, until, payer]: Parameters<AskEntity>
  ): Promise<EntityResponse | Unanswered> {
    const isRetried = payer === undefined && rowOfRequest(ask).retried === true
    const deadline = until ?? this.#clock.monotonic() + limits.requestDeadlineMs
    for (let pauseMs = firstPauseMs; ; pauseMs *= 2) {
      const askedAt = this.#clock.monotonic()
      const answer = await this.order(entity, ask, deadline, payer)
      const isRefused = answer instanceof Unanswered && answer.why === 'queue-full'
      // The next attempt would take as long. An overloaded owner would then work for those who have given up.
      const now = this.#clock.monotonic()
      if (!isRetried || !isRefused || now + pauseMs + (now - askedAt) >= deadline) return answer
      await new Promise<void>((resolve) => this.#timers.after(pauseMs, resolve))
    }
  }

  /** Asks once, and says why no answer has come. */
  order(
    name: string,
    ask: EntityRequest,
    until?: number,
    payer?: string,
  ): Promise<EntityResponse | Unanswered> {
    // A link would change half a character. The owner would then refuse for another partition, and name that one's owner.
    const entity = name.replace(/\p{Surrogate}/gu, '\ufffd')
    const forMs = until === undefined ? limits.requestDeadlineMs : until - this.#clock.monotonic()
    return new Promise((resolve) => {
      const caller: OwnerCaller = {
        make: (call, _isDoubtful, term) => [topicKinds.entityRequest, call, entity, ask, term],
        answered: (m, _isLast, isDoubtful) => {
          if (m[0] !== topicKinds.entityResponse) return 'done'
          if (payer !== undefined) this.#debts.charge(payer, answerWork(ask, m[2]), false)
          resolve(isDoubtful ? inDoubt(ask, m[2]) : m[2])
          return 'done'
        },
        failed: (why) => resolve(new Unanswered(why)),
      }
      const repeat = hasKey(ask) ? 'again' : rowOfRequest(ask).repeat
      this.#calls.begin(partitionOf(entity, this.#count), caller, forMs, repeat, payer)
    })
  }
}
