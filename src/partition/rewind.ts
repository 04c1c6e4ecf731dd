import type { GroupId } from '../ids/group-id.ts'
import { groupPrefix } from '../ids/group-id.ts'
import type { Index } from '../raft/entry.ts'
import { KeyWriter, readU64 } from '../store/keys.ts'
import type { Store } from '../store/store.ts'
import { PartitionRows } from './partition-rows.ts'
import { appliedKey } from './rows.ts'

/*
 * A start may set the applied index of a partition back, and leave its rows. What they stood for is noted behind the index,
 * in the same value:
 *
 *   applied:u64 [ahead:u64 doubtful:u8]
 *
 * Whoever writes a row writes that value anew, without the note; 0.3.9 does so, too. So as long as the note is there, it is true.
 */
const indexBytes = 8
const notedBytes = 2 * indexBytes + 1

/** Rows that are as they were before their applied index was set back. */
export interface RowsAhead {
  /** They stand for this entry. */
  readonly index: Index
  /** Their store was doubtful then. */
  readonly isDoubtful: boolean
}

/** Null: the applied index was not set back, or entries were applied since. */
export async function readAhead(id: GroupId, store: Store): Promise<RowsAhead | null> {
  const value = await store.get(keyOf(id))
  if (value?.length !== notedBytes) return null
  return { index: readU64(value, indexBytes), isDoubtful: value.at(-1) === 1 }
}

/** Has the entries behind `index` applied once more. You may repeat it. It is durable with the next sync. */
export async function rewindRows(id: GroupId, store: Store, index: Index): Promise<void> {
  const ahead = (await readAhead(id, store)) ?? {
    index: await PartitionRows.readApplied(id, store),
    isDoubtful: store.doubtful,
  }
  if (ahead.index <= index) return PartitionRows.writeApplied(id, store, index)
  const value = new KeyWriter(notedBytes).u64(index).u64(ahead.index).u8(Number(ahead.isDoubtful))
  await store.write([{ key: keyOf(id), value: value.key() }])
}

function keyOf(id: GroupId): Uint8Array {
  return Buffer.concat([groupPrefix(id), appliedKey])
}
