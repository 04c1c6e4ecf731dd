import type {
  AccountFacts,
  FoundAccount,
  FoundGroup,
  TopicFacts,
  WithUnfinished,
} from '../chat/admin-views.ts'
import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import { auditName } from '../chat/audit.ts'
import type { AuditEntry } from '../chat/audit.ts'
import type { AuthLevel, UserCard } from '../chat/command.ts'
import { isProducerId } from '../chat/producers.ts'
import { seenScheduled } from '../chat/scheduled.ts'
import type { SeenScheduledPage } from '../chat/scheduled.ts'
import { newUserDefaults } from '../chat/rights.ts'
import { normalName } from '../chat/spelling.ts'
import { hasText } from '../edge/inspection.ts'
import { scheduledPage } from '../edge/scheduled.ts'
import type { Inspection } from '../edge/inspection.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { isChatOf, kindOf, parseTopicName, sysTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'
import { endLogins, giveSecret, loginKey } from '../session/accounts.ts'
import type { Reset } from '../session/accounts.ts'
import { faultOfLogin } from '../session/secret.ts'
import { asWritten } from '../wire/exact-numbers.ts'
import type { AdminAnswer } from './administration.ts'
import { refusalOf, refusalOfUnanswered } from './admin-refusals.ts'
import { randomPassword } from './random-password.ts'
import { namedUser } from './named-user.ts'
import { orderFrom } from './order-from.ts'
import { type Discarded, type FileCommitter, Restorations } from './restorations.ts'
import { Apps } from './apps.ts'
import { PrivateNotes } from './private-notes.ts'
import { seenMessage } from './seen-message.ts'
import type { SeenMessage } from './seen-message.ts'
import { SignUpInvitations } from './sign-up-invitations.ts'
import { UploadedFiles } from './uploaded-files.ts'
import { WaitingDeliveries } from './waiting-deliveries.ts'
import type { WaitingDeliveriesDeps } from './waiting-deliveries.ts'

export interface PeopleDeps {
  readonly topics: Pick<Topics, 'order'>
  readonly inspection: Inspection
  readonly commits: FileCommitter
  /** An id for a new user. Throws if there is none now. */
  newUser(): UserId
  /** The text to store for a password. */
  hash(password: string): Promise<string>
  readonly clock: Clock
  readonly deliveries: Pick<WaitingDeliveriesDeps, 'node' | 'isConfigured' | 'partitions' | 'owned'>
}

export interface FoundPage {
  readonly found: readonly (FoundAccount | FoundGroup)[]
  /** Ask again with it for those that follow. Null: these are the last. */
  readonly next: string | null
}

export interface NewPassword {
  readonly uid: UserId
  readonly login: string
  /** The cluster keeps only its hash. */
  readonly password: string
}

/** Who orders a change. `key`: the same again is a repetition, and gets the answer of the first time. */
export interface Orderer {
  readonly admin: string
  readonly key?: string
}

/** False: it was so already, perhaps because another administrator was first. */
export interface Changed {
  readonly changed: boolean
}

export interface MessagesPage {
  readonly messages: readonly SeenMessage[]
  /** The first message that was not looked at. Null: there are no more. */
  readonly next: number | null
}

/** Users, groups or entries of the audit log that one request answers with. */
const pageRows = 100

/**
 * What administrators do for and about the people who use the cluster. `who`: a user id, a login
 * name, an external id (`shop:42`), or a tag that only one user can have, such as `email:anna@example.com`. `by`: who asks, for the audit log, where what
 * they did stands as soon as it is done.
 */
export class People {
  readonly invitations: SignUpInvitations
  readonly restorations: Restorations
  readonly apps: Apps
  readonly files: UploadedFiles
  readonly privateNotes: PrivateNotes
  readonly deliveries: WaitingDeliveries
  readonly #deps: PeopleDeps

