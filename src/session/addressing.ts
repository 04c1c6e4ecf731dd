import type { AuthLevel, SessionId } from '../chat/command.ts'
import { resolveTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { ServerMessage } from '../edge/server-message.ts'
import type { Principal, Subscriber } from '../edge/topics.ts'
import type { Extra } from './dispatch.ts'
import { openGroupTopic } from './open-groups.ts'
import { isRefusal, malformed, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { NamedBody } from './schema.ts'
import type { Session } from './session.ts'

/** A topic that may exist. */
export interface NamedTopic {
  readonly topic: TopicName
  /** The client used a channel name (`chn…`). */
  readonly asChan: boolean
  /** The public name of an open group, if the client used that. */
  readonly open?: string | undefined
}

/** The topic of a request, and who asks. */
export interface Address extends NamedTopic {
  readonly from: Subscriber
}

/** With the name that the client used. */
export interface SaidAddress extends Address {
  readonly said: string
}

/** Reads who asks which topic. */
export function addressOf(session: Session, body: NamedBody, extra: Extra): Address | Refusal {
  const from = askerOf(session, extra)
  const last = session.lastAddress
  if (last?.from === from && last.said === body.topic) return last
  if (isRefusal(from)) return from
  const named = existingTopic(body.topic, from.uid)
  if (isRefusal(named)) return named
  const { topic, asChan, open } = named
  const address = { from, said: body.topic ?? '', topic, asChan, open }
  if (from === session) session.lastAddress = address
  return address
}

/** For whoever tries what the API calls a topic or user, `p2p…` or `shop:42`. */
const topicNames =
  'clients name a group grp…, and the chat with a user by the id of that user, usr…'

/** Finds the topic that the client named, as the user `self` means it. It may be a new one. */
export function topicOf(
  said: string | null | undefined,
  self: UserId,
): NamedTopic | { readonly create: 'grp' | 'chn' } | Refusal {
  // No name contains a zero byte. The reference server answers 500 (protocol.md 2.17).
  if (said === undefined || said === null || said === '' || said.includes('\0')) {
    return malformed('say the topic: me, grp…, or usr… for the chat with that user')
  }
  const open = openGroupTopic(said)
  if (open !== null) return { topic: open, asChan: false, open: said }
  const resolved = resolveTopic(said, self)
  if ('create' in resolved) return resolved
  if ('name' in resolved) return { topic: resolved.name, asChan: resolved.as === 'chan' }
  if (resolved.error === 'self') return refusal('denied')
  if (resolved.error === 'not-found') {
    const isGroup = /^(grp|chn)/.test(said)
    return refusal('topic-not-found', isGroup ? undefined : { cure: topicNames })
  }
  return malformed('the id of a user is usr and 11 characters')
}

/** The same, for verbs that need an existing topic. */
export function existingTopic(said: string | null | undefined, self: UserId): NamedTopic | Refusal {
  const named = topicOf(said, self)
  return 'create' in named ? refusal('topic-not-found') : named
}

/**
 * Who asks: the session, or the user named by `extra.obo` if the session belongs to root. Other
 * sessions that send `obo` are refused, so that nobody believes it worked.
 */
export function askerOf(session: Session, extra: Extra): Subscriber | Refusal {
  const obo = extra?.obo ?? ''
  const level = extra?.authlevel ?? ''
  if (obo === '' && level === '') return session
  if (session.level !== 'root') return refusal('denied')
  const uid = obo === '' ? session.uid : parseUserId(obo)
  if (uid === null || !isLevel(level))
    return malformed('extra.obo is an id as usr…, and extra.authlevel is auth, anon or root')
  return new OnBehalf(session, uid, level === '' ? 'auth' : level)
}

function isLevel(text: string): text is AuthLevel | '' {
  return text === '' || text === 'anon' || text === 'auth' || text === 'root'
}

/** A root session that acts for another user. The answers go to the session. */
class OnBehalf implements Subscriber {
  readonly #session: Session
  readonly uid: UserId
  readonly level: AuthLevel

  constructor(session: Session, uid: UserId, level: AuthLevel) {
    this.#session = session
    this.uid = uid
    this.level = level
  }

  get principal(): Principal {
    return this.#session
  }

  get sid(): SessionId {
    return this.#session.sid
  }

  get userAgent(): string {
    return this.#session.userAgent
  }

  get isBackground(): boolean {
    return this.#session.isBackground
  }

  get isSlow(): boolean {
    return this.#session.isSlow
  }

  get hasEnded(): boolean {
    return this.#session.hasEnded
  }

  get knowsReactions(): boolean {
    return this.#session.knowsReactions
  }
  get knowsNotices(): boolean {
    return this.#session.knowsNotices
  }

  begin(isBarrier: boolean, isTimed: boolean): () => void {
    return this.#session.begin(isBarrier, isTimed)
  }

  deliver(frame: ServerMessage): boolean {
    return this.#session.deliver(frame)
  }

  keep(key: string, frame: () => ServerMessage): void {
    this.#session.keep(key, frame)
  }

  sendKept(): void {
    this.#session.sendKept()
  }

  tooSlow(): void {
    this.#session.tooSlow()
  }
}
