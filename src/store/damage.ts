import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { readdir, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isNoSpace } from '../errors.ts'
import { logFolder, storeFolder } from './folders.ts'
import { markIn } from './high-water.ts'
import { releaseTables } from './kept-tables.ts'
import { LogDamaged } from './log.ts'
import type { LogDamage } from './log.ts'
import { makeFolder } from './make-folder.ts'
import { syncPath, syncPathInBackground } from './sync-path.ts'
import { damagedMergedTable, damagedTable } from './table-file.ts'

/** Rows are missing, or cannot be read. The log may still have all of them. */
export class StoreDamaged extends Error {
  override readonly name = 'StoreDamaged'
}

const noteName = 'DAMAGED'
const suspectName = 'SUSPECT'
const startName = 'STARTING'
const asidePrefix = 'damaged-'
/** Folders `damaged-TIME` of a node that waits to be refilled. Above: it does not start. */
export const maxAsides = 5

/** Damage of the log that other nodes can make up for. Otherwise the folder is not what it should be, or is in use. */
const curable: ReadonlySet<LogDamage> = new Set<LogDamage>([
  'missing-segment',
  'bad-segment-header',
  'corrupt-middle',
  'gap',
])

/**
 * Remembers for the next start that the files of the store are damaged. Not if the machine only lacks something at the
 * moment, or fails to read. Synchronous: the process is about to end.
 */
export function noteDamage(dir: string, cause: unknown): void {
  if (!(cause instanceof StoreDamaged || isUnreadable(cause))) return
  try {
    writeFileSync(join(dir, noteName), `${String(cause)}\n`)
  } catch {
    // The disk is full, too. This run must end all the same, for `cause`; the next one finds the
    // damage itself.
  }
}

/**
 * Remembers that the node has gone on with damage. No later check could tell: a merge gives wrong rows a right checksum. The note
 * goes only with its store, or by hand.
 */
export function noteSuspicion(dir: string, damage: string): void {
  writeFileSync(join(dir, suspectName), `${damage}\n`, { flush: true })
  syncPath(dir)
}

/** What {@link noteSuspicion} has noted. Undefined: nothing. */
export function notedSuspicion(dir: string): string | undefined {
  const path = join(dir, suspectName)
  if (!existsSync(path)) return undefined
  return readFileSync(path, 'utf8').trim() || 'a table file was damaged' // a full disk leaves it empty
}

/**
 * Says that a node begins to read the store. LevelDB ends the whole process when it reads some kinds of damage, and nobody can
 * note it then. So whoever comes after a start that was cut short looks at all tables first.
 */
export async function noteStart(dir: string): Promise<void> {
  if (!existsSync(dir)) return // nothing can be damaged
  await writeFile(join(dir, startName), '').catch((error: unknown) => {
    // On a full disk the next start learns less.
    if (!isNoSpace(error)) throw error
  })
}

/** True if the last run has ended in its first moments, and nobody had asked it to. */
export function wasStartCutShort(dir: string): boolean {
  return existsSync(join(dir, startName))
}

/** The node has read the store and lives, or stops because it was asked to. */
export async function forgetStart(dir: string): Promise<void> {
  await rm(join(dir, startName), { force: true })
}

/**
 * Throws StoreDamaged if the store was found damaged while it was in use, or if a table is damaged. Tables are read
 * only if it `isThorough`, as after a start that was cut short.
 */
export async function refuseDamaged(
  dir: string,
  isThorough = wasStartCutShort(dir),
): Promise<void> {
  if (existsSync(join(dir, noteName))) {
    throw new StoreDamaged('the last run could not read the store')
  }
  const fault = isThorough ? await damagedTable(dir) : null
  if (fault !== null) throw new StoreDamaged(fault)
}

/**
 * For a store that is not open. Verifies the kept tables that LevelDB has merged, and then removes the links, for `withinMs` at most.
 * Throws StoreDamaged if one is damaged: it stays then, for the next start and for a rescue.
 */
export async function refuseMergedDamage(
  dir: string,
  withinMs = Infinity,
  onUnreadable?: (error: unknown) => void,
): Promise<void> {
  const fault = await damagedMergedTable(dir, onUnreadable)
  if (fault !== null) throw new StoreDamaged(`a damaged table was merged into others: ${fault}`)
  await releaseTables(dir, withinMs)
}

/**
 * False if an opening would make a new store. Throws StoreDamaged if there are rows, but not the file that leads to them:
 * LevelDB would begin anew, and delete them.
 */