  constructor(deps: PeopleDeps) {
    this.invitations = new SignUpInvitations(deps)
    this.restorations = new Restorations(deps.topics, deps.commits)
    const find = this.#find.bind(this)
    this.apps = new Apps({ ...deps, find })
    this.files = new UploadedFiles({ ...deps, find })
    this.privateNotes = new PrivateNotes({ ...deps, find, note: this.#note.bind(this) })
    this.deliveries = new WaitingDeliveries({ ...deps, ...deps.deliveries })
    this.#deps = deps
  }

  // --- accounts ---

  /** A new account of level `root`, with a password that is made here unless one is given. */
  async createAdministrator(
    said: string,
    { admin, key }: Orderer,
    password = randomPassword(),
  ): Promise<AdminAnswer<NewPassword>> {
    const login = normalName(said)
    if (faultOfLogin(login, 2) !== null) return refusalOf('bad-login', login)
    const uid = this.#deps.newUser()
    const secret = await this.#deps.hash(password)
    const account = {
      uid,
      level: 'root',
      at: this.#deps.clock.now(),
      login,
      public: { fn: login },
      defacs: newUserDefaults,
      tags: [`basic:${login}`],
      admin,
    } as const
    const claim = { kind: 'login-create', account, secret, key: key ?? uid } as const
    const claimed = await orderFrom(this.#deps.topics, `nam:basic:${login}`, claim)
    if (!claimed.ok) return claimed
    if (claimed.value !== 'ok') return refusalOf('login-taken', login)
    // An earlier attempt has made the account, perhaps with another password.
    const holder = await this.#find(key === undefined ? uid : login)
    if (!holder.ok && holder.error !== 'no-such-user') return holder
    if (holder.ok && holder.value === uid) return { ok: true, value: { uid, login, password } }
    const reset = await this.resetPassword(login, admin, undefined, password)
    // The account appears a moment after its name.
    return !reset.ok && reset.error === 'no-such-user' ? refusalOf('no-answer') : reset
  }

  /**
   * Users or groups in the order of partitions and ids, those only that have `text` in id, login or name.
   * `after`: `next` of the page before, or ''.
   */
  async find(
    what: 'users' | 'groups',
    text: string,
    after: string,
    withUnfinished: WithUnfinished = false,
  ): Promise<AdminAnswer<FoundPage>> {
    const [partition, name = ''] = after.split(' ')
    const place = { partition: Number(partition) || 1, name: parseTopicName(name) ?? '' }
    const isWanted = (one: FoundAccount | FoundGroup): boolean => hasText(one, text)
    const page = await this.#deps.inspection.list(what, place, isWanted, pageRows, withUnfinished)
    if (page === undefined) return refusalOf('no-owner')
    const { found, next } = page
    const value = { found, next: next === null ? null : `${next.partition} ${next.name}` }
    return { ok: true, value }
  }

  account(who: string): Promise<AdminAnswer<AccountFacts>> {
    return this.#toUser(who, { kind: 'account' }) as Promise<AdminAnswer<AccountFacts>>
  }

  /** Suspended users are logged out everywhere, and cannot log in. */
  setState(who: string, state: 'ok' | 'susp', by: Orderer): Promise<AdminAnswer<Changed>> {
    return this.#change(who, { kind: 'set-state', state, ...by })
  }

  /** That ends all tokens, and an anonymous user has no other way in. */
  async setLevel(who: string, level: AuthLevel, by: Orderer): Promise<AdminAnswer<Changed>> {
    const found = await this.account(who)
    if (!found.ok) return found
    if (found.value.level === 'anon') return refusalOf('is-anonymous', who)
    return this.#change(who, { kind: 'set-level', level, ...by })
  }

  logOut(who: string, by: Orderer): Promise<AdminAnswer<Changed>> {
    return this.#change(who, { kind: 'revoke', by: '', ...by })
  }

  /** `forget`: later backups take the user out of older ones, too. */
  deleteUser(who: string, forget: boolean, by: Orderer): Promise<AdminAnswer<Changed>> {
    const order = { kind: 'close', ...by, evenUnreadable: true } as const
    return this.#change(who, forget ? { ...order, forget } : order)
  }

  /**
   * Everybody who is logged in with the old one is out. `said`: the login name from now on. Missing: the one that the account
   * has, in lower case. A name that does not lead to the account is claimed for it.
   */
  async resetPassword(
    who: string,
    by: string,
    said?: string,
    password = randomPassword(),
  ): Promise<AdminAnswer<NewPassword>> {
    const { topics } = this.#deps
    const secret = await this.#deps.hash(password)
    const found = await this.#toUser(who, { kind: 'card' })
    if (!found.ok) return found
    const card = found.value as UserCard
    const { uid, serial, login: before = '' } = card
    if (before === '') return refusalOf('no-login', who)
    const login = normalName(said ?? before)
    if (login !== before && faultOfLogin(login, 2) !== null) return refusalOf('bad-login', login)
    const reset = { uid, login, secret, admin: by, serial }
    const given = login === before ? await giveSecret(topics, reset) : card
    if (given instanceof Unanswered) return refusalOfUnanswered(given.why, loginKey(login))
    if (given === null) return refusalOf('no-such-user', who)
    const refused = given === 'ok' ? null : await this.#giveLogin(reset, given)
    if (refused !== null) return refused
    const now = await endLogins(topics, reset)
    if (typeof now !== 'string') return refusalOf(now === null ? 'no-answer' : 'reset-meanwhile')
    return { ok: true, value: { uid, login: now, password } }
  }

  /** Null: the name leads to the account, and the account has it. */
  async #giveLogin({ login, ...order }: Reset, { level, serial }: UserCard) {
    const move = { kind: 'login-move', ...order, by: '', level, serial, epoch: serial + 1 } as const
    const moved = await orderFrom(this.#deps.topics, loginKey(login), move)
    if (!moved.ok) return moved
    if (moved.value !== 'ok') return refusalOf('login-used', login)
    const after = await this.account(order.uid)
    return after.ok && after.value.login === login ? null : refusalOf('no-answer')
  }

  // --- topics and messages ---

  topic(name: string): Promise<AdminAnswer<TopicFacts>> {
    return this.#toTopic(name, { kind: 'topic' }) as Promise<AdminAnswer<TopicFacts>>
  }

  /** `created`: only if it has begun at this time. 0: whenever. */
  async deleteTopic(name: string, admin: string, created = 0): Promise<AdminAnswer<unknown>> {
    if (!Number.isFinite(created)) return refusalOf('bad-request', 'created is a time in ms')
    return this.#toTopic(name, { kind: 'close-topic', admin, created, evenUnreadable: true })
  }

  /** A step towards removing what a restore has written of a topic that is not there. */
  async discardRestore(name: string, admin: string): Promise<AdminAnswer<Discarded>> {
    const topic = topicOf(name)
    if (topic === null || kindOf(topic) === 'fnd') return refusalOf('no-such-topic', name)
    return this.restorations.discard(topic, admin)
  }

  /** Makes a member the owner of a group, whoever owns it now. */
  async giveTopic(name: string, who: string, by: Orderer): Promise<AdminAnswer<Changed>> {
    const found = await this.#find(who)
    if (!found.ok) return found
    const topic = await this.topic(name)
    if (!topic.ok) return topic
    const { admin, key = '' } = by
    const once = isProducerId(key, this.#deps.clock.now()) ? { key } : {} // topics remember no other keys
    const request = { kind: 'give-topic', to: found.value, admin, ...once } as const
    const answer = await orderFrom(this.#deps.topics, topic.value.topic, request)
    if (!answer.ok) return answer
    if (typeof answer.value !== 'boolean') return refusalOf('no-member', who)
    return { ok: true, value: { changed: answer.value } }
  }

  deleteMessages(name: string, seqs: readonly number[], by: string): Promise<AdminAnswer<unknown>> {
    const [seq = 0, ...more] = seqs
    return this.#toTopic(name, { kind: 'erase', seq, more, admin: by })
  }

  /** → true, or the `below` of the next step. In a chat of an erased user that is 0 while rows of messages are left. */
  async deleteTraces(name: string, who: string, below: number, admin: string) {
    const uid = parseUserId(who)
    if (uid === null) return refusalOf('no-such-user', who)
    const found = await this.account(uid)
    if (!found.ok && found.error !== 'no-such-user') return found
    const erased = found.ok && found.value.erased === true
    const order = { kind: 'erase-traces', uid, below, admin, erased } as const
    const topic = topicOf(name)
    if (!erased || topic === null || !isChatOf(topic, uid)) return this.#toTopic(name, order)
    // Only once: each time the chat would begin anew to sweep all its numbers.
    const erasure = below === 0 ? null : await this.#toTopic(name, order)
    if (erasure?.ok === false) return erasure
    // No chat of this user can come back, so nobody can finish a restore of it that broke off.
    const step = await this.restorations.discard(topic, admin)
    if (!step.ok && step.error !== 'is-there' && step.error !== 'old-program') return step
    return { ok: true, value: step.ok && !step.value.isDone ? 0 : true } as const
  }

  /**
   * A page of messages from number `since` on. `from`: of this user only. Whoever reads what was not
   * written to administrators stands in the audit log first.
   */
  async messages(
    name: string,
    { since, from = '' }: { since: number; from?: string | undefined },
    by: string,
  ): Promise<AdminAnswer<MessagesPage>> {
    const topic = topicOf(name)
    if (topic === null) return refusalOf('no-such-topic', name)
    const page = await this.#deps.inspection.messages(topic, since, Number.MAX_SAFE_INTEGER)
    if (page instanceof Unanswered) return refusalOfUnanswered(page.why, topic)
    // Who looks for the messages of a user also asks topics that are gone.
    if (page.length === 0 && from === '' && topic !== sysTopic) {
      const found = await this.#toTopic(name, { kind: 'topic', withoutMembers: true })
      if (!found.ok) return found
    }
    const last = page.at(-1)
    const messages = page.filter(([, uid]) => from === '' || uid === from)
    // An erasure may look through all groups, and gets nothing out of most.
    if (topic !== sysTopic && (from === '' || messages.length > 0)) {
      const noted = await this.#note(by, 'read messages', topic, `from ${since}`)
      if (noted !== null) return noted
    }
    const next = last === undefined ? null : last[0] + 1
    return { ok: true, value: { messages: messages.map((it) => seenMessage(topic, it)), next } }
  }

  /**
   * What a user has written to be sent later, in the topics behind `after`. That stands in the audit log first, too. Who gives
   * no `after` knows no pages, as commands up to 0.3.34, and gets all or a refusal.
   */
  async scheduled(
    who: string,
    by: string,
    after?: string,
  ): Promise<AdminAnswer<SeenScheduledPage | SeenScheduledPage['messages']>> {
    const user = await this.#find(who)
    if (!user.ok) return user
    const from = user.value
    const noted = await this.#note(by, 'read messages', from, 'scheduled')
    if (noted !== null) return noted
    const found = await scheduledPage(this.#deps.topics, from, after ?? '')
    if (found instanceof Unanswered)
      return refusalOfUnanswered(found.why, `${from} or one of their topics`)
    const messages = found.messages.map((it) => ({
      ...seenScheduled(it.topic, { ...it, from }),
      ...asWritten(it),
    }))
    if (after !== undefined) return { ok: true, value: { messages, next: found.next } }
    if (found.next === null) return { ok: true, value: messages }
    const cure = 'upgrade this command, or ask for pages with ?after='
    return refusalOf('bad-request', `${from} has scheduled too much for one answer; ${cure}`)
  }

  /** `month`: `2026-12`; '': this one. Newest first: those `below` a number, or with 0 behind the first `skip`. */
  async audit(month: string, skip: number, below = 0): Promise<AdminAnswer<readonly AuditEntry[]>> {
    if (!/^(\d{4}-\d\d)?$/.test(month)) return refusalOf('bad-request', 'a month is YYYY-MM')
    const name = month === '' ? auditName(this.#deps.clock.now()) : `aud:${month}`
    const ask = { kind: 'audit-list', skip, below, limit: pageRows } as const
    const list = await orderFrom(this.#deps.topics, name, ask)
    return list.ok ? { ok: true, value: (list.value ?? []) as readonly AuditEntry[] } : list
  }

  // --- small parts ---

  /** Null: it is in the audit log. */
  async #note(by: string, what: string, whom: string, detail: string) {
    const at = this.#deps.clock.now()
    const entry = { at, by, what, whom, detail }
    const answer = await orderFrom(this.#deps.topics, auditName(at), { kind: 'audit-add', entry })
    return answer.ok ? null : answer
  }

  async #change(who: string, request: EntityRequest): Promise<AdminAnswer<Changed>> {
    const answer = await this.#toUser(who, request)
    return answer.ok ? { ok: true, value: { changed: answer.value !== false } } : answer
  }

  async #toUser(who: string, request: EntityRequest): Promise<AdminAnswer<EntityResponse>> {
    const found = await this.#find(who)
    if (!found.ok) return found
    const answer = await orderFrom(this.#deps.topics, found.value, request)
    return answer.ok && answer.value === null ? refusalOf('no-such-user', who) : answer
  }

  #find(who: string): Promise<AdminAnswer<UserId>> {
    return namedUser(this.#deps.topics, who)
  }

  async #toTopic(name: string, request: EntityRequest): Promise<AdminAnswer<EntityResponse>> {
    const topic = topicOf(name)
    if (topic === null) return refusalOf('no-such-topic', name)
    const answer = await orderFrom(this.#deps.topics, topic, request)
    const isMissing = answer.ok && (answer.value === null || answer.value === false)
    return isMissing ? refusalOf('no-such-topic', name) : answer
  }
}

/** Users are no topics here: `me` has no messages. */
function topicOf(name: string): TopicName | null {
  return name.startsWith('usr') ? null : parseTopicName(name.replace(/^chn/, 'grp'))
}
