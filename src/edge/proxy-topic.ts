import { sometimes } from '../assert.ts'
import { J } from '../chat/access-mode.ts'
import type { SessionId } from '../chat/command.ts'
import type { DataEvent, TopicEvent } from '../chat/event.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Term } from '../raft/entry.ts'
import { SmallMap } from '../small-map.ts'
import { AttachedSessions } from './attached-sessions.ts'
import { type Attachment, deletesMissed } from './attachment.ts'
import { changesRights, isDeletion, maxBacklog, newsBelow, type Streamed } from './backlog.ts'
import { thinnedOut, withoutRightsOf } from './backlog.ts'
import { evictUser, takesOut } from './evictions.ts'
import { FanOut, newsOf } from './fan-out.ts'
import { type KnownMembers, knownMembersOf, mayBeLeftOver } from './known-members.ts'
import { KnownWatchers } from './known-watchers.ts'
import { tellLostNews, tellLostNumber, tellRightsAgain } from './lost-news.ts'
import { lostSignals, type Speaker } from './lost-signals.ts'
import { MemberRights } from './member-rights.ts'
import type { MemberModes, Watcher } from '../wire/topic-messages.ts'
import type { ProxyDeps } from './proxy-deps.ts'
import { TopicNews } from './topic-news.ts'

/**
 * A topic on a node where somebody reads it. It holds the attached sessions and the watchers of
 * this node, and turns the owner's stream into messages for each of them. The stream is numbered by
 * seq. So a gap is noticed, whatever its cause, and filled from the owner's history before anything
 * later is passed on (P4).
 */
export class ProxyTopic {
  readonly name: TopicName
  readonly partition: GroupId
  readonly sessions = new AttachedSessions()
  /** Users who have a session on `me` here and this topic in their list, as others may see them. */
  readonly watchers = new SmallMap<UserId, Watcher>()
  readonly known = new KnownWatchers()
  /** Null unless sessions are attached to a chat or group. */
  members: KnownMembers | null = null
  /** Rises whenever the owner may have forgotten a session that is just entering: with each report, and on `me` whenever an owner begins. */
  announcements = 0
  /** Set by Reports: higher for the topic in which something has happened later. */
  lastUse = 0
  /** Set by Reports: the rights here may be old until a new owner has answered. */
  isUnconfirmed = false
  /** Of a chat between two: the session here by which each has last begun or accepted a call. */
  speakers: Map<UserId, Speaker> | null = null
  readonly rights = new MemberRights()
  readonly #fanOut: FanOut
  readonly #news: TopicNews
  readonly #deps: ProxyDeps
  /** The last message that was passed on. Null until the owner has said where the stream begins. */
  #cursor: number | null = null
  /** The highest place from which the cursor has gone back, for a session that entered. */
  #rewoundFrom = 0
  /** What waits for missed messages, or null. Its first event shows the gap, so a late page of an earlier one frees nothing. */
  #backlog: Streamed[] | null = null
  /** How many of them stayed when the messages were last taken out. That is not tried again until they have doubled. */
  #stayed = 0
  #term: Term = 0

  constructor(name: TopicName, partition: GroupId, deps: ProxyDeps) {
    this.name = name
    this.partition = partition
    this.#deps = deps
    this.#fanOut = new FanOut(this, this.rights, deps)
    this.#news = new TopicNews(this, this.#fanOut, deps)
  }

  /** A list of members has shown whether this one is online. */
  shownMember(member: UserId, isOnline: boolean): void {
    this.#news.present.shown(member, isOnline)
  }

  behind(attachment: Attachment, missed: DataEvent | null): void {
    this.#deps.behind(this, attachment, missed)
  }

  get isIdle(): boolean {
    return this.sessions.size === 0 && this.watchers.size === 0
  }

  get cursor(): number {
    return this.#cursor ?? 0
  }

  /** Pulls go up to here. The proxy may be fetching messages again whose deletion by a user it has told already. */
  get reached(): number {
    return Math.max(this.cursor, this.#rewoundFrom)
  }

  // --- who listens ---

  /** The owner lets the user in with these rights. */
  grant(term: Term, uid: UserId, want: number, given: number, reader: boolean): void {
    this.#follow(term)
    this.#supersede([[uid, want, given, true, reader]])
    this.#news.setRights({ uid, want, given, member: true, reader })
  }

  /**
   * An answer says what these users may do, so changes that still wait here are older. If it is the first word about them
   * since news may have been lost, their sessions are told what differs.
   */
  #supersede(modes: readonly MemberModes[], mayBeLost = this.isUnconfirmed): void {
    if (mayBeLost) tellLostNews(this, modes)
    this.#backlog &&= withoutRightsOf(this.#backlog, modes)
  }

