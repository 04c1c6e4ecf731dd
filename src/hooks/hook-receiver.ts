import type { DeliveryEvent } from '../chat/delivery-event.ts'
import { asError } from '../errors.ts'
import type { EventDelivery, Errand, Loss, Receiver } from '../partition/receiver.ts'
import type { Counter, Histogram, Logger, Metrics, Random, Timers } from '../ports.ts'
import { bodyLimitCure, eventBody, groupOf, lossBody, omittedBody } from './event-body.ts'
import { HttpSender, isRefusing } from './http-sender.ts'
import type { HttpAnswer, PostOptions } from './http-sender.ts'
import { LateMessages } from './late-messages.ts'
import type { LateMessagesDeps } from './late-messages.ts'
import { Pacer } from './pacer.ts'
import type { Try } from './pacer.ts'
import { secretsOf } from './settings.ts'
import type { HookEvents, HookSettings } from './settings.ts'
import { signedHeaders } from './signature.ts'

/** Requests that a node sends to the hook at the same time. */
const atOnce = 16
/** A hook that does not answer for this long has not accepted the event, ms. */
const answerMs = 15_000
/** It gets the time on top that the event needs on a line of so many bytes a ms (128 kbit/s), up to so many ms. */
const slowLine = 16
const maxSendingMs = 300_000
/** An event is given up when the hook has refused it so often, while it accepted others. */
const maxRefusals = 10
/** A 4xx is a clear refusal. Anything else counts as one after so long, ms: perhaps only a part of the hook is broken. */
const maxFailingMs = 3_600_000
/** Pause before a refused event is tried again, ms; it doubles up to the second. */
const retryMs = [500, 60_000] as const
const standardEvents: readonly HookEvents[] = ['message', 'member', 'topic', 'account']

export interface HookDeps extends LateMessagesDeps {
  readonly timers: Timers
  readonly random: Random
  readonly logger: Logger
  readonly metrics: Metrics
}

interface Failure {
  readonly why: string
  /** `too-large`: a refusal for its size that is meant to last. */
  readonly kind: 'failed' | 'refused' | 'too-large'
}

/** What is sent until the hook accepts it. */
interface Letter {
  readonly id: string
  readonly body: () => Promise<string>
  /** A short body that may go in its place, or null. */
  readonly standIn: () => string | null
  readonly mayGiveUp: boolean
}

/**
 * Sends events to the operator's URL, signed as Standard Webhooks asks. An event that is not accepted is sent again
 * until it is, with pauses.
 */
export class HookReceiver implements Receiver {
  readonly key = 1
  readonly name = 'hooks'
  readonly isOrdered = true
  readonly settleMs = 0
  readonly #settings: NonNullable<HookSettings['after']>
  readonly #events: ReadonlySet<HookEvents>
  readonly #deps: HookDeps
  readonly #sender = new HttpSender({ allowsPrivate: true, perHost: atOnce, inAll: atOnce })
  readonly #pacer: Pacer
  readonly #late: LateMessages
  /** Requests under way, each with the most bytes that shared the line in its time. */
  readonly #sending = new Set<{ readonly bytes: number; shared: number }>()
  readonly #sent: Counter
  readonly #failed: Counter
  readonly #lag: Histogram
  #wasFailing = false

