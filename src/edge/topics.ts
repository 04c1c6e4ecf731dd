import type { EntityResponse, EntityRequest } from '../chat/ask.ts'
import type { AuthLevel, Command, SessionId } from '../chat/command.ts'
import { rowOfRequest } from '../chat/entity-requests.ts'
import { errors, type ErrorCode } from '../errors.ts'
import type { Revocation } from '../chat/outcome.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { MessageRun, ServerMessage } from './server-message.ts'
import type { WorkDebts } from './work-debts.ts'

/** A request has ended. `failure`: it has got this error in place of an answer of the topic. */
export type EndCommand = (failure?: ErrorCode) => void

/** A session that has logged in. */
export interface Principal {
  readonly sid: SessionId
  readonly uid: UserId
  /** The serial of its login. If the account has a higher one, the login is void. */
  readonly serial: number
  /** The login was revoked. The session ends, unless it asked for that itself and may stay. */
  revoked(revocation: Revocation): void
}

/** What the edge needs from a session. */
export interface Subscriber {
  readonly sid: SessionId
  readonly uid: UserId
  readonly level: AuthLevel
  /** The login behind its requests: that of root when root acts on behalf of `uid`. */
  readonly principal: Principal
  readonly userAgent: string
  /** Woken by a push message, say: others hear of it only when it stays (protocol.md 6.4). */
  readonly isBackground: boolean
  /**
   * The client reads more slowly than messages come. Until `Topics.eased` nothing is streamed to
   * it, its place in each topic is kept, and news goes to `keep`. Answers are still delivered.
   */
  readonly isSlow: boolean
  /** The connection is closed. Whatever is delivered now is lost. */
  readonly hasEnded: boolean
  /** The client understands our notices about push and pull (docs/protocol-extensions.md). */
  readonly knowsNotices: boolean
  /** The client speaks a protocol that has reactions (protocol.md 13.3). Missing: it does not. */
  readonly knowsReactions?: boolean
  /**
   * Called before the user begins a chat with somebody, or adds them to a group. False: they have done that too often.
   * Missing: they always may.
   */
  mayApproach?(): boolean
  /** Counts something as an open request until the result is called. Missing: nobody waits for its end. */
  begin?(isBarrier: boolean, isTimed: boolean): () => void
  /** Closes the connection: too much waits for its client, or the node has no room for its topics. Missing: it is never slow. */
  tooSlow?(): void
  /** The client speaks another protocol, and a translator attaches for it. Missing: it does not. */
  readonly isTranslated?: boolean
  /** A program of the operator acts as `uid`. Missing: the user does. */
  readonly isProgram?: true
  /**
   * Takes one message, in order. Returns false if the queue is over its bound: the session is
   * closing, and its client will reconnect and resume. Never throws.
   */
  deliver(frame: ServerMessage): boolean
  /**
   * Takes several messages that follow each other, if there is ample room for all. Returns false, and
   * takes none, if not: deliver them one by one. Missing: the same.
   */
  deliverRun?(run: MessageRun): boolean
  /**
   * Keeps news for a slow reader until it has caught up. Of each key only the last is kept. `each`:
   * keep all. `passing`: drop it. `frame` is only called if the news is kept.
   */
  keep(key: string, frame: () => ServerMessage): void
  /** Sends all news that it has kept, although it is still slow. Missing: it keeps none. */
  sendKept?(): void
}

/** One request of a client about a topic. */
export interface TopicRequest {
  /** Every answer repeats it. Undefined if the client sent none. */
  readonly id: string | undefined
  /** The name that the client used (`new123` for a new group). Answers use it, too. */
  readonly said: string
  readonly topic: TopicName
  /** The client used a channel name (`chn…`, `nch…`). */
  readonly asChan: boolean
  readonly command: Command
  /** For `{sub}`: the last message that the client has. The stream begins behind it. */
  readonly cursor?: number | undefined
}

/** What sessions call on the edge. */
export interface Topics {
  /** Who must wait because of the work that they have caused. */
  readonly debts: WorkDebts
  /**
   * Carries out one request. The answers reach the subscriber as messages, in order, each with id
   * and topic. `done` is called once: after the last answer, or for a `{sub}` before its lists and
   * messages are complete. Requests of one session to one topic
   * take effect in the order of the calls. There always is an answer: after the deadline it is ctrl
   * 503 (certainly not carried out) or 504 (unknown).
   */
  request(from: Subscriber, request: TopicRequest, done: () => void): void
  /**
   * Like `request`, for a program that acts for `from` without a session: it counts as attached, and
   * nothing is streamed to it.
   */
  act(from: Subscriber, request: TopicRequest, done: () => void): void
  /** The session can take more: fetches and streams what it has missed. */
  eased(sid: SessionId): void
  /** A session has logged in. Returns false if its login was revoked meanwhile. */
  loggedIn(principal: Principal): boolean
  /**
   * False: the lease is over, so this node may have missed that the session's login was revoked. `request` looks at that by itself.
   * Whoever serves a session by `ask` or `order` must refuse it as `no-owner` then.
   */
  isSure(sid: SessionId): boolean
  /** True if this node knows that the login was revoked. `sid`: a session on any node. */
  isRevoked(uid: UserId, serial: number, sid: SessionId): boolean
  /** The session is gone: detaches it everywhere. May be called twice. */
  forget(sid: SessionId): void
  /** True if the session is attached to the topic, as far as this node knows. */
  isAttached(sid: SessionId, topic: TopicName): boolean
  /** True if it is attached, as reader or writer, and the topic is a channel. */
  isInChannel(sid: SessionId, topic: TopicName): boolean
  /**
   * Asks an entity (a user, a unique name, a tag and so on), wherever it lives. Undefined if no
   * answer comes before the deadline. `until`: that, monotonic ms; missing: that of a request which begins now.
   */
  ask(entity: string, ask: EntityRequest, until?: number): Promise<EntityResponse | undefined>
  /**
   * The same for requests that change something. The result says whether that may have happened.
   */
  order(entity: string, ask: EntityRequest, until?: number): Promise<EntityResponse | Unanswered>
}

/** No answer came. `why` says whether the request certainly was not carried out (errors.ts). */
export class Unanswered {
  readonly why: ErrorCode

  constructor(why: ErrorCode) {
    this.why = why
  }
}

/** What an answer is worth after an attempt that may have been carried out. */
export function inDoubt(ask: EntityRequest, answer: EntityResponse): EntityResponse | Unanswered {
  const isOpen = !hasKey(ask) && rowOfRequest(ask).meetsItself?.(answer) === true
  return isOpen ? new Unanswered('no-answer') : answer
}

/** Its entity knows a repetition, and answers it as the first attempt. */
export function hasKey(ask: EntityRequest): boolean {
  return 'key' in ask && ask.key !== undefined
}

/** True if nobody knows whether the request was carried out. */
export function mayBeDone(answer: EntityResponse | Unanswered): boolean {
  return answer instanceof Unanswered && !errors[answer.why].definite
}

/**
 * For the answer of one among many. An entity that cannot be read will never answer, and must not stop the others (P11). So it
 * gives null, as if it did not exist. Undefined: no answer now.
 */
export function nullIfUnreadable(answer: EntityResponse | Unanswered): EntityResponse | undefined {
  if (!(answer instanceof Unanswered)) return answer
  return answer.why === 'internal' ? null : undefined
}
