import type { FileFacts } from '../chat/ask.ts'
import { decodeManifest } from '../chat/file-manifest.ts'
import type { Manifest } from '../chat/file-manifest.ts'
import { namesInRow } from '../chat/held-names.ts'
import { ifReadable } from '../chat/row-bytes.ts'
import { tables } from '../chat/tables.ts'
import { decodeHead } from '../chat/topic-rows.ts'
import { UserRecord } from '../chat/user-record.ts'
import { fileIdFromBytes } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import { topicFromKey } from '../ids/topic-key.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { decodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import { decodeOutboxItem } from '../partition/outbox.ts'
import {
  entityOf,
  isEntityRow,
  isFileRow,
  isTopicRow,
  readMailRow,
  rowKeyOffset,
} from '../partition/rows.ts'
import type { Counts } from './manifest.ts'

/** The key of a member's row begins with the user, and that of the row with the rights is no longer. */
export const userKeyBytes = 8

/** Rows as they stand in a chunk of a backup, and in a Raft entry. */
export function rowsIn(content: Uint8Array): Effect[] {
  return decodeEffects(content, new Uint8Array(0))
}

/** For maps and sets. */
export function keyText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}

/** A row of a topic or user, taken apart. Null for other rows. */
export interface TopicRow {
  readonly entity: Uint8Array
  readonly table: number
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export function topicRowOf({ key, value }: Effect): TopicRow | null {
  if (!isTopicRow(key) || value === null) return null
  const table = key[rowKeyOffset - 1] ?? 0
  return { entity: entityOf(key), table, key: key.subarray(rowKeyOffset), value }
}

export function nameOf(row: TopicRow): TopicName {
  return topicFromKey(row.entity)
}

/** Adds a row to what a backup says of its content. */
export function countRow(row: Effect, counts: Counts): void {
  const found = topicRowOf(row)
  if (found === null) return
  if (found.table === tables.messages) counts.messages++
  if (found.table !== tables.self || found.key.length > 0) return
  const kind = kindOf(nameOf(found))
  if (kind === 'me') counts.users++
  else if (kind !== 'fnd') counts.topics++ // that is only the search text of a user
}

/** The user whose account a row is, also a deleted one. Null: it is another row. */
export function userIn(row: Effect): UserId | null {
  const found = topicRowOf(row)
  if (found === null || found.table !== tables.self || found.key.length > 0) return null
  return parseUserId(nameOf(found))
}

/** The user whom a row tells to be erased. Null: none. */
export function erasedUserIn(row: Effect): UserId | null {
  const [uid, found] = [userIn(row), topicRowOf(row)]
  if (uid === null || found === null) return null
  return ifReadable(() => new UserRecord([found]).account?.erased) === true ? uid : null
}

/** Names that are told. A bug may have written any number of such rows. */
const maxUnreadable = 100

/** Adds the topic, user or file to `names` if the row says what it is, and cannot be parsed. Members and messages are not looked at. */
export function noteUnreadable(row: Effect, names: Set<string>): void {
  const { key, value } = row
  if (names.size >= maxUnreadable || value === null || !isEntityRow(key)) return
  const found = topicRowOf(row)
  if (found?.table === tables.self) {
    if (ifReadable(() => parseOwn(found)) === undefined) names.add(nameOf(found))
  } else if (isFileRow(key) && ifReadable(() => decodeManifest(value).uid) === undefined) {
    names.add(fileIdFromBytes(entityOf(key), 1))
  }
}

function parseOwn(row: TopicRow): object {
  const name = nameOf(row)
  const isHead = row.key.length === 0 && kindOf(name) !== 'me' && kindOf(name) !== 'fnd'
  return isHead ? decodeHead(row.value) : namesInRow(name, row)
}

export interface FileInRow extends Pick<Manifest, 'uid' | 'isDeleted' | 'needsLogin'> {
  readonly id: FileId
  readonly facts: FileFacts
}

/** The file that a row tells of, if it is there as a whole. */
export function fileIn({ key, value }: Effect): FileInRow | null {
  if (!isEntityRow(key) || !isFileRow(key) || value === null) return null
  const { file, uid = '', isDeleted, needsLogin } = ifReadable(() => decodeManifest(value)) ?? {}
  if (file === undefined) return null
  return {
    id: fileIdFromBytes(entityOf(key), 1),
    facts: file,
    uid,
    ...(isDeleted && { isDeleted }),
    ...(needsLogin && { needsLogin }),
  }
}

/** The file that a message in an outbox tells of one more name. Null: it is another row. */
export function fileNamedIn({ key, value }: Effect): string | null {
  if (isEntityRow(key) || value === null || readMailRow(key, value).kind !== 'item') return null
  const item = ifReadable(() => decodeOutboxItem(value))
  return item?.fact.kind === 'file-named' && item.fact.by > 0 ? item.to : null
}
