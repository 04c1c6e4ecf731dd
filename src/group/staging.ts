import { sometimes } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { SnapshotMeta } from '../raft/entry.ts'
import { groupRange, keyAfter, KeyWriter } from '../store/keys.ts'
import type { Log, Step } from '../store/log.ts'
import type { Op, Pair, Store } from '../store/store.ts'
import { finishRemovals, leavingGroups } from './removal.ts'
import {
  bookmarkKey,
  clearAllStaging,
  clearStaging,
  forgetStaged,
  prefixBytes,
  stagingMark,
  stagingMarks,
  stagingPrefix,
  stagingRange,
} from './staged-rows.ts'

/*
 * How the rows of a group are replaced. After a crash at any point there are the old rows, or rows
 * that the next start completes. The new rows are gathered under keys of their own. When all of
 * them are on disk, a mark says so, with the index that they stand for. Only then do they replace
 * the old ones, which can be repeated from the beginning as often as needed, or go on behind a
 * bookmark. When they are in place, the mark says that, and the gathered rows go, so that the next
 * snapshot can be gathered. The mark goes when the log holds the snapshot, too.
 */

/** What a mark says. */
interface Mark extends SnapshotMeta {
  /** If missing, the gathered rows must still replace those of the group. */
  readonly inPlace?: true
}

/**
 * Rows that are moved at once: bytes of their values, and number. For each read LevelDB's binding keeps room for that
 * number, until V8 happens to collect the iterator. So few reads of few rows take the least memory.
 */
const moveBytes = 1024 * 1024
const maxMovedRows = 512

export async function stage(store: Store, group: GroupId, pairs: readonly Pair[]): Promise<void> {
  const prefix = stagingPrefix(group)
  const ops: Op[] = pairs.map(([key, value]) => ({ key: join(prefix, key), value: own(value) }))
  await store.write(ops)
}

/**
 * Notes that all rows are gathered. From here on the snapshot will be installed. On disk when it
 * resolves.
 */
export async function markStaged(store: Store, group: GroupId, meta: SnapshotMeta): Promise<void> {
  await writeMark(store, group, meta)
}

/**
 * Replaces the rows of the group by the gathered ones, or goes on with that. On disk when it resolves.
 */
export async function swapIn(
  store: Store,
  group: GroupId,
  meta: SnapshotMeta,
  onMoved?: (rows: readonly Pair[]) => void,
): Promise<void> {
  const bookmark = bookmarkKey(group)
  // A doubtful store may have kept the bookmark, and lost rows before it.
  const next = store.doubtful ? undefined : await store.get(bookmark)
  sometimes(next !== undefined, 'group: an exchange of rows went on where it had stopped')
  if (next === undefined) await store.deleteRange(groupRange(group))
  const { gte: first, lt } = stagingRange(group)
  for (let gte = next ?? first; ;) {
    const pairs = await store.range({ gte, lt, limit: maxMovedRows, maxBytes: moveBytes })
    const last = pairs.at(-1)
    if (last === undefined) break
    const rows = pairs.map(([key, value]): Pair => [key.subarray(prefixBytes), value])
    gte = keyAfter(last[0])
    const ops = rows.map(([key, value]) => ({ key, value }))
    await store.write([...ops, { key: bookmark, value: gte }])
    onMoved?.(rows)
  }
  await writeMark(store, group, { ...meta, inPlace: true })
  await clearStaging(store, group)
}

/** No bookmark outlasts the mark under which it was written. */
async function writeMark(store: Store, group: GroupId, mark: Mark): Promise<void> {
  const value = Buffer.from(JSON.stringify(mark))
  // The rows first: a loss of power may keep a write, and take earlier ones.
  await store.sync()
  await store.write([
    { key: stagingMark(group), value },
    { key: bookmarkKey(group), value: null },
  ])
  await store.sync()
}

/**
 * Completes removals and exchanges that a crash has interrupted, and removes snapshots that had not
 * arrived. Call it before any machine reads its rows, and before groups are opened.
 */
export async function finishInstalls(log: Log, store: Store): Promise<void> {
  await finishRemovals(log, store)
  for (const [group, { inPlace, ...meta }] of await readMarks(store)) {
    sometimes(true, 'group: the exchange of rows was completed at a start')
    sometimes(inPlace === true, 'group: rows were in place at a start, and the log did not know')
    if (inPlace !== true) await swapIn(store, group, meta)
    await adopt(log, group, meta)
    await forgetStaged(store, group)
  }
  await clearAllStaging(store)
}

/** Groups that may have only a part of their rows until `finishInstalls` has run. */
export async function unfinishedGroups(store: Store): Promise<GroupId[]> {
  const exchanged = (await readMarks(store)).filter(([, { inPlace }]) => inPlace !== true)
  return [...(await leavingGroups(store)), ...exchanged.map(([group]) => group)]
}

async function readMarks(store: Store): Promise<(readonly [GroupId, Mark])[]> {
  return (await store.range(stagingMarks)).map(([key, value]) => [
    ((key[2] as number) << 8) | (key[3] as number),
    JSON.parse(Buffer.from(value).toString()) as Mark,
  ])
}

/**
 * Makes the log begin behind the snapshot, unless it already holds that entry. It may then still
 * lack the members: the machine is at the snapshot, so no earlier change is applied again.
 */
export async function adopt(log: Log, group: GroupId, snapshot: SnapshotMeta): Promise<void> {
  const here = log.group(group)
  const { index, term, conf } = snapshot
  if (here.marker.index >= index) return
  const append = (step: Step): Promise<void> =>
    new Promise((resolve) => log.append(group, step, true, resolve))
  if (here.lastIndex() >= index && here.term(index) === term) {
    if ((here.conf?.index ?? 0) >= index) return
    sometimes(true, 'group: a log that held the entries took the members of a snapshot')
    await append({ hardState: null, entries: [], snapshot: null, conf: { index, conf } })
    return
  }
  const before = here.initialState().hardState
  const hardState = {
    term: Math.max(before.term, term),
    vote: before.term >= term ? before.vote : 0,
    commit: Math.max(before.commit, index),
  }
  await append({ hardState, entries: [], snapshot, conf: null })
}

function join(prefix: Uint8Array, key: Uint8Array): Uint8Array {
  return new KeyWriter(prefix.length + key.length).bytes(prefix).bytes(key).key()
}

/** Copies a row that is kept, so that it does not keep its whole chunk in memory. */
function own(value: Uint8Array): Uint8Array {
  return Uint8Array.prototype.slice.call(value)
}
