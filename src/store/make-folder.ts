import { existsSync, mkdirSync, opendirSync, statSync } from 'node:fs'
import type { Dir } from 'node:fs'
import { opendir } from 'node:fs/promises'
import { dirname } from 'node:path'
import { syncName, syncNameInBackground } from './sync-path.ts'

/**
 * Makes a folder that only its owner may read, and those above it that are missing, so that no loss of power takes them. Throws at once if
 * that is not possible. `mkdirSync` with `recursive` never returns for a path below a folder that takes no others, such as /proc.
 *
 * A folder that is there but empty is synced in its parent, too: whoever made it may still wait for that, or was killed. One that holds
 * something has been synced, because nobody fills it before this returns.
 */
export function makeFolder(path: string): void {
  for (const folder of madeFolders(path)) if (!isFilled(folder)) syncName(folder)
}

/** As makeFolder, but the event loop waits for no sync, and for nothing at all if the folder holds something. */
export async function makeFolderInBackground(path: string): Promise<void> {
  if (await isFilledInBackground(path)) return
  for (const folder of madeFolders(path)) {
    if (!isFilled(folder)) await syncNameInBackground(folder)
  }
}

/** Yields the last folder on the way to `path` that is there, then makes and yields one after the other. */
function* madeFolders(path: string): Generator<string> {
  const found = statSync(path, { throwIfNoEntry: false })
  if (found === undefined) {
    yield* madeFolders(dirname(path))
    makeOne(path)
  } else if (!found.isDirectory()) throw new Error(`${path} is a file, and no folder`)
  yield path
}

function makeOne(path: string): void {
  try {
    mkdirSync(path, { mode: 0o700 })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') throw new Error(`nobody can make a folder in ${dirname(path)}`)
    if (code !== 'EEXIST') throw error
    // Somebody else was first, or it is a link.
    if (!existsSync(path)) {
      throw new Error(`${path} is a link to something that is not there. Is it mounted?`)
    }
  }
}

/** It reads one name, for there may be millions. False also if the folder cannot be opened: a sync too many does no harm. */
function isFilled(path: string): boolean {
  let folder: Dir
  try {
    folder = opendirSync(path, { bufferSize: 1 })
  } catch {
    return false
  }
  try {
    return folder.readSync() !== null
  } finally {
    folder.closeSync()
  }
}

async function isFilledInBackground(path: string): Promise<boolean> {
  const folder = await opendir(path, { bufferSize: 1 }).catch(() => null)
  if (folder === null) return false
  try {
    return (await folder.read()) !== null
  } finally {
    await folder.close()
  }
}
