import type { GroupId } from '../ids/group-id.ts'
import { PartitionRows } from '../partition/partition-rows.ts'
import type { Index } from '../raft/entry.ts'
import type { Log } from '../store/log.ts'
import type { Store } from '../store/store.ts'

/** What is sound in one folder. Null: that part is missing or damaged. */
export interface LeftFolder {
  readonly data: string
  readonly log: Log | null
  readonly store: Store | null
  /** Groups of which the store may have only a part. */
  readonly unfinished: readonly GroupId[]
}

/** The rows that one folder has of a partition. They came of committed entries. */
interface LeftRows {
  readonly data: string
  readonly store: Store
  readonly applied: Index
}

/** Where a rescue takes a partition from: rows, and a log whose entries go on from them. One of the two may be null. */
export interface RescueSource {
  readonly rows: LeftRows | null
  readonly log: Log | null
}

export interface SourceChoice {
  /** Null: none of the folders has the partition. */
  readonly source: RescueSource | null
  /** Folders whose log does not go on from their own rows. */
  readonly misfits: readonly string[]
}

/**
 * Takes the log that would win an election among those that go on from somebody's rows, or from the very beginning. But rows
 * that are ahead of it stand alone: its entries would put older values over them.
 */
export async function chooseSource(
  folders: readonly LeftFolder[],
  id: GroupId,
): Promise<SourceChoice> {
  const found = await Promise.all(folders.map((folder) => rowsIn(folder, id)))
  const newestFirst = found.filter((it) => it !== null).sort((a, b) => b.applied - a.applied)
  const joined: (RescueSource & { readonly log: Log })[] = []
  const misfits: string[] = []
  for (const [at, { data, log, store }] of folders.entries()) {
    if (log === null || log.group(id).lastIndex() === 0) continue
    const own = found[at] ?? null
    const fits = goesOn(log, id, own?.applied ?? 0, true)
    if (!fits && store !== null) misfits.push(data)
    // Without rows only a log that was never cut goes on.
    const others = [null, ...newestFirst]
    const rows = fits ? own : others.find((it) => goesOn(log, id, it?.applied ?? 0, false))
    if (rows !== undefined) joined.push({ rows, log })
  }
  const [best] = joined.sort((a, b) => byLastEntry(id, a.log, b.log))
  const [rows] = newestFirst
  const isAhead = rows !== undefined && rows.applied > (best?.log.group(id).lastIndex() ?? 0)
  return { source: isAhead ? { rows, log: null } : (best ?? null), misfits }
}

async function rowsIn(folder: LeftFolder, id: GroupId): Promise<LeftRows | null> {
  const { data, store, unfinished } = folder
  if (store === null || unfinished.includes(id)) return null
  const applied = await PartitionRows.readApplied(id, store)
  return applied === 0 ? null : { data, store, applied }
}

/**
 * True if the entries of `log` go on from rows that stand for `applied`: none is missing, and up to there the log has what
 * was committed. Its commit index proves that. Beyond it, only the log that the rows came from does, if it has lost nothing.
 */
function goesOn(log: Log, id: GroupId, applied: Index, isOwn: boolean): boolean {
  const here = log.group(id)
  if (applied < here.marker.index && !here.isFromStart) return false
  const isWhole = isOwn && here.proven.term > log.fence
  return applied <= (isWhole ? here.lastIndex() : here.proven.index)
}

/** The log that has everything which was ever committed among them comes first. */
function byLastEntry(id: GroupId, a: Log, b: Log): number {
  const [first, second] = [a.group(id), b.group(id)]
  const terms = second.term(second.lastIndex()) - first.term(first.lastIndex())
  return terms || second.lastIndex() - first.lastIndex()
}
