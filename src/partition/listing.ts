import { unknownSeq, unknownSize } from '../chat/admin-views.ts'
import type {
  FoundAccount,
  FoundGroup,
  AdminLists,
  ListedFile,
  WithUnfinished,
} from '../chat/admin-views.ts'
import { auditEntryOf, auditPageKeys } from '../chat/audit.ts'
import type { AuditEntry, AuditQuery } from '../chat/audit.ts'
import type { Json } from '../chat/command.ts'
import type { Row } from '../chat/entity.ts'
import { maxErased } from '../chat/erasing.ts'
import { decodeManifest, isFilePublic } from '../chat/file-manifest.ts'
import { isObject } from '../chat/json-merge.ts'
import { fromJsonRow, ifReadable, numberFromKey } from '../chat/row-bytes.ts'
import { ownStart } from '../chat/short-card.ts'
import { tables } from '../chat/tables.ts'
import { decodeDescription, decodeHead, selfKeys } from '../chat/topic-rows.ts'
import type { Account } from '../chat/user-record.ts'
import { fileIdFromBytes } from '../ids/file-id.ts'
import { topicFromKey } from '../ids/topic-key.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { PartitionRows } from './partition-rows.ts'
import {
  accountRange,
  behindEntity,
  conversationRange,
  entityKey,
  entityOf,
  fileRange,
  groupTopicsRange,
  rowKey,
  rowKeyOffset,
} from './rows.ts'

export interface Listing {
  readonly found: readonly AdminLists[keyof AdminLists][]
  /** The last entity that was looked at. Null: there are no more. */
  readonly last: string | null
}

/** The first rows of an entity that a list needs: the account; the head and the description of a group. */
const rowsOfEach = { users: 1, groups: 2 } as const

/**
 * Lists the users or the groups of a partition behind `after`, in the order of their keys. It looks at
 * `limit` entities, with one short read for each. Deleted groups are left out, and so are accounts that cannot be parsed.
 * `withUnfinished`: topics whose restore is not finished are not.
 */
export async function listEntities(
  rows: PartitionRows,
  what: 'users' | 'groups',
  after: string,
  limit: number,
  withUnfinished: WithUnfinished = false,
): Promise<Listing> {
  const found: (FoundAccount | FoundGroup)[] = []
  const topics = withUnfinished === 'chats too' ? conversationRange : groupTopicsRange
  const range = what === 'users' ? accountRange : topics
  let from: Uint8Array = after === '' ? range.gte : behindEntity(entityKey(after))
  let last = ''
  for (let looked = 0; looked < limit; looked++) {
    const next = await rows.between(from, range.lt, { limit: rowsOfEach[what] })
    if (next[0] === undefined) return { found, last: null }
    const entity = entityOf(next[0][0])
    last = topicFromKey(entity)
    const self = next.flatMap(([key, value]) => selfRow(entity, key, value))
    const it = ifReadable(() => (what === 'users' ? accountOf : groupOf)(last, self)) ?? null
    if (it !== null) {
      if (what === 'users' || kindOf(last as TopicName) === 'grp') found.push(it)
    } else if (
      withUnfinished !== false &&
      what === 'groups' &&
      (await isUnfinished(rows, entity, self))
    )
      found.push({ ...unknownGroup, topic: last as TopicName, isUnfinished: true })
    from = behindEntity(entity)
  }
  return { found, last }
}

const unknownGroup = {
  name: '',
  owner: '',
  created: 0,
  touched: 0,
  seq: 0,
  channel: false,
} as const

/** Of a topic that is not there. True if it has messages that no sweep will remove: a restore has written them. */
async function isUnfinished(
  rows: PartitionRows,
  entity: Uint8Array,
  self: readonly Row[],
): Promise<boolean> {
  const has = async (table: number, key: Uint8Array, lt: Uint8Array): Promise<boolean> =>
    (await rows.between(rowKey(entity, table, key), lt, { limit: 1 })).length > 0
  const head = self[0]?.key.length === 0 ? ifReadable(() => decodeHead(self[0]!.value)) : undefined
  if (head !== undefined && head.swept < head.kept) return false
  const behindErasing = rowKey(entity, tables.self, selfKeys.times)
  if (await has(tables.self, selfKeys.erasing, behindErasing)) return false
  // Only now: a sweep may end between two reads.
  return has(tables.messages, new Uint8Array(0), behindEntity(entity))
}

/** Bytes of the messages that are read to find their numbers. Above: the next request finds the others. */
const maxHiddenBytes = 4 * 1024 * 1024

