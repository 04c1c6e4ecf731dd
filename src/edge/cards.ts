import { J, parseMode } from '../chat/access-mode.ts'
import type { EntityResponse, EntityRequest } from '../chat/ask.ts'
import type { Command, UserCards, UserCard } from '../chat/command.ts'
import { p2pName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'

/**
 * Asks an entity, wherever it lives. Undefined if no answer comes in time. `until`: the deadline,
 * monotonic ms. Default: that of a request which begins now. `payer`: the user whose request causes the question.
 */
export type AskEntity = (
  entity: string,
  ask: EntityRequest,
  until?: number,
  payer?: string,
) => Promise<EntityResponse | undefined>

interface Question {
  readonly until: number
  readonly answer: Promise<UserCard | null | undefined>
}

/**
 * The public cards of users, fetched from their partitions. Requests for one user at the same time
 * share an answer. Nothing is kept longer, so a card is at most one question old.
 */
export class Cards {
  readonly #ask: AskEntity
  readonly #underWay = new Map<UserId, Question>()

  constructor(ask: AskEntity) {
    this.#ask = ask
  }

  /** Undefined if one of the cards does not come in time. */
  async facts(
    users: readonly UserId[],
    payer: string,
    until?: number,
  ): Promise<UserCards | undefined> {
    const cards = await Promise.all(users.map((uid) => this.card(uid, payer, until)))
    const facts: { [uid: string]: UserCard | null } = {}
    for (const [i, card] of cards.entries()) {
      const uid = users[i]
      if (card === undefined || uid === undefined) return undefined
      facts[uid] = card
    }
    return facts as UserCards
  }

  /** The same, of people whom `by` adds to a group. The cards say who has blocked `by`. */
  async invited(
    users: readonly UserId[],
    by: UserId,
    payer: string,
    until: number,
  ): Promise<UserCards | undefined> {
    const blocks = (uid: UserId): Promise<EntityResponse | undefined> =>
      this.#ask(p2pName(by, uid), { kind: 'blocks', uid }, until, payer)
    const [cards, ...answers] = await Promise.all([
      this.facts(users, payer, until),
      ...users.map(blocks),
    ])
    if (cards === undefined || answers.includes(undefined)) return undefined
    const facts: { [uid: string]: UserCard | null } = { ...cards }
    for (const [i, uid] of users.entries()) {
      const card = facts[uid]
      if (card && answers[i] === true) facts[uid] = { ...card, blocks: true }
    }
    return facts as UserCards
  }

  card(uid: UserId, payer: string, until = Infinity): Promise<UserCard | null | undefined> {
    const known = this.#underWay.get(uid)
    // An answer that may come after this request's deadline is of no use to it.
    if (known !== undefined && known.until <= until) return known.answer
    const deadline = until === Infinity ? undefined : until
    const answer = this.#ask(uid, { kind: 'card' }, deadline, payer).then((card) => {
      if (this.#underWay.get(uid) === question) this.#underWay.delete(uid)
      return card as UserCard | null | undefined
    })
    const question: Question = { until, answer }
    this.#underWay.set(uid, question)
    return answer
  }
}

/**
 * True if a command that needs cards begins a chat or adds somebody to a group. Descriptions, blocks and bans need them,
 * too, and reach nobody.
 */
export function approaches(command: Command): boolean {
  if (command.kind === 'sub') return parseMode(command.mode ?? '') !== 0
  return command.kind === 'set' && ((parseMode(command.sub?.mode ?? '') ?? J) & J) !== 0
}
