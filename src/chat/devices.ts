import { uniqueNameKey } from '../ids/routing-key.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { ownJson } from '../limits.ts'
import type { Row } from './entity.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Json, SessionId } from './command.ts'
import { fromJsonRow } from './row-bytes.ts'

/** Devices of one user. Above: the one that has not registered for longest is forgotten. */
export const maxDevices = 16
/** Topics with a notice that the user has not seen. Above: the first is forgotten, and the badge counts less. */
export const maxNoticed = 100
/** What a device takes in memory besides its id, bytes. */
const deviceBytes = 400

/** Where a user gets notices while away: an app with a token of its push service, or a Web Push subscription. */
export interface Device {
  /** The token, or the address of the subscription. */
  readonly id: string
  /** Web Push only: the keys of the subscription, base64url (RFC 8291). */
  readonly keys?: { readonly p256dh: string; readonly auth: string }
  /** `android`, `ios`, `web` or ''. */
  readonly platform: string
  readonly lang: string
  /** When it registered last, ms. It is also the epoch in which the user has claimed the device ({@link deviceName}). */
  readonly at: number
  /** The session that registered it. If the others are revoked it stays. */
  readonly sid: SessionId
  /** It was registered with a limited token, and gets nothing from then on: wall clock, ms. */
  readonly until?: number
}

/** To whom a notice goes. */
export interface NoticeTargets {
  readonly devices: readonly Device[]
  /** Other topics with notices that the user may not have seen. */
  readonly noticed: readonly TopicName[]
}

/** What the push room asks about a message, and sessions about their devices. */
export type NoticeRequest =
  /**
   * User: a device gets notices from now on. `serial`: that of the login; nodes up to 0.3.1 send none.
   * → true | null (no such user, or the login was revoked)
   */
  | { readonly kind: 'device-add'; readonly device: Device; readonly serial?: number }
  /**
   * User: a device gets none any more. `at`: only if that is its latest registration. `auth`: another user claims it with this
   * key, or with none (''); owners up to 0.3.11 ignore it. → boolean: it did | 'taken' (a subscription with another key, which stays)
   * | 'later' (see `upTo`; owners up to 0.3.28 say false)
   */
  | {
      readonly kind: 'device-remove'
      readonly id: string
      readonly at?: number
      /** Only if it has not registered since then: wall clock, ms. Owners up to 0.3.26 ignore it. */
      readonly upTo?: number
      /** The time of who asks, ms. A registration with a time after that does not count as later. */
      readonly now?: number
      readonly auth?: string
    }
  /** User: something in `topic` waits for them; in `seen` nothing does any more. → NoticeTargets | null */
  | { readonly kind: 'notice'; readonly topic: TopicName; readonly seen: readonly TopicName[] }
  /**
   * Conversation: who has not read the message, and wants to hear of it, apart from `from`. `only`: nobody else is of
   * interest; nodes up to 0.3.9 name the others anyway. → NoticeReaders | null
   */
  | {
      readonly kind: 'notice-readers'
      readonly seq: number
      readonly from: UserId | ''
      readonly only?: UserId
    }

export type NoticeResponse = NoticeTargets | NoticeReaders

/** Whom a message concerns who has not read it, and how the topic is called. */
export interface NoticeReaders {
  /** The public description of a group. */
  readonly public?: Json
  readonly readers: readonly NoticeReader[]
  /** A later message has replaced its text. */
  readonly isEdited?: true
}

export interface NoticeReader {
  readonly uid: UserId
  readonly unread: number
  /** Reads a channel, and knows it as `chn…`. */
  readonly asChan: boolean
}

/**
 * The unique name that says whose device it is: of whoever claimed it last. Devices are lent, sold and shared, so their users come and go
 * without a word. For a subscription the session asks its holder first (session/devices.ts).
 */
export function deviceName(id: string): string {
  return uniqueNameKey(`device:${id}`)
}

/** The devices of a user, and in which topics something waits for them. */
export class Devices {
  #devices: readonly Device[] = []
  #noticed: readonly TopicName[] = []
  #lost: Device[] = []
  dirty = false

  constructor(row: Row | undefined) {
    if (row === undefined) return
    const saved = fromJsonRow(row.value) as { devices: Device[]; noticed: TopicName[] }
    this.#devices = saved.devices
    this.#noticed = saved.noticed
  }