/** The numbers of the first messages that are stored of a topic, as many as one entry may remove. */
export async function listStored(rows: PartitionRows, topic: string): Promise<number[]> {
  const most = { limit: maxErased, maxBytes: maxHiddenBytes }
  const found = await rows.read(entityKey(topic), tables.messages, tables.messages + 1, most)
  return found.map(({ key }) => numberFromKey(key))
}

/** Manifests that one page looks at. Each is one short row, and they are read together. */
const maxListedFiles = 500

const unknownFile = {
  uid: '',
  size: unknownSize,
  type: '',
  at: 0,
  named: 0,
  isPublic: false,
} as const

/**
 * Lists the files of a partition behind `after`. What is taken down is left out. One that is still coming, or whose manifest cannot
 * be parsed, is listed: whoever erases a user must learn that it may be theirs.
 */
export async function listUploads(rows: PartitionRows, after: string): Promise<Listing> {
  const from = after === '' ? fileRange.gte : behindEntity(entityKey(after))
  const page = await rows.between(from, fileRange.lt, { limit: maxListedFiles })
  const found: ListedFile[] = []
  let last = null
  for (const [key, value] of page) {
    last = fileIdFromBytes(entityOf(key), 1)
    const manifest = ifReadable(() => decodeManifest(value))
    if (manifest === undefined) found.push({ file: last, ...unknownFile })
    else if (manifest.file === undefined && manifest.isTakenDown !== true)
      found.push({ file: last, ...unknownFile, uid: manifest.uid, size: 0, isComing: true })
    if (manifest?.file === undefined) continue
    const { size, type, at } = manifest.file
    const named = manifest.isDeleted === true ? 0 : manifest.named
    found.push({
      file: last,
      uid: manifest.uid,
      size,
      type,
      at,
      named,
      isPublic: isFilePublic(manifest),
    })
  }
  return { found, last: page.length < maxListedFiles ? null : last }
}

/** Empty for a row of another table or entity. */
function selfRow(entity: Uint8Array, key: Uint8Array, value: Uint8Array): Row[] {
  const isOwn = Buffer.compare(entityOf(key), entity) === 0 && key[rowKeyOffset - 1] === tables.self
  return isOwn ? [{ table: tables.self, key: key.subarray(rowKeyOffset), value }] : []
}

function accountOf(name: string, [row]: readonly Row[]): FoundAccount | null {
  if (row?.key.length !== 0) return null
  const account = fromJsonRow(row.value) as Account
  const { state, level, login = '', externalId, created, public: shown } = account
  const uid = name as UserId
  const names = { login, ...(externalId === undefined ? {} : { externalId }), name: nameIn(shown) }
  return { uid, ...names, state, level, created }
}

/** One that cannot be parsed is listed, too: whoever erases or exports a user must learn that it was not looked through. */
function groupOf(name: string, rows: readonly Row[]): FoundGroup | null {
  const headRow = rows.find(({ key }) => key.length === 0)
  const describedRow = rows.find(({ key }) => key[0] === 1)
  if (headRow === undefined || describedRow === undefined) return null
  const head = ifReadable(() => decodeHead(headRow.value))
  if (head !== undefined && head.state !== 'live') return null
  const topic = name as TopicName
  const { seq = unknownSeq, touched = 0 } = head ?? {}
  const described = ifReadable(() => decodeDescription(describedRow.value))
  if (described === undefined) {
    return { ...unknownGroup, topic, touched, seq: unknownSeq }
  }
  const { owner, created, channel, open = false, public: shown } = described
  return { topic, name: nameIn(shown), owner, created, touched, seq, channel, open }
}

/** A name may be as long as a message. Above: cut, so that a page stays small. */
const maxNameLength = 256

/** What a user or group is called, in the form that the apps use (protocol.md 9.4). */
function nameIn(shown: Json | undefined): string {
  const name = isObject(shown) ? shown['fn'] : undefined
  return typeof name === 'string' ? ownStart(name, maxNameLength) : ''
}

/** A page of the audit log `name`, which has `count` entries. Newest first. */
export async function listAudit(
  rows: PartitionRows,
  name: string,
  query: AuditQuery,
  count: number,
): Promise<AuditEntry[]> {
  const [gte, lt] = auditPageKeys(query, count)
  const whole = (key: Uint8Array): Uint8Array => rowKey(entityKey(name), tables.entry, key)
  const found = await rows.between(whole(gte), whole(lt), { limit: query.limit, reverse: true })
  return found.map(([key, value]) => auditEntryOf({ key: key.subarray(rowKeyOffset), value }))
}
