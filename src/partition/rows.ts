import { sha256 } from '@noble/hashes/sha2.js'
import type { GroupId } from '../ids/group-id.ts'
import { fileBytes, isFileId } from '../ids/file-id.ts'
import { numberFromKey, numberKey, rowVersion } from '../chat/row-bytes.ts'
import { tables } from '../chat/tables.ts'
import { conversationKinds, topicFromKey, topicKey } from '../ids/topic-key.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { Effect } from './effect.ts'

/**
 * Keys inside one partition; the store puts the group's number before them. They are on disk and in
 * entries: never change them.
 *
 *   01                                       applied index, see rewind.ts (never in an entry)
 *   02 target:u16                            outbox: the last counter used for that partition
 *   03 target:u16 counter:u64                outbox: a message that has not arrived yet
 *   04 source:u16                            inbox: the last counter taken from that partition
 *   05                                       restore: the backup whose rows are being written
 *   10 entity:17 table:u8 key                rows of entities
 *   12 receiver:u8                           deliveries: how far that receiver has got
 *   12 ff                                    deliveries: all below this number were removed
 *   13 number:u64                            deliveries: an event for receivers outside the cluster
 *   14 time:u64 entity:17 rest of the key    a row of the table `scheduled`, in the order of its time
 *
 * A backup holds what is below 11.
 */
const section = {
  applied: 1,
  outboxCounter: 2,
  outboxItem: 3,
  inbox: 4,
  restoring: 5,
  entity: 0x10,
  progress: 0x12,
  delivery: 0x13,
  due: 0x14,
} as const

export const entityKeyBytes = 17
const nameKind = 0x7e
/** Of the topic `me`, which is the user (ids/topic-key.ts). */
const userKind = 0x01
/** Of groups and channels (ids/topic-key.ts). */
const groupKind = 0x05
const fileKind = 0x7d

/**
 * 17 bytes for any entity: topics and files by their ids, names and tags by 128 bits of a SHA-256.
 */
export function entityKey(name: string): Uint8Array {
  if (isFileId(name)) return withKind(fileKind, fileBytes(name))
  if (!isUniqueName(name)) return topicKey(name as TopicName)
  return withKind(nameKind, sha256(new TextEncoder().encode(name)))
}

/** A kind byte, and as many of `bytes` as fit. */
function withKind(kind: number, bytes: Uint8Array): Uint8Array {
  const key = new Uint8Array(entityKeyBytes)
  key[0] = kind
  key.set(bytes.subarray(0, entityKeyBytes - 1), 1)
  return key
}

/** True for entities that are neither topics nor files: `nam:basic:alice`, `tag:…`, `use:all`, `inv:all`. */
export function isUniqueName(name: string): boolean {
  return name[3] === ':' && !isFileId(name)
}

export const appliedKey = Uint8Array.of(section.applied)

/** Stands in a partition from the first row of a restore to the last. */
export const restoringKey = Uint8Array.of(section.restoring)

export function progressKey(receiver: number): Uint8Array {
  return Uint8Array.of(section.progress, receiver)
}

/**
 * LevelDB steps over removed rows one by one, also behind the end of a range until it meets a row. This one ends the
 * read of the progress, and says where that of the deliveries may begin.
 */
export const firstDeliveryKey = progressKey(0xff)

export function deliveryKey(number: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(9)
  bytes[0] = section.delivery
  writeCounter(bytes, number, 1)
  return bytes
}

export function deliveryNumber(key: Uint8Array): number {
  return readCounter(Buffer.from(key.buffer, key.byteOffset, key.byteLength), 1)
}

/** Stands beside a row of the table `scheduled`, so that the next ones of all topics lie together. `key`: of that row. */
function dueKey(entity: Uint8Array, key: Uint8Array): Uint8Array {
  const [time, rest] = [key.subarray(0, 8), key.subarray(8)]
  return Buffer.concat([Uint8Array.of(section.due), time, entity, rest])
}

/** The row with that key, or its removal. */
export function dueRow(entity: Uint8Array, key: Uint8Array, isThere: boolean): Effect {
  return { key: dueKey(entity, key), value: isThere ? Uint8Array.of(rowVersion) : null }
}

/** The same for any row of the partition, by its whole key. Null: it needs none. */
export function dueRowFor(key: Uint8Array, isThere: boolean): Effect | null {
  if (!isTopicRow(key) || key[rowKeyOffset - 1] !== tables.scheduled) return null
  return dueRow(entityOf(key), key.subarray(rowKeyOffset), isThere)
}

/** The range of such rows from a time on, ms. */
export function dueRange(since: number): { readonly gte: Uint8Array; readonly lt: Uint8Array } {
  return {
    gte: Uint8Array.of(section.due, ...numberKey(since)),
    lt: Uint8Array.of(section.due + 1),
  }
}

/** When the topic has something to send, ms. */
export function readDueKey(key: Uint8Array): { readonly at: number; readonly name: TopicName } {
  return { at: numberFromKey(key.subarray(1)), name: topicFromKey(key.subarray(9), 0) }
}

/** Whose message it is, as a text that only tells users apart. */
export function dueAuthorIn(key: Uint8Array): string {
  return String.fromCharCode(...key.subarray(-16, -8))
}

/** What a backup holds of a partition: outbox, inbox and all entities. */
export const backupRange = {
  gte: Uint8Array.of(section.outboxCounter),
  lt: Uint8Array.of(section.entity + 1),
} as const

