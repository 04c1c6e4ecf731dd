import { Packr } from 'msgpackr'
import { measure, stringPattern, withWholeCharacters } from './json-text.ts'
import { MsgpackReader } from './msgpack-reader.ts'
import { JsonRequestId, MsgpackRequestId } from './request-id.ts'
import type { RequestIdReader } from './request-id.ts'

/** A way to write the messages between clients and nodes. */
export interface Codec {
  /**
   * The websocket subprotocol by which a client asks for it. Null: used when no subprotocol is
   * agreed on.
   */
  readonly subprotocol: string | null
  /** True if its messages go in binary frames, false for text frames. */
  readonly isBinary: boolean
  /** Reads one object. Never throws. The caller has checked `limits.maxBytes`. */
  decode(frame: Buffer, limits: ClientObjectLimits): DecodedObject
  /** Writes one object, which is at hand as JSON text, as the bytes of one frame. */
  fromJson(json: string): string | Buffer
  /** Makes a reader that finds the id of a request too large to be decoded. */
  requestId(): RequestIdReader
}

/** Bounds of one message of a client. A message above any of them is refused and has no effect. */
export interface ClientObjectLimits {
  /** Bytes on the wire. */
  readonly maxBytes: number
  /** How deep objects and arrays may be nested. The outermost one counts as 1. */
  readonly maxDepth: number
  /** All keys of all objects and all elements of all arrays. */
  readonly maxKeys: number
}

export const clientObjectLimits: ClientObjectLimits = {
  maxBytes: 128 * 1024,
  maxDepth: 32,
  maxKeys: 8_192,
}

/** Bytes of JSON for a value of msgpack that is no text, at most: a time or a float, with its comma. */
const maxScalarBytes = 32

/**
 * Largest JSON text that a message of `maxBytes` may become, bytes. Any msgpack fits, unless its texts have many rare control
 * characters or are no UTF-8: a quote or a line break takes two bytes in JSON. Above: refused as too large.
 */
export function maxGrownBytes(maxBytes: number): number {
  return 2 * maxBytes + clientObjectLimits.maxKeys * maxScalarBytes
}

export type ClientFault =
  | 'too-large' // not even parsed
  | 'too-deep'
  | 'too-many-keys'
  | 'malformed' // neither JSON nor msgpack
  | 'not-an-object'
  | UnfitValue

/** What msgpack can carry and JSON cannot. */
export type UnfitValue = 'not-finite' | 'key-not-text' | 'extension'

export type JsonObject = { [key: string]: unknown }

export type DecodedObject =
  | {
      readonly ok: true
      readonly value: JsonObject
      /**
       * The same object as JSON text. Numbers of more than 53 bits are exact here; `value` has lost
       * digits.
       */
      readonly json: string
    }
  | {
      readonly ok: false
      readonly fault: ClientFault
      /** For `not-an-object` and unfit values: what may be the id of the request. */
      readonly id?: string
    }

/** All codecs. To add one, write it in a file of its own and add a row here. */
export const codecs = {
  json: {
    subprotocol: null,
    isBinary: false,
    decode: (frame, bounds) => decodeJson(frame.toString('utf8'), bounds),
    fromJson: (json) => json,
    requestId: () => new JsonRequestId(),
  },
  msgpack: {
    subprotocol: 'flotilla.msgpack.v1',
    isBinary: true,
    decode: (frame, bounds) => decodeMsgpack(frame, bounds),
    fromJson: (json) => packClient(parseExactly(withWholeCharacters(json))),
    requestId: () => new MsgpackRequestId(),
  },
} as const satisfies Record<string, Codec>

export type ClientCodec = keyof typeof codecs

export const codecNames = Object.keys(codecs) as readonly ClientCodec[]

/**
 * The subprotocol to agree on: the first of the table that the client offers. False: none of them.
 */
export function chooseSubprotocol(offered: ReadonlySet<string>): string | false {
  const known = codecNames.map((name) => codecs[name].subprotocol)
  return known.find((name) => name !== null && offered.has(name)) ?? false
}

