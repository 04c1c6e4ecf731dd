/** What a client needs to match an error with its request. */
export interface RequestIdentity {
  readonly id?: string
  readonly topic?: string
}

/** Reads `id` and `topic` of a request while its bytes pass by, and keeps none of them. */
export interface RequestIdReader {
  /** Takes the next bytes of the object, cut anywhere. */
  take(bytes: Uint8Array): void
  /** True when more bytes say nothing new: both are known, or the reader has given up. */
  readonly isDone: boolean
  /** What was found so far. */
  readonly found: RequestIdentity
}

/** Bytes of an id or a name that are kept. A longer one counts as missing. */
const maxTextBytes = 256
/**
 * Keys and values that are parsed. Above: the rest is not looked at. No request has so many, and each takes far longer than its
 * sender pays for its bytes.
 */
const maxParsed = 64

const [quote, backslash, colon, comma] = [0x22, 0x5c, 0x3a, 0x2c]
const [openBrace, closeBrace, openBracket, closeBracket] = [0x7b, 0x7d, 0x5b, 0x5d]

/** Finds them in `{"verb": {"id": "…", "topic": "…"}}`, anywhere in the inner object. */
export class JsonRequestId implements RequestIdReader {
  readonly found: { id?: string; topic?: string } = {}
  #depth = 0
  #isText = false
  #isEscaped = false
  /**
   * The last string at the depth of `id`, as far as it has come. Null if there is none or it is too
   * long.
   */
  #text: number[] | null = null
  /** The key whose value comes next. Empty while a key is expected. */
  #key = ''
  #parsed = 0

  get isDone(): boolean {
    if (this.#parsed >= maxParsed) return true
    return this.found.id !== undefined && this.found.topic !== undefined
  }

  take(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length && !this.isDone; at++) {
      const byte = bytes[at] as number
      if (this.#isText) this.#inText(byte)
      else this.#between(byte)
    }
  }

  #inText(byte: number): void {
    if (byte === quote && !this.#isEscaped) {
      this.#isText = false
      if (this.#depth === 2 && (this.#key === 'id' || this.#key === 'topic')) this.#keep(this.#key)
      return
    }
    this.#isEscaped = byte === backslash && !this.#isEscaped
    if (this.#text === null) return
    if (this.#text.push(byte) > maxTextBytes) this.#text = null
  }

  #between(byte: number): void {
    switch (byte) {
      case quote:
        this.#isText = true
        this.#text = this.#depth === 2 ? [] : null
        break
      case colon:
        if (this.#depth === 2) this.#key = this.#lastText() ?? '?'
        break
      case comma:
        if (this.#depth === 2) this.#key = ''
        break
      case openBrace:
      case openBracket:
        this.#depth++
        this.#key = ''
        break
      case closeBrace:
      case closeBracket:
        this.#depth--
        if (this.#depth === 2) this.#key = '?'
        break
    }
  }

  #keep(key: 'id' | 'topic'): void {
    const text = this.#lastText()
    if (text !== undefined && text !== '') this.found[key] ??= text
  }

  #lastText(): string | undefined {
    if (this.#text === null) return undefined
    this.#parsed++
    try {
      return JSON.parse(`"${Buffer.from(this.#text).toString()}"`) as string
    } catch {
      return undefined // not JSON; whoever reads the whole message reports that
    }
  }
}

/** Only so many bytes at the start of a msgpack request are read. */
const maxHeadBytes = 1_024

/**
 * Finds them in a msgpack request if they are within its first KiB and only strings stand before
 * them.
 */
export class MsgpackRequestId implements RequestIdReader {
  #head = Buffer.alloc(0)

  get isDone(): boolean {
    return this.#head.length === maxHeadBytes
  }

  take(bytes: Uint8Array): void {
    const room = maxHeadBytes - this.#head.length
    if (room > 0) this.#head = Buffer.concat([this.#head, bytes.subarray(0, room)])
  }

  get found(): RequestIdentity {
    const found: { id?: string; topic?: string } = {}
    let at = afterMap(this.#head, 0)
    at = afterMap(this.#head, textAt(this.#head, at)?.end ?? maxHeadBytes)
    for (;;) {
      const key = textAt(this.#head, at)
      const value = key === undefined ? undefined : textAt(this.#head, key.end)
      if (key === undefined || value === undefined) return found
      if (key.text === 'id' || key.text === 'topic') found[key.text] ??= value.text
      at = value.end
    }
  }
}

/** The position behind the head of a map; behind all bytes if there is no map. */
function afterMap(bytes: Buffer, at: number): number {
  const token = bytes[at] ?? 0
  if (token >= 0x80 && token < 0x90) return at + 1
  return token === 0xde ? at + 3 : token === 0xdf ? at + 5 : maxHeadBytes
}

/** The string that begins at `at`, if all of it is there. */
function textAt(bytes: Buffer, at: number): { text: string; end: number } | undefined {
  const token = bytes[at]
  if (token === undefined) return undefined
  const isShort = token >= 0xa0 && token < 0xc0
  if (!isShort && token !== 0xd9) return undefined
  const start = isShort ? at + 1 : at + 2
  const end = start + (isShort ? token & 0x1f : (bytes[at + 1] ?? maxHeadBytes))
  return end > bytes.length ? undefined : { text: bytes.toString('utf8', start, end), end }
}
