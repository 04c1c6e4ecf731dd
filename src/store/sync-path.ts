import { closeSync, fsyncSync, openSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { dirname } from 'node:path'

/** What a folder says that this user may not read, and a network share that syncs no folders. */
const cannotSync = new Set(['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP'])

/** Syncs a file, or the names in a folder. Until its folder is synced, a loss of power may undo that a name was made, changed or removed. */
export function syncPath(path: string): void {
  const opened = openSync(path, 'r')
  try {
    fsyncSync(opened)
  } finally {
    closeSync(opened)
  }
}

/** As syncPath, but the event loop goes on. */
export async function syncPathInBackground(path: string): Promise<void> {
  const opened = await open(path, 'r')
  try {
    await opened.sync()
  } finally {
    await opened.close()
  }
}

/** Syncs the name of `path` in a folder that people have chosen. If that one allows no sync, its file system decides when the name is on disk. */
export function syncName(path: string): void {
  try {
    syncPath(dirname(path))
  } catch (error) {
    passIfCannotSync(error)
  }
}

/** As syncName, but the event loop goes on. */
export function syncNameInBackground(path: string): Promise<void> {
  return syncPathInBackground(dirname(path)).catch(passIfCannotSync)
}

function passIfCannotSync(error: unknown): void {
  if (!cannotSync.has((error as NodeJS.ErrnoException).code ?? '')) throw error
}
