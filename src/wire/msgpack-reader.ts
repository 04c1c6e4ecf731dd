import type { ClientFault, UnfitValue } from './client-codec.ts'
import { timestampText } from './msgpack-time.ts'

/**
 * Reads msgpack of clients, and returns it as JSON text. msgpackr believes the lengths that it
 * reads (five bytes make it reserve hundreds of megabytes) and knows extensions that run code, so
 * it never sees what clients send. This reader takes what JSON can carry, and two extensions that libraries write by
 * themselves: times (type -1) become ISO text, and what msgpackr writes for `undefined` becomes null. Byte fields
 * become standard base64, as in JSON.
 */
export class MsgpackReader {
  /** The first thing that was wrong. What was read is worthless then. */
  fault: ClientFault | null = null
  /** The first value that JSON cannot carry. Reading goes on behind it, because the id of the request may come later. */
  unfit: UnfitValue | null = null
  readonly #bytes: Buffer
  readonly #maxDepth: number
  /** So many more members and items may come. */
  #keysLeft: number
  #at = 0

  constructor(bytes: Buffer, maxDepth: number, maxKeys = Infinity) {
    this.#bytes = bytes
    this.#maxDepth = maxDepth
    this.#keysLeft = maxKeys
  }

  /** Reads the one value that fills all the bytes. */
  readWhole(): string {
    const json = this.#value(1)
    if (this.fault === null && this.#at !== this.#bytes.length) this.fault = 'malformed'
    return json
  }

  #value(depth: number): string {
    if (!this.#has(1)) return ''
    const token = this.#bytes[this.#at++] as number
    if (token < 0x80) return String(token)
    if (token < 0x90) return this.#map(token & 0x0f, depth)
    if (token < 0xa0) return this.#array(token & 0x0f, depth)
    if (token < 0xc0) return this.#text(token & 0x1f, 'utf8')
    if (token >= 0xe0) return String(token - 0x100)
    return this.#byToken(token, depth)
  }

  #byToken(token: number, depth: number): string {
    switch (token) {
      case 0xc0:
        return 'null'
      case 0xc2:
        return 'false'
      case 0xc3:
        return 'true'
      case 0xc4:
      case 0xc5:
      case 0xc6:
        return this.#text(this.#unsigned(1 << (token - 0xc4)), 'base64')
      case 0xca:
        return this.#finite(this.#has(4) ? this.#bytes.readFloatBE(this.#skip(4)) : 0)
      case 0xcb:
        return this.#finite(this.#has(8) ? this.#bytes.readDoubleBE(this.#skip(8)) : 0)
      case 0xcc:
      case 0xcd:
      case 0xce:
        return String(this.#unsigned(1 << (token - 0xcc)))
      case 0xcf:
        return this.#has(8) ? String(this.#bytes.readBigUInt64BE(this.#skip(8))) : ''
      case 0xd0:
      case 0xd1:
      case 0xd2: {
        const width = 1 << (token - 0xd0)
        return this.#has(width) ? String(this.#bytes.readIntBE(this.#skip(width), width)) : ''
      }
      case 0xd3:
        return this.#has(8) ? String(this.#bytes.readBigInt64BE(this.#skip(8))) : ''
      case 0xd9:
      case 0xda:
      case 0xdb:
        return this.#text(this.#unsigned(1 << (token - 0xd9)), 'utf8')
      case 0xdc:
      case 0xdd:
        return this.#array(this.#unsigned(token === 0xdc ? 2 : 4), depth)
      case 0xde:
      case 0xdf:
        return this.#map(this.#unsigned(token === 0xde ? 2 : 4), depth)
      case 0xc7:
      case 0xc8:
      case 0xc9:
        return this.#extension(this.#unsigned(1 << (token - 0xc7)))
      case 0xd4:
      case 0xd5:
      case 0xd6:
      case 0xd7:
      case 0xd8:
        return this.#extension(1 << (token - 0xd4))
      default: // 0xc1 is not used
        return this.#fail('malformed')
    }
  }

  #extension(length: number): string {
    if (!this.#has(1 + length)) return ''
    const type = this.#bytes.readInt8(this.#skip(1))
    const at = this.#skip(length)
    if (type === 0 && length === 1 && this.#bytes[at] === 0) return 'null'
    const time = type === -1 ? timestampText(this.#bytes.subarray(at, at + length)) : null
    return time === null ? this.#passOver('extension') : `"${time}"`
  }

  #array(length: number, depth: number): string {
    if (!this.#enter(length, length, depth)) return ''
    const items: string[] = []
    for (let n = 0; n < length && this.fault === null; n++) items.push(this.#value(depth + 1))
    return `[${items.join(',')}]`
  }

  #map(length: number, depth: number): string {
    if (!this.#enter(length, length * 2, depth)) return ''
    const members: string[] = []
    for (let n = 0; n < length && this.fault === null; n++) {
      const key = this.#value(depth + 1)
      const name = key.startsWith('"') ? key : this.#passOver('key-not-text')
      members.push(`${name}:${this.#value(depth + 1)}`)
    }
    return `{${members.join(',')}}`
  }

  /** Each item takes at least a byte, so a length above the number of remaining bytes is a lie. */
  #enter(keys: number, items: number, depth: number): boolean {
    if (this.#has(items) && depth > this.#maxDepth) this.#fail('too-deep')
    this.#keysLeft -= keys
    if (this.#keysLeft < 0) this.#fail('too-many-keys')
    return this.fault === null
  }

  #text(length: number, encoding: 'utf8' | 'base64'): string {
    if (!this.#has(length)) return ''
    const at = this.#skip(length)
    return JSON.stringify(this.#bytes.toString(encoding, at, at + length))
  }

  #unsigned(width: number): number {
    return this.#has(width) ? this.#bytes.readUIntBE(this.#skip(width), width) : 0
  }

  #finite(value: number): string {
    return Number.isFinite(value) ? String(value) : this.#passOver('not-finite')
  }

  #has(count: number): boolean {
    if (this.fault !== null) return false
    if (this.#bytes.length - this.#at >= count) return true
    this.fault = 'malformed'
    return false
  }

  #skip(count: number): number {
    const at = this.#at
    this.#at += count
    return at
  }

  /** Returns what stands for the value. */
  #passOver(unfit: UnfitValue): string {
    if (this.fault === null) this.unfit ??= unfit
    return '""'
  }

  #fail(fault: ClientFault): string {
    this.fault ??= fault
    return ''
  }
}
