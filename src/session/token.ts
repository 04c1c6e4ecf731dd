import { createHmac, timingSafeEqual } from 'node:crypto'
import type { AuthLevel } from '../chat/command.ts'
import { userIdBytes, userIdFromBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'

/** What a login token says (protocol.md 8.3). It is valid on every node that has the key. */
export interface TokenFacts {
  readonly uid: UserId
  /** Wall clock, ms; stored in whole seconds. */
  readonly expires: number
  readonly level: AuthLevel
  /** Must equal the serial in the user's card. Raising that one revokes all tokens. */
  readonly serial: number
  /** Bit 1: the credentials are validated. Bit 2: not for logging in. Bit 4: a login gives no token that lasts longer. */
  readonly features: number
  /** The login name, or empty. A change of password needs it. */
  readonly login: string
}

export interface ReadToken extends TokenFacts {
  /** An older secret has signed it. Somebody may have copied that one, so it opens no account of an administrator. */
  readonly isOfOlderSecret?: true
}

export const validatedFeature = 1
export const noLoginFeature = 2
export const limitedFeature = 4

/** The fixed part, then the login name in UTF-8, then an HMAC-SHA256 over both. */
const version = 1
const fixedBytes = 19
const macBytes = 32
/** 32 code points of a login name in UTF-8. */
const maxLoginBytes = 128
const levels: readonly AuthLevel[] = ['anon', 'auth', 'root']

/** Issues and reads login tokens. */
export class TokenMint {
  readonly #keys: (nowMs: number) => readonly Uint8Array[]

  /**
   * `keys`: those that count at a time. The first one signs. The others are older, and what they have
   * signed is read as well, except for administrators.
   */
  constructor(keys: (nowMs: number) => readonly Uint8Array[]) {
    this.#keys = keys
  }

  /** Returns the token in standard base64, as clients store and send it. */
  issue(facts: TokenFacts): string {
    const login = Buffer.from(facts.login, 'utf8').subarray(0, maxLoginBytes)
    const body = Buffer.alloc(fixedBytes + login.length)
    body[0] = version
    body.set(userIdBytes(facts.uid), 1)
    body.writeUInt32BE(Math.floor(facts.expires / 1_000), 9)
    body[13] = levels.indexOf(facts.level)
    body.writeUInt32BE(facts.serial >>> 0, 14)
    body[18] = facts.features
    body.set(login, fixedBytes)
    const [key] = this.#keys(facts.expires)
    return Buffer.concat([body, macOf(key as Uint8Array, body)]).toString('base64')
  }

  /** Null if the token was not issued here, was altered or has expired. Nobody learns which. */
  read(token: Buffer, now: number): ReadToken | null {
    const bodyBytes = token.length - macBytes
    if (bodyBytes < fixedBytes || bodyBytes > fixedBytes + maxLoginBytes) return null
    const body = token.subarray(0, bodyBytes)
    const mac = token.subarray(bodyBytes)
    const signer = this.#keys(now).findIndex((key) => timingSafeEqual(macOf(key, body), mac))
    if (signer < 0) return null
    const level = levels[body[13] as number]
    const expires = body.readUInt32BE(9) * 1_000
    if (body[0] !== version || level === undefined || expires <= now) return null
    if (signer > 0 && level === 'root') return null
    return {
      uid: userIdFromBytes(body.subarray(1, 9)),
      expires,
      level,
      serial: body.readUInt32BE(14),
      features: body[18] as number,
      login: body.toString('utf8', fixedBytes),
      ...(signer > 0 && { isOfOlderSecret: true }),
    }
  }
}

function macOf(key: Uint8Array, body: Uint8Array): Buffer {
  return createHmac('sha256', key).update(body).digest()
}

/** The lower of two levels, so that a token does not outlast the loss of a rank. */
export function lowerLevel(a: AuthLevel, b: AuthLevel): AuthLevel {
  return levels.indexOf(a) < levels.indexOf(b) ? a : b
}
