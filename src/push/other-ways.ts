import type { Device } from '../chat/devices.ts'
import { bodyText } from '../hooks/event-body.ts'
import { HttpSender, isRefusing } from '../hooks/http-sender.ts'
import { signedHeaders } from '../hooks/signature.ts'
import { murmur3 } from '../ids/routing-key.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'
import type { Notice } from './notice.ts'
import { sentOf } from './push-way.ts'
import type { PushWay, Sent } from './push-way.ts'
import type { PushSettings } from './settings.ts'

const answerMs = 10_000
const atOnce = 64

/** A program of the operator that knows how to reach the devices. Its requests are signed and repeated like those of hooks. */
export class PushWebhook implements PushWay {
  readonly name = 'webhook'
  readonly #settings: NonNullable<PushSettings['webhook']>
  readonly #clock: Clock
  readonly #sender = new HttpSender({ allowsPrivate: true, perHost: atOnce, inAll: atOnce })

  constructor(settings: NonNullable<PushSettings['webhook']>, clock: Clock) {
    this.#settings = settings
    this.#clock = clock
  }

  /** Subscriptions are left if Web Push was switched off. Their keys are not for this program, and its 404 would remove them. */
  takes({ keys }: Device): boolean {
    return keys === undefined
  }

  serverOf(): string {
    return this.name
  }

  async send(user: UserId, device: Device, notice: Notice): Promise<Sent> {
    const { url, secret, headers = {} } = this.#settings
    const { id, platform, lang } = device
    const data = { user, device: { id, platform, lang }, notice }
    const now = this.#clock.now()
    const body = bodyText('push.notice', now, data)
    const signed = signedHeaders(
      [secret],
      `${notice.id}-${user}-${murmur3(id, 0).toString(36)}`,
      now,
      body,
    )
    const options = { headers: { ...headers, ...signed }, body, withinMs: answerMs }
    const answer = await this.#sender.post(url, options)
    // Many frameworks repeat the request when they refuse it, and the notice must not get into the log.
    return sentOf({ ...answer, body: '' }, isRefusing)
  }

  close(): void {
    this.#sender.close()
  }
}

/** Prints notices, for development: one line of JSON each. */
export class PrintedPush implements PushWay {
  readonly name = 'stdout'
  readonly #print: (line: string) => void

  constructor(print: (line: string) => void) {
    this.#print = print
  }

  takes(): boolean {
    return true
  }

  serverOf(): string {
    return this.name
  }

  async send(user: UserId, { id, platform }: Device, notice: Notice): Promise<Sent> {
    this.#print(JSON.stringify({ push: { user, device: { id, platform }, notice } }))
    return { kind: 'sent' }
  }

  close(): void {
    // There is nothing to close.
  }
}
