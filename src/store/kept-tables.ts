import { existsSync, linkSync, mkdirSync, unlinkSync } from 'node:fs'
import { link, mkdir, readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { isDiskFailure } from '../errors.ts'
import { readManifest, tableName } from './level-manifest.ts'

/*
 * LevelDB merges table files without verifying them, and deletes them afterwards. A flipped bit then stands in a new table, with a
 * right checksum. So while a node runs, its tables have a second name in the folder `kept`: a hard link, which takes no space. That
 * keeps a merged table until it is verified.
 *
 * No link is synced: LevelDB syncs its manifest before it deletes a table, and a file system with a journal has the link by then.
 */
const folderName = 'kept'

/** Where a table is kept, from the folder of the store. */
export function keptName(table: number): string {
  return join(folderName, String(table))
}

/** Keeps all tables of a store that is not open, and keeps none yet. Call it before an opening, which may merge some at once. */
export async function keepTables(dir: string): Promise<void> {
  const inUse = existsSync(dir) ? (await readManifest(dir))?.inUse : undefined
  if (inUse === undefined) return
  mkdirSync(join(dir, folderName))
  // Synchronous, because there may be 50,000. LevelDB tells of one that is missing.
  for (const table of inUse) {
    const path = join(dir, tableName(table))
    if (existsSync(path)) linkSync(path, join(dir, keptName(table)))
  }
}

/** Keeps a table of an open store. False: LevelDB has deleted it meanwhile. */
export async function keepTable(dir: string, table: number): Promise<boolean> {
  await mkdir(join(dir, folderName), { recursive: true })
  try {
    await link(join(dir, tableName(table)), join(dir, keptName(table)))
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
}

export async function keptTables(dir: string): Promise<number[]> {
  return (await linksIn(dir)).filter((name) => /^\d+$/.test(name)).map(Number)
}

/** The same, and those that have a name there because a view has held them (held-tables.ts). */
export async function linkedTables(dir: string): Promise<number[]> {
  return (await linksIn(dir)).filter((name) => /^\d/.test(name)).map((name) => parseInt(name, 10))
}

async function linksIn(dir: string): Promise<string[]> {
  const folder = join(dir, folderName)
  return existsSync(folder) ? readdir(folder) : []
}

/** The kept files of a store that is not open whose tables LevelDB has merged into others, as {@link keptName} has them. */
export async function mergedTables(dir: string): Promise<string[]> {
  const kept = await keptTables(dir)
  const inUse = kept.length === 0 ? undefined : (await readManifest(dir))?.inUse
  return kept.filter((table) => inUse?.has(table) !== true).map(keptName)
}

/**
 * Reads a kept table that LevelDB has merged. Null: the disk fails to read it. That is no sign of wrong rows, because a merge that
 * meets such an error fails. Nobody needs the file but to verify it, so it must hold up nothing.
 */
export function readMerged(
  path: string,
  onUnreadable: (error: unknown) => void = () => undefined,
): Promise<Buffer | null> {
  return readFile(path).catch((error: unknown) => {
    if (!isDiskFailure(error)) throw error
    onUnreadable(error)
    return null
  })
}

/** Keeps no table any more. The links that it has not come to `withinMs` stay. */
export async function releaseTables(dir: string, withinMs: number): Promise<void> {
  const end = performance.now() + withinMs
  for (const table of await keptTables(dir)) {
    if (performance.now() > end) return
    unlinkSync(join(dir, keptName(table))) // four times as fast as `rm`
  }
  await rm(join(dir, folderName), { recursive: true, force: true })
}