/** The codec of the subprotocol that was agreed on; JSON if there is none. */
export function codecOf(subprotocol: string): ClientCodec {
  return codecNames.find((name) => codecs[name].subprotocol === subprotocol) ?? 'json'
}

/** Reads one object from the bytes of one frame. Never throws. */
export function decodeClient(
  codec: ClientCodec,
  frame: Buffer,
  limits: ClientObjectLimits = clientObjectLimits,
): DecodedObject {
  if (frame.length > limits.maxBytes) return refuse('too-large')
  return codecs[codec].decode(frame, limits)
}

/** Writes the msgpack of what JSON would carry: no `undefined`, and dates as text. */
export function packClient(value: unknown): Buffer {
  return packr.pack(value)
}

function decodeJson(json: string, limits: ClientObjectLimits): DecodedObject {
  let value: unknown
  try {
    value = JSON.parse(json)
  } catch {
    return refuse('malformed')
  }
  if (!isObject(value)) return { ...refuse('not-an-object'), ...firstText(value) }
  const fault = measure(json, limits)
  return fault === null ? { ok: true, value, json } : refuse(fault)
}

function decodeMsgpack(frame: Buffer, limits: ClientObjectLimits): DecodedObject {
  const reader = new MsgpackReader(frame, limits.maxDepth, limits.maxKeys)
  const json = reader.readWhole()
  const { unfit, fault } = reader
  if (Buffer.byteLength(json) > maxGrownBytes(limits.maxBytes)) return refuse('too-large')
  if (unfit === null) return fault === null ? decodeJson(json, limits) : refuse(fault)
  const request = new JsonRequestId()
  request.take(Buffer.from(json))
  const { id } = request.found
  return { ...refuse(unfit), ...(id !== undefined && { id }) }
}

/**
 * Whole numbers of more than 32 bits become bigints, which msgpackr writes as integers with all their digits. Others it writes
 * as floats, and typed readers refuse those for an integer. The engine parses, because objects that are filled key by key can take
 * a thousand times their text (chat/json-memory.ts).
 */
function parseExactly(json: string): unknown {
  if (!longNumber.test(json)) return JSON.parse(json)
  const marked = json.replace(token, (it) => (longInteger.test(it) ? `"${mark}${it}"` : it))
  return JSON.parse(marked, (_key, value: unknown) =>
    typeof value === 'string' && value.startsWith(mark) ? exactNumber(value.slice(1)) : value,
  )
}

/** Stands before digits that are parsed as a text. It is the second half of a character, so no text with whole ones begins with it. */
const mark = '\udc00'
/** Strings and numbers. */
const token = new RegExp(String.raw`${stringPattern}|-?\d[\d.eE+-]*`, 'g')
/** Longer ones do not fit into 64 bits, and to make a bigint of millions of digits takes seconds. */
const longInteger = /^-?\d{10,20}$/
/** A number, and not the digits of a text: parsing exactly takes longer. */
const longNumber = /[:,[\s]-?\d{10}/

function exactNumber(text: string): number | bigint {
  const value = Number(text)
  if (value >= -(2 ** 31) && value < 2 ** 32) return value
  const exact = BigInt(text)
  return exact >= -(2n ** 63n) && exact < 2n ** 64n ? exact : value
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/**
 * Some libraries write structs as lists of values. The id is usually the first field that has a text. Lists may be
 * nested deeply, so this does not call itself.
 */
export function firstText(value: unknown): { readonly id?: string } {
  let at = value
  while (Array.isArray(at)) {
    at = at.find((item) => (typeof item === 'string' && item !== '') || Array.isArray(item))
  }
  return typeof at === 'string' && at.length <= maxIdLength ? { id: at } : {}
}

const maxIdLength = 256

function refuse(fault: ClientFault): DecodedObject {
  return { ok: false, fault }
}

/**
 * Objects of clients may have any keys, and any number of them. With `constructor` and `toJSON`, msgpackr would call the second, and
 * throw. It would also throw at more than 65,535.
 */
const packr = new Packr({
  useRecords: false,
  useToJSON: false,
  variableMapSize: true,
  encodeUndefinedAsNil: true,
})
