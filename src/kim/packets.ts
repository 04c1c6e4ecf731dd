import { header, decodeBody, encodeBody } from './bodies.ts'
import type { BodyOf } from './bodies.ts'

/** Packets of KIM's protocol, one in each WebSocket message (docs/kim.md). Numbers are big-endian. */

const basicMagic = 0xc315a765
const logicMagic = 0xc311a365
const pingCode = 1
/** A header is read before anybody pays for it, and so is the body of a login. Above: not read, and closed. */
const maxHeaderBytes = 4_096
export const maxLoginBytes = 16_384

export type Header = BodyOf<typeof header>

export type Packet =
  | { readonly kind: 'ping' }
  | { readonly kind: 'other' }
  | { readonly kind: 'logic'; readonly header: Header; readonly body: Buffer }

export const pong = Buffer.from('c315a76500020000', 'hex')

export const flags = { request: 0, response: 1, push: 2 } as const

export const statuses = {
  ok: 0,
  noDestination: 100,
  malformed: 101,
  wrongCommand: 103,
  unauthorized: 105,
  /** The client sends the message again, so it must certainly not be stored. */
  failed: 300,
  notImplemented: 301,
} as const

/** Null if the bytes are not exactly one packet, or its header is too long. */
export function readPacket(bytes: Buffer): Packet | null {
  if (bytes.length < 8) return null
  const magic = bytes.readUInt32BE(0)
  if (magic === basicMagic) {
    if (bytes.length !== 8 + bytes.readUInt16BE(6)) return null
    return { kind: bytes.readUInt16BE(4) === pingCode ? 'ping' : 'other' }
  }
  const headerEnd = 8 + bytes.readUInt32BE(4)
  if (magic !== logicMagic || bytes.length < headerEnd + 4) return null
  if (bytes.length !== headerEnd + 4 + bytes.readUInt32BE(headerEnd)) return null
  if (headerEnd > 8 + maxHeaderBytes) return null
  const read = decodeBody(header, bytes.subarray(8, headerEnd))
  if (read === null) return null
  return { kind: 'logic', header: read, body: bytes.subarray(headerEnd + 4) }
}

export function writePacket(fields: Partial<Header>, body: Buffer): Buffer {
  const head = encodeBody(header, fields)
  const bytes = Buffer.allocUnsafe(12 + head.length + body.length)
  bytes.writeUInt32BE(logicMagic, 0)
  bytes.writeUInt32BE(head.length, 4)
  bytes.set(head, 8)
  // Both lengths are always there: the web SDK fails on a packet that ends early.
  bytes.writeUInt32BE(body.length, 8 + head.length)
  bytes.set(body, 12 + head.length)
  return bytes
}
