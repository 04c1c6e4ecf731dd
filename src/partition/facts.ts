import type { EntityResult } from '../chat/entity.ts'
import type { OutboxItem, OutboxMessage } from '../chat/outcome.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Logger } from '../ports.ts'
import type { Evaluation } from './evaluation.ts'
import type { Inbox } from './inbox.ts'
import { mayLeapBetween } from './mail-leap.ts'

const noResult: EntityResult = { response: null, events: [], outbox: [] }

/**
 * Evaluates the messages that come from other partitions, each with its inbox row in the same
 * entry. If the rule of a message throws, it would throw each time and hold up every later message.
 * So the next time the message is taken without any effect, which loses less, and the log says so.
 */
export class IncomingFacts {
  readonly #partition: GroupId
  readonly #logger: Logger
  readonly #evaluate: (evaluation: Evaluation<EntityResult>) => void
  /** Source and counter of messages whose rule threw; at most one for each source. */
  readonly #broken = new Set<string>()

  constructor(
    partition: GroupId,
    logger: Logger,
    evaluate: (evaluation: Evaluation<EntityResult>) => void,
  ) {
    this.#partition = partition
    this.#logger = logger
    this.#evaluate = evaluate
  }

  /** `inbox`: that of this term. `told` gets the events of each message after its commit. */
  take(
    inbox: Inbox,
    source: GroupId,
    messages: readonly OutboxMessage[],
    done: (upTo: number | null) => void,
    committed: (entity: string, result: EntityResult) => void,
  ): void {
    inbox.take(source, messages, done, ({ counter, item }, sink, evaluated, missed) => {
      const key = `${source} ${counter}`
      this.#evaluate({
        name: item.to,
        kind: 'fact',
        sink: {
          released: (result, receipts, after) => {
            this.#broken.delete(key)
            // Only now: an owner that was deposed misses messages, too, but commits nothing.
            const isLoss = missed > 0 && !mayLeapBetween(counter - missed - 1, counter)
            if (isLoss) this.#tellMissed(source, missed)
            committed(item.to, result)
            sink.released(result, receipts, after)
          },
          refused: (why) => {
            if (why === 'internal') this.#putAside(key, item)
            sink.refused(why)
          },
        },
        changes: null,
        tooLarge: null,
        rule: (entity, env) => (this.#broken.has(key) ? noResult : entity.fact(item.fact, env)),
        also: (effects) => {
          effects.push(inbox.taken(source, counter))
          evaluated()
        },
      })
    })
  }

  #tellMissed(source: GroupId, missed: number): void {
    const cure =
      'see accept-loss in docs/operating/running.md; if you have not used it, report a bug'
    this.#logger.error(
      { partition: this.#partition, source, missed, cure },
      'messages from another partition were lost: this one goes on behind them',
    )
  }

  #putAside(key: string, { to, fact }: OutboxItem): void {
    this.#broken.add(key)
    this.#logger.error(
      { partition: this.#partition, entity: to, fact: fact.kind },
      'a message from another partition failed again: it is taken without its effect',
    )
  }
}