  get all(): readonly Device[] {
    return this.#devices
  }

  /** Approximate bytes in memory. A character of an id may take two. */
  get weight(): number {
    return this.#devices.reduce((sum, { id }) => sum + deviceBytes + 2 * id.length, 0)
  }

  add(device: Device): void {
    // Its name keeps the latest of the user's claims, and an earlier time would never free it.
    const at = Math.max(device.at, this.#find(device.id)?.at ?? 0)
    const all = [...this.#devices.filter(({ id }) => id !== device.id), ownJson({ ...device, at })]
    this.#devices = all.slice(-maxDevices)
    this.#lost.push(...all.slice(0, -maxDevices))
    this.dirty = true
  }

  /** The session has claimed the name of the device before it asked. So that is given up, unless another login has the device. */
  refuse(device: Device): void {
    if (this.#find(device.id) === undefined) this.#lost.push(device)
  }

  /** True if it is a subscription, and `auth` is not its secret key. Apps write that with or without padding. */
  hasOtherKey(id: string, auth: string): boolean {
    const own = this.#find(id)?.keys?.auth
    return own !== undefined && own.replaceAll('=', '') !== auth.replaceAll('=', '')
  }

  /** Returns false if there was none. A registration after `now` is that of a wrong clock, and does not count as later. */
  remove(id: string, now: number, at?: number, upTo = Infinity): boolean | 'later' {
    if (this.#devices.some((it) => it.id === id && it.at > upTo && it.at <= now)) return 'later'
    return this.#keep((it) => it.id !== id || (at !== undefined && it.at !== at))
  }

  /** Devices that the user has no longer, each once. */
  takeLost(): readonly Device[] {
    const lost = this.#lost
    if (lost.length > 0) this.#lost = []
    return lost
  }

  /** All sessions but `by` are revoked, so their devices get nothing more. */
  revoke(by: SessionId): void {
    this.#keep(({ sid }) => by !== '' && sid === by)
  }

  /** There is a notice about `topic`. `seen`: topics where nothing waits any more. */
  notice(topic: TopicName, seen: readonly TopicName[]): NoticeTargets {
    if (this.#devices.length === 0) return { devices: [], noticed: [] }
    const others = this.#noticed.filter((name) => name !== topic && !seen.includes(name))
    const isSame = others.length === this.#noticed.length - 1 && this.#noticed.includes(topic)
    if (!isSame) {
      this.#noticed = [...others, topic].slice(-maxNoticed)
      this.dirty = true
    }
    return { devices: this.#devices, noticed: others }
  }

  encode(): { devices: readonly Device[]; noticed: readonly TopicName[] } | null {
    if (this.#devices.length === 0) return null
    return { devices: this.#devices, noticed: this.#noticed }
  }

  #find(id: string): Device | undefined {
    return this.#devices.find((device) => device.id === id)
  }

  #keep(isKept: (device: Device) => boolean): boolean {
    const kept = this.#devices.filter(isKept)
    if (kept.length === this.#devices.length) return false
    this.#lost.push(...this.#devices.filter((device) => !isKept(device)))
    this.#devices = kept
    if (kept.length === 0) this.#noticed = []
    this.dirty = true
    return true
  }
}

/** `serial`: that of the account's valid logins. Null: it has none, because it is suspended or not there. */
export function answerDevices(
  devices: Devices,
  serial: number | null,
  ask: Extract<NoticeRequest, { kind: 'device-add' | 'device-remove' | 'notice' }>,
  now: number,
): NoticeTargets | boolean | 'taken' | 'later' | null {
  if (ask.kind === 'device-add') {
    const isValid = serial !== null && (ask.serial ?? serial) >= serial
    if (isValid) devices.add(ask.device)
    else devices.refuse(ask.device)
    return isValid || null
  }
  if (serial === null) return null
  if (ask.kind === 'notice') return devices.notice(ask.topic, ask.seen)
  const { id, at, upTo, auth } = ask
  if (auth !== undefined && devices.hasOtherKey(id, auth)) return 'taken'
  return devices.remove(id, Math.min(now, ask.now ?? now), at, upTo)
}
