import type { PubCommand } from '../chat/command.ts'
import { asError } from '../errors.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Counter, Logger, Metrics, Timers } from '../ports.ts'
import { clientObjectLimits } from '../wire/client-codec.ts'
import { measure, membersOf } from '../wire/json-text.ts'
import { bodyLimitCure, bodyText, messageText, topicNames } from './event-body.ts'
import { HttpSender } from './http-sender.ts'
import { secretsOf } from './settings.ts'
import type { HookSettings } from './settings.ts'
import { signedHeaders } from './signature.ts'
import { FairPlaces } from '../edge/fair-places.ts'
import { failedPublishes } from '../edge/outgoing-publish.ts'

/** Messages that a node asks about at the same time, and how many of them may be of one user. Others wait. */
const atOnce = 256
const perUser = 128
/** So long a message waits for a place, ms. Above: it is not stored, whatever `onFailure` says. */
const placeMs = 1_000
const standardDeadlineMs = 1_000
/** How much of a refusal's reason the sender of the message gets, characters. */
const maxReason = 256
/** Of the hook's answer, which may replace the message. Above: the hook has failed. */
const maxAnswerBytes = 4 * 1024 * 1024

/** What becomes of a message. `refuse`: the text is for its sender. `unknown`: the hook has failed, or was not asked. */
export type HookVerdict =
  | { readonly kind: 'accept'; readonly command: PubCommand }
  | { readonly kind: 'refuse'; readonly reason: string }
  | { readonly kind: 'unknown' }

/** Asks the operator's URL about a message before it is stored. */
export class BeforeHook {
  readonly #settings: NonNullable<HookSettings['before']>
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #logger: Logger
  readonly #sender = new HttpSender({ allowsPrivate: true, perHost: atOnce, inAll: atOnce })
  readonly #places: FairPlaces
  readonly #failed: Counter
  readonly #unasked: Counter
  readonly #failedPublishes: Counter
  #asked = 0

  constructor(
    settings: NonNullable<HookSettings['before']>,
    deps: {
      readonly clock: Clock
      readonly timers: Timers
      readonly logger: Logger
      readonly metrics: Metrics
    },
  ) {
    this.#settings = settings
    this.#clock = deps.clock
    this.#timers = deps.timers
    this.#logger = deps.logger
    this.#places = new FairPlaces(
      { inAll: atOnce, forOne: perUser },
      deps.metrics.gauge('hooks_questions_waiting', 'Messages that wait for a place at the hook'),
    )
    this.#failedPublishes = failedPublishes(deps.metrics)
    this.#unasked = deps.metrics.counter(
      'hooks_unasked_total',
      'Messages that were not stored because they got no place at the hook in time',
    )
    this.#failed = deps.metrics.counter(
      'hooks_undecided_total',
      'Messages about which the hook gave no useful answer in time',
    )
  }

  /**
   * Never rejects. The deadline begins when the message has a place, and only then does `onFailure` count. Otherwise
   * whoever sends enough could get a message past a hook that is well.
   */
  async ask(topic: TopicName, from: UserId, command: PubCommand): Promise<HookVerdict> {
    if (!this.#places.enterNow(from) && !(await this.#waitForPlace(from))) {
      this.#unasked.add()
      return this.#unknown()
    }
    return this.#put(topic, from, command).finally(() => this.#places.leave(from))
  }

  #waitForPlace(from: UserId): Promise<boolean> {
    const late = new AbortController()
    const cancel = this.#timers.after(placeMs, () => late.abort('late'))
    return this.#places.enter(from, late.signal).finally(cancel)
  }

  async #put(topic: TopicName, from: UserId, command: PubCommand): Promise<HookVerdict> {
    const { url, headers = {}, deadlineMs = standardDeadlineMs, onFailure } = this.#settings
    const now = this.#clock.now()
    const facts = { ...topicNames(topic), from }
    const body = bodyText('message.publishing', now, messageText(facts, command))
    const id = `ask-${now.toString(36)}-${(this.#asked++).toString(36)}`
    try {
      const { status, body: said } = await this.#sender.post(url, {
        headers: { ...headers, ...signedHeaders(secretsOf(this.#settings), id, now, body) },
        body,
        withinMs: deadlineMs,
        maxAnswerBytes,
      })
      if (status === 413) return this.#tooLarge(body)
      if (status < 200 || status >= 300) throw new Error(`it answered ${status}`)
      return verdictOf(said, command)
    } catch (error) {
      this.#failed.add()
      const why = asError(error).message
      this.#logger.warn({ why, onFailure }, 'the hook did not decide about a message')
      return onFailure === 'accept' ? { kind: 'accept', command } : this.#unknown()
    }
  }

  /** Whatever `onFailure` says: the sender has chosen the size, and could so get any message past the hook. */
  #tooLarge(body: string): HookVerdict {
    this.#failed.add()
    this.#logger.warn(
      { bytes: Buffer.byteLength(body), cure: bodyLimitCure },
      'a message was refused, because it is too large for the hook',
    )
    return { kind: 'refuse', reason: 'the message is too large to be checked' }
  }

  /** The sender gets 503. */
  #unknown(): HookVerdict {
    this.#failedPublishes.add()
    return { kind: 'unknown' }
  }

  close(): void {
    this.#places.close()
    this.#sender.close()
  }
}

/**
 * Reads `{}`, `{"refuse":"why"}`, or `{"content":…,"head":…}` with what replaces the message's own. An empty body is `{}`,
 * and a member that is null is not there. Throws if it is something else. The message keeps the hash of what its sender wrote,
 * so a repetition is recognised.
 */
export function verdictOf(said: string, command: PubCommand): HookVerdict {
  const text = said.trim() === '' ? '{}' : said
  const answer = parsedAnswer(text)
  if (typeof answer !== 'object' || answer === null || Array.isArray(answer))
    throw new Error('its answer is no JSON object')
  if (measure(text, clientObjectLimits) !== null)
    throw new Error('its answer has too many levels or values for a message')
  const { refuse = null, head = null, content = null } = answer as Record<string, unknown>
  if (typeof refuse === 'string') return { kind: 'refuse', reason: refuse.slice(0, maxReason) }
  if (refuse !== null) throw new Error('"refuse" in its answer is no text')
  if (typeof head !== 'object' || Array.isArray(head))
    throw new Error('"head" in its answer is no JSON object')
  const members = membersOf(text)
  const changed = {
    ...command,
    head: head === null ? command.head : (members.get('head') as string),
    content: content === null ? command.content : (members.get('content') as string),
  }
  return { kind: 'accept', command: changed }
}

/** The parser's error is dropped: it quotes the answer, which may hold the message. */
function parsedAnswer(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new Error('its answer is no JSON')
  }
}
