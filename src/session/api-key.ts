import { createHmac, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'

/**
 * Checks the key that every client program carries (protocol.md 1.2): 24 bytes in base64url. Byte 0
 * is 1, bytes 1 to 7 are free, and bytes 8 to 23 are an HMAC-MD5 of the first eight under the
 * cluster's salt. The protocol demands MD5. The key keeps out other people's programs; it proves
 * nothing about a user.
 */
export function isValidApiKey(salt: Uint8Array, key: string): boolean {
  if (!keyPattern.test(key)) return false
  const bytes = Buffer.from(key, 'base64url')
  if (bytes[0] !== 1) return false
  const good = createHmac('md5', salt).update(bytes.subarray(0, 8)).digest()
  return timingSafeEqual(good, bytes.subarray(8))
}

/**
 * Finds the key in the places where a client may put it. The first that is not empty counts.
 * `form`: the fields of the body, if it was read.
 */
export function apiKeyOf(
  request: IncomingMessage,
  query: URLSearchParams,
  form?: ReadonlyMap<string, string>,
): string {
  const header = request.headers['x-tinode-apikey']
  if (typeof header === 'string' && header !== '') return header
  const inQuery = query.get('apikey')
  if (inQuery !== null && inQuery !== '') return inQuery
  const inForm = form?.get('apikey')
  if (inForm !== undefined && inForm !== '') return inForm
  return cookieOf(request.headers.cookie, 'apikey')
}

export function cookieOf(header: string | undefined, name: string): string {
  for (const pair of header?.split(';') ?? []) {
    const cut = pair.indexOf('=')
    if (cut > 0 && pair.slice(0, cut).trim() === name) return pair.slice(cut + 1).trim()
  }
  return ''
}

const keyPattern = /^[A-Za-z0-9_-]{32}$/

/**
 * Makes a key that is valid under `salt`. `sequence` distinguishes issued keys; nothing reads it.
 */
export function mintApiKey(salt: Uint8Array, sequence: number): string {
  const head = Buffer.alloc(8)
  head[0] = 1
  head.writeUInt16LE(sequence, 5)
  const signature = createHmac('md5', salt).update(head).digest()
  return Buffer.concat([head, signature]).toString('base64url')
}

export type ApiKeyVerdict =
  | 'valid'
  | 'not 32 characters of base64url'
  | 'unknown version'
  | 'signed with another salt'

/** Says whether a key is valid, and why not. */
export function checkApiKey(salt: Uint8Array, key: string): ApiKeyVerdict {
  if (isValidApiKey(salt, key)) return 'valid'
  if (!/^[A-Za-z0-9_-]{32}$/.test(key)) return 'not 32 characters of base64url'
  return Buffer.from(key, 'base64url')[0] === 1 ? 'signed with another salt' : 'unknown version'
}
