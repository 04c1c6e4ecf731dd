import { unreachable } from '../assert.ts'
import { sysTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AccountOrder } from './account-order.ts'
import type { AccountFacts } from './admin-views.ts'
import { audited } from './audit.ts'
import type { Actor } from './command.ts'
import type { EntityResult, Env } from './entity.ts'
import type { TopicEvent } from './event.ts'
import type { Fact } from './fact.ts'
import type { OutboxItem } from './outcome.ts'
import { draft, respond } from './replies.ts'
import { maxGoneTopics } from './user-record.ts'
import type { Account, UserRecord } from './user-record.ts'
import { deleteUser, noteOrder, revoke, tellState } from './user-set.ts'
import { unproved } from './user-credentials.ts'

/** An account whose user has not proved a required address by then may be removed. */
const maxUnprovedMs = 30 * 3_600_000

/** Null: there is no such account. False: it was so already. */
export function administer(
  uid: UserId,
  record: UserRecord,
  order: AccountOrder,
  env: Env,
): EntityResult {
  const { account } = record
  if (account === null) return respond(null)
  const { key } = order
  if (key === undefined) return carryOut(uid, record, account, order, env)
  if (account.orders?.includes(key) === true) return respond(true)
  const result = carryOut(uid, record, account, order, env)
  if (result.response !== null && result.response !== false) noteOrder(account, key)
  return result
}

function carryOut(
  uid: UserId,
  record: UserRecord,
  account: Account,
  order: AccountOrder,
  env: Env,
): EntityResult {
  if (account.state === 'del') {
    const isNews = order.kind === 'close' && order.forget === true && account.erased !== true
    if (!isNews) return respond(null)
    account.erased = true
    record.touchAccount()
    return respond(true, [audited(env, order.admin, 'erase user', uid)])
  }
  const note = (what: string, detail?: string): OutboxItem[] =>
    order.admin === undefined ? [] : [audited(env, order.admin, what, uid, detail)]
  switch (order.kind) {
    case 'revoke': {
      const revoked = revoke(uid, record, account, order.by)
      return { ...respond(revoked.serial, note('log out')), revoked }
    }
    case 'set-state': {
      if (account.state === order.state) return respond(false)
      account.state = order.state
      const revoked = revoke(uid, record, account, '')
      // Their p2p topics, and groups that they own, become read-only. The topics know which.
      const news = tellState(uid, record, account)
      const what = order.state === 'susp' ? 'suspend' : 'resume'
      const change = order.state === 'susp' ? 'suspended' : 'resumed'
      const events: TopicEvent[] = [{ kind: 'account', what: change }]
      return { response: true, events, outbox: [...news, ...note(what)], revoked }
    }
    case 'set-level': {
      if (account.level === order.level) return respond(false)
      const fact: Fact = { kind: 'login-level', holder: uid, level: order.level }
      const toReports = account.level === 'root' ? [{ to: sysTopic, fact }] : []
      account.level = order.level
      const outbox = [...loginLevel(uid, account), ...toReports, ...note('set level', order.level)]
      return { ...respond(true, outbox), revoked: revoke(uid, record, account, '') }
    }
    case 'expire': {
      // What is required may have changed since the sign-up, also back and forth.
      const isLockedOut = unproved(record).some((meth) => order.required?.includes(meth) ?? true)
      const isUsed = record.seen !== null || record.list.size > 0 || env.active()
      const isOver = isLockedOut && !isUsed && account.created + maxUnprovedMs <= env.now
      if (env.isTimeInDoubt === true) return respond(false)
      return isOver ? close(uid, record, account, env, []) : respond(false)
    }
    case 'close': {
      if (order.forget === true) account.erased = true
      const what = order.forget === true ? 'erase user' : 'delete user'
      return close(uid, record, account, env, note(what))
    }
    default:
      return unreachable(order)
  }
}

/**
 * `topic` has entered the list of an account. If that is `sys` and the account is not root, `sys` must hear it once more: a
 * request from before the withdrawal has come late, or the topic has come out of a backup.
 */
export function keepOutOfReports(uid: UserId, { level }: Account, topic: TopicName): OutboxItem[] {
  if (topic !== sysTopic || level === 'root') return []
  return [{ to: sysTopic, fact: { kind: 'login-level', holder: uid, level } }]
}

/** The login name has the level, too: the lower of both counts. */
function loginLevel(uid: UserId, { login, level }: Account): OutboxItem[] {
  if (login === undefined) return []
  return [{ to: `nam:basic:${login}`, fact: { kind: 'login-level', holder: uid, level } }]
}

function close(
  uid: UserId,
  record: UserRecord,
  account: Account,
  env: Env,
  notes: readonly OutboxItem[],
): EntityResult {
  const actor: Actor = { uid, level: 'root', sid: '', node: 0, asChan: false, attached: false }
  const d = draft()
  deleteUser({ uid, record, account, actor, env, d })
  const { events, outbox, revoked } = d
  const result = { response: true, events, outbox: [...outbox, ...notes] }
  return revoked === undefined ? result : { ...result, revoked }
}

export function accountFacts(uid: UserId, record: UserRecord): AccountFacts | null {
  const { account, seen, list } = record
  if (account === null) return null
  const { state, level, created, tags, login, externalId, trusted } = account
  const devices = record.devices.all.map(({ platform, lang, at }) => ({ platform, lang, at }))
  return {
    uid,
    state,
    level,
    login: login ?? '',
    ...(externalId === undefined ? {} : { externalId }),
    created,
    ...(account.erased === true && { erased: true }),
    seen: seen?.when ?? 0,
    tags,
    public: account.public,
    private: account.private,
    ...(trusted !== undefined && { trusted }),
    ...(devices.length > 0 && { devices }),
    topics: [...list].filter(([, { left }]) => left === 0).map(([topic]) => topic),
    leftTopics: [...list].filter(([, { left }]) => left > 0).map(([topic]) => topic),
    ...(isListWhole(account, list.size) && { isListWhole: true }),
  }
}

/**
 * A deletion empties the list, and a restore brings no topics back that were left. Each restore raises the epoch, though
 * not only that. A list that has forgotten a topic never gets shorter than the bound again.
 */
function isListWhole({ state, epoch = 0 }: Account, listed: number): boolean {
  return state !== 'del' && epoch === 0 && listed < maxGoneTopics
}
