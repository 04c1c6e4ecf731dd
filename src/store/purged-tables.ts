import { readdir } from 'node:fs/promises'
import { linkedTables } from './kept-tables.ts'
import { keyAfter } from './keys.ts'
import type { LastingLevel } from './lasting-level.ts'
import type { PlacedTable } from './level-manifest.ts'
import type { PlainLevel } from './plain-level.ts'
import { PurgeFailed, refuseDamage } from './purge-run.ts'
import type { PurgeRun } from './purge-run.ts'
import type { Space } from './space.ts'
import { writeAgain } from './split-keys.ts'
import type { Store } from './store.ts'
import { TableList } from './table-list.ts'
import type { WriteQueue } from './write-queue.ts'

export interface PurgedStore {
  readonly store: Pick<Store, 'sync' | 'verify' | 'damage'>
  readonly db: PlainLevel
  readonly lasting: LastingLevel
  readonly queue: WriteQueue
  readonly space: Space
  /** Verifies the merged tables that are kept, and removes their links. */
  readonly sweep: () => Promise<void> | undefined
}

/** Tables that are rewritten at once, some 2 MB each. */
const tablesPerPiece = 16
/** A piece is rewritten again if its rows have sunk to another level meanwhile, and there are seven. Above: the purge fails. */
const maxAttempts = 10
/** For views, and for the files that they hold, ms. Above: the purge fails. */
const viewsMs = 3_600_000
const flushMs = 60_000
const viewsCure = 'Purge again when backups and snapshots are through'

/**
 * As `Store.purge`. LevelDB drops an old value only when one merge meets both it and what has replaced it. So each range of keys is
 * merged down to its deepest level, and the tables that lie there are rewritten, too. LevelDB does not say whether it has done
 * that, so its manifest and its folder must show it.
 */
export async function purgeTables(parts: PurgedStore, run: PurgeRun): Promise<void> {
  const { store, db, lasting } = parts
  const { openings } = lasting
  await endOfViews(parts, run)
  await emptyWals(parts, run)
  const list = new TableList(db.location)
  await list.update()
  const tables = list.placed().sort((a, b) => Number(a.first > b.first) - Number(a.first < b.first))
  const end = tables.reduce((most, { last }) => (last > most ? last : most), '')
  run.totalBytes = bytesOf(tables)
  run.doneBytes = 0
  for (let at = 0; at < tables.length; at += tablesPerPiece) {
    const piece = tables.slice(at, at + tablesPerPiece)
    await rewrite(parts, run, list, piece, tables[at + tablesPerPiece]?.first ?? end)
    run.doneBytes += bytesOf(piece)
  }
  // After a merge that has failed LevelDB refuses all writes, until it is opened anew.
  await store.sync()
  if (lasting.openings !== openings)
    throw new PurgeFailed('the disk was full meanwhile. Make space, and purge again')
  await endOfViews(parts, run)
  await removeMerged(parts, run, list)
}

/** Those that are open now keep the files that they have seen. */
function endOfViews({ space }: PurgedStore, run: PurgeRun): Promise<void> {
  const views = space.openViews()
  return run.need(viewsMs, viewsCure, () =>
    views() === 0 ? null : 'a backup, a snapshot or a digest that reads the store',
  )
}

/** A sync may leave rows in a write-ahead log. Its table would come later, with removed rows beside their removals. */
async function emptyWals({ store, db }: PurgedStore, run: PurgeRun): Promise<void> {
  await store.sync() // what waits is in LevelDB now
  const old = await numbersOf(db.location, '.log')
  await run.need(flushMs, 'Purge again when less is written', async () => {
    await store.sync()
    const isLeft = (await numbersOf(db.location, '.log')).some((wal) => old.includes(wal))
    return isLeft ? 'the store to write its memory into a table' : null
  })
}

/** Merges all rows from the first key of `piece` up to `last` into one level. None of these tables stays in use. */
async function rewrite(
  { store, db, lasting, queue, sweep }: PurgedStore,
  run: PurgeRun,
  list: TableList,
  piece: readonly PlacedTable[],
  last: string,
): Promise<void> {
  const { first } = piece[0]!
  const [from, to] = [Buffer.from(first, 'latin1'), Buffer.from(last, 'latin1')]
  // A merge gives wrong rows a right checksum, and the only node of a cluster keeps no merged tables.
  await refuseDamage(store, { gte: from, lt: keyAfter(to) })
  const look = async (): Promise<{ deepest: number; old: PlacedTable[] }> => {
    await list.update()
    let deepest = 0
    for (const it of list.placed()) {
      if (it.first <= last && it.last >= first) deepest = Math.max(deepest, it.level)
    }
    return { deepest, old: piece.filter(({ number }) => list.has(number)) }
  }
  let before = await look()
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    run.check()
    // LevelDB rewrites a table of the deepest level only if something from above falls into it.
    const keys = before.old.map((table) => table.first)
    await queue.alone(() => lasting.write(() => writeAgain(db, keys)))
    await lasting.read(() => db.compact(from, to))
    await sweep()
    const after = await look()
    // LevelDB has chosen the deepest level at the beginning. Its own merges may have taken an old value below that.
    if (after.old.length === 0 && after.deepest <= Math.max(1, before.deepest)) return
    before = after
  }
  throw new PurgeFailed('LevelDB does not rewrite its tables. Look at data/LOG, and purge again')
}

/**
 * Waits until the tables that are no longer in use are gone, also those that were made on the way. LevelDB deletes one that was being
 * read only with its next merge or sync.
 */
async function removeMerged(
  { store, db, sweep }: PurgedStore,
  run: PurgeRun,
  list: TableList,
): Promise<void> {
  const dir = db.location
  // In this order: a table gets its link while it has its name.
  const files = async () =>
    new Set([...(await numbersOf(dir, '.ldb')), ...(await linkedTables(dir))])
  let left = [...(await files())]
  await run.need(viewsMs, viewsCure, async () => {
    await store.sync()
    await sweep()
    await list.update()
    const there = await files()
    left = left.filter((table) => there.has(table) && !list.has(table))
    return left.length === 0 ? null : `${left.length} old table files that are still being read`
  })
}

async function numbersOf(dir: string, ending: string): Promise<number[]> {
  const names = await readdir(dir)
  return names.filter((name) => name.endsWith(ending)).map((name) => parseInt(name, 10))
}

function bytesOf(tables: readonly PlacedTable[]): number {
  return tables.reduce((sum, { bytes }) => sum + bytes, 0)
}