/** True for rows of entities: topics, users, names, tags and files. `at`: where the key begins. */
export function isEntityRow(key: Uint8Array, at = 0): boolean {
  return key[at] === section.entity
}

/** True for rows of topics and users: their names follow from their keys. */
export function isTopicRow(key: Uint8Array): boolean {
  return isEntityRow(key) && (key[1] ?? 0) <= conversationKinds.last
}

/** True for rows of entities whose keys are hashes: see {@link isUniqueName}. */
export function isNameRow(key: Uint8Array): boolean {
  return isEntityRow(key) && key[1] === nameKind
}

export function isFileRow(key: Uint8Array): boolean {
  return isEntityRow(key) && key[1] === fileKind
}

export function outboxCounterKey(target: GroupId): Uint8Array {
  return withNumbers(section.outboxCounter, target)
}

export function outboxItemKey(target: GroupId, counter: number): Uint8Array {
  return withNumbers(section.outboxItem, target, counter)
}

export function inboxKey(source: GroupId): Uint8Array {
  return withNumbers(section.inbox, source)
}

export type MailRow =
  | { readonly kind: 'counter'; readonly target: GroupId; readonly counter: number }
  | { readonly kind: 'item'; readonly target: GroupId; readonly counter: number }
  | { readonly kind: 'inbox'; readonly source: GroupId; readonly counter: number }

/**
 * Reads a row of outbox or inbox. The values of `counter` and `inbox` rows are their counters.
 */
export function readMailRow(key: Uint8Array, value: Uint8Array): MailRow {
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.byteLength)
  const group = bytes.readUInt16BE(1)
  if (bytes[0] === section.outboxItem) {
    return { kind: 'item', target: group, counter: readCounter(bytes, 3) }
  }
  const counter = readCounter(Buffer.from(value.buffer, value.byteOffset, value.byteLength), 0)
  return bytes[0] === section.outboxCounter
    ? { kind: 'counter', target: group, counter }
    : { kind: 'inbox', source: group, counter }
}

export function counterValue(counter: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(8)
  writeCounter(bytes, counter, 0)
  return bytes
}

/** The key of an entity's row, as it stands inside the partition. */
export function rowKey(entity: Uint8Array, table: number, key: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(2 + entityKeyBytes + key.length)
  bytes[0] = section.entity
  bytes.set(entity, 1)
  bytes[1 + entityKeyBytes] = table
  bytes.set(key, 2 + entityKeyBytes)
  return bytes
}

/** The row of the table `stop`. */
export function stopRow(entity: Uint8Array): Effect {
  return { key: rowKey(entity, tables.stop, new Uint8Array(0)), value: Uint8Array.of(rowVersion) }
}

/** Where the row's own key begins, behind entity and table. */
export const rowKeyOffset = 2 + entityKeyBytes

export function isMessageRow(key: Uint8Array): boolean {
  return isEntityRow(key) && key[rowKeyOffset - 1] === tables.messages
}

/** The range of an entity's rows whose table is in [from, to). */
export function tableRange(
  entity: Uint8Array,
  from: number,
  to: number,
): { readonly gte: Uint8Array; readonly lt: Uint8Array } {
  const empty = new Uint8Array(0)
  return { gte: rowKey(entity, from, empty), lt: rowKey(entity, to, empty) }
}

/** The range of all topics that have messages. */
export const conversationRange = {
  gte: Uint8Array.of(section.entity, conversationKinds.first),
  lt: Uint8Array.of(section.entity, conversationKinds.last + 1),
} as const

/** A place between the topics that have messages, for each unsigned 32-bit number. */
export function amongConversations(number: number): Uint8Array {
  const { first, last } = conversationKinds
  const key = Buffer.alloc(6)
  key[0] = section.entity
  key[1] = first + (number % (last - first)) // the last kind is `sys` alone
  key.writeUInt32BE(number, 2)
  return key
}

/** The range of all users. */
export const accountRange = {
  gte: Uint8Array.of(section.entity, userKind),
  lt: Uint8Array.of(section.entity, userKind + 1),
} as const

/** The range of all groups. */
export const groupTopicsRange = {
  gte: Uint8Array.of(section.entity, groupKind),
  lt: Uint8Array.of(section.entity, groupKind + 1),
} as const

/** The range of all files. Each file has one row, whose key ends with the table. */
export const fileRange = {
  gte: Uint8Array.of(section.entity, fileKind),
  lt: Uint8Array.of(section.entity, fileKind + 1),
} as const

/** Lies behind every row of this entity and before the next entity. */
export function behindEntity(entity: Uint8Array): Uint8Array {
  return rowKey(entity, 0xff, new Uint8Array(0))
}

/** The entity of a row's key. */
export function entityOf(key: Uint8Array): Uint8Array {
  return key.slice(1, 1 + entityKeyBytes)
}

function withNumbers(first: number, group: GroupId, counter?: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(counter === undefined ? 3 : 11)
  bytes[0] = first
  bytes.writeUInt16BE(group, 1)
  if (counter !== undefined) writeCounter(bytes, counter, 3)
  return bytes
}

/** Writes 64 bits, of which 53 are used. */
function writeCounter(bytes: Buffer, counter: number, at: number): void {
  bytes.writeUInt32BE(Math.floor(counter / 2 ** 32), at)
  bytes.writeUInt32BE(counter % 2 ** 32, at + 4)
}

function readCounter(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4)
}