export async function hasStore(dir: string): Promise<boolean> {
  const names = existsSync(dir) ? await readdir(dir) : []
  if (names.includes('CURRENT')) return true
  if (!names.some((name) => /^\d+\.(ldb|log)$/.test(name))) return false
  const manifests = names.filter((name) => name.startsWith('MANIFEST-'))
  const cure = manifests.length === 1 ? `; write it anew, with the one line ${manifests[0]}` : ''
  throw new StoreDamaged(`the store has lost its file CURRENT${cure}`)
}

/**
 * Rows that no version can have written are damage, too: LevelDB does not verify all that it reads. What a decoder
 * throws then has neither a code nor a name of ours.
 */
export function refuseNonsense(error: unknown): never {
  const plain = ['Error', 'RangeError', 'SyntaxError', 'BrokenInvariant']
  const isPlain = error instanceof Error && plain.includes(error.name) && !('code' in error)
  throw isPlain ? new StoreDamaged('a row is not what was written') : error
}

/** What is damaged, as far as other nodes can refill it. Null: the error says something else. */
export function damagedPart(error: unknown): 'log' | 'store' | null {
  if (error instanceof LogDamaged) return curable.has(error.damage) ? 'log' : null
  if (error instanceof StoreDamaged) return 'store'
  // Errors of an opening, and StoreBroken, name what is behind them.
  return isUnreadable((error as Error).cause ?? error) ? 'store' : null
}

/** True if LevelDB found a file missing, cut short, or with other bytes than it has written. */
function isUnreadable(error: unknown): boolean {
  const { code } = (error ?? {}) as { code?: unknown }
  if (code === 'LEVEL_CORRUPTION') return true
  return code === 'LEVEL_IO_ERROR' && /No such file|Invalid argument/.test(String(error))
}

/** True if the machine did not let LevelDB open or read a file, which may well be whole. */
export function isRefused(error: unknown): boolean {
  const { code } = (error ?? {}) as { code?: unknown }
  return code === 'LEVEL_IO_ERROR' && !isUnreadable(error)
}

/** Where damaged files go that are found in a start at `now`. */
export function asideFolder(data: string, now: number): string {
  return join(data, `${asidePrefix}${new Date(now).toISOString().replaceAll(':', '-')}`)
}

/** The folders into which earlier starts have moved damaged files, the oldest first. */
export async function asideFolders(data: string): Promise<string[]> {
  const names = (await readdir(data)).filter((name) => name.startsWith(asidePrefix))
  return names.sort().map((name) => join(data, name))
}

/**
 * Moves the store into the folder `aside`, and with `log` the segments of the log, too. The high-water mark stays: with it
 * a log without segments knows that it has lost its end, and what may be forgotten. After a crash in between the next start finds
 * damage again, and does the same. Of earlier folders only the newest is kept, unless the node still waits to be refilled:
 * then each may hold the last copy. So with `maxAsides` of them this throws, and moves nothing.
 */
export async function setAside(data: string, part: 'log' | 'store', aside: string): Promise<void> {
  const old = (await asideFolders(data)).filter((it) => it !== aside)
  const isWaiting = markIn(logFolder(data))?.lost !== false
  if (isWaiting && old.length >= maxAsides && !existsSync(aside)) {
    throw new Error(
      `${data} is damaged again before it was refilled, and has ${old.length} folders damaged-TIME already. ` +
        'Check the disk; move those folders to another disk, and start again. Delete them only when all nodes are ready: they may hold the last copy',
    )
  }
  makeFolder(logFolder(aside))
  // In the second round of a start, the store is one that was made in the first, and holds nothing.
  if (existsSync(storeFolder(aside))) await rm(storeFolder(data), { recursive: true, force: true })
  else if (existsSync(storeFolder(data))) await rename(storeFolder(data), storeFolder(aside))
  if (part === 'log') {
    const segments = (await readdir(logFolder(data))).filter((name) => name.endsWith('.seg'))
    for (const name of segments.sort()) {
      await rename(join(logFolder(data), name), join(logFolder(aside), name))
    }
  }
  // The next opening syncs the folders that they have left. By then they must have arrived.
  for (const folder of [aside, logFolder(aside)]) await syncPathInBackground(folder)
  if (isWaiting) return
  for (const folder of old.slice(0, -1)) await rm(folder, { recursive: true })
}
