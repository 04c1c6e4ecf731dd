import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'

/**
 * The bodies of KIM's packets, in protobuf: each field by its number and type. Zero and empty values are
 * not written, as proto3 has it; fields that are missing read as such.
 */
type FieldType = 'text' | 'int' | 'long' | 'texts' | 'longs' | Schema | readonly [Schema]
export interface Schema {
  readonly [name: string]: readonly [number: number, type: FieldType]
}

type ValueOf<T extends FieldType> = T extends 'text'
  ? string
  : T extends 'int'
    ? number
    : T extends 'long'
      ? bigint
      : T extends 'texts'
        ? readonly string[]
        : T extends 'longs'
          ? readonly bigint[]
          : T extends readonly [infer S extends Schema]
            ? readonly BodyOf<S>[]
            : T extends Schema
              ? BodyOf<T>
              : never
export type BodyOf<S extends Schema> = { readonly [N in keyof S]: ValueOf<S[N][1]> }

export const header = {
  command: [1, 'text'],
  channelId: [2, 'text'],
  sequence: [3, 'int'],
  flag: [4, 'int'],
  status: [5, 'int'],
  dest: [6, 'text'],
} as const satisfies Schema

const message = {
  messageId: [1, 'long'],
  type: [2, 'int'],
  body: [3, 'text'],
  extra: [4, 'text'],
} as const
const index = {
  messageId: [1, 'long'],
  direction: [2, 'int'],
  sendTime: [3, 'long'],
  accountB: [4, 'text'],
  group: [5, 'text'],
} as const
const member = {
  account: [1, 'text'],
  alias: [2, 'text'],
  avatar: [3, 'text'],
  joinTime: [4, 'long'],
} as const

export const bodies = {
  login: { token: [1, 'text'] },
  loggedIn: { channelId: [1, 'text'], account: [2, 'text'] },
  replaced: { channelId: [1, 'text'] },
  error: { message: [1, 'text'] },
  talk: { type: [1, 'int'], body: [2, 'text'], extra: [3, 'text'] },
  talked: { messageId: [1, 'long'], sendTime: [2, 'long'] },
  push: { ...message, sender: [5, 'text'], sendTime: [6, 'long'] },
  ack: { messageId: [1, 'long'] },
  indexes: { indexes: [1, [index]] },
  contentsOf: { messageIds: [1, 'longs'] },
  contents: { contents: [1, [message]] },
  newGroup: {
    name: [1, 'text'],
    avatar: [2, 'text'],
    introduction: [3, 'text'],
    owner: [4, 'text'],
    members: [5, 'texts'],
  },
  group: { groupId: [1, 'text'] },
  groupMade: { groupId: [1, 'text'], members: [2, 'texts'] },
  groupDetail: {
    id: [1, 'text'],
    name: [2, 'text'],
    avatar: [3, 'text'],
    introduction: [4, 'text'],
    owner: [5, 'text'],
    members: [6, [member]],
    createdAt: [7, 'long'],
  },
  groupMember: { account: [1, 'text'], groupId: [2, 'text'] },
} as const satisfies Record<string, Schema>

export function encodeBody<S extends Schema>(schema: S, body: Partial<BodyOf<S>>): Buffer {
  const writer = new BinaryWriter()
  write(writer, schema, body)
  return Buffer.from(writer.finish())
}

/** Null if the bytes are no such message, or have too many fields. */
export function decodeBody<S extends Schema>(schema: S, bytes: Uint8Array): BodyOf<S> | null {
  try {
    return read(schema, bytes) as BodyOf<S>
  } catch {
    return null // the reader throws for bytes that end early and for types that do not fit
  }
}

function write(
  writer: BinaryWriter,
  schema: Schema,
  body: { readonly [name: string]: unknown },
): void {
  for (const [name, [number, type]] of Object.entries(schema)) {
    const value = body[name]
    if (value === undefined || value === '' || value === 0 || value === 0n) continue
    if (type === 'text') writer.tag(number, WireType.LengthDelimited).string(value as string)
    else if (type === 'int') writer.tag(number, WireType.Varint).int32(value as number)
    else if (type === 'long') writer.tag(number, WireType.Varint).int64(value as bigint)
    else if (type === 'texts') {
      for (const text of value as string[])
        writer.tag(number, WireType.LengthDelimited).string(text)
    } else if (type === 'longs') {
      const packed = new BinaryWriter()
      for (const one of value as bigint[]) packed.int64(one)
      writer.tag(number, WireType.LengthDelimited).bytes(packed.finish())
    } else {
      const [inner, items] = Array.isArray(type)
        ? [type[0] as Schema, value]
        : [type as Schema, [value]]
      for (const item of items as { readonly [name: string]: unknown }[]) {
        writer.tag(number, WireType.LengthDelimited).fork()
        write(writer, inner, item)
        writer.join()
      }
    }
  }
}

/** Fields of a body, with unknown ones and each element of a list. As many as a message of Tinode's protocol may have; requests have no nested ones. Above: it is not read. */
const maxFields = 8_192

const missing = { text: '', int: 0, long: 0n } as const

function read(schema: Schema, bytes: Uint8Array): object {
  const reader = new BinaryReader(bytes)
  const fields = new Map(Object.entries(schema).map(([name, [at, type]]) => [at, { name, type }]))
  const body: Record<string, unknown> = {}
  for (const { name, type } of fields.values()) {
    body[name] = typeof type === 'string' && type in missing ? missing[type as 'text'] : []
  }
  let counted = 0
  const count = (): void => {
    if (++counted > maxFields) throw new Error('too many fields')
  }
  while (reader.pos < reader.len) {
    count()
    const [number, wire] = reader.tag()
    if (wire === WireType.StartGroup) throw new Error('no wire type of proto3')
    const field = fields.get(number)
    if (field === undefined) {
      reader.skip(wire)
      continue
    }
    const { name, type } = field
    const isPacked = type === 'longs' && wire === WireType.LengthDelimited
    const expected =
      type === 'int' || type === 'long' || type === 'longs'
        ? WireType.Varint
        : WireType.LengthDelimited
    if (wire !== expected && !isPacked) throw new Error('another type')
    if (type === 'text') body[name] = reader.string()
    else if (type === 'int') body[name] = reader.int32()
    else if (type === 'long') body[name] = BigInt(reader.int64())
    else if (type === 'texts') (body[name] as string[]).push(reader.string())
    else if (type === 'longs') {
      const longs = isPacked ? new BinaryReader(reader.bytes()) : reader
      const list = body[name] as bigint[]
      if (!isPacked || longs.pos < longs.len) list.push(BigInt(longs.int64()))
      while (longs !== reader && longs.pos < longs.len) {
        count()
        list.push(BigInt(longs.int64()))
      }
    } else if (Array.isArray(type)) {
      ;(body[name] as object[]).push(read(type[0] as Schema, reader.bytes()))
    } else body[name] = read(type as Schema, reader.bytes())
  }
  return body
}
