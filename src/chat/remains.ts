import { isFileId } from '../ids/file-id.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Entity, Row } from './entity.ts'
import { unknownManifest } from './file-manifest.ts'
import { endOfStep, openEntity, openInSteps } from './open.ts'
import type { Write } from './outcome.ts'
import { TimeMarks } from './retention.ts'
import { ifReadable, jsonRow, numberFromKey, RowWriter } from './row-bytes.ts'
import { tables } from './tables.ts'
import { decodeHead, emptyHead, encodeHead, selfKeys } from './topic-rows.ts'
import { TopicState } from './topic-state.ts'
import { UserRecord } from './user-record.ts'

/**
 * What can be read of a topic, user or file with rows that cannot be parsed. It is good for nothing but being deleted by the usual
 * rule: what is missing may be a ban, or that a message was deleted.
 */
export interface Remains {
  /** It counts as being there, even if it was deleted before: that deletion may not have been finished. */
  readonly entity: Entity
  /** The removal of the rows that it lacks, in the order of their keys. */
  readonly removals: Write[]
  /** Rows that it has in place of stored ones. */
  readonly madeUp: readonly Row[]
}

export interface StoredRows {
  /** All tables below messages, in the order of their keys. */
  readonly rows: readonly Row[]
  /** The first and the last message, if there are any. */
  readonly ends: readonly Row[]
}

/** Rows that are tried in one step, each by itself. */
const triedPerStep = 512
/** Numbers that a topic without a head leaves out, behind the highest of which there is a trace. */
const lostHeadLeap = 1_000_000

const own = (key: Uint8Array, value: Uint8Array): Row => ({ table: tables.self, key, value })
const isOwn = (row: Row, key: Uint8Array): boolean =>
  row.table === tables.self && row.key.length === key.length && row.key[0] === key[0]
const accountKey = new Uint8Array(0)

/** Yields between steps. Null: it is no topic, user or file. `now`: ms. Throws if not even the rest can be opened. */
export function* remainsOf(
  name: string,
  stored: StoredRows,
  now: number,
): Generator<void, Remains | null> {
  if (isFileId(name)) {
    const madeUp = [own(new Uint8Array(0), jsonRow(unknownManifest()))]
    return { entity: openEntity(name, madeUp), removals: [], madeUp }
  }
  const uid = parseUserId(name)
  if (uid === null && (name[3] === ':' || kindOf(name as TopicName) === 'fnd')) return null
  const sieve = uid === null ? topicSieve(name as TopicName, stored.ends) : userSieve(uid, now)
  const { rows } = stored
  const kept: Row[] = []
  const removals: Write[] = []
  for (let at = 0; at < rows.length;) {
    const some = rows.slice(at, at + triedPerStep)
    for (const row of some.slice(0, endOfStep(some, 0))) {
      const taken = ifReadable(() => sieve.take(row, rows[at - 1]))
      if (taken === undefined) removals.push({ table: row.table, key: row.key, value: null })
      else kept.push(taken)
      at++
    }
    if (at < rows.length) yield
  }
  const madeUp = sieve.madeUp(kept.filter(({ table }) => table === tables.self))
  const others = kept.filter((row) => !madeUp.some(({ key }) => isOwn(row, key)))
  const all = madeUp.concat(others)
  const isSmall = endOfStep(all, 0) === all.length
  return {
    entity: isSmall ? openEntity(name, all) : yield* openInSteps(name, all),
    removals,
    madeUp,
  }
}

interface Sieve {
  /** The row as it is kept. Throws if it cannot be parsed. */
  take(row: Row, before: Row | undefined): Row
  /** `self`: the rows of that table that were kept. */
  madeUp(self: readonly Row[]): Row[]
}

function userSieve(uid: UserId, now: number): Sieve {
  const listed = new RowWriter().varint(0).varint(0).done()
  return {
    take(stored) {
      // The key names the topic, which must hear of the deletion. That removes the row, too.
      const isLost = stored.table === tables.list && !ifReadable(() => new UserRecord([stored]))
      const row = isLost ? { ...stored, value: listed } : stored
      void new UserRecord([row])
      return row
    },
    madeUp(self) {
      const record = new UserRecord(self)
      if (record.account !== null) {
        return [own(accountKey, jsonRow({ ...record.account, state: 'ok' }))]
      }
      record.begin({ uid, level: 'auth', at: now, defacs: { auth: 0, anon: 0 }, tags: [] })
      // Both must be above all that the account ever had, or a restore would make revoked tokens valid again.
      const high = Math.floor(now / 1_000)
      return [
        own(accountKey, jsonRow(Object.assign({}, record.account, { serial: high, epoch: high }))),
      ]
    },
  }
}

function topicSieve(name: TopicName, ends: readonly Row[]): Sieve {
  const all = Number.MAX_SAFE_INTEGER
  // Delete transactions above those that the head counts would not be parsed.
  const anyHead = own(selfKeys.head, encodeHead({ ...emptyHead(), deletions: all }))
  const [first, newest = 0] = ends.map(({ key }) => numberFromKey(key))
  let last = newest
  let lastDeletion = 0
  return {
    take(row, before) {
      // The own columns of a member are parsed only beside the member, and go with it.
      const isSecond = row.table === tables.member && row.key.length > (before?.key.length ?? 0)
      const member = isSecond && before?.table === tables.member ? [before] : []
      if (row.table === tables.deletion) lastDeletion = numberFromKey(row.key)
      const s = new TopicState(name, [...member, row, anyHead])
      for (const { recv, wrote } of s.members.all()) last = Math.max(last, recv, wrote)
      for (const spans of [s.deletions.hiddenFrom('', 1, all), s.times.gaps]) {
        last = Math.max(last, (spans.at(-1)?.[1] ?? 0) - 1)
      }
      return row
    },
    madeUp(self) {
      const head = self.find((row) => isOwn(row, selfKeys.head))
      if (head !== undefined) {
        return [own(selfKeys.head, encodeHead({ ...decodeHead(head.value), state: 'live' }))]
      }
      const seq = last + lostHeadLeap
      const times = TimeMarks.open(self.find((row) => isOwn(row, selfKeys.times)))
      times.leap([last + 1, seq + 1])
      const kept = first ?? last + 1
      // A trim is a delete transaction without a row, and takes at least one message.
      const numbers = { seq, deletions: lastDeletion + seq, kept, swept: kept }
      return [
        own(selfKeys.head, encodeHead({ ...emptyHead(), ...numbers, state: 'live' })),
        own(selfKeys.times, times.encode()),
      ]
    },
  }
}
