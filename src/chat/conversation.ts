import { unreachable } from '../assert.ts'
import { isChatOf, isP2pUser, otherUser, soleUser } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { J, P } from './access-mode.ts'
import { aliasOrEnd } from './aliases.ts'
import { isRequestOf } from './entity-requests.ts'
import type { BriefRow, EntityRequest, MeRow } from './ask.ts'
import { namedAt } from './attachments.ts'
import { changedMembers } from './changed-members.ts'
import { ownColumns, pickColumns } from './columns.ts'
import { answerAbsent, bringBackMember, lastWrites } from './bring-back.ts'
import type { AbsentOrder } from './bring-back.ts'
import { isOffered } from './verbs.ts'
import type { Actor, Command } from './command.ts'
import { isByAdmin, withAudit } from './audit.ts'
import { deleteMessages, shownTo } from './delete-messages.ts'
import type { ChatLimits, Entity, Env, Row, EntityResult } from './entity.ts'
import { evaluateGet } from './evaluate-get.ts'
import { unseen } from './get-desc.ts'
import { listedColumns } from './invitation-card.ts'
import { evaluateNote } from './evaluate-note.ts'
import { earlierAnswer, evaluatePub } from './evaluate-pub.ts'
import { evaluateSet, followLimit } from './evaluate-set.ts'
import { evaluateSub } from './evaluate-sub.ts'
import type { Fact } from './fact.ts'
import { foundGroup } from './found-row.ts'
import { noteDone, wasDone } from './keyed.ts'
import { endCall, ownTurn, remindOfCall } from './media-call.ts'
import { importReactions } from './imported-reactions.ts'
import type { Member } from './member.ts'
import { appoint, heirOf } from './ownership.ts'
import { memberOrVisitor, shownCount } from './open-group.ts'
import type { Outcome, Write } from './outcome.ts'
import { draft, malformedReply, refuse, replies, respond } from './replies.ts'
import { sweepTime } from './retention.ts'
import type { TimeMark } from './retention.ts'
import { noticeReaders } from './notice-readers.ts'
import { oldestShown } from './oldest-shown.ts'
import { dismiss, moderate, nobody, topicFacts } from './moderate.ts'
import type { EraseTraces } from './moderate.ts'
import { answerSchedule, forgetScheduled } from './schedule.ts'
import { withoutSpans } from './seq-ranges.ts'
import { bringPeerBack, hasBlockedPeer, leaveBlocks, tellContact } from './sub-p2p.ts'
import { TopicState } from './topic-state.ts'
import { tellGone } from './turn.ts'
import type { Turn } from './turn.ts'
import {
  closeTopic,
  evaluateDelSub,
  evaluateDelTopic,
  evaluateUnsub,
  sweepMembers,
} from './unsubscribe.ts'
import { missedAfter, ownReadOf, ownRecvOf, timesOfRow } from './read-marks.ts'
import type { RowTimes } from './read-marks.ts'

/** A p2p topic, a group or channel, the saved messages of a user, or `sys`. */
export class Conversation implements Entity {
  readonly name: TopicName
  #state: TopicState
  /** Rows of a backup, or their removal, for the next batch. */
  #restored: Write[] = []

  constructor(name: TopicName, rows: readonly Row[]) {
    this.name = name
    this.#state = new TopicState(name, rows)
  }

  read(rows: readonly Row[]): void {
    this.#state.read(rows)
  }

  evaluate(actor: Actor, command: Command, env: Env): Outcome {
    let outcome = this.#tellingFiles(this.#evaluate(actor, command, env))
    if (outcome.outbox.length > 0)
      outcome = namedAt(outcome, env.now, actor.uid, isByAdmin(actor, command))
    return actor.level !== 'root' && actor.realUser === undefined && !('admin' in command)
      ? outcome
      : withAudit(outcome, actor, command, this.name, env)
  }

