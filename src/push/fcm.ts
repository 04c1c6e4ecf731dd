import { importPKCS8, SignJWT } from 'jose'
import type { Device } from '../chat/devices.ts'
import { HttpSender } from '../hooks/http-sender.ts'
import type { HttpAnswer } from '../hooks/http-sender.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'
import type { Notice } from './notice.ts'
import { whyRefused, sentOf } from './push-way.ts'
import type { PushWay, Sent } from './push-way.ts'
import type { ServiceAccount } from './settings.ts'

const scope = 'https://www.googleapis.com/auth/firebase.messaging'
const google = 'https://fcm.googleapis.com'
const answerMs = 10_000
/** A longer answer brings no access token. */
const maxTokenAnswerBytes = 64 * 1024
const atOnce = 64
/** An access token is replaced so long before it ends, ms. */
const spareMs = 60_000
/** Stock apps ring when a call's notice comes, and show nothing. So it neither waits long for a phone, nor replaces one that does. */
const forCall = { ttl: '10s' }
const noThirdPartyKey = 'the Firebase project has no valid key for APNs or Web Push'

/** Firebase Cloud Messaging, HTTP v1: the tokens of apps. */
export class Fcm implements PushWay {
  readonly name = 'fcm'
  readonly #account: ServiceAccount
  readonly #clock: Clock
  readonly #sender = new HttpSender({ allowsPrivate: true, perHost: atOnce, inAll: atOnce })
  #access: { readonly until: number; readonly token: Promise<string> } | null = null

  constructor(account: ServiceAccount, clock: Clock) {
    this.#account = account
    this.#clock = clock
  }

  takes({ keys }: Device): boolean {
    return keys === undefined
  }

  serverOf(): string {
    return this.name
  }

  async send(_uid: UserId, { id: token }: Device, notice: Notice): Promise<Sent> {
    const { project_id: project, fcm_uri: server = google } = this.#account
    const answer = await this.#sender.post(`${server}/v1/projects/${project}/messages:send`, {
      headers: {
        authorization: `Bearer ${await this.#token()}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify({ message: fcmMessage(token, notice) }),
      withinMs: answerMs,
    })
    if (isGone(answer)) return { kind: 'gone' }
    // Without such a reason the project is not there, and the device is not to blame.
    if (answer.status === 404) return { kind: 'refused', why: whyRefused(answer) }
    if (answer.status !== 401) return sentOf(answer)
    // The access token is good. Other tries would only hold up the devices that do not depend on that key.
    if (answer.body.includes('THIRD_PARTY_AUTH_ERROR'))
      return { kind: 'refused', why: noThirdPartyKey }
    this.#access = null
    return { kind: 'failed', why: 'the access token was refused', retryAfterMs: null }
  }

  close(): void {
    this.#sender.close()
  }

  /** An access token for an hour, which the service account gets by a signed request (RFC 7523). */
  #token(): Promise<string> {
    const now = this.#clock.now()
    if (this.#access !== null && now < this.#access.until) return this.#access.token
    const token = this.#newToken(now)
    const access = { until: now + 3_600_000 - spareMs, token }
    this.#access = access
    token.catch(() => {
      if (this.#access === access) this.#access = null // whoever waits for it gets the error
    })
    return token
  }

  async #newToken(nowMs: number): Promise<string> {
    const { client_email: email, private_key: key, token_uri: uri } = this.#account
    const assertion = await new SignJWT({ scope })
      .setProtectedHeader({ alg: 'RS256', typ: 'JWT' })
      .setIssuer(email)
      .setAudience(uri)
      .setIssuedAt(Math.floor(nowMs / 1_000))
      .setExpirationTime(Math.floor(nowMs / 1_000) + 3_600)
      .sign(await importPKCS8(key, 'RS256'))
    const grant = 'urn:ietf:params:oauth:grant-type:jwt-bearer'
    const { status, body } = await this.#sender.post(uri, {
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: new URLSearchParams({ grant_type: grant, assertion }).toString(),
      withinMs: answerMs,
      maxAnswerBytes: maxTokenAnswerBytes,
    })
    const { access_token: token } = status === 200 ? (JSON.parse(body) as TokenAnswer) : {}
    if (token === undefined) throw new Error(`no access token: ${uri} answered ${status}`)
    return token
  }
}

interface TokenAnswer {
  readonly access_token?: string
}

/** The app was removed; its token belongs to another project; it is none. For the last there is no code, only a text. */
const goneReasons: Readonly<Record<number, string>> = {
  404: 'UNREGISTERED',
  403: 'SENDER_ID_MISMATCH',
  400: 'The registration token is not a valid FCM registration token',
}

function isGone({ status, body }: HttpAnswer): boolean {
  const reason = goneReasons[status]
  return reason !== undefined && body.includes(reason)
}

/**
 * Stock apps on Android show notices by themselves, from the data (protocol.md 9.6). On iOS the system shows what is
 * under `apns`. Without `mutable-content` it does not ask the app's extension, which would name a group twice, and hold
 * a notice without `xfrom` back for 30 s.
 */
export function fcmMessage(token: string, notice: Notice): object {
  if (notice.what === 'read') return { token, ...readMark(notice) }
  if (notice.what === 'call-end') return { token, ...callEnd(notice) }
  const { what = 'msg', topic, title, text, badge, at, seq, mime, webrtc } = notice
  // Without `xfrom` Android says "Unknown". A chat of two has the name of who wrote, so this tells Google nothing more.
  const from = parseUserId(topic) ?? notice.from
  const data = {
    what,
    topic,
    ts: new Date(at).toISOString(),
    seq: String(seq),
    content: notice.content ?? text,
    ...(from === '' ? {} : { xfrom: from }),
    ...(mime === undefined ? {} : { mime }),
    ...(webrtc === undefined ? {} : { webrtc }),
  }
  const alert = text === '' ? { title } : { title, body: text }
  // The app for iOS rings when it has fetched the call, and fetches only if it is woken.
  const wake = webrtc === undefined ? {} : { 'content-available': 1 }
  // The app for Android shows next to no new chat by itself, so the system does. Tag and channel are those of the app's own notices.
  const shown = what === 'sub' && {
    notification: { ...alert, tag: topic, channel_id: 'new_message' },
  }
  const waiting = webrtc === undefined ? { collapse_key: topic } : forCall
  return {
    token,
    data,
    android: { priority: 'high', ...waiting, ...shown },
    apns: {
      headers: { 'apns-priority': '10', 'apns-collapse-id': topic },
      payload: {
        aps: { alert, badge, sound: 'default', 'thread-id': topic, ...wake },
      },
    },
  }
}

/** The system sets the badge. The app keeps the mark, or it would set the old number again. APNs counts a badge as an alert. */
function readMark({ topic, seq, badge }: Notice): object {
  return {
    data: { what: 'read', topic, seq: String(seq), silent: 'true' },
    apns: {
      headers: { 'apns-priority': '5', 'apns-push-type': 'alert' },
      payload: { aps: { badge, 'content-available': 1 } },
    },
  }
}

/** As an edit of the message that began the call. With the `seq` of that message the app has nothing to fetch. */
function callEnd({ topic, seq, webrtc }: Notice): object {
  return {
    data: { what: 'msg', topic, seq: String(seq), replace: `:${seq}`, webrtc, silent: 'true' },
    android: { priority: 'high', ...forCall },
  }
}
