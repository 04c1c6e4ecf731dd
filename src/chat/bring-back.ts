import { unreachable } from '../assert.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { O, fullMode } from './access-mode.ts'
import { audited } from './audit.ts'
import type { EntityResult, Env, Row } from './entity.ts'
import type { Fact } from './fact.ts'
import { leapAfter, leapRows } from './leap.ts'
import { decodeMember, encodeMember } from './member.ts'
import type { Member } from './member.ts'
import { Members } from './members.ts'
import { messageKey } from './message-row.ts'
import { nobody } from './moderate.ts'
import type { OutboxItem, Write } from './outcome.ts'
import { isOfReactions } from './reactions.ts'
import { draft, respond } from './replies.ts'
import { fileNamed } from './attachments.ts'
import { listFiles, tellShown } from './shown-files.ts'
import { isUnique } from './tag-list.ts'
import { tables } from './tables.ts'
import { TopicState } from './topic-state.ts'
import { listed, tellModes } from './turn.ts'
import type { Turn } from './turn.ts'
import { UserRecord } from './user-record.ts'
import type { Account } from './user-record.ts'

interface InLife {
  /** {@link lifeOf} the topic, as it answered to the first messages. 0: not known. Missing: the sender is of 0.2.0. */
  readonly life?: number
}

/** Some of the messages that are stored of a topic that is not there, and its {@link lifeOf} before they were read. */
export interface HiddenMessages {
  readonly life: number
  readonly seqs: readonly number[]
}

/** Requests that bring a part of a backup back, or give that up. A part of the requests to entities. */
export type RestoreRequest =
  /**
   * Conversation that is not there: writes messages of a backup, which nobody sees yet. → 'ok' | 'live' (it is
   * there) | 'erasing' (`sweep` first, until it answers false) | 'made-anew'. With a `life`, that takes the place of 'ok'.
   */
  | ({ readonly kind: 'restore-messages'; readonly rows: readonly Row[] } & InLife)
  /**
   * Conversation that is not there: comes back with these rows of a backup, which are those of all tables below messages.
   * `claimed`: its unique tags. → 'ok' | 'live' | 'made-anew'
   */
  | ({
      readonly kind: 'restore-topic'
      readonly rows: readonly Row[]
      readonly claimed: readonly string[]
      readonly admin: string
    } & InLife)
  /**
   * Conversation that is not there: what has a restore written? → 'live' | 'erasing' | its life, of which the owner makes
   * {@link HiddenMessages} | null (an owner up to 0.3.34)
   */
  | { readonly kind: 'hidden-messages' }
  /** Conversation that is not there: removes these. → 'ok' | 'live' | 'erasing' | 'made-anew' | null (as above) */
  | ({ readonly kind: 'discard-messages'; readonly admin: string } & HiddenMessages)
  /** Conversation: takes a member back, as the rows of a backup say. → {@link MemberBack} */
  | { readonly kind: 'restore-member'; readonly uid: UserId; readonly rows: readonly Row[] }
  /** User who was deleted: the account comes back, without login name and topics. → 'ok' | 'live' | 'erased' */
  | {
      readonly kind: 'restore-account'
      readonly rows: readonly Row[]
      readonly claimed: readonly string[]
      readonly admin: string
    }

/**
 * True: they are a member again. 'restricted': without rights that they have lost since, also if they were there. 'kept-out': they
 * have left, or were removed or banned. False: they were there, or the backup has no such member.
 */
export type MemberBack = boolean | 'restricted' | 'kept-out'

type Order<K extends RestoreRequest['kind']> = Extract<RestoreRequest, { kind: K }>

/** The new state of something that was deleted, and rows that are not in it as changes. */
interface BroughtBack<S> {
  readonly state: S
  readonly writes: readonly Write[]
  readonly result: EntityResult
}

/**
 * Of a topic that is not there. It changes if the topic is made and deleted again, which takes the messages along that a
 * restore has written so far, and if some of those are discarded. Never 0.
 */
function lifeOf({ head }: TopicState): number {
  return head.deletions + 1
}

/** The requests to a topic that is not there. */
export type AbsentOrder = Order<
  'restore-messages' | 'restore-topic' | 'hidden-messages' | 'discard-messages'
>

/** Messages are written and discarded behind the scenes, until the topic comes back. */
export function answerAbsent(s: TopicState, order: AbsentOrder, env: Env): BroughtBack<TopicState> {
  const answer = (response: string | number, writes: readonly Write[] = []) => ({
    state: s,
    writes,
    result: respond(response),
  })
  if (s.live) return answer('live')
  const life = lifeOf(s)
  const named = 'life' in order ? order.life : undefined
  if ((named ?? 0) > 0 && named !== life) return answer('made-anew')
  if (s.hasHiddenRows) return answer('erasing')
  switch (order.kind) {
    case 'restore-messages':
      return answer(named === undefined ? 'ok' : life, order.rows)
    case 'restore-topic':
      return bringBackTopic(s, order, env)
    case 'hidden-messages':
      return answer(life)
    case 'discard-messages':
      return discardMessages(s, order, env)
    default:
      return unreachable(order)
  }
}

