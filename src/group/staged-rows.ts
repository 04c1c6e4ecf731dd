import type { GroupId } from '../ids/group-id.ts'
import { groupRange, KeyWriter, prefixRange } from '../store/keys.ts'
import type { KeyRange, Store } from '../store/store.ts'

/*
 * Where the rows of a snapshot wait until they are exchanged (staging.ts). They have keys that no
 * group has:
 *
 *   fffd group:u16 key    gathered rows
 *   fffe group:u16        the mark: all of them are there, or already in place
 */
const rowsPrefix = 0xfffd
const markPrefix = 0xfffe
export const prefixBytes = 4
const allStaged = prefixRange(Uint8Array.of(rowsPrefix >>> 8, rowsPrefix & 0xff))

/** Removes what an earlier attempt has gathered. */
export async function clearStaging(store: Store, group: GroupId): Promise<void> {
  await store.deleteRange(stagingRange(group))
  store.emptied?.(stagingRange(group))
}

/**
 * Removes the gathered rows of all groups. Call it when no mark is left and no snapshot arrives. Perhaps no other snapshot
 * ever comes to remove them: the group may have moved elsewhere, or these rows keep the disk full.
 */
export async function clearAllStaging(store: Store): Promise<void> {
  if (!(await hasStagedRows(store))) return
  await store.deleteRange(allStaged)
  store.emptied?.(allStaged)
}

/** True if rows of any group are gathered. */
export async function hasStagedRows(store: Store): Promise<boolean> {
  return (await store.range({ ...allStaged, limit: 1 })).length > 0
}

/** Removes the mark: there is nothing to exchange any more. */
export function forgetMark(store: Store, group: GroupId): Promise<void> {
  return store.write([{ key: stagingMark(group), value: null }])
}

/**
 * Removes the mark, then the gathered rows. The mark must be gone from disk first, or a start would
 * complete the exchange with half of the rows.
 */
export async function forgetStaged(store: Store, group: GroupId): Promise<void> {
  await forgetMark(store, group)
  await store.sync()
  await clearStaging(store, group)
}

export function stagingPrefix(group: GroupId): Uint8Array {
  return prefixOf(rowsPrefix, group)
}

export function stagingRange(group: GroupId): KeyRange {
  return prefixRange(stagingPrefix(group))
}

export function stagingMark(group: GroupId): Uint8Array {
  return prefixOf(markPrefix, group)
}

/**
 * While gathered rows are put in place, this row holds the key at which that goes on. It is the first key of the group's range,
 * and no machine uses it. So whoever begins anew removes it before any other row: also 0.3.20, which knows no bookmark.
 */
export function bookmarkKey(group: GroupId): Uint8Array {
  return groupRange(group).gte
}

/** The marks of all groups. */
export const stagingMarks: KeyRange = prefixRange(
  Uint8Array.of(markPrefix >>> 8, markPrefix & 0xff),
)

function prefixOf(section: number, group: GroupId): Uint8Array {
  return new KeyWriter(prefixBytes).u16(section).u16(group).key()
}
