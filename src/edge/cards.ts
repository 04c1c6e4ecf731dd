import { J, parseMode } from '../chat/access-mode.ts'
import type { EntityResponse, EntityRequest } from '../chat/ask.ts'
import { putColumns, shownColumns } from '../chat/columns.ts'
import type { Command, Json, UserCards, UserCard } from '../chat/command.ts'
import type { ReplyPart } from '../chat/outcome.ts'
import { p2pName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AnswerMessage } from '../wire/topic-messages.ts'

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

/**
 * The command as its owner gets it: with cards that have no columns. No rule decides by those, they may take a megabyte, and a
 * request is sent however full its link is (P10).
 */
export function withBareCards(command: Command): Command {
  if (!('facts' in command)) return command
  const facts = Object.entries(command.facts ?? {}).map(([uid, card]) => {
    const bare = card && { ...card }
    for (const name of shownColumns) delete bare?.[name]
    return [uid, bare] as const
  })
  return { ...command, facts: Object.fromEntries(facts) as UserCards }
}

/** Gives the description of another user the columns that its owner did not get. */
export function withColumnsOfCard(command: Command, answer: AnswerMessage): AnswerMessage {
  if (command.kind !== 'get' || command.facts === undefined) return answer
  const [card] = Object.values(command.facts)
  const parts = answer[3].map((part): ReplyPart => {
    if (!card || part.kind !== 'meta' || part.part !== 'desc') return part
    const value = { ...(part.value as { [key: string]: Json }) }
    putColumns(value, card, shownColumns)
    return { ...part, value }
  })
  const [kind, call, ts, , ...rest] = answer
  return [kind, call, ts, parts, ...rest]
}
