import type { AccountFacts } from '../chat/admin-views.ts'
import type { EntityResponse, FileFacts, LoginRecord } from '../chat/ask.ts'
import type { HiddenMessages, MemberBack } from '../chat/bring-back.ts'
import type { LastEpoch } from '../chat/claim-request.ts'
import type { UserCard } from '../chat/command.ts'
import type { Row } from '../chat/entity.ts'
import { loginNameOf, loginOf } from '../chat/name.ts'
import { isUnique } from '../chat/tag-list.ts'
import { TopicState } from '../chat/topic-state.ts'
import { UserRecord } from '../chat/user-record.ts'
import { Unanswered } from '../edge/topics.ts'
import { errors } from '../errors.ts'
import type { Topics } from '../edge/topics.ts'
import type { FileId } from '../ids/file-id.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AdminAnswer } from './administration.ts'
import { refusalOf, refusalOfUnanswered } from './admin-refusals.ts'
import type { AdminRefusal } from './admin-refusals.ts'
import { orderFrom } from './order-from.ts'

/** Turns in which the rows of a deleted topic are removed. Each takes thousands. */
const maxSweeps = 100_000
/** Nothing names the files of a topic until it is back. They are kept so long for that, ms. */
const holdMs = 24 * 3_600_000

/** Commits the manifest of a stored file, and sees to it that the right nodes have the bytes (files/file-commits.ts). */
export interface FileCommitter {
  commit(file: FileId, facts: FileFacts): Promise<EntityResponse | Unanswered>
}

/** One step of {@link Restorations.discard}. */
export interface Discarded {
  readonly messages: number
  /** False: ask again. */
  readonly isDone: boolean
}

/** A name by which a user logs in: here, or at another system. */
interface SavedName extends Pick<LoginRecord, 'secret' | 'level'> {
  readonly name: string
  readonly entity: string
  /** The refusal if somebody else has it. */
  readonly used: AdminRefusal
}

function namesOf(account: UserRecord['account'], login: LoginRecord | null): SavedName[] {
  const { login: name = '', externalId, level = 'auth' } = account ?? {}
  const names: SavedName[] = []
  if (login !== null) names.push({ ...login, name, entity: loginNameOf(name), used: 'login-used' })
  if (externalId !== undefined) {
    const entity = uniqueNameKey(externalId)
    names.push({ name: externalId, entity, used: 'external-id-used', secret: '', level })
  }
  return names
}

function whyNot(answer: EntityResponse): AdminRefusal {
  if (answer === 'erased') return 'was-erased'
  return answer === 'made-anew' ? answer : 'is-there'
}

/**
 * Brings single topics and users of a backup back into the running cluster. `rows`: as the backup has them. Only what was deleted
 * can be brought back, so nothing that people have now is lost.
 */
export class Restorations {
  readonly #topics: Pick<Topics, 'order'>
  readonly #files: FileCommitter

  constructor(topics: Pick<Topics, 'order'>, files: FileCommitter) {
    this.#topics = topics
    this.#files = files
  }

