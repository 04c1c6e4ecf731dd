import { unreachable } from '../assert.ts'
import { kindOf, meTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { P, parseMode, selfTopicMode } from './access-mode.ts'
import { isRequestOf } from './entity-requests.ts'
import { accountFacts, administer, keepOutOfReports } from './administer.ts'
import { aliasOrEnd } from './aliases.ts'
import type { EntityRequest, MeRow } from './ask.ts'
import { erasedEpoch } from './claim-request.ts'
import { namedAt } from './attachments.ts'
import { bringBackAccount, lastWrites } from './bring-back.ts'
import { pickColumns, shownColumns } from './columns.ts'
import { isOffered } from './verbs.ts'
import type { Actor, Command, DelCommand, SubCommand, UserCard } from './command.ts'
import { answerDevices, deviceName } from './devices.ts'
import type { Entity, Env, Row, EntityResult } from './entity.ts'
import type { TopicEvent } from './event.ts'
import type { Fact, NewAccount } from './fact.ts'
import { foundUser } from './found-row.ts'
import type { Outcome, OutboxItem, Write } from './outcome.ts'
import { acs, draft, ok, refuse, replies, respond, unreadableRights } from './replies.ts'
import { nameAndLinkOf } from './short-card.ts'
import { listFiles, tellShown } from './shown-files.ts'
import { pres } from './turn.ts'
import { answerCode, deleteCredential, unproved } from './user-credentials.ts'
import { getMe, getMeAfterSub } from './user-get.ts'
import { audited, isByAdmin, withAudit } from './audit.ts'
import { maxGroups, maxInvited, UserRecord } from './user-record.ts'
import type { Account } from './user-record.ts'
import {
  deleteUser,
  missedCard,
  nameFree,
  revoke,
  setMe,
  setOwnWant,
  stateOf,
  tellState,
} from './user-set.ts'
import type { MeTurn } from './user-set.ts'

/** A user: the account, the list of topics, and the topic `me`. */
export class User implements Entity {
  readonly name: UserId
  #record: UserRecord
  /** Rows of the account's life before this one, for the next batch. */
  #removed: readonly Write[] = []

  constructor(name: UserId, rows: readonly Row[]) {
    this.name = name
    this.#record = new UserRecord(rows)
  }

  read(rows: readonly Row[]): void {
    this.#record.read(rows)
  }

  evaluate(actor: Actor, command: Command, env: Env): Outcome {
    const { account } = this.#record
    if (account === null || account.state === 'del') return refuse(command, replies.userNotFound)
    const isMine = actor.uid === this.name || mayAct(actor, command)
    if (!isMine || !isOffered('user', command)) return refuse(command, replies.denied)
    const t: MeTurn = { uid: this.name, record: this.#record, account, actor, env, d: draft() }
    switch (command.kind) {
      case 'sub':
        this.#sub(t, command)
        break
      case 'leave':
        leave(t, command.unsub)
        break
      case 'get':
        getMe(t, command.query)
        break
      case 'set':
        setMe(t, command)
        break
      case 'del':
        del(t, command)
        break
      default:
        unreachable(command)
    }
    const outcome = namedAt(t.d, env.now, actor.uid, isByAdmin(actor, command))
    return this.#freeing(withAudit(outcome, actor, command, this.name, env))
  }

  ask(ask: EntityRequest, env: Env): EntityResult {
    return this.#freeing(this.#asked(ask, env))
  }

  fact(fact: Fact, env: Env): EntityResult {
    return this.#freeing(this.#learned(fact, env))
  }

  #asked(ask: EntityRequest, env: Env): EntityResult {
    if (!isRequestOf('user', ask)) return respond(null)
    const { account, list } = this.#record
    switch (ask.kind) {
      case 'card':
        return respond(this.#card(ask.short))
      case 'row-times':
        return respond(account && { updated: account.updated, touched: 0, online: false })
      case 'list':
        return respond([...list].filter(([, { left }]) => left === 0).map(([topic]) => topic))
      case 'row':
        return respond(account === null ? null : ownRow(account))
      case 'agent':
        return { ...respond(true), events: [{ kind: 'agent', ua: ask.ua }] }
      case 'replaces': {
        const notice = { to: 'attached', what: 'ua', src: this.name, ua: ask.ua } as const
        return { ...respond(true), events: [{ kind: 'pres', ...notice, needs: 0, anyOf: 0 }] }
      }
      case 'found-row':
        return respond(ask.uid === this.name ? null : foundUser(this.#record, ask, env.limits))
      case 'alias-or-end': {
        const row = account?.state === 'del' ? null : account
        if (ask.restores) return respond(row === null ? { lastEpoch: account?.epoch ?? 0 } : 'live')
        if (account?.erased === true) return respond(erasedEpoch)
        return respond(aliasOrEnd(ask.tag, row, () => this.#record.touchAccount()))
      }
      case 'revoke':
        return this.#revoke(ask, env)
      case 'set-state':
      case 'set-level':
      case 'close':
      case 'expire':
        return administer(this.name, this.#record, ask, env)
      case 'account':
        return respond(accountFacts(this.name, this.#record))
      case 'restore-account': {
        if (account !== null && account.state !== 'del') return respond('live')
        if (account?.erased === true) return respond('erased')
        const back = bringBackAccount(this.name, this.#record, ask, env)
        if (back === null) return respond(null)
        this.#record = back.state
        this.#removed = back.writes
        return back.result
      }
      case 'code-create':
      case 'code-pending':
      case 'code-check':
      case 'proof-add':
      case 'proof-find':
      case 'proof-or-free':
        return answerCode(this.name, this.#record, ask, env)
      case 'seen':
        // Whoever is hidden was last seen when that began. The sessions of a deleted account end after its deletion.
        if (account !== null && account.state !== 'del' && (account.want & P) !== 0) {
          if (ask.ua !== null) this.#record.see(ask.when, ask.ua)
        }
        return { ...respond(true), events: [{ kind: 'account', what: 'offline' }] }
      case 'device-add':
      case 'device-remove':
      case 'notice':
        return respond(answerDevices(this.#record.devices, validSerial(account), ask, env.now))
      case 'serial':
        return respond(account === null ? null : account.state === 'ok' ? account.serial : 0)
      case 'account-create':
        return this.#begin(ask.account, env)
      default:
        return unreachable(ask)
    }
  }

  #learned(fact: Fact, env: Env): EntityResult {
    if (fact.kind === 'account') return this.#begin(fact.account, env)
    const { account } = this.#record
    if (fact.kind === 'list') {
      // A topic that came back out of a backup does not know what has become of this user since.
      const assumed = fact.suspended === true ? 'susp' : 'ok'
      const isAsking = !fact.gone || fact.former === true
      const isWrong = isAsking && account !== null && account.state !== assumed
      const outbox = missedCard(this.name, this.#record, fact)
      if (isWrong) outbox.push({ to: fact.topic, fact: stateOf(this.name, account) })
      if (!fact.gone && account) outbox.push(...keepOutOfReports(this.name, account, fact.topic))
      return { response: null, events: this.#listed(fact), outbox }
    }
    if (fact.kind === 'user-state' && account !== null) {
      return respond(null, tellState(this.name, this.#record, account, fact.after))
    }
    if (fact.kind === 'secret-changed' && account !== null) {
      const { by, login, externalId, admin, serial = account.serial } = fact
      if (login !== undefined && login !== account.login && serial !== account.serial) {
        return respond(null, [nameFree(this.name, account, `basic:${login}`)])
      }
      const outbox = login === undefined ? [] : rename(this.name, account, login)
      outbox.push(...awaitedLoginTag(this.name, account))
      if (externalId !== undefined) {
        if (account.state === 'del') outbox.push(nameFree(this.name, account, externalId))
        else account.externalId = externalId
      }
      this.#record.credentials.endResets()
      const detail = login && 'and login name' // not which: no erasure reaches the audit log
      if (admin !== undefined) outbox.push(audited(env, admin, 'set password', this.name, detail))
      return { ...respond(null, outbox), revoked: revoke(this.name, this.#record, account, by) }
    }
    return respond(null)
  }

  #revoke(ask: Extract<EntityRequest, { kind: 'revoke' }>, env: Env): EntityResult {
    const result = administer(this.name, this.#record, ask, env)
    if (!ask.endsReset) return result
    this.#record.credentials.endResets()
    return { ...result, response: this.#card() }
  }

  takeWrites(): readonly Write[] {
    const writes = this.#record.takeWrites()
    if (this.#removed.length === 0) return writes
    const removed = this.#removed
    this.#removed = []
    return lastWrites([...removed, ...writes])
  }

  changedAt(): number {
    const { account } = this.#record
    return account === null ? 0 : Math.max(account.updated, account.privateUpdated)
  }

  weight(): number {
    return this.#record.weight
  }

  #sub(t: MeTurn, command: SubCommand): void {
    const { account, actor, d } = t
    if (account.state === 'susp') return void d.parts.push(replies.denied)
    const asked = parseMode(command.mode ?? '')
    if (asked === null) return void d.parts.push(unreadableRights('mode'))
    const changed = asked !== undefined && setOwnWant(t, asked)
    const rights = { want: account.want, given: selfTopicMode }
    d.parts.push(changed ? ok({ acs: acs(rights.want, rights.given) }) : replies.ok)
    if (!actor.attached) {
      const isAnother = t.env.active()
      d.attach = { ...rights, seq: 0, isAnother }
      if (!isAnother) d.events.push({ kind: 'account', what: 'online' })
    }
    if (command.get !== undefined) {
      getMeAfterSub({ ...t, actor: { ...actor, attached: true } }, command.get)
    }
  }

  /** Gives up the devices that the user has lost, for whatever reason. */
  #freeing<T extends { readonly outbox: readonly OutboxItem[] }>(result: T): T {
    const lost = this.#record.devices.takeLost()
    if (lost.length === 0) return result
    const free = lost.map(({ id, at }): OutboxItem => {
      return { to: deviceName(id), fact: { kind: 'name-free', holder: this.name, epoch: at } }
    })
    return { ...result, outbox: [...result.outbox, ...free] }
  }

  /** The same account again is a retry. If it was deleted since, the retry has claimed its name anew. */
  #begin(account: NewAccount, env: Env): EntityResult {
    const known = this.#record.account
    if (known !== null) {
      const name = account.login === undefined ? account.externalId : `basic:${account.login}`
      const free = known.state === 'del' && name ? [nameFree(this.name, known, name)] : []
      return respond(known.created === account.at ? 'ok' : 'taken', free)
    }
    this.#record.begin(account)
    const target: TopicName = meTopic(this.name)
    const outbox: OutboxItem[] = account.tags.map((tag) => {
      return { to: `tag:${tag}`, fact: { kind: 'tag', target, gone: false } }
    })
    tellShown(outbox, undefined, account.public)
    const { admin, level } = account
    if (admin !== undefined) outbox.push(audited(env, admin, 'create user', this.name, level))
    listFiles(outbox, {}, account.files)
    const result = namedAt(respond('ok', outbox), env.now, this.name, admin !== undefined)
    return { ...result, events: [{ kind: 'account', what: 'created' }] }
  }

  #card(isShort = false): UserCard | null {
    const { account, seen } = this.#record
    if (account === null) return null
    const missing = unproved(this.#record)
    return {
      uid: this.name,
      state: account.state,
      created: account.created,
      updated: account.updated,
      defacs: account.defaults,
      ...(isShort ? { public: nameAndLinkOf(account.public) } : pickColumns(account, shownColumns)),
      ...(seen === null || (account.want & P) === 0 ? {} : { seen }),
      serial: account.serial,
      level: account.level,
      login: account.login ?? '',
      ...(missing.length === 0 ? {} : { unproved: missing }),
      ...(this.#record.topics < maxInvited ? {} : { isFull: true }),
      ...(this.#record.groups < maxGroups ? {} : { hasMostGroups: true }),
      ...(account.leap === undefined ? {} : { leap: account.leap }),
    }
  }

  /**
   * A topic has entered or left the list. The user's sessions get what they must know (protocol.md
   * 6.3).
   */
  #listed(fact: Extract<Fact, { kind: 'list' }>): TopicEvent[] {
    const { account } = this.#record
    const { topic, gone, at, notice, chan } = fact
    if (account === null || account.state === 'del') return []
    if (fact.former === true) {
      // An erasure finds groups without the list, and one may have banned a stranger who must not learn its name.
      if (kindOf(topic) === 'p2p') this.#record.rememberLeft(topic, at)
      return []
    }
    const events: TopicEvent[] = []
    if (this.#record.setListed(topic, gone, at)) {
      events.push({ kind: 'list', topic, gone, at })
    }
    if (notice === undefined) return events
    const { what, act, dacs, skipSid } = notice
    events.push(
      pres('attached', what, {
        src: topic,
        ...(chan === true ? { srcChan: true } : {}),
        ...(act === undefined ? {} : { act }),
        ...(dacs === undefined ? {} : { dacs }),
        ...(skipSid === undefined || skipSid === '' ? {} : { skipSid }),
        ...(what === 'acs' ? { unlessAttachedTo: topic } : {}),
      }),
    )
    return events
  }
}

/** The user has another login name. The old one is free for others. */
function rename(uid: UserId, account: Account, login: string): OutboxItem[] {
  const free = (name: string): OutboxItem => nameFree(uid, account, `basic:${name}`)
  if (account.state === 'del') return [free(login)]
  const before = account.login
  account.login = login
  if (before === undefined || before === login) return []
  const target: TopicName = meTopic(uid)
  const [old, tag] = [`basic:${before}`, `basic:${login}`]
  if (!account.tags.includes(old)) return [free(before)]
  account.tags = account.tags.map((it) => (it === old ? tag : it))
  return [
    free(before),
    { to: `tag:${old}`, fact: { kind: 'tag', target, gone: true } },
    { to: `tag:${tag}`, fact: { kind: 'tag', target, gone: false } },
  ]
}

/** An account that is back from a backup has its login name again, and so its tag. */
function awaitedLoginTag(uid: UserId, account: Account): OutboxItem[] {
  if (account.awaitsLoginTag !== true || account.login === undefined) return []
  delete account.awaitsLoginTag
  const tag = `basic:${account.login}`
  account.tags = [...new Set([...account.tags, tag])].sort()
  return [{ to: `tag:${tag}`, fact: { kind: 'tag', target: meTopic(uid), gone: false } }]
}

function validSerial(account: Account | null): number | null {
  return account?.state === 'ok' ? account.serial : null
}

/** Of this row only the rights on `me` have a meaning. */
function ownRow({ want, updated, privateUpdated }: Account): MeRow {
  const acs = { want, given: selfTopicMode }
  const times = { updated: 0, touched: 0, described: Math.max(updated, privateUpdated) }
  return { ...times, acs, seq: 0, clear: 0, read: 0, recv: 0, online: false }
}

/** Root may describe, suspend and delete the account of another user, and nothing more. */
function mayAct(actor: Actor, command: Command): boolean {
  if (actor.level !== 'root') return false
  return command.kind === 'set' || (command.kind === 'del' && command.what === 'user')
}

function leave({ actor, d }: MeTurn, unsub: boolean): void {
  if (unsub) return void d.parts.push(replies.denied)
  d.parts.push(actor.attached ? replies.ok : replies.notJoined)
  if (actor.attached) d.detach = true
}

/** On `me` there are only an account and credentials to delete (protocol.md 5.4). */
function del(t: MeTurn, command: DelCommand): void {
  const { uid, account, actor, d } = t
  // An owner may not have heard of a revocation, or have forgotten it. The account knows.
  const isRevoked = actor.uid === uid && (actor.serial ?? account.serial) < account.serial
  if (isRevoked) return void d.parts.push(replies.denied)
  switch (command.what) {
    case 'user':
      return deleteUser(t)
    case 'cred':
      d.parts.push(deleteCredential(t, command.cred))
      return
    case 'msg':
    case 'topic':
    case 'sub':
      d.parts.push(replies.denied)
  }
}
