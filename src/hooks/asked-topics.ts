import type { EntityRequest } from '../chat/ask.ts'
import type { PubCommand, SessionId } from '../chat/command.ts'
import type { CtrlPart } from '../chat/replies.ts'
import { addressee } from '../edge/addressee.ts'
import { errorMessage, replyMessage } from '../edge/render.ts'
import type { Addressee } from '../edge/render.ts'
import type { ServerMessage } from '../edge/server-message.ts'
import type { Principal, Subscriber, TopicRequest, Topics } from '../edge/topics.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'
import type { BeforeHook, HookVerdict } from './before-hook.ts'

/**
 * The edge, with a hook that is asked about each message before it goes to the owner of its topic. A message that waits
 * for the hook holds up only what the same session sends to the same topic.
 */
export class AskedTopics implements Topics {
  readonly #topics: Topics
  readonly #hook: Pick<BeforeHook, 'ask'>
  readonly #clock: Clock
  /** The last request that waits, by session and topic. Those behind it keep their order. */
  readonly #waiting = new Map<string, Promise<void>>()
  /** The API sends the first message of a chat twice, as the same object: before the chat has begun, and then again. */
  readonly #accepted = new WeakMap<PubCommand, HookVerdict>()

  constructor(topics: Topics, hook: Pick<BeforeHook, 'ask'>, clock: Clock) {
    this.#topics = topics
    this.#hook = hook
    this.#clock = clock
  }

  get debts(): WorkDebts {
    return this.#topics.debts
  }

  request(from: Subscriber, request: TopicRequest, done: () => void): void {
    const mayPublish = this.#mayPublish(from, request.topic)
    this.#pass(from, request, mayPublish, done, (it) => this.#topics.request(from, it, done))
  }

  act(from: Subscriber, request: TopicRequest, done: () => void): void {
    this.#pass(from, request, true, done, (it) => this.#topics.act(from, it, done))
  }

  /** `go`: sends the request, as the hook has left it, to the owner of the topic. */
  #pass(
    from: Subscriber,
    request: TopicRequest,
    mayPublish: boolean,
    done: () => void,
    go: (request: TopicRequest) => void,
  ): void {
    const line = `${from.sid} ${request.topic}`
    const before = this.#waiting.get(line)
    const isMessage = request.command.kind === 'pub'
    if (before === undefined && !(isMessage && mayPublish)) return go(request)
    const asked = isMessage ? this.#ask(from, request) : Promise.resolve(request)
    const turn = Promise.all([asked, before]).then(([passed]) => {
      if (this.#waiting.get(line) === turn) this.#waiting.delete(line)
      if (passed === null || from.hasEnded) done()
      else go(passed)
    })
    this.#waiting.set(line, turn)
  }

  /** The hook is not bothered with what would be refused anyway. */
  #mayPublish(from: Subscriber, topic: TopicName): boolean {
    return this.#topics.isAttached(from.sid, topic) || kindOf(topic) === 'sys'
  }

  /** Null: it was refused, and its sender has the answer. */
  async #ask(from: Subscriber, request: TopicRequest): Promise<TopicRequest | null> {
    const { command, topic } = request
    if (command.kind !== 'pub') return request
    const verdict = this.#accepted.get(command) ?? (await this.#hook.ask(topic, from.uid, command))
    if (verdict.kind === 'accept') {
      if (from.isProgram === true) this.#accepted.set(command, verdict)
      return { ...request, command: verdict.command }
    }
    const to = addressee(from, request)
    from.deliver(
      verdict.kind === 'refuse'
        ? await this.#refusal(to, topic, wasSent(from.uid, command), verdict.reason)
        : errorMessage(to, 'hook-failed', this.#clock.now()),
    )
    return null
  }

  /** A hook may refuse the repetition of a message that it has accepted, as filters for spam do. Its sender must hear that it is stored. */
  async #refusal(
    to: Addressee,
    topic: TopicName,
    question: EntityRequest,
    reason: string,
  ): Promise<ServerMessage> {
    const earlier = await this.#topics.ask(topic, question)
    const now = this.#clock.now()
    if (earlier === undefined) return errorMessage(to, 'no-owner', now)
    if (earlier === null) return errorMessage(to, 'policy', now, { what: 'hook', reason })
    return replyMessage(to, earlier as CtrlPart, now)
  }

  eased(sid: SessionId): void {
    this.#topics.eased(sid)
  }

  loggedIn(principal: Principal): boolean {
    return this.#topics.loggedIn(principal)
  }

  isRevoked(...login: Parameters<Topics['isRevoked']>): boolean {
    return this.#topics.isRevoked(...login)
  }

  isSure(sid: SessionId): boolean {
    return this.#topics.isSure(sid)
  }

  forget(sid: SessionId): void {
    this.#topics.forget(sid)
  }

  isAttached(sid: SessionId, topic: TopicName): boolean {
    return this.#topics.isAttached(sid, topic)
  }

  isInChannel(sid: SessionId, topic: TopicName): boolean {
    return this.#topics.isInChannel(sid, topic)
  }

  ask(...question: Parameters<Topics['ask']>): ReturnType<Topics['ask']> {
    return this.#topics.ask(...question)
  }

  order(...request: Parameters<Topics['order']>): ReturnType<Topics['order']> {
    return this.#topics.order(...request)
  }
}

/** Asks a topic whether it has taken the message before. */
function wasSent(uid: UserId, command: PubCommand): EntityRequest {
  const { producer, n, hash, requestHash, idempotencyKey, sendAt } = command
  if (sendAt !== undefined && idempotencyKey !== undefined)
    return { kind: 'scheduled-before', idempotencyKey }
  const keys = { producer, n, hash, requestHash, idempotencyKey }
  return { kind: 'published-before', uid, keys }
}