  /**
   * Messages of a topic that is not there yet. They are seen when `topic` brings it back. → the `life` to name with all that
   * follows; 0: not known.
   */
  async messages(
    topic: TopicName,
    rows: readonly Row[],
    life: number,
  ): Promise<AdminAnswer<number>> {
    for (let n = 0; n < maxSweeps; n++) {
      const taken = await orderFrom(this.#topics, topic, { kind: 'restore-messages', rows, life })
      if (!taken.ok) return taken
      if (typeof taken.value === 'number') return { ok: true, value: taken.value }
      if (taken.value === 'ok') return { ok: true, value: life } // an owner of 0.2.0
      if (taken.value !== 'erasing') return refusalOf(whyNot(taken.value), topic)
      const swept = await orderFrom(this.#topics, topic, { kind: 'sweep' })
      if (!swept.ok) return swept
    }
    return refusalOf('no-answer')
  }

  async topic(
    topic: TopicName,
    rows: readonly Row[],
    life: number,
    by: string,
  ): Promise<AdminAnswer<unknown>> {
    const { tags, epoch } = new TopicState(topic, rows).description
    const claimed = await this.#claim(topic, tags, epoch)
    if (!claimed.ok) return claimed
    const order = { kind: 'restore-topic', rows, life, claimed: claimed.value, admin: by } as const
    const made = await orderFrom(this.#topics, topic, order)
    return made.ok && made.value !== 'ok' ? refusalOf(whyNot(made.value), topic) : made
  }

  /**
   * Removes some of the messages that a restore has written of a topic that is not there. If that restore still runs, it is
   * refused from then on.
   */
  async discard(topic: TopicName, admin: string): Promise<AdminAnswer<Discarded>> {
    const goesOn = (messages: number) => ({ ok: true, value: { messages, isDone: false } }) as const
    let answer = await orderFrom(this.#topics, topic, { kind: 'hidden-messages' })
    if (answer.ok && typeof answer.value === 'object' && answer.value !== null) {
      const { life, seqs } = answer.value as HiddenMessages
      if (seqs.length === 0) return { ok: true, value: { messages: 0, isDone: true } }
      answer = await orderFrom(this.#topics, topic, { kind: 'discard-messages', life, seqs, admin })
      if (answer.ok && answer.value === 'ok') return goesOn(seqs.length)
    }
    if (!answer.ok) return answer
    if (answer.value === null) return refusalOf('old-program', `the node that leads ${topic}`)
    if (answer.value === 'live') return refusalOf('is-there', topic)
    // A deletion is still being swept, or another request has changed the life first.
    const swept = await orderFrom(this.#topics, topic, { kind: 'sweep' })
    return swept.ok ? goesOn(0) : swept
  }

  /** Into a topic that others have kept. `changed` is for commands of 0.3.6. */
  async member(
    topic: TopicName,
    uid: UserId,
    rows: readonly Row[],
  ): Promise<AdminAnswer<{ readonly changed: boolean; readonly back: MemberBack }>> {
    const answer = await orderFrom(this.#topics, topic, { kind: 'restore-member', uid, rows })
    if (!answer.ok) return answer
    const back = answer.value as MemberBack
    return { ok: true, value: { changed: back === true || back === 'restricted', back } }
  }

  /** `login`: the row of the login name. Undefined: the account had none. */
  async account(
    uid: UserId,
    rows: readonly Row[],
    login: Uint8Array | undefined,
    by: string,
  ): Promise<AdminAnswer<unknown>> {
    // First of all, because a claim for an account that is there would keep its tags for ever.
    const there = await this.#living(uid)
    if (!there.ok) return there
    if (there.value !== null) return refusalOf('is-there', uid)
    const { account } = new UserRecord(rows)
    const names = namesOf(account, loginOf(login))
    for (const { name, entity, used } of names) {
      const held = await orderFrom(this.#topics, entity, { kind: 'name-find' })
      if (!held.ok) return held
      if (held.value !== null && held.value !== uid) return refusalOf(used, name)
    }
    const claimed = await this.#claim(uid, account?.tags ?? [], account?.epoch)
    if (!claimed.ok) return claimed
    const order = { kind: 'restore-account', rows, claimed: claimed.value, admin: by } as const
    const made = await orderFrom(this.#topics, uid, order)
    if (!made.ok) return made
    return made.value === 'ok' ? this.#give(uid, names) : refusalOf(whyNot(made.value), uid)
  }

  /** An account that is back gets the names that it still lacks. One that the user has chosen since stays. */
  async resumeAccount(
    uid: UserId,
    rows: readonly Row[],
    login: Uint8Array | undefined,
  ): Promise<AdminAnswer<Pick<AccountFacts, 'topics' | 'leftTopics'>>> {
    const there = await this.#living(uid)
    if (!there.ok) return there
    if (there.value === null) return refusalOf('no-such-user', uid)
    const { topics, leftTopics, externalId, login: name } = there.value
    const lacking = namesOf(new UserRecord(rows).account, loginOf(login)).filter(({ used }) =>
      used === 'login-used' ? name === '' : externalId === undefined,
    )
    const given = await this.#give(uid, lacking)
    return given.ok ? { ok: true, value: { topics, leftTopics } } : given
  }

  /**
   * → true: the cluster has the file, or an administrator has deleted it, so its bytes need not be sent. No round removes it, or the bytes
   * that come, before its topic is back. `uid`: who has uploaded it. `needsLogin`: as the backup says.
   */
  async hasFile(file: FileId, uid: UserId | '', needsLogin = false): Promise<AdminAnswer<boolean>> {
    const begin = { kind: 'file-begin', uid, holdMs, ...(needsLogin && { needsLogin }) } as const
    const held = await orderFrom(this.#topics, file, begin)
    if (!held.ok) return held
    if (held.value === 'gone') return { ok: true, value: true }
    const found = await orderFrom(this.#topics, file, { kind: 'file-find' })
    return found.ok
      ? { ok: true, value: typeof found.value === 'object' && found.value !== null }
      : found
  }

  /** → true: the cluster has no manifest of the file. Unlike `hasFile` it changes nothing. */
  async isFileGone(file: FileId): Promise<AdminAnswer<boolean>> {
    const found = await orderFrom(this.#topics, file, { kind: 'file-find' })
    return found.ok ? { ok: true, value: found.value === null } : found
  }

  /** The bytes of a file are there. */
  async file(file: FileId, facts: FileFacts, uid: UserId | ''): Promise<AdminAnswer<unknown>> {
    const begun = await orderFrom(this.#topics, file, { kind: 'file-begin', uid })
    if (!begun.ok) return begun
    const value = await this.#files.commit(file, facts)
    if (!(value instanceof Unanswered)) return { ok: true, value }
    // Commands of all versions try again after `no-owner`. People see only the sentence.
    if (value.why === 'no-copies') return { ...refusalOf('no-owner'), says: errors[value.why].says }
    return refusalOfUnanswered(value.why, file)
  }

  /** Null: there is no such account, or it was deleted. One that was erased is refused. */
  async #living(uid: UserId): Promise<AdminAnswer<AccountFacts | null>> {
    const found = await orderFrom(this.#topics, uid, { kind: 'account' })
    if (!found.ok) return found
    const account = found.value as AccountFacts | null
    if (account?.erased === true) return refusalOf('was-erased', uid)
    return { ok: true, value: account?.state === 'del' ? null : account }
  }

  async #give(uid: UserId, names: readonly SavedName[]): Promise<AdminAnswer<unknown>> {
    const card = await orderFrom(this.#topics, uid, { kind: 'card' })
    if (!card.ok) return card
    const epoch = (card.value as UserCard).serial
    for (const { name, entity, used, secret, level } of names) {
      const move = { kind: 'login-move', uid, level, secret, by: '', epoch } as const
      const moved = this.#done(await orderFrom(this.#topics, entity, move), used, name)
      if (!moved.ok) return moved
    }
    return { ok: true, value: 'ok' }
  }

  /**
   * The unique tags among `tags` that are still free, or theirs. `saved`: the holder's epoch in the backup. It may have been deleted
   * in a later one, and a name that hears of that only now must stay claimed.
   */
  async #claim(
    holder: TopicName | UserId,
    tags: readonly string[],
    saved = 0,
  ): Promise<AdminAnswer<string[]>> {
    const claimed: string[] = []
    for (const tag of tags.filter(isUnique)) {
      const ask = { kind: 'alias-or-end', tag, restores: true } as const
      const last = await orderFrom(this.#topics, holder, ask)
      if (!last.ok) return last
      // Another restore was first. A claim beyond the holder's epoch would never be freed.
      if (last.value === 'live') return refusalOf('is-there', holder)
      const epoch = Math.max(saved, (last.value as Partial<LastEpoch> | null)?.lastEpoch ?? 0) + 1
      const claim = { kind: 'name-claim', holder, epoch, restores: true } as const
      const answer = await orderFrom(this.#topics, `nam:${tag}`, claim)
      if (!answer.ok) return answer
      if (answer.value === 'ok') claimed.push(tag)
    }
    return { ok: true, value: claimed }
  }

  #done(answer: AdminAnswer<EntityResponse>, otherwise: AdminRefusal, what: string) {
    return answer.ok && answer.value !== 'ok' ? refusalOf(otherwise, what) : answer
  }
}