  constructor(settings: NonNullable<HookSettings['after']>, deps: HookDeps) {
    this.#settings = settings
    this.#events = new Set(settings.events ?? standardEvents)
    this.#deps = deps
    this.#pacer = new Pacer(atOnce, deps)
    this.#late = new LateMessages(deps)
    this.#sent = deps.metrics.counter('hooks_sent_total', 'Events that the hook has accepted')
    this.#failed = deps.metrics.counter(
      'hooks_failed_total',
      'Requests to the hook that it did not accept; the events are sent again',
    )
    this.#lag = deps.metrics.histogram(
      'hooks_lag_seconds',
      'From an event until the hook has accepted it',
      [0.1, 1, 10, 60, 600, 3_600],
    )
  }

  wants(event: DeliveryEvent): boolean {
    return this.#events.has(groupOf(event))
  }

  async take(delivery: EventDelivery, errand: Errand): Promise<boolean> {
    const message = () => this.#late.messageOf(delivery)
    const body = () => eventBody({ ...delivery, message })
    const standIn = () => omittedBody(delivery)
    const isTaken = await this.#bring({ id: delivery.id, body, standIn, mayGiveUp: true }, errand)
    if (isTaken) this.#lag.observe(Math.max(0, this.#deps.clock.now() - delivery.at) / 1_000)
    return isTaken
  }

  async lost(loss: Loss, errand: Errand): Promise<void> {
    const body = lossBody(loss, this.#deps.clock.now())
    const letter = { id: loss.id, body: async () => body, standIn: () => null, mayGiveUp: false }
    await this.#bring(letter, errand)
  }

  close(): void {
    this.#pacer.close()
    this.#sender.close()
  }

  async #bring(letter: Letter, errand: Errand): Promise<boolean> {
    const { clock } = this.#deps
    let kind: Try = 'first'
    let refusals = 0
    let failures = 0
    let firstAt = 0
    let { accepted } = this.#pacer
    let pauseMs: number = retryMs[0]
    for (let tries = 0; errand.isWanted && !this.#pacer.isClosed; tries++) {
      await this.#pacer.enter(kind, undefined, tries)
      if (this.#pacer.isClosed) break
      const text = await ifWanted(letter.body, errand).catch((error: unknown) => {
        this.#pacer.leave(kind, 'unused')
        throw error
      })
      if (text === null) {
        this.#pacer.leave(kind, 'unused')
        break
      }
      const failure = await this.#attempt(letter.id, text, kind)
      if (failure === null) return true
      kind = 'retry'
      errand.failed(failure.why)
      if (failure.kind === 'too-large' && (await this.#takesStandIn(letter, errand))) return false
      // A hook that accepts others is there, so the reason may lie in this event.
      if (this.#pacer.accepted > accepted) {
        accepted = this.#pacer.accepted
        if (failures++ === 0) firstAt = clock.monotonic()
        if (failure.kind !== 'failed') refusals++
        const isOld = clock.monotonic() - firstAt >= maxFailingMs
        if (letter.mayGiveUp && (refusals >= maxRefusals || isOld)) return false
      }
      await this.#pacer.rest(pauseMs)
      pauseMs = Math.min(retryMs[1], pauseMs * 2)
    }
    return false
  }

  /** True: the hook works, and knows what it has missed. The rest of the topic need not wait for further refusals. */
  async #takesStandIn(letter: Letter, errand: Errand): Promise<boolean> {
    const body = letter.standIn()
    if (body === null) return false
    await this.#pacer.enter('retry')
    if (this.#pacer.isClosed) return false
    if (!errand.isWanted) {
      this.#pacer.leave('retry', 'unused')
      return false
    }
    // Another id, or a program would take the whole message of a replay for a repetition.
    if ((await this.#attempt(`${letter.id}-omitted`, body, 'retry')) !== null) return false
    this.#deps.logger.warn(
      { id: letter.id, cure: `${bodyLimitCure}; then: flotilla hooks replay` },
      'a message was omitted, because it is too large for the hook',
    )
    return true
  }

  /** Never rejects. Null: accepted. */
  async #attempt(id: string, body: string, kind: Try): Promise<Failure | null> {
    const { url, headers = {} } = this.#settings
    const signed = signedHeaders(secretsOf(this.#settings), id, this.#deps.clock.now(), body)
    try {
      const { status, retryAfterMs } = await this.#post(url, { ...headers, ...signed }, body)
      if (status >= 200 && status < 300) {
        this.#pacer.leave(kind, 'accepted')
        this.#sent.add()
        this.#note(null)
        return null
      }
      const outcome = isRefusing(status) ? 'refused' : 'failed'
      this.#pacer.leave(kind, outcome, retryAfterMs)
      const isTooLarge = status === 413 && retryAfterMs === null
      return this.#failure(`it answered ${status}`, isTooLarge ? 'too-large' : outcome)
    } catch (error) {
      this.#pacer.leave(kind, 'failed')
      return this.#failure(asError(error).message, 'failed')
    }
  }

  #post(url: string, headers: PostOptions['headers'], body: string): Promise<HttpAnswer> {
    const own = { bytes: Buffer.byteLength(body), shared: 0 }
    const all = [...this.#sending.add(own)]
    const bytes = all.reduce((sum, it) => sum + it.bytes, 0)
    for (const it of all) it.shared = Math.max(it.shared, bytes)
    // Connections share a line evenly, so a short event does not wait for the long ones.
    const moreMs = (): number =>
      Math.min(maxSendingMs, Math.min(own.shared, own.bytes * atOnce) / slowLine)
    const posted = this.#sender.post(url, { headers, body, withinMs: answerMs, moreMs })
    return posted.finally(() => this.#sending.delete(own))
  }

  #failure(why: string, kind: Failure['kind']): Failure {
    // A node that stops breaks off its requests. The hook is not to blame.
    if (this.#pacer.isClosed) return { why, kind }
    this.#failed.add()
    this.#note(why)
    return { why, kind }
  }

  /** One line when the hook begins to fail, and one when it accepts again. */
  #note(why: string | null): void {
    if (this.#wasFailing === (why !== null)) return
    this.#wasFailing = why !== null
    if (why === null) this.#deps.logger.info({}, 'the hook accepts events again')
    else this.#deps.logger.warn({ why }, 'the hook does not accept events: they are kept for it')
  }
}

/** Null: it is not wanted any more. A topic may take seconds to answer, and then the next owner may have sent later events. */
async function ifWanted(body: () => Promise<string>, errand: Errand): Promise<string | null> {
  const text = errand.isWanted ? await body() : null
  return errand.isWanted ? text : null
}
