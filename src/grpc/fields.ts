import { clientObjectLimits } from '../wire/client-codec.ts'
import { parseKeepingNumbers, withoutMark, writeKeptNumbers } from '../wire/exact-numbers.ts'
import { measure } from '../wire/json-text.ts'

/** A message, or a part of one: of the JSON protocol, or of protobuf as @grpc/proto-loader reads it. */
export interface Fields {
  readonly [name: string]: unknown
}

/**
 * How one value stands in protobuf and in JSON. Neither direction gets `undefined`. A result of `undefined` means
 * that there is nothing to write.
 */
export interface Kind {
  /** Throws a TypeError, RangeError or SyntaxError for bytes that are not what they should be. */
  readonly toJson: (value: unknown) => unknown
  readonly toProto: (value: unknown) => unknown
}

/** Texts, numbers and flags are the same in both. Some clients write empty ones, which mean nothing. */
export const plain: Kind = {
  toJson: (value) => {
    if (typeof value === 'string') return withoutMark(value) || undefined
    return value === 0 || value === false ? undefined : value
  },
  toProto: (value) => (typeof value === 'string' ? wellFormed(value) : value),
}

export const texts: Kind = {
  toJson: (value) => (value as readonly string[]).map(withoutMark),
  toProto: (value) => (value as readonly string[]).map(wellFormed),
}

/** JSON may hold half a character, UTF-8 may not. The library would write it all the same, and clients would end their call. */
function wellFormed(text: string): string {
  return text.toWellFormed()
}

/** Any JSON, as its text in UTF-8. Numbers keep all their digits. */
export const json: Kind = {
  toJson: (value) => jsonIn(value as Uint8Array),
  toProto: (value) => Buffer.from(writeKeptNumbers(value)),
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** JSON in a field has more levels than a whole request may have. */
export class TooDeep extends RangeError {}

/** The session checks a request, too, but only when it has been parsed and written again here. */
const jsonLimits = { ...clientObjectLimits, maxKeys: Infinity }

function jsonIn(bytes: Uint8Array): unknown {
  if (bytes.length === 0) return undefined
  const text = utf8.decode(bytes)
  if (measure(text, jsonLimits) !== null) throw new TooDeep()
  const value: unknown = JSON.parse(text)
  return parseKeepingNumbers(text) ?? value
}

/** An object whose values are JSON, each by itself. */
export const jsonMap: Kind = {
  toJson: (value) => mapped(value as Fields, json.toJson),
  toProto: (value) => mapped(value as Fields, json.toProto),
}

function mapped(map: Fields, convert: (value: unknown) => unknown): Fields | undefined {
  const entries = Object.entries(map).map(
    ([key, value]) => [wellFormed(key), convert(value)] as const,
  )
  const known = entries.filter(([, value]) => value !== undefined)
  return known.length === 0 ? undefined : Object.fromEntries(known)
}

/** Milliseconds since 1970, and RFC 3339. */
export const time: Kind = {
  toJson: (value) => (value === 0 ? undefined : new Date(value as number).toISOString()),
  toProto: (value) => Date.parse(value as string),
}

/** Bytes, and their base64. */
export const secret: Kind = {
  toJson: (value) => (value as Buffer).toString('base64'),
  toProto: (value) => Buffer.from(value as string, 'base64'),
}

/** `HANG_UP` and `hang-up`. `none`: the name of zero, which says nothing. Words without a name are not written. */
export function word(none: string, names: readonly string[]): Kind {
  return {
    // The number of a later version stays a text, which the session then refuses.
    toJson: (value) =>
      value === none ? undefined : String(value).toLowerCase().replaceAll('_', '-'),
    toProto: (value) => {
      const name = String(value).toUpperCase().replaceAll('-', '_')
      return names.includes(name) ? name : undefined
    },
  }
}

export function listOf(kind: Kind): Kind {
  const convert = (value: unknown, one: (value: unknown) => unknown): unknown => {
    const items = (value as readonly unknown[]).map((item) => one(item) ?? {})
    return items.length === 0 ? undefined : items
  }
  return {
    toJson: (value) => convert(value, kind.toJson),
    toProto: (value) => convert(value, kind.toProto),
  }
}

/**
 * Field by field: the name in JSON, the name in protobuf, and the kind, if it is not plain. `seen.when` is the field `when`
 * of the part `seen`. Parts without any field are left out: stock clients write many of them.
 */
export type FieldRow = readonly [json: string, proto: string, kind?: Kind]

export function partOf(rows: readonly FieldRow[]): Kind {
  const fields = rows.map(([inJson, inProto, kind = plain]) => ({
    json: inJson.split('.'),
    proto: inProto.split('.'),
    kind,
  }))
  return {
    toJson: (value) => {
      const to: MutableFields = {}
      for (const { json: path, proto, kind } of fields) {
        const found = valueAt(value, proto)
        if (found !== undefined && found !== null) put(to, path, kind.toJson(found))
      }
      return unlessEmpty(to)
    },
    toProto: (value) => {
      const to: MutableFields = {}
      for (const { json: path, proto, kind } of fields) {
        const found = valueAt(value, path)
        if (found !== undefined) put(to, proto, kind.toProto(found))
      }
      return unlessEmpty(to)
    },
  }
}

interface MutableFields {
  [name: string]: unknown
}

function valueAt(fields: unknown, path: readonly string[]): unknown {
  let value = fields
  for (const name of path) value = (value as Fields | undefined)?.[name]
  return value
}

function put(to: MutableFields, path: readonly string[], value: unknown): void {
  if (value === undefined) return
  const [first = '', second] = path
  if (second === undefined) to[first] = value
  else to[first] = { ...(to[first] as Fields | undefined), [second]: value }
}

function unlessEmpty(fields: Fields): Fields | undefined {
  return Object.keys(fields).length === 0 ? undefined : fields
}
