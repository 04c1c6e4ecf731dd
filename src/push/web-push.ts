import { createHash, ECDH } from 'node:crypto'
import type { Device } from '../chat/devices.ts'
import { hasLogin } from '../config/url-password.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { HttpSender } from '../hooks/http-sender.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Notice } from './notice.ts'
import { anyServerAttempts, sentOf } from './push-way.ts'
import type { PushWay, Sent } from './push-way.ts'
import type { VapidKeys } from './vapid.ts'

/** How long a push service keeps a notice for a device that is off, s. */
const lifetimeS = 7 * 24 * 3_600
const answerMs = 10_000
/** Connections to one push service, and to all. */
const sockets = { perHost: 16, inAll: anyServerAttempts.inAll }

/** Push services for which a signed token is kept, and for how long, ms. It holds for 12 hours. */
const tokens = { most: 1_024, keptMs: 3_600_000 }

/** Web Push (RFC 8030, 8291, 8292): browsers, and phones with UnifiedPush. */
export class WebPush implements PushWay {
  readonly name = 'web'
  readonly isAnyServer = true
  readonly #contact: string
  readonly #keys: VapidKeys
  readonly #sender: HttpSender
  /** By origin, so that not each notice needs a signature. */
  readonly #tokens = lruCache<string, string>(tokens.most, tokens.keptMs)
  /** Loaded at the start: a package that Node once could not open, for lack of descriptors, stays missing. */
  readonly #library = import('web-push')

  constructor(options: {
    readonly contact: string
    readonly keys: VapidKeys
    readonly allowsPrivate: boolean
  }) {
    this.#contact = options.contact
    this.#keys = options.keys
    this.#sender = new HttpSender({ ...sockets, allowsPrivate: options.allowsPrivate })
  }

  takes({ keys }: Device): boolean {
    return keys !== undefined
  }

  serverOf({ id }: Device): string {
    return new URL(id).origin
  }

  async send(uid: UserId, { id: endpoint, keys }: Device, notice: Notice): Promise<Sent> {
    // No push service gives out an address with a login. With some a request fails before it leaves, which would pause that service for all.
    if (keys === undefined || !isKey(keys.p256dh) || hasLogin(new URL(endpoint)))
      return { kind: 'gone' }
    const { generateRequestDetails, getVapidHeaders } = await this.#library
    // The push service learns which notices replace each other, and not whose or where they are.
    const topic = createHash('sha256').update(`${uid} ${notice.topic}`).digest('base64url')
    const details = generateRequestDetails({ endpoint, keys }, JSON.stringify(notice), {
      TTL: lifetimeS,
      urgency: 'high',
      topic: topic.slice(0, 32),
    })
    const { origin } = new URL(endpoint)
    let token = this.#tokens.get(origin)
    if (token === undefined) {
      const { publicKey, privateKey } = this.#keys
      token = getVapidHeaders(
        origin,
        this.#contact,
        publicKey,
        privateKey,
        'aes128gcm',
      ).Authorization
      this.#tokens.set(origin, token)
    }
    const headers = {
      ...(details.headers as Record<string, string | number>),
      Authorization: token,
    }
    const { body } = details
    return sentOf(await this.#sender.post(endpoint, { headers, body, withinMs: answerMs }))
  }

  close(): void {
    this.#sender.close()
  }
}

/** False if it is no point of the curve. Nothing can be encrypted for it, which must not look like a failure of the push service. */
function isKey(p256dh: string): boolean {
  try {
    return ECDH.convertKey(p256dh, 'prime256v1', 'base64url').length > 0
  } catch {
    return false
  }
}
