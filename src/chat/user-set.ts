import { fndTopic, kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import { J, P, selfTopicMode } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import { tellTags } from './aliases.ts'
import { changeDesc } from './change-desc.ts'
import { applyChange, descColumns, ownColumns, shownColumns } from './columns.ts'
import type { Actor, SessionId, SetCommand, SetDesc } from './command.ts'
import type { Env } from './entity.ts'
import type { Fact } from './fact.ts'
import type { OutboxItem, Revocation } from './outcome.ts'
import { acs, malformedReply, ok, replies, unreadableRights } from './replies.ts'
import type { CtrlPart, Draft } from './replies.ts'
import { changedUserDefaults } from './rights.ts'
import { parseMode } from './access-mode.ts'
import { listFiles, tellShown } from './shown-files.ts'
import { setTags } from './set-tags.ts'
import { pres } from './turn.ts'
import type { Account, UserRecord } from './user-record.ts'

/** Topics that hear of a new card of a user. Above: groups first, because the others only pass the news on. */
export const maxCardTopics = 16_384
/**
 * Topics that hear in one step that an account was suspended, resumed or deleted. Above: the others follow, or a user with
 * enough topics would fit into no entry, and could be neither suspended nor deleted.
 */
export const maxStateTopics = 65_536
/** A user with more topics must wait with a new card while the partition has much to tell. */
const fewTopics = 16
/** Requests that an account remembers, in case they are repeated. Above: the first is forgotten. */
const maxOrders = 4

/** A command on `me` that is being evaluated. */
export interface MeTurn {
  readonly uid: UserId
  readonly record: UserRecord
  readonly account: Account
  readonly actor: Actor
  readonly env: Env
  readonly d: Draft
}

/** `{set me}`: each part has its own answer (protocol.md 5.7). */
export function setMe(t: MeTurn, command: SetCommand): void {
  const { actor, account, d } = t
  const { key } = command
  if (key !== undefined && account.orders?.includes(key) === true)
    return void d.parts.push(replies.doneBefore)
  if (account.state === 'susp' && actor.level !== 'root') return void d.parts.push(replies.denied)
  const tags = command.tags === undefined ? undefined : decideTags(t, command)
  if (d.claims !== undefined) return void d.parts.push(replies.duplicate)
  if (command.desc !== undefined) d.parts.push(setDesc(t, command.desc, command.files))
  if (command.sub !== undefined) d.parts.push(setSub(t, command.sub))
  if (tags !== undefined) d.parts.push(tags())
  if (command.aux !== undefined) d.parts.push(actor.attached ? replies.notAllowed : replies.denied)
  if (command.react !== undefined) d.parts.push(replies.notAllowed)
  if (d.parts.length === 0) d.parts.push(malformedReply('say what to set: desc, sub or tags'))
  if (key !== undefined && d.parts[0] === replies.ok) noteOrder(account, key)
}

/** Only for a request that has changed the account, so that its row is written. */
export function noteOrder(account: Account, key: string): void {
  account.orders = [...(account.orders ?? []), key].slice(-maxOrders)
}

/** Returns true if `want` has changed. J always stays, because users cannot leave themselves. */
export function setOwnWant(t: MeTurn, asked: AccessMode): boolean {
  const { account, record, d, uid, actor, env } = t
  const want = (asked & selfTopicMode) | J
  if (want === account.want) return false
  if ((account.want & ~want & P) !== 0) record.see(env.now, '')
  account.want = want
  record.touchAccount()
  d.events.push({ kind: 'modes', uid, want, given: selfTopicMode, member: true })
  const dacs = { want: acs(want, want)['mode'] as string }
  d.events.push(pres('attached', 'acs', { dacs, skipSid: actor.sid }))
  return true
}

/** Revokes all sessions and tokens of the user that were issued so far. */
export function revoke(
  uid: UserId,
  record: UserRecord,
  account: Account,
  by: SessionId,
): Revocation {
  const before = account.serial
  const serial = Math.max(before + 1, account.leastSerial ?? 0)
  account.serial = serial
  record.devices.revoke(by)
  record.touchAccount()
  return { uid, serial, by, closed: account.state !== 'ok', ...(serial > before + 1 && { before }) }
}

/** What is left of a deleted account: that its id is used up. */
export function emptyAccount(account: Account): void {
  account.state = 'del'
  account.tags = []
  delete account.login
  delete account.awaitsLoginTag
  delete account.externalId
  delete account.files
  for (const name of descColumns) delete account[name]
}

/** Gives up a login name (`basic:anna`) or an external id. */
export function nameFree(holder: UserId, { serial }: Account, name: string): OutboxItem {
  return { to: `nam:${name}`, fact: { kind: 'name-free', holder, epoch: serial } }
}

/**
 * Tells the user's topics behind `after` the state of the account; also those that were left, which still know the user. A deleted
 * account forgets each topic that it has told.
 */
export function tellState(
  uid: UserId,
  record: UserRecord,
  account: Account,
  after = '',
): OutboxItem[] {
  const untold = [...record.list.keys()].filter((topic) => topic > after)
  const isLast = untold.length <= maxStateTopics
  const topics = isLast ? untold : untold.sort().slice(0, maxStateTopics)
  if (account.state === 'del') record.forgetTopics(topics)
  const fact = stateOf(uid, account)
  const news = topics.map((to): OutboxItem => ({ to, fact }))
  return isLast ? news : [...news, { to: uid, fact: { ...fact, after: topics.at(-1)! } }]
}

/** What topics are told of an account. */
export function stateOf(
  uid: UserId,
  { state, erased }: Pick<Account, 'state' | 'erased'>,
): Extract<Fact, { kind: 'user-state' }> {
  return { kind: 'user-state', uid, state, ...(erased && { erased }) }
}

/** `{del user}`: deletes the account and everything that belongs to it (protocol.md 5.4). */
export function deleteUser(t: MeTurn): void {
  const { uid, account, record, actor, d } = t
  tellShown(d.outbox, account.public, undefined)
  listFiles(d.outbox, account, [])
  const { tags, login, externalId } = account
  emptyAccount(account)
  d.revoked = revoke(uid, record, account, actor.uid === uid ? actor.sid : '')
  d.parts.push(replies.ok)
  for (const item of tellState(uid, record, account)) d.outbox.push(item)
  d.outbox.push({ to: fndTopic(uid), fact: stateOf(uid, account) })
  tellTags(d, uid, { tags: [], added: [], removed: tags }, account.epoch)
  if (login !== undefined) d.outbox.push(nameFree(uid, account, `basic:${login}`))
  if (externalId !== undefined) d.outbox.push(nameFree(uid, account, externalId))
  record.forgetSeen()
  record.credentials.clear()
  record.devices.revoke('') // also that of the session which asked
  d.events.push({ kind: 'closed' })
}

function setDesc(t: MeTurn, said: SetDesc, files: SetCommand['files']): CtrlPart {
  const { account, record, actor, env, d } = t
  const { defaults, public: before } = account
  const change = changeDesc(
    { columns: account, defaults, changeDefaults: changedUserDefaults },
    said,
    { owner: true, member: true, root: actor.level === 'root' },
  )
  if ('code' in change) return change
  const mayTellMany = record.topics > fewTopics && shownColumns.some((name) => name in said)
  if (mayTellMany && env.isOutboxLong === true) return replies.overloaded
  if (listFiles(d.outbox, account, files)) record.touchAccount()
  account.defaults = change.defaults
  const isShown = applyChange(account, change.columns, shownColumns)
  const isOwn = applyChange(account, change.columns, ownColumns)
  const isForAll = isShown || account.defaults !== defaults
  if (!isForAll && !isOwn) return replies.notModified
  tellShown(d.outbox, before, account.public)
  if (isForAll) account.updated = env.now
  if (isOwn) account.privateUpdated = env.now
  record.touchAccount()
  d.events.push(pres('attached', 'upd', { src: 'me', needs: J, skipSid: actor.sid, at: env.now }))
  if (isShown) tellContacts(t)
  return replies.ok
}

/** Others hear of it from the topics that they share with the user. */
function tellContacts({ uid, record, d }: MeTurn): void {
  const groups: TopicName[] = []
  const chats: TopicName[] = []
  for (const [topic, { left }] of record.list) {
    const kind = left > 0 ? undefined : kindOf(topic)
    if (kind === 'grp') groups.push(topic)
    else if (kind === 'p2p') chats.push(topic)
  }
  for (const to of groups.concat(chats).slice(0, maxCardTopics)) {
    d.outbox.push({ to, fact: { kind: 'card-changed', uid } })
  }
}

/**
 * A chat of two that enters the list has not heard of the cards before. The other user may show an old one: from before this user
 * left, or the one with which the request began the chat. To be called before the list changes.
 */
export function missedCard(
  uid: UserId,
  { account, list }: UserRecord,
  { topic, gone, at }: Extract<Fact, { kind: 'list' }>,
): OutboxItem[] {
  const left = list.get(topic)?.left ?? at
  if (gone || left === 0 || kindOf(topic) !== 'p2p' || account?.state !== 'ok') return []
  const isMissed = account.updated > Math.max(account.created, left - limits.requestDeadlineMs)
  return isMissed ? [{ to: topic, fact: { kind: 'card-changed', uid } }] : []
}

function setSub(t: MeTurn, { user, mode }: NonNullable<SetCommand['sub']>): CtrlPart {
  const { uid, account } = t
  if (user !== undefined && user !== uid) return replies.denied
  const asked = parseMode(mode ?? '')
  if (asked === null) return unreadableRights('mode')
  if (asked === undefined || !setOwnWant(t, asked)) return replies.notModified
  return ok({ acs: acs(account.want, selfTopicMode) })
}

function decideTags(t: MeTurn, command: SetCommand): () => CtrlPart {
  const { uid, account, record, actor } = t
  if (!actor.attached && actor.uid === uid) return () => replies.denied
  return setTags(t, command, {
    name: uid,
    row: account,
    touch: () => record.touchAccount(),
    notice: pres('attached', 'tags', { skipSid: actor.sid }),
  })
}