  /**
   * The owner has let the session in. `seq`: the last message before that. `ts`: when, by the owner's clock.
   * `resume`: the last message that the client has; the session gets those between at its own pace.
   */
  enter(attachment: Attachment, seq: number, ts: number, resume = seq): void {
    if (attachment.live) {
      this.#fanOut.pauseOrGoOn([attachment])
      if (attachment.rewinds(resume, seq)) this.behind(attachment, null)
      return // it asked twice without waiting for the answer
    }
    const cursor = (this.#cursor ??= seq)
    attachment.past = this.#backlog?.filter(takesOut) ?? []
    const held = attachment.enter(Math.min(resume, seq))
    const waited = [...held, ...(this.#backlog ?? [])]
    const isUnsure = waited.some((event) => mayBeLeftOver(event, attachment.subscriber.sid))
    this.members ??= knownMembersOf(this.name, ts, this.#term, held, isUnsure)
    this.#fanOut.pauseOrGoOn([attachment])
    if (attachment.since < seq || deletesMissed(held, seq)) this.behind(attachment, null)
    for (const event of attachment.amongNotices(held)) {
      if (event.kind !== 'data' || event.seq === attachment.since + 1)
        this.#fanOut.toSession(attachment, event)
    }
    tellRightsAgain(this, attachment.uid, waited)
    const low = attachment.isBehind ? cursor : Math.min(attachment.since, cursor)
    const high = Math.max(seq, cursor)
    if (low === high) return
    // The session entered at another place in the stream than where this node is, or this node lags
    // behind the owner.
    sometimes(true, 'topic: a session entered elsewhere in the stream')
    this.#rewoundFrom = this.reached
    this.#cursor = low
    // Pages that reach further would overtake what waits here: perhaps somebody's eviction.
    if (this.#backlog !== null) return this.receive({ kind: 'passed', seq: high })
    this.#backlog = [{ kind: 'passed', seq: high }]
    this.#deps.catchUp(this, low + 1, high + 1)
  }

  leave(sid: SessionId): Attachment | undefined {
    const attachment = this.sessions.get(sid)
    this.sessions.delete(sid)
    const users = () => new Set([...this.sessions.users(), ...this.watchers.keys()])
    this.rights.trim(this.sessions.size + this.watchers.size, users)
    if (!this.#hasReaders()) this.#news.present.forget()
    if (!this.#hasReaders()) this.members = null
    if (this.isIdle) this.#deps.idle(this)
    return attachment
  }

  watch(watcher: Watcher): void {
    this.watchers.set(watcher[0], watcher)
  }

  unwatch(uid: UserId): void {
    this.watchers.delete(uid)
    this.known.forget(uid)
    if (this.isIdle) this.#deps.idle(this)
  }

  // --- the stream ---

  /** A report to the owner is under way. What comes before its answer waits. */
  attaching(): void {
    this.#backlog ??= []
  }

  /** The answer of the owner: rights as of `seq`, the last message before its stream. */
  attached(term: Term, seq: number, modes: readonly MemberModes[]): void {
    if (!this.#follow(term)) return
    this.#supersede(modes)
    if (this.isUnconfirmed) this.#forgetAbsent()
    this.isUnconfirmed = false
    for (const [uid, want, given, member, reader, , read, described] of modes) {
      this.#news.modes({ uid, want, given, member, reader })
      if (this.watchers.has(uid)) this.known.confirm(uid, read, described)
      if (!this.rights.has(uid, J))
        evictUser(this, { kind: 'evict', uid, unsub: false }, this.#deps)
    }
    const from = (this.#cursor ??= seq)
    if (seq > from) {
      sometimes(true, 'topic: a proxy caught up after its owner changed')
      // The pages overtake what waits, and the answer lacks the rights of those who were just entering.
      for (const event of this.#backlog ?? []) if (changesRights(event)) this.#news.passOn(event)
      const others = this.#backlog?.filter((event) => !changesRights(event)) ?? []
      this.#backlog = [{ kind: 'passed', seq }, ...others]
      // Watchers only learn that there is something new, and the last message is enough for that.
      const needsAll = this.#hasReaders() || this.#fanOut.isRinging
      this.#deps.catchUp(this, needsAll ? from + 1 : seq, seq + 1)
    } else this.#drain()
  }

  /** A report does not ask about users who are not here. Their rights may have changed unheard, and must not count when they come. */
  #forgetAbsent(): void {
    const isHere = (uid: UserId) => this.known.has(uid) || this.sessions.ofUser(uid).length > 0
    this.rights.keepOnly(isHere)
    this.#backlog &&= this.#backlog.filter((event) => event.kind !== 'modes' || isHere(event.uid))
  }

  /** The owner has accepted a watcher. The stream goes on as before. */
  watched(term: Term, seq: number, modes: readonly MemberModes[]): void {
    if (!this.#follow(term)) return
    for (const one of modes) {
      const [uid, want, given, member, reader, , read, described] = one
      // The rights of a known watcher differ only if the stream has not told them, or not yet.
      const { want: wanted = 0, given: had = 0 } = this.rights.of(uid) ?? {}
      const differs = wanted !== want || had !== given
      this.#supersede([one], this.known.has(uid) ? differs : this.isUnconfirmed)
      this.#news.modes({ uid, want, given, member, reader })
      if (this.watchers.has(uid)) this.known.confirm(uid, read, described)
    }
    this.#cursor ??= seq
  }

  /** A message that came before its owner knew that `uid` is here. */
  tellNews(uid: UserId, message: DataEvent): void {
    if (message.seq > this.reached) return this.receive({ kind: 'passed', seq: message.seq })
    this.#news.tellLate(uid, message)
  }

  events(term: Term, events: readonly TopicEvent[]): void {
    if (!this.#follow(term)) return
    for (const event of events) this.receive(event)
    this.#fanOut.flush()
    const hasMessages = events.some(({ kind }) => kind === 'data')
    if (hasMessages && !this.#isRead()) this.#deps.numbersOnly(this, true)
  }

  /** The owner has left out messages, because nobody here might read them, or the link was full. */
  passed(term: Term, seq: number): void {
    if (this.#follow(term)) this.receive({ kind: 'passed', seq })
  }

  /** An owner speaks. False: a later one has spoken before, so the rights that this one tells may be old. */
  #follow(term: Term): boolean {
    this.#term = Math.max(this.#term, term)
    return term === this.#term
  }

  /** The event is passed on, or waits until missed messages have come. */
  receive(event: Streamed): void {
    if (this.#backlog === null) return this.#take(event)
    if (this.#backlog.length >= Math.max(maxBacklog, 2 * this.#stayed)) {
      this.#backlog = thinnedOut(this.#backlog)
      this.#stayed = this.#backlog.length
      this.#deps.backlogs.recount(this, this.#backlog)
    }
    // The answer to a deletion overtakes the messages that wait. So the session that has asked must hear of it again.
    const forAll = isDeletion(event) ? { ...event, skipSid: '' } : event
    this.#deps.backlogs.add(this, this.#backlog, forAll)
  }

  /** Missed messages from `low` on, ascending. `more`: the page was full, so there are more. */
  caughtUp(messages: readonly DataEvent[], high: number, more: boolean, low = 0): void {
    const next = this.cursor + 1
    // A session has entered meanwhile that needs earlier messages, too.
    if (low > next && this.#hasReaders()) return this.#deps.catchUp(this, next, high)
    // The last ones are gone, and watchers must hear of one before them: look twice as far back.
    if (low > next && messages.length === 0)
      return this.#deps.catchUp(this, Math.max(next, 2 * low - high), high)
    if (low > next) for (const news of newsBelow(this.#backlog, low)) this.#news.passOn(news)
    for (const message of messages) {
      if (message.seq <= this.cursor) continue
      if (message.seq > this.cursor + 1) this.#fanOut.flush() // a run has no holes
      this.#cursor = message.seq
      this.#fanOut.data(message)
      if (this.#news.isAnnounced(message.seq)) continue
      this.members?.wrote(message.from, message.seq)
      this.#fanOut.presToWatchers(newsOf(message))
      const signals = lostSignals(this, message, { page: messages, high }, this.#backlog ?? [])
      for (const signal of signals) this.#news.passOn(signal)
    }
    this.#fanOut.flush()
    if (more) return this.#deps.catchUp(this, this.cursor + 1, high)
    if (Math.max(this.cursor, this.#news.announced) < high - 1) tellLostNumber(this, this.#fanOut)
    this.#cursor = Math.max(this.cursor, high - 1)
    this.#drain()
  }

  #drain(): void {
    const backlog = this.#backlog ?? []
    this.#backlog = null
    this.#stayed = 0
    for (const event of backlog) {
      if (this.#backlog === null) this.#take(event)
      else (this.#backlog as Streamed[]).push(event) // a gap opened while the events were passed on
    }
    this.#deps.backlogs.recount(this, this.#backlog)
    this.#fanOut.flush()
  }

  #take(event: Streamed): void {
    if (event.kind === 'passed') return this.#pass(event.seq)
    if (event.kind === 'unlisted') return this.#deps.unlisted(this, event)
    if (event.kind !== 'data') return this.#news.passOn(event)
    if (this.#cursor !== null && event.seq <= this.#cursor) return // seen before
    if (this.#cursor !== null && event.seq > this.#cursor + 1 && this.#hasReaders()) {
      sometimes(true, 'topic: a gap in the stream was filled')
      this.#backlog = [event]
      return this.#deps.catchUp(this, this.#cursor + 1, event.seq)
    }
    this.#cursor = event.seq
    this.#fanOut.data(event)
  }

  #pass(seq: number): void {
    const from = (this.#cursor ??= seq)
    if (seq <= from) return
    if (this.#isRead()) {
      sometimes(true, 'topic: messages were left out, and somebody may read them now')
      this.#deps.numbersOnly(this, false)
      this.#backlog = [{ kind: 'passed', seq }]
      return this.#deps.catchUp(this, this.#hasReaders() ? from + 1 : seq, seq + 1)
    }
    this.#cursor = seq
    for (const attachment of this.sessions.values()) attachment.pass(seq)
  }

  #hasReaders(): boolean {
    return this.sessions.size > 0
  }

  /** False if nobody on this node gets the messages. */
  #isRead(): boolean {
    if (this.watchers.size > 0) return true
    for (const attachment of this.sessions.values())
      if (!attachment.live || this.rights.mayRead(attachment)) return true
    return false
  }
}
