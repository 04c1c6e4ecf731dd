import { assert } from '../assert.ts'
import { AppKeys } from './app-keys.ts'
import { AuditLog } from './audit.ts'
import { Conversation } from './conversation.ts'
import type { Entity, Row } from './entity.ts'
import { FileManifest } from './file-manifest.ts'
import { Usage } from './file-usage.ts'
import { IdempotencyKeys } from './idempotency-keys.ts'
import { Invitations } from './invitations.ts'
import { Name } from './name.ts'
import { SearchState } from './search-state.ts'
import { tables } from './tables.ts'
import { Tag } from './tag.ts'
import { User } from './user.ts'
import type { FileId } from '../ids/file-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'

/** Rows that an entity takes in one step while it is opened. Between steps its node does other work. */
export const rowsPerStep = 4_096
/** The same in bytes, but at least one row: that of a deletion may have a thousand ranges. */
export const rowBytesPerStep = 512 * 1024

const { member, deletion, list, carrier, attachment, edit, reaction, takenBack } = tables
/** The tables that can have a hundred thousand rows. */
const growing: readonly number[] = [
  member,
  deletion,
  list,
  carrier,
  attachment,
  edit,
  reaction,
  takenBack,
]

/** As {@link openEntity}, for very many rows, which are in the order of their keys. Yields between steps. */
export function* openInSteps(name: string, rows: readonly Row[]): Generator<void, Entity> {
  const first: Row[] = []
  const later: Row[] = []
  for (const row of rows) (growing.includes(row.table) ? later : first).push(row)
  const entity = openEntity(name, first)
  for (let at = 0; at < later.length;) {
    yield
    assert(entity.read !== undefined, 'CHAT-10', { name })
    entity.read(later.slice(at, (at = endOfStep(later, at))))
  }
  return entity
}

/** The place behind the rows from `at` on that make one step. */
export function endOfStep(rows: readonly Row[], at: number): number {
  const most = Math.min(rows.length, at + rowsPerStep)
  let end = at
  for (let bytes = 0; end < most && bytes < rowBytesPerStep; end++) bytes += rows[end]!.value.length
  return end
}

/** Entities that are no topics, by how their names begin. `NewPlaces` must be able to find the names of each kind. */
export const prefixedEntities = new Map<string, (name: string, rows: readonly Row[]) => Entity>([
  ['nam:', (name, rows) => new Name(name, rows)],
  ['tag:', (name, rows) => new Tag(name, rows)],
  ['fil:', (name, rows) => new FileManifest(name as FileId, rows)],
  ['aud:', (name, rows) => new AuditLog(name, rows)],
  ['inv:', (name, rows) => new Invitations(name, rows)],
  ['app:', (name, rows) => new AppKeys(name, rows)],
  ['idk:', (name, rows) => new IdempotencyKeys(name, rows)],
  ['use:', (name, rows) => new Usage(name, rows)],
])

/** Opens an entity from its rows: all tables below messages, and the latest messages. Without rows it is new. */
export function openEntity(name: string, rows: readonly Row[]): Entity {
  const open = prefixedEntities.get(name.slice(0, 4))
  if (open !== undefined) return open(name, rows)
  if (name.startsWith('usr')) return new User(name as UserId, rows)
  if (name.startsWith('fnd')) return new SearchState(name as TopicName, rows)
  return new Conversation(name as TopicName, rows)
}
