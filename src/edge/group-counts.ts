import type { SubCommand } from '../chat/command.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import { payerOf } from './addressee.ts'
import { Cards } from './cards.ts'
import type { AskEntity } from './cards.ts'
import { lruCache } from './lru-cache.ts'
import type { Subscriber } from './topics.ts'

/** So many `{sub}` of a user to groups go on at once. The next waits for the user's card. */
export const uncheckedSubs = 32
/** It waits so long at most, ms. Above: what the last card has said holds. */
const maxCardMs = 500
/** Users whose requests are counted. Above: the one not seen for longest begins anew. */
const maxCounted = 16_384

/**
 * Finds the users who are in as many groups as they may be. A group does not know that, and to ask each time would make every
 * join slower. So the edge asks now and then, and each time while the answer is yes.
 */
export class GroupCounts {
  readonly #cards: Cards
  readonly #clock: Clock
  /** Requests since the user's last card, or `full` if that card has said yes. */
  readonly #subs = lruCache<UserId, number | 'full'>(maxCounted)

  constructor(ask: AskEntity, clock: Clock) {
    this.#cards = new Cards(ask)
    this.#clock = clock
  }

  /** Calls `send` with the command for the topic's owner, and with its deadline, monotonic ms. */
  check(
    from: Subscriber,
    topic: TopicName,
    command: SubCommand,
    send: (command: SubCommand, until?: number) => void,
  ): void {
    if (kindOf(topic) !== 'grp' || from.level === 'root') return send(command)
    const { uid } = from
    const subs = this.#subs.get(uid) ?? 0
    if (subs !== 'full' && subs < uncheckedSubs) {
      this.#subs.set(uid, subs + 1)
      return send(command)
    }
    const now = this.#clock.monotonic()
    void this.#cards.card(uid, payerOf(from), now + maxCardMs).then((card) => {
      if (card !== undefined) this.#subs.set(uid, card?.hasMostGroups === true ? 'full' : 0)
      const hasMostGroups = this.#subs.get(uid) === 'full'
      send(hasMostGroups ? { ...command, hasMostGroups } : command, now + limits.requestDeadlineMs)
    })
  }
}