  #evaluate(actor: Actor, command: Command, env: Env): Outcome {
    const s = this.#state
    followLimit(s, env.writingTime)
    if (!this.#concerns(actor.uid)) return refuse(command, replies.topicNotFound)
    if (!isOffered('conversation', command)) return refuse(command, replies.denied)
    if (command.kind === 'pub')
      return bringPeerBack(s, actor, evaluatePub(s, actor, command, env), env)
    const t: Turn = { s, actor: stillAttached(s, actor), env, d: draft() }
    const known = wasDone(t, command)
    if (known !== null) return draft(known)
    switch (command.kind) {
      case 'sub':
        evaluateSub(t, command)
        if (t.d.attach !== undefined) t.d.events.push(...remindOfCall(s, env))
        break
      case 'leave':
        if (command.unsub) evaluateUnsub(t)
        else this.#leave(t)
        break
      case 'get':
        evaluateGet(t, command)
        break
      case 'set':
        evaluateSet(t, command)
        break
      case 'del':
        if (command.what === 'msg') deleteMessages(t, command)
        else if (command.what === 'topic') evaluateDelTopic(t)
        else if (command.what === 'sub') evaluateDelSub(t, command)
        else t.d.parts.push(malformedReply('what is msg, sub or topic'))
        break
      case 'note':
        evaluateNote(t, command)
        break
      default:
        unreachable(command)
    }
    noteDone(t, command)
    return t.d
  }