/**
 * The life ends in the entry that removes the rows, so no restore that has written one of them goes on. A topic that was never there
 * does not become a deleted one: its numbers must still leap when it comes back. Files count no message before the topic is back.
 */
function discardMessages(
  state: TopicState,
  { seqs, admin }: Order<'discard-messages'>,
  env: Env,
): BroughtBack<TopicState> {
  state.head.deletions++
  state.touchHead()
  const writes = seqs.map((seq) => ({ table: tables.messages, key: messageKey(seq), value: null }))
  const note = audited(env, admin, 'discard restore', state.name, `${seqs.length} messages`)
  return { state, writes, result: respond('ok', [note]) }
}

/**
 * A deleted topic is as a backup has it again, with its members; the messages have been written before. Its numbers go on behind
 * all that it has ever used, in both lives.
 */
export function bringBackTopic(
  before: TopicState,
  { rows: all, claimed, admin }: Order<'restore-topic'>,
  env: Env,
): BroughtBack<TopicState> {
  const { name, head } = before
  const isNew = head.state === 'none'
  // Reactions may be very many, and stay as they are.
  const reactions = all.filter(isOfReactions)
  const rows = all.filter((row) => !isOfReactions(row))
  const saved = new TopicState(name, rows).head
  // A topic that this cluster has never had may have gone on in a lost one, and nobody knows how far.
  const by = isNew
    ? leapAfter(saved.touched, env.now)
    : Math.max(head.seq - saved.seq, head.deletions - saved.deletions, 0) + 1
  const leap = { by, isExact: !isNew, now: env.now }
  const kept = new Map<string, Row>()
  // What was published since then must not be taken twice, so these rows stay as they are now.
  const staying: readonly number[] = isNew ? [] : [tables.producer, tables.sentKey]
  for (const row of rows) if (!staying.includes(row.table)) kept.set(keyOf(row), row)
  for (const { table, key, value } of leapRows(name, rows, leap)) {
    if (value === null) kept.delete(keyOf({ table, key }))
    else kept.set(keyOf({ table, key }), { table, key, value })
  }
  keepBlocks(kept, before, env.now)
  before.deletions.clear()
  // Files that have not heard of the deletion yet still count their messages.
  const untold = before.rare.attachments.forget([[1, head.seq + 1]])
  const back = [...kept.values(), ...reactions]
  const writes = [...before.takeWrites(), ...back]
  const state = new TopicState(name, back, isNew ? undefined : before)
  state.rare.reactions.skipTo(before.lastReaction)
  const deleted = state.hiddenFrom('', 1, saved.seq + 1)
  // An earlier run that broke off may have written messages of users who are erased since.
  state.eraseRows(deleted, true)
  state.rare.attachments.forget(deleted)
  state.rare.scheduled.comeBack((id) => state.rare.sentKeys.find(id) !== undefined, env.now)
  const { description } = state
  description.tags = description.tags.filter((tag) => !isUnique(tag) || claimed.includes(tag))
  description.epoch = Math.max(description.epoch ?? 0, before.description.epoch ?? 0) + 1
  // Members say whether this still holds when the topic enters their list. Former ones say so if they are suspended.
  description.suspended = description.suspended.filter(
    (uid) => state.members.subscribed(uid) !== undefined,
  )
  state.touchDescription()
  const t: Turn = { s: state, actor: nobody, env, d: draft() }
  const former: Fact = { kind: 'list', topic: name, gone: true, at: env.now, former: true }
  for (const member of state.members.all()) {
    if (member.subscribed) listed(t, member)
    else t.d.outbox.push({ to: member.uid, fact: former })
  }
  const outbox = [...t.d.outbox, ...tagsOf(name, description.tags)]
  for (const file of [...state.rare.attachments.all(), ...state.rare.scheduled.files()])
    outbox.push(fileNamed(file, 1, false))
  for (const file of untold) outbox.push(fileNamed(file, -1, false))
  tellShown(outbox, undefined, description.public)
  listFiles(outbox, {}, description.files)
  outbox.push(audited(env, admin, 'restore topic', name))
  return { state, writes, result: respond('ok', outbox) }
}

/** A deleted p2p knows who had blocked, muted or restricted whom. That is newer than the `rows` that come back. */
function keepBlocks(rows: Map<string, Row>, { members }: TopicState, now: number): void {
  for (const last of members.all()) {
    const { key, want, given, taken } = last
    const place = { table: tables.member, key }
    const saved = rows.get(keyOf(place))
    const member = saved === undefined ? last : decodeMember(key, saved.value)
    Object.assign(member, { want, given, taken, updated: now })
    rows.set(keyOf(place), { ...place, value: encodeMember(member, Infinity) })
  }
}

