import { shortText, standsAt } from './short-texts.ts'

/** A value that is kept as the JSON text in which it came. */
export class UnparsedJson {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** As JSON.parse would return it, but for the content. */
export interface PlainPublish {
  readonly pub: {
    id: string | undefined
    topic: string | undefined
    noecho: boolean | undefined
    content: UnparsedJson | undefined
  }
  readonly extra: { producer: string | undefined; n: number | undefined } | undefined
}

/**
 * Reads the most frequent message of clients, a `{pub}` of a plain text, without making a string of that text and printing it
 * again. It has no head and no white space, and its content is written as JSON.stringify would. Null: it is another message,
 * or no JSON at all, and the whole parser must read it. The caller has checked that the bytes are UTF-8.
 */
export function readPlainPublish(bytes: Buffer): PlainPublish | null {
  if (!standsAt(opening, bytes, 0)) return null
  const scan = new Scan(bytes, opening.length)
  const pub: PlainPublish['pub'] = {
    id: undefined,
    topic: undefined,
    noecho: undefined,
    content: undefined,
  }
  let members = 0
  do {
    if (scan.takes('"id":')) pub.id = scan.id()
    else if (scan.takes('"topic":')) pub.topic = scan.name()
    else if (scan.takes('"noecho":true')) pub.noecho = true
    else if (scan.takes('"noecho":false')) pub.noecho = false
    else if (scan.takes('"content":')) pub.content = scan.text()
    else return null
  } while (++members < maxMembers && scan.takes(','))
  let extra: PlainPublish['extra']
  if (scan.takes('},"extra":{"producer":')) {
    extra = { producer: scan.name(), n: scan.takes(',"n":') ? scan.count() : undefined }
  }
  const isWhole = scan.takes('}}') && scan.isAtEnd && pub.content !== undefined
  return isWhole ? { pub, extra } : null
}

const opening = '{"pub":{'
const maxMembers = 4
const quote = 0x22
const backslash = 0x5c
const zero = 0x30
/** What follows a backslash in the short escapes that JSON.stringify writes. */
const escapes = new Set(Array.from('"\\bfnrt', (letter) => letter.charCodeAt(0)))
/** Numbers with more digits may not be exact. */
const maxDigits = 15

/** Reads values one after the other. After one that it cannot read it takes nothing more. */
class Scan {
  readonly #bytes: Buffer
  #at: number

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes
    this.#at = at
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length
  }

  takes(ascii: string): boolean {
    if (!standsAt(ascii, this.#bytes, this.#at)) return false
    this.#at += ascii.length
    return true
  }

  /** A string without escapes. */
  id(): string | undefined {
    const from = this.#at
    return this.#string(false) ? this.#bytes.toString('utf8', from + 1, this.#at - 1) : this.#fail()
  }

  /** The same, for one that will come again. */
  name(): string | undefined {
    const from = this.#at
    return this.#string(false) ? shortText(this.#bytes, from + 1, this.#at - 1) : this.#fail()
  }

  text(): UnparsedJson | undefined {
    const from = this.#at
    if (!this.#string(true)) return this.#fail()
    return new UnparsedJson(this.#bytes.toString('utf8', from, this.#at))
  }

  /** A whole number from 1 on. */
  count(): number | undefined {
    const from = this.#at
    let value = 0
    for (; this.#at < from + maxDigits; this.#at++) {
      const digit = (this.#bytes[this.#at] ?? 0) - zero
      if (digit < 0 || digit > 9) break
      value = value * 10 + digit
    }
    return this.#at === from || this.#bytes[from] === zero ? this.#fail() : value
  }

  /** Goes behind a string. False: there is none. */
  #string(mayEscape: boolean): boolean {
    const bytes = this.#bytes
    const { length } = bytes
    if (bytes[this.#at] !== quote) return false
    for (let at = this.#at + 1; at < length; at++) {
      const byte = bytes[at] as number
      if (byte > backslash) continue
      if (byte === quote) {
        this.#at = at + 1
        return true
      }
      if (byte < 0x20) return false
      if (byte === backslash && !(mayEscape && escapes.has(bytes[++at] ?? 0))) return false
    }
    return false
  }

  #fail(): undefined {
    this.#at = this.#bytes.length + 1
    return undefined
  }
}
