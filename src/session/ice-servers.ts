import { createHmac } from 'node:crypto'
import type { Json } from '../chat/command.ts'

/** Where clients find STUN and TURN servers for calls between two people (protocol.md 7.2). */
export interface IceOptions {
  /** `stun:host:port`, `turn:host:port?transport=udp` and the like. Empty: there are no calls here. */
  readonly urls: readonly string[]
  /** Shared with the TURN servers. Empty: these need no credentials. */
  readonly turnSecret: string
  /** How long TURN credentials are good, s. */
  readonly lifetimeS: number
}

const address = /^(stuns?|turns?):[^\s/?@]+(\?transport=(udp|tcp))?$/

/** True for the address of a server that browsers accept as such. They refuse `user:password@`, which every client would be told. */
export function isIceUrl(url: string): boolean {
  return address.test(url)
}

/**
 * The servers as clients get them. A TURN server accepts the credentials without asking anybody: the name
 * says how long they are good, and the password is its HMAC-SHA1 under the shared secret (`use-auth-secret`
 * of coturn). `sid` only tells users apart in the logs of that server.
 */
export function iceServers(options: IceOptions, sid: string, nowMs: number): Json {
  const { urls, turnSecret, lifetimeS } = options
  const turn = urls.filter((url) => /^turns?:/.test(url))
  const stun = urls.filter((url) => !turn.includes(url))
  const username = `${Math.floor(nowMs / 1_000) + lifetimeS}:${sid}`
  const credential = createHmac('sha1', turnSecret).update(username).digest('base64')
  const known = turnSecret === '' ? {} : { username, credential }
  return [
    ...(stun.length === 0 ? [] : [{ urls: stun }]),
    ...(turn.length === 0 ? [] : [{ urls: turn, ...known }]),
  ]
}
