import { open, readFile, rename } from 'node:fs/promises'
import { join } from 'node:path'
import type { LevelManifest } from './level-manifest.ts'
import { syncPathInBackground } from './sync-path.ts'

/**
 * A note beside LevelDB's files says how the last run ended, and since which start of the machine.
 * LevelDB skips what it cannot read in its write-ahead log and goes on. So after a loss of power
 * any unsynced write may be missing while later ones are there. After a mere kill the kernel still
 * has all of them. `opening`: LevelDB may have read and dropped its log, and nobody has checked yet
 * what was missing.
 */
export type LifeState = 'opening' | 'open' | 'closed'

const file = 'LIFE'

export interface Life {
  /** The text of the note. Null: the folder is new. */
  readonly note: string | null
  /** True if unsynced writes may be lost. */
  readonly isDoubtful: boolean
}

export async function readLife(dir: string): Promise<Life> {
  const note = await textOf(join(dir, file))
  if (note === null) return { note, isDoubtful: false }
  const [state, boot] = note.trim().split(' ')
  if (state === 'closed') return { note, isDoubtful: false }
  const now = await machineBoot()
  return { note, isDoubtful: state === 'opening' || now === null || boot !== now }
}

/** Rows that LevelDB has left out when it was opened. */
export interface LeftOut {
  /** True: it has passed over a whole write-ahead log, as for lack of descriptors. False: only over damaged records. */
  readonly isWholeWal: boolean
  readonly why: string
}

/**
 * Call it after an opening, with the manifest from before. Null: LevelDB has left out nothing. It tells that only in its own log file,
 * which begins anew with each opening, and goes on if it cannot write there. So silence about a write-ahead log counts as its loss.
 */
export async function leftOutRows(
  dir: string,
  before: LevelManifest | null,
): Promise<LeftOut | null> {
  const text = (await textOf(join(dir, 'LOG'))) ?? ''
  const ignored = / Ignoring error (.*)/.exec(text)?.[1]
  if (ignored !== undefined) return { isWholeWal: true, why: ignored }
  const unread = before?.wals.find((it) => !text.includes(` Recovering log #${it}\n`))
  if (unread !== undefined) {
    return { isWholeWal: true, why: `its LOG does not say that it has read number ${unread}` }
  }
  const damage = /: dropping \d+ bytes; (.*)/.exec(text)?.[1]
  return damage === undefined ? null : { isWholeWal: false, why: damage }
}

/** The note is on disk when this resolves. */
export async function writeLife(dir: string, state: LifeState): Promise<void> {
  await writeNote(dir, `${state} ${(await machineBoot()) ?? 'unknown'}\n`)
}

/** Puts the old note back, because nothing was written since. It is on disk when this resolves. */
export async function restoreLife(dir: string, { note }: Life): Promise<void> {
  if (note !== null) await writeNote(dir, note)
}

async function writeNote(dir: string, note: string): Promise<void> {
  const path = join(dir, file)
  const next = await open(`${path}.new`, 'w')
  try {
    await next.writeFile(note)
    await next.sync()
  } finally {
    await next.close()
  }
  await rename(`${path}.new`, path)
  await syncPathInBackground(dir)
}

/** Differs after every start of the machine. Null if the system does not say. */
async function machineBoot(): Promise<string | null> {
  return (await textOf('/proc/sys/kernel/random/boot_id'))?.trim() ?? null
}

/** Null if there is no such file. */
async function textOf(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw error
  }
}
