import { J, P, R } from '../chat/access-mode.ts'
import type { SeqRange, SessionId } from '../chat/command.ts'
import type { DataEvent, InfoEvent, InviteEvent, PresEvent, TopicEvent } from '../chat/event.ts'
import { clientTopicName, kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Entries } from '../small-map.ts'
import type { Watcher } from '../wire/topic-messages.ts'
import type { AttachedSessions } from './attached-sessions.ts'
import type { Attachment } from './attachment.ts'
import type { KnownMembers } from './known-members.ts'
import type { KnownWatchers } from './known-watchers.ts'
import { newsOfRow } from './lost-changes.ts'
import type { LostChanges } from './lost-changes.ts'
import { forgetSpeakers } from './lost-signals.ts'
import type { Speaker } from './lost-signals.ts'
import { MessageRun } from './server-message.ts'
import type { ServerMessage } from './server-message.ts'
import type { MemberRights } from './member-rights.ts'
import { noteDeletion } from './heard-deletions.ts'
import { infoKey, presKey } from './news-key.ts'
import { dataMessage, infoMessage, presMessage } from './render.ts'
import type { Reader } from './render.ts'

/** What FanOut needs from the proxy topic. */
export interface FanOutTopic {
  readonly name: TopicName
  readonly sessions: AttachedSessions
  readonly watchers: Entries<UserId, Watcher>
  readonly known: KnownWatchers
  readonly members: KnownMembers | null
  readonly speakers: Map<UserId, Speaker> | null
  /** Messages are fetched at the session's own pace. `missed`: the first for which it was too slow; null after a pause or a hole. */
  behind(attachment: Attachment, missed: DataEvent | null): void
}

/** What it needs from the other topics of the node. */
export interface FanOutDeps {
  /** The sessions of a user on this node that are attached to `me`. */
  meSessions(uid: UserId): Iterable<Attachment>
  /** Users of whose sessions on `me` here one speaks another protocol. */
  readonly translated: ReadonlySet<UserId>
  isAttached(sid: SessionId, topic: TopicName): boolean
  /** False for users who are hidden themselves. */
  seesOthers(uid: UserId): boolean
  readonly doubt: LostChanges['doubt']
}

/** Sends one event of a topic to all sessions of this node that it concerns. */
export class FanOut {
  /** Sessions on `me` were invited to a call, and have not heard that it was accepted or has ended. */
  isRinging = false
  readonly #topic: FanOutTopic
  readonly #name: TopicName
  readonly #sessions: AttachedSessions
  readonly #watchers: Entries<UserId, Watcher>
  readonly #rights: MemberRights
  readonly #deps: FanOutDeps
  /** Messages that follow each other and were not sent yet. Null: none. An empty list would grow old, and keep them after it was replaced. */
  #run: DataEvent[] | null = null

  constructor(topic: FanOutTopic, rights: MemberRights, deps: FanOutDeps) {
    this.#topic = topic
    this.#name = topic.name
    this.#sessions = topic.sessions
    this.#watchers = topic.watchers
    this.#rights = rights
    this.#deps = deps
  }