/** A member as a backup has them is in a topic again that others have kept. Neither ownership comes back, nor what they have lost since. */
export function bringBackMember(
  s: TopicState,
  { rows, uid }: Order<'restore-member'>,
  env: Env,
): EntityResult {
  const saved = Members.open(rows).subscribed(uid)
  if (saved === undefined) return respond(false)
  const t: Turn = { s, actor: nobody, env, d: draft() }
  const hasLost = ({ given }: Member): boolean => (saved.given & ~given & ~O) !== 0
  const still = s.members.subscribed(uid)
  if (still !== undefined) {
    // An account that was lost has not told its topics, and comes back with an empty list.
    listed(t, still)
    return respond(hasLost(still) && 'restricted', t.d.outbox)
  }
  // Who had left before they read the channel comes back only as a reader.
  const last = saved.reader ? s.members.get(uid) : s.members.get(uid)?.record
  if (last !== undefined && (last.banned || !last.wentWithAccount)) return respond('kept-out')
  const ceiling = last?.ceiling ?? fullMode
  const member = s.enter(uid, env.now, saved.reader)
  member.want = saved.want & ~O
  member.given = saved.given & ceiling & ~O
  member.taken |= saved.taken
  member.isOnlyInvited = saved.isOnlyInvited
  member.read = Math.max(member.read, Math.min(saved.read, s.head.seq))
  member.recv = Math.max(member.recv, member.read)
  member.own = saved.own
  s.members.touchOwn(member)
  tellModes(t, member, undefined)
  listed(t, member)
  const response: MemberBack = hasLost(member) ? 'restricted' : true
  return { response, events: t.d.events, outbox: t.d.outbox }
}

/**
 * A deleted account is as a backup has it again, without login name and topics: those come back by themselves. All
 * tokens stay revoked, with their devices. One that was suspended then is so again, and one that has lost the level root since
 * stays without it. Topics that have not heard of the deletion yet still have the user, so they stay in the list.
 */
export function bringBackAccount(
  uid: UserId,
  before: UserRecord,
  { rows, claimed, admin }: Order<'restore-account'>,
  env: Env,
): BroughtBack<UserRecord> | null {
  const state = new UserRecord(rows.filter((row) => row.table === tables.self))
  const { account, credentials } = state
  if (account === null) return null
  state.takeOverList(before)
  before.forgetSeen()
  const writes = before.takeWrites()
  if (account.state === 'del') account.state = 'ok'
  if (account.level === 'root') account.level = before.account?.level ?? 'root'
  // A cluster that a restore has replaced may have made tokens with serials that neither of the two knows.
  const aboveLost = Math.floor(env.now / 1_000)
  account.serial = Math.max(account.serial, before.account?.serial ?? 0, aboveLost) + 1
  account.updated = env.now
  account.privateUpdated = env.now
  account.epoch = Math.max(account.epoch ?? 0, before.account?.epoch ?? 0) + 1
  if (before.account?.leap !== undefined) account.leap = before.account.leap
  account.tags = account.tags.filter((tag) => !isUnique(tag) || claimed.includes(tag))
  withoutNames(account)
  for (const it of credentials.proved) {
    if (!claimed.includes(`${it.meth}:${it.val}`)) credentials.remove(it)
  }
  credentials.dirty = true
  state.devices.revoke('')
  if (state.seen !== null) state.see(state.seen.when, state.seen.ua)
  state.touchAccount()
  const outbox = tagsOf(uid, account.tags)
  tellShown(outbox, undefined, account.public)
  listFiles(outbox, {}, account.files)
  outbox.push(audited(env, admin, 'restore user', uid))
  return { state, writes, result: respond('ok', outbox) }
}

/** If the restore breaks off, somebody else may take the login name. So its tag waits for it. */
function withoutNames(account: Account): void {
  const tag = `basic:${account.login}`
  if (account.login !== undefined && account.tags.includes(tag)) {
    account.tags = account.tags.filter((it) => it !== tag)
    account.awaitsLoginTag = true
  }
  delete account.login
  delete account.externalId
}

/** Unique names must have been claimed. */
function tagsOf(name: string, tags: readonly string[]): OutboxItem[] {
  const target = name as TopicName
  return tags.map((tag) => ({ to: `tag:${tag}`, fact: { kind: 'tag', target, gone: false } }))
}

/** Of several writes to a row only the last. */
export function lastWrites(writes: readonly Write[]): readonly Write[] {
  return [...new Map(writes.map((write) => [keyOf(write), write])).values()]
}

function keyOf({ table, key }: Pick<Row, 'table' | 'key'>): string {
  return String.fromCharCode(table, ...key)
}