  ask(ask: EntityRequest, env: Env): EntityResult {
    if (!isRequestOf('conversation', ask)) return respond(null)
    followLimit(this.#state, env.writingTime)
    switch (ask.kind) {
      case 'row':
        return { ...respond(this.#row(ask, env)), events: remindOfCall(this.#state, env) }
      case 'changed-members':
        return { ...respond(true), events: changedMembers(this.#state, ask.since) }
      case 'row-times':
        return respond(this.#rowTimes(ask.uid, env))
      case 'found-row':
        return respond(foundGroup(this.#state, ask))
      case 'alias-or-end': {
        const s = this.#state
        if (ask.restores) return respond(s.live ? 'live' : { lastEpoch: s.description.epoch ?? 0 })
        const row = s.head.state === 'gone' ? null : s.description
        return respond(aliasOrEnd(ask.tag, row, () => s.touchDescription()))
      }
      case 'topic':
        return respond(topicFacts(this.#state, ask))
      case 'blocks':
        return respond(this.#state.kind === 'p2p' && hasBlockedPeer(this.#state, ask.uid))
      case 'sessions':
        return respond(env.sessions())
      case 'erase-traces':
        return this.#eraseTraces(ask, env)
      case 'erase':
      case 'close-topic':
      case 'give-topic':
        return this.#tellingFiles(moderate(this.#state, ask, env))
      case 'restore-messages':
      case 'restore-topic':
      case 'hidden-messages':
      case 'discard-messages':
        return this.#restore(ask, env)
      case 'restore-member':
        return this.#state.live ? bringBackMember(this.#state, ask, env) : respond(false)
      case 'call-end': {
        const t = ownTurn(this.#state, env)
        endCall(t, ask.seq, ask.isLate)
        return this.#tellingFiles({ response: true, events: t.d.events, outbox: t.d.outbox })
      }
      case 'shown':
        return respond(oldestShown(this.#state, ask, env))
      case 'notice-readers':
        return respond(noticeReaders(this.#state, ask, env))
      case 'schedule':
      case 'scheduled-before':
      case 'scheduled':
      case 'unschedule':
      case 'send-scheduled': {
        const result = this.#tellingFiles(answerSchedule(this.#state, ask, env))
        return namedAt(result, env.now, 'uid' in ask ? ask.uid : undefined)
      }
      case 'import-reactions':
        return importReactions(this.#state, ask, env)
      case 'published-before':
        return respond(earlierAnswer(this.#state, ask.uid, ask.keys, env.now))
      case 'producer-end':
        this.#state.producers.end(ask.uid, ask.producer)
        return respond(true)
      case 'sweep':
        return this.#tellingFiles(this.#sweep(env, ask.marks))
      default:
        return unreachable(ask)
    }
  }

  /** An account that was deleted first no longer knows its topics, so each is told here that it is erased. */
  #eraseTraces(ask: EraseTraces, env: Env): EntityResult {
    const s = this.#state
    if (ask.erased !== true) return this.#tellingFiles(moderate(s, ask, env))
    // A restore that broke off may have written messages. No chat of this user can come back to finish it.
    if (isChatOf(this.name, ask.uid) && !s.live) s.eraseRows([[1, s.head.seq + 1]])
    const fact = { kind: 'user-state', uid: ask.uid, state: 'del', erased: true } as const
    return { ...this.fact(fact, env), response: true }
  }

  #sweep(env: Env, marks?: readonly TimeMark[]): EntityResult {
    const s = this.#state
    const t: Turn = { s, actor: nobody, env, d: draft() }
    const { hasHiddenMembers } = s
    if (s.live && marks !== undefined) s.times.learn(marks, env.now, env.limits)
    // A topic that is not there may be getting its messages back.
    const expiry = s.live ? s.trim(env.now, env) : null
    if (hasHiddenMembers) sweepMembers(t)
    const events = expiry === null ? [] : [expiry]
    return { response: s.erase() || hasHiddenMembers, events, outbox: t.d.outbox }
  }

  #restore(ask: AbsentOrder, env: Env): EntityResult {
    const { state, writes, result } = answerAbsent(this.#state, ask, env)
    this.#state = state
    this.#restored = this.#restored.concat(writes)
    return result
  }

  fact(fact: Fact, env: Env): EntityResult {
    const s = this.#state
    // A restore may have brought the messages back meanwhile.
    if (fact.kind === 'files-released')
      s.rare.attachments.release(withoutSpans(fact.spans, shownTo(s, '', fact.spans)))
    return this.#tellingFiles(this.#fact(fact, env))
  }

  #fact(fact: Fact, env: Env): EntityResult {
    const s = this.#state
    if (fact.kind === 'card-changed') {
      const member = s.live ? s.members.subscribed(fact.uid) : undefined
      if (s.kind === 'grp' && member?.reader === false) {
        member.isUnknown = true
        s.members.touch(member)
      }
      const events = s.live && s.kind === 'p2p' ? tellContact(s, fact.uid, env.now) : []
      return { response: null, events, outbox: [] }
    }
    if (fact.kind === 'login-level') return dismiss(s, fact.holder, env)
    if (fact.kind !== 'user-state') return respond(null)
    if (fact.state !== 'del') {
      const isKnown = s.live && s.members.get(fact.uid) !== undefined
      if (isKnown) noteSuspended(s, fact.uid, fact.state === 'susp')
      return respond(null)
    }
    forgetScheduled(s, fact.uid)
    if (fact.erased === true) s.producers.forgetUser(fact.uid)
    const result = s.live ? this.#userGone(fact, env) : respond(null)
    if (s.kind === 'p2p' && !s.live) leaveBlocks(s, fact, env.now)
    return result
  }

  takeWrites(): readonly Write[] {
    const writes = this.#state.takeWrites()
    if (this.#restored.length === 0) return writes
    return lastWrites([...this.#restored.splice(0), ...writes])
  }

  weight(): number {
    return this.#state.weight()
  }

  needsSweep(): boolean {
    return this.#state.needsSweep
  }

  sweepAt(limits: ChatLimits): number {
    return sweepTime(this.name, this.#state.head, this.#state.times, limits)
  }

  dueAt(): number {
    return this.#state.rareIfAny?.scheduled.next ?? Infinity
  }

  changedAt(): number {
    const { head, description, members } = this.#state
    let latest = Math.max(head.touched, head.cleared, description.updated)
    for (const { updated, marked } of members.all()) latest = Math.max(latest, updated, marked)
    return latest
  }

  /** Adds what files must hear about messages that were added or removed. */
  #tellingFiles<T extends Outcome | EntityResult>(result: T): T {
    const attachments = this.#state.rareIfAny?.attachments
    if (attachments === undefined || attachments.isQuiet) return result
    return { ...result, outbox: [...result.outbox, ...attachments.takeOutbox(this.name)] }
  }

  /** A p2p topic belongs to two users, saved messages to one. Others do not even learn that they exist. */
  #concerns(uid: UserId): boolean {
    const { kind } = this.#state
    if (kind === 'p2p') return isP2pUser(this.name, uid)
    return kind !== 'slf' || soleUser(this.name) === uid
  }

  #leave({ actor, d }: Turn): void {
    d.parts.push(actor.attached ? replies.ok : replies.notJoined)
    if (actor.attached) d.detach = true
  }

  #rowTimes(uid: UserId, env: Env): RowTimes | null {
    const { live, members } = this.#state
    const member = live ? members.subscribed(uid) : undefined
    if (member === undefined) return null
    return { ...timesOfRow(this.#state, member), online: this.#isOnlineFor(member, env) }
  }

  #row(
    { uid, visitsAs, maxMissed, brief, bare }: Extract<EntityRequest, { kind: 'row' }>,
    env: Env,
  ): MeRow | BriefRow | null {
    const s = this.#state
    const member = s.live ? memberOrVisitor(s, uid, visitsAs) : undefined
    if (member === undefined) return null
    const { description, head, kind } = s
    const acs = { want: member.want, given: member.given }
    const [seq, read] = [head.seq, ownReadOf(s, member)]
    const visits = s.members.subscribed(uid) === undefined
    if (brief) return visits ? { acs, seq, read, visits } : { acs, seq, read }
    return {
      ...timesOfRow(s, member),
      acs,
      seq,
      clear: Math.max(head.clear, member.clear),
      read,
      recv: ownRecvOf(s, member),
      ...(maxMissed === undefined ? {} : { missedAfter: missedAfter(s, member, maxMissed) }),
      online: this.#isOnlineFor(member, env),
      ...(kind === 'grp' ? { subcnt: shownCount(s) } : {}),
      ...(kind === 'p2p' ? unseen(s, member) : {}),
      ...(s.lastReaction === 0 ? {} : { mrrid: s.lastReaction }),
      ...(bare ? {} : listedColumns(description, member)),
      ...(bare ? {} : pickColumns(member.own, ownColumns)),
      ...(member.reader ? { chan: true } : {}),
      ...(description.channel ? { isChannel: true } : {}),
      ...(visits ? { visits } : {}),
      joined: member.created,
      described: Math.max(description.updated, member.updated),
    }
  }

  #isOnlineFor({ uid, mode, reader }: Member, env: Env): boolean {
    const { kind } = this.#state
    if ((mode & P) === 0 || reader) return false
    return kind === 'p2p' ? env.online(otherUser(this.name, uid)) : kind === 'grp' && env.active()
  }

  /**
   * An account is gone: the user's p2p topics are deleted, and so are groups that no admin takes over. Elsewhere the user
   * stops being a member (protocol.md 5.4).
   */
  #userGone(fact: Extract<Fact, { kind: 'user-state' }>, env: Env): EntityResult {
    const s = this.#state
    const { uid } = fact
    // The member goes last: only then would an owner of 0.2.0 do the rest.
    const below = s.rareIfAny?.reactions.forgetUser(uid, fact.below) ?? null
    if (below !== null) return respond(null, [{ to: this.name, fact: { ...fact, below } }])
    noteSuspended(s, uid, false) // the account may come back out of a backup
    const member = s.members.get(uid)
    if (member === undefined) return respond(null)
    const actor: Actor = { uid, level: 'auth', sid: '', node: 0, asChan: false, attached: false }
    const t: Turn = { s, actor, env, d: draft() }
    const heir = s.description.owner === uid ? heirOf(s) : undefined
    if (heir !== undefined) appoint({ ...t, actor: { ...actor, uid: heir.uid } }, heir)
    if (s.kind === 'p2p' || s.description.owner === uid) closeTopic(t)
    else {
      if (member.subscribed) tellGone(t, member)
      if (fact.erased === true) s.members.remove(member)
      else s.members.keepRights(member, env.now)
      s.deletions.forget(uid)
    }
    return { response: null, events: t.d.events, outbox: t.d.outbox }
  }
}

function noteSuspended(s: TopicState, uid: UserId, isSuspended: boolean): void {
  const { suspended } = s.description
  if (suspended.includes(uid) === isSuspended) return
  s.description.suspended = isSuspended ? [...suspended, uid] : suspended.filter((it) => it !== uid)
  s.touchDescription()
}

/**
 * Whoever has lost the right to join is not attached, whatever the edge says: it may not know yet, and searches and
 * programs ask without having joined. In `sys` that right depends on the login, too.
 */
function stillAttached(s: TopicState, actor: Actor): Actor {
  const member = s.members.subscribed(actor.uid)
  const isBelow = s.kind === 'sys' && actor.level !== 'root'
  const isOut = member !== undefined && (isBelow || (member.mode & J) === 0)
  return actor.attached && isOut ? { ...actor, attached: false } : actor
}