  /** The message leaves with the next `flush`, which must come before any other event. */
  data(event: DataEvent): void {
    if (this.#run === null) this.#run = [event]
    else this.#run.push(event)
  }

  /** Sends the messages that have gathered. Most sessions get all of them, and nobody is asked for each. */
  flush(): void {
    const run = this.#run
    if (run === null) return
    this.#run = null
    const [first, last] = [run[0] as DataEvent, run[run.length - 1] as DataEvent]
    const authors = new Set(run.map(({ skipSid }) => this.#sessions.get(skipSid as SessionId)))
    authors.delete(undefined)
    // Readers know a topic by two names at most.
    const runs: { readonly name: string; readonly messages: MessageRun }[] = []
    const runFor = (name: string, asChan: boolean): MessageRun => {
      for (const known of runs) if (known.name === name) return known.messages
      const messages = new MessageRun(run.map((event) => dataMessage(name, event, asChan)))
      runs.push({ name, messages })
      return messages
    }
    for (const attachment of this.#sessions.values()) {
      const isPlain = attachment.follows(first) && (authors.size === 0 || !authors.has(attachment))
      if (isPlain && this.#takesRun(attachment, runFor)) {
        attachment.since = last.seq
        continue
      }
      for (const [i, event] of run.entries()) {
        if (attachment.hold(event)) continue
        this.#dataTo(attachment, event, (name, asChan) => runFor(name, asChan).messages[i]!)
      }
    }
  }

  /** False: the session reads slowly, or would by then, so it must be asked for each message. */
  #takesRun(
    attachment: Attachment,
    runFor: (name: string, asChan: boolean) => MessageRun,
  ): boolean {
    const { subscriber, uid, asChan } = attachment
    if (subscriber.isSlow || subscriber.deliverRun === undefined) return false
    if (!this.#rights.mayRead(attachment)) return true
    return subscriber.deliverRun(runFor(clientTopicName(this.#name, uid, asChan), asChan))
  }

  /** A stream from a cursor skips nothing: it stands still while its user may not read, and then goes on from there. */
  pauseOrGoOn(attachments: readonly Attachment[]): void {
    for (const attachment of attachments) {
      const pauses = attachment.resumes && !this.#rights.mayRead(attachment)
      if (!attachment.live || pauses === attachment.isPaused) continue
      attachment.isPaused = pauses
      if (pauses) attachment.isBehind = true
      else this.#topic.behind(attachment, null)
    }
  }

  pres(event: PresEvent): void {
    this.#topic.known.follow(event)
    if (event.to === 'watchers') return this.presToWatchers(event)
    if (event.delseq !== undefined) this.#noteDeletion(event, event.delseq)
    this.#toAttached(event, event.onlyUser)
  }

  /** A page that is under way may still have these messages. With `onlyUser` they are deleted for nobody else. */
  #noteDeletion({ clear = 0, onlyUser: only }: PresEvent, ranges: readonly SeqRange[]): void {
    const sessions = only === undefined ? this.#sessions.values() : this.#sessions.ofUser(only)
    for (const attachment of sessions) {
      noteDeletion(attachment.subscriber, this.#name, ranges)
      attachment.heardOf(clear)
    }
  }

  info(event: InfoEvent): void {
    if (event.what === 'call' && event.toWatchers) this.isRinging = false
    if (event.what === 'call' && event.event === 'hang-up')
      forgetSpeakers(this.#topic.speakers, event.seq)
    const own = event.onlyOwn === true && event.from !== '' ? event.from : undefined
    if (event.onlyUser === undefined) this.#toAttached(event, own)
    if (event.toWatchers) this.#infoToWatchers(event, event.onlyUser ?? own)
  }

  invite({ uid, message }: InviteEvent): void {
    if (!this.#rights.has(uid, R | P)) return
    const frame = dataMessage(clientTopicName(this.#name, uid), message, false)
    for (const me of this.#deps.meSessions(uid)) {
      const { live, subscriber } = me
      const isAttached = this.#sessions.get(subscriber.sid)?.live === true
      // A translator attaches when it hears of the message, and gets it in the stream.
      if (!live || isAttached || subscriber.isSlow || subscriber.isTranslated === true) continue
      subscriber.deliver(frame)
      this.isRinging = true
      me.invited ??= new Map()
      me.invited.set(this.#name, message.seq)
    }
  }

  /** Sends an event to one live session. */
  toSession(attachment: Attachment, event: TopicEvent): void {
    if (event.kind === 'data')
      this.#dataTo(attachment, event, (name, asChan) => dataMessage(name, event, asChan))
    else if (event.kind === 'info') this.#infoTo(attachment, event)
    else if (event.kind === 'pres' && event.to === 'attached') this.#presTo(attachment, event)
  }

  presToWatchers(event: PresEvent): void {
    const only = event.onlyUser
    if (only !== undefined && !this.#watchers.has(only)) return
    const alsoMuted = this.#deps.translated.size > 0 && event.what === 'msg'
    for (const uid of only === undefined ? this.#watchers.keys() : [only]) {
      if (uid === event.exceptUser) continue
      const isAllowed = this.#rights.allows(uid, event.needs, event.anyOf)
      if (!isAllowed && !(alsoMuted && this.#hearsMuted(uid))) continue
      const asChan = this.#rights.reads(uid)
      const { what } = event
      const reachesHidden = what === 'off' && event.needs === 0
      if (isPresence(event) && (asChan || (!reachesHidden && !this.#deps.seesOthers(uid)))) continue
      if ((what === 'on' || what === 'off') && !this.#topic.known.hears(uid, what)) continue
      for (const me of this.#deps.meSessions(uid)) {
        if (!isAllowed && me.subscriber.isTranslated !== true) continue
        const here = this.#sessions.get(me.subscriber.sid)
        const hearsHere = here?.live === true && event.evenAttached !== true
        if (hearsHere && !mayForget(me, event)) continue
        if (here !== undefined && what === 'msg') here.announced = event.seq ?? 0
        this.#tellPres(me, event, { uid, level: me.level, asChan }, true)
      }
    }
  }

  /** A translator attaches when it hears of a message, so it must hear of those in a muted topic, too. */
  #hearsMuted(uid: UserId): boolean {
    return this.#deps.translated.has(uid) && this.#rights.has(uid, J | R)
  }

  /** `only`: the event concerns nobody but this user. */
  #toAttached(event: PresEvent | InfoEvent, only: UserId | undefined): void {
    const sessions = only === undefined ? this.#sessions.values() : this.#sessions.ofUser(only)
    for (const attachment of sessions) {
      if (!attachment.hold(event)) this.toSession(attachment, event)
      else if (event.kind === 'pres' && isOfNewRow(event)) attachment.hold(fetchAgain(event))
    }
  }

  /** `frameFor`: the message for readers who know the topic by this name. */
  #dataTo(
    attachment: Attachment,
    event: DataEvent,
    frameFor: (name: string, asChan: boolean) => ServerMessage,
  ): void {
    if (attachment.isBehind) return
    const { subscriber, uid, asChan } = attachment
    if (subscriber.isSlow && event.seq > attachment.since) {
      this.#topic.behind(attachment, event)
      return this.#tellMissed(attachment, event)
    }
    // A stream from a cursor is told which messages are gone, and only its own pages say that.
    if (attachment.resumes && event.seq > attachment.since + 1) {
      return this.#topic.behind(attachment, null)
    }
    if (!attachment.takes(event) || !this.#rights.mayRead(attachment)) return
    subscriber.deliver(frameFor(clientTopicName(this.#name, uid, asChan), asChan))
  }

  /** A stock client learns on `me` that the topic has turned to pull. That keeps its place among the news: apps believe the last number. */
  #tellMissed(attachment: Attachment, missed: DataEvent): void {
    const { subscriber, uid, announced } = attachment
    if (subscriber.knowsNotices || missed.seq <= announced || !this.#rights.mayRead(attachment))
      return
    for (const me of this.#deps.meSessions(uid)) {
      if (me.live && me.subscriber.sid === subscriber.sid)
        this.#tellPres(me, newsOf(missed), attachment, true)
    }
  }

  #infoTo(attachment: Attachment, event: InfoEvent): void {
    const own = event.skipOwn && event.from === attachment.uid
    const { sid } = attachment.subscriber
    if (own || event.skipSid === sid || attachment.asChan) return
    if (event.onlySid !== undefined && event.onlySid !== sid) return
    if (this.#rights.has(attachment.uid, R)) this.#tellInfo(attachment, event, false)
  }

  #infoToWatchers(event: InfoEvent, only: UserId | undefined): void {
    if (only !== undefined && !this.#watchers.has(only)) return
    for (const uid of only === undefined ? this.#watchers.keys() : [only]) {
      if (event.skipOwn && uid === event.from) continue
      if (!this.#rights.has(uid, R | P) || this.#rights.reads(uid)) continue
      for (const me of this.#deps.meSessions(uid)) {
        if (me.subscriber.sid === event.skipSid || this.#sessions.has(me.subscriber.sid)) continue
        this.#tellInfo(me, event, true)
      }
    }
  }

  #presTo(attachment: Attachment, event: PresEvent): void {
    const { uid, asChan, subscriber } = attachment
    if (event.onlyUser !== undefined && event.onlyUser !== uid) return
    if (event.exceptUser === uid) return
    if (!this.#rights.allows(uid, event.needs, event.anyOf)) return
    if (asChan && isPresence(event)) return
    const there = event.unlessAttachedTo
    if (there !== undefined && this.#deps.isAttached(subscriber.sid, there)) return
    if (event.what === 'gone' && this.#deps.isAttached(subscriber.sid, event.src as TopicName))
      return this.#doubtGone(attachment, event)
    this.#tellPres(attachment, event, attachment, kindOf(this.#name) === 'me')
  }

  /** Apps drop the chat for a `gone`, and also for an eviction. If the user is a member again, neither must be the last word. */
  #doubtGone(me: Attachment, gone: PresEvent): void {
    const { sid } = me.subscriber
    const topic = gone.src as TopicName
    this.#deps.doubt(me.uid, sid, topic, (row) => {
      if (this.#sessions.get(sid) !== me) return
      const isBack = row !== null && (row.chan === true) === (gone.srcChan === true)
      if (isBack && this.#deps.isAttached(sid, topic)) return
      this.#tellPres(me, gone, me, true)
      if (row !== null) this.#presTo(me, newsOfRow(topic, row))
    })
  }

  #tellPres(attachment: Attachment, event: PresEvent, reader: Reader, onMe: boolean): void {
    const { subscriber } = attachment
    if (event.what === 'react' && subscriber.knowsReactions !== true) return
    const frame = (): ServerMessage => presMessage(this.#name, event, reader, onMe)
    const isOwn = event.skipSid === subscriber.sid
    const isRepeated = isOwn && mayForget(attachment, event)
    const isOutdated = this.#outdated(subscriber.sid, event, isRepeated)
    const tell = (): void => {
      if (isOutdated?.() === true) return
      if (subscriber.isSlow) subscriber.keep(presKey(this.#place(onMe), event), frame)
      else subscriber.deliver(frame())
    }
    const notice = (): void => attachment.notice(tell, isUndoable(event))
    const isCrossed =
      event.what === 'acs' &&
      attachment.ownNews?.rights.take(this.#about(event), whose(event, reader, onMe), isOwn, notice)
    if (!isOwn || isRepeated || isCrossed === true) notice()
    else if (!isOfNote(event)) attachment.ownNews?.add(this.#about(event), notice)
  }

  /** The topic whose change the news tells. `me` also tells of those that enter or leave the list. */
  #about({ src = 'me' }: PresEvent): TopicName {
    return kindOf(this.#name) === 'me' && src !== 'me' ? (src as TopicName) : this.#name
  }

  /** While news waits on `me`, the session may open the topic: it gets later messages, or joins again. The result says so. */
  #outdated(sid: SessionId, event: PresEvent, isRepeated: boolean): (() => boolean) | undefined {
    const { what, seq = 0, src } = event
    if (what === 'msg') return () => (this.#sessions.get(sid)?.since ?? 0) > seq
    if (what !== 'gone') return undefined
    const isAttached = (): boolean => this.#deps.isAttached(sid, src as TopicName)
    // It may come before the eviction. But a session that knows it from an answer was detached with that.
    return isAttached() && !isRepeated ? undefined : isAttached
  }

  #tellInfo(attachment: Attachment, event: InfoEvent, onMe: boolean): void {
    const { subscriber } = attachment
    const frame = (): ServerMessage => infoMessage(this.#name, event, attachment, onMe)
    // Messages overtake a mark that waits for a list, and apps take each as read by its author.
    const waits = event.what === 'read' && !onMe && attachment.awaitsAnswer
    const tell = (): void => {
      if (waits && this.#topic.members?.hasReadBeyond(event.from, event.seq) === true) return
      if (subscriber.isSlow) subscriber.keep(infoKey(this.#place(onMe), event), frame)
      else subscriber.deliver(frame())
    }
    attachment.notice(tell, event.what === 'read' || event.what === 'recv')
  }

  #place(onMe: boolean): string {
    return onMe ? `me ${this.#name}` : this.#name
  }
}

/** True for the `acs` on `me` that tells of a topic which has entered the list. */
function isOfNewRow({ unlessAttachedTo }: PresEvent): boolean {
  return unlessAttachedTo !== undefined
}

/**
 * Such an `acs` has the rights with which the user came, and may be late. A session that is just coming gets it behind a list that
 * may have newer ones, and its watch asks only for changes since the `{sub}`. So apps must fetch the row.
 */
function fetchAgain({ act: _act, dacs: _dacs, ...news }: PresEvent): PresEvent {
  return { ...news, what: 'upd' }
}

/** Whose rights an `acs` is about. */
function whose({ src, tgt }: PresEvent, { uid }: Reader, onMe: boolean): UserId {
  return ((onMe ? tgt : src) ?? uid) as UserId
}

/** True if an older list or description says otherwise. */
function isUndoable({ what }: PresEvent): boolean {
  return what !== 'del' && what !== 'react'
}

/** The session knows this from an answer or another topic. True: an older list may undo that, so it is told again behind the list. */
function mayForget(attachment: Attachment, event: PresEvent): boolean {
  return attachment.awaitsAnswer && isUndoable(event)
}

/** True for news about who comes and goes. Readers of channels do not get it. */
function isPresence({ what }: PresEvent): boolean {
  return what === 'on' || what === 'off' || what === 'ua'
}

/** True for news that a `{note}` causes. It never has an answer. */
function isOfNote({ what }: PresEvent): boolean {
  return what === 'read' || what === 'recv' || what === 'react'
}

/** The news that watchers would have got about a missed message. */
export function newsOf(message: DataEvent): PresEvent {
  const { seq, from } = message
  const act = from === '' ? {} : { act: from }
  return { kind: 'pres', to: 'watchers', what: 'msg', seq, needs: R | P, anyOf: 0, ...act }
}
