import type { GroupId } from '../ids/group-id.ts'
import { PartitionRows } from '../partition/partition-rows.ts'
import { readAhead } from '../partition/rewind.ts'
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
  /** It was set aside, and its node has had another store since: this one may be months old. */
  readonly isReplaced: boolean
}

/** The rows that one folder has of a partition. They came of committed entries. */
interface LeftRows {
  readonly folder: LeftFolder
  readonly store: Store
  /** The entry that they stand for, also if a start has set their applied index back. */
  readonly applied: Index
  /** Some may be missing. */
  readonly isDoubtful: boolean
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

/** Doubtful rows count with their own log, which has what they may lack. Without it they are the last resort. */
export async function chooseSource(
  folders: readonly LeftFolder[],
  id: GroupId,
): Promise<SourceChoice> {
  const found = await Promise.all(folders.map((folder) => rowsIn(folder, id)))
  const newestFirst = found.filter((it) => it !== null).sort((a, b) => b.applied - a.applied)
  const whole = newestFirst.filter((it) => !it.isDoubtful)
  const choice = chooseAmong(folders, id, newestFirst, whole)
  const isEnough = choice.source !== null && !isOutdated(choice.source)
  return isEnough ? choice : chooseAmong(folders, id, newestFirst, newestFirst)
}

/** True if rows may be missing anywhere, not only the last ones. */
export function isDoubtful({ rows, log }: RescueSource): boolean {
  return rows !== null && rows.isDoubtful && (log === null || log !== rows.folder.log)
}

/** True if the rows may be of any age, and nothing goes on from them. */
export function isOutdated({ rows, log }: RescueSource): boolean {
  return log === null && rows?.folder.isReplaced === true
}

/**
 * Takes the log that would win an election among those that go on from somebody's rows, or from the very beginning. But rows
 * that are ahead of what those logs prove stand alone: its entries may be older, or those of a deposed leader.
 * `free`: those of `all` rows that count also without their own log, the newest first.
 */
function chooseAmong(
  folders: readonly LeftFolder[],
  id: GroupId,
  all: readonly LeftRows[],
  free: readonly LeftRows[],
): SourceChoice {
  const joined: (RescueSource & { readonly log: Log })[] = []
  const misfits: string[] = []
  for (const folder of folders) {
    const { data, log, store } = folder
    if (log === null || log.group(id).lastIndex() === 0) continue
    const own = all.find((it) => it.folder === folder) ?? null
    const fits = goesOn(log, id, own?.applied ?? 0, true)
    if (!fits && store !== null) misfits.push(data)
    // Without rows only a log that was never cut goes on.
    const others = [null, ...free]
    const rows = fits ? own : others.find((it) => goesOn(log, id, it?.applied ?? 0, false))
    if (rows !== undefined) joined.push({ rows, log })
  }
  const [best] = joined
    .filter(({ log }) => joined.every((other) => hasCommitted(log, other.log, id)))
    .sort((a, b) => byLastEntry(id, a.log, b.log))
  // The winner has whatever is committed in one of the others.
  const committed = joined.flatMap((it) => [it.log.group(id).proven.index, it.rows?.applied ?? 0])
  const proven = Math.min(Math.max(0, ...committed), best?.log.group(id).lastIndex() ?? 0)
  const [rows] = free
  const isAhead = rows !== undefined && rows.applied > proven
  return { source: isAhead ? { rows, log: null } : (best ?? null), misfits }
}

async function rowsIn(folder: LeftFolder, id: GroupId): Promise<LeftRows | null> {
  const { store, unfinished } = folder
  if (store === null || unfinished.includes(id)) return null
  const ahead = await readAhead(id, store)
  const applied = ahead?.index ?? (await PartitionRows.readApplied(id, store))
  const isDoubtful = store.doubtful || ahead?.isDoubtful === true
  return applied === 0 ? null : { folder, store, applied, isDoubtful }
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

/** True if `log` has all that `other` proves to be committed. That of a deposed leader may lack it, and end with a later term. */
function hasCommitted(log: Log, other: Log, id: GroupId): boolean {
  const here = log.group(id)
  const { index, term } = other.group(id).proven
  return index <= here.proven.index || (index <= here.lastIndex() && here.term(index) === term)
}

/** The log that has everything which was ever committed among them comes first. */
function byLastEntry(id: GroupId, a: Log, b: Log): number {
  const [first, second] = [a.group(id), b.group(id)]
  const terms = second.term(second.lastIndex()) - first.term(first.lastIndex())
  return terms || second.lastIndex() - first.lastIndex()
}
