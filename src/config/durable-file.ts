import {
  closeSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { open, readFile, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isNoSpace } from '../errors.ts'
import { syncPath, syncPathInBackground } from '../store/sync-path.ts'

/**
 * Writes a small file so that a crash leaves either the old or the new one: it is written under
 * another name, synced, and renamed.
 */
export function writeDurably(path: string, content: string | Uint8Array): void {
  const draft = `${path}.draft`
  const file = openSync(draft, 'w', 0o600)
  try {
    writeFileSync(file, content)
    fsyncSync(file)
  } catch (error) {
    removeDraft(draft)
    throw error
  } finally {
    closeSync(file)
  }
  renameSync(draft, path)
  syncPath(dirname(path))
}

/**
 * As writeDurably, but for a few bytes that replace as many: on a full disk they are written over
 * the old ones. Disks write so little as a whole.
 */
export function overwriteDurably(path: string, content: string): void {
  try {
    writeDurably(path, content)
  } catch (error) {
    if (!isNoSpace(error) || readIfThere(path)?.length !== content.length) throw error
    const file = openSync(path, 'r+')
    try {
      writeSync(file, content, 0)
      fsyncSync(file)
    } finally {
      closeSync(file)
    }
  }
}

/** As overwriteDurably, but the event loop goes on. The file must exist, and nothing else may write it meanwhile. */
export async function overwriteInBackground(path: string, content: string): Promise<void> {
  const draft = `${path}.draft`
  try {
    await syncFile(draft, 'w', content)
    await rename(draft, path)
    await syncPathInBackground(dirname(path))
  } catch (error) {
    await rm(draft, { force: true }).catch(() => undefined) // as in removeDraft
    if (!isNoSpace(error) || (await readFile(path, 'utf8')).length !== content.length) throw error
    await syncFile(path, 'r+', content)
  }
}

/** It may hold a secret, or the last room on a disk. */
function removeDraft(draft: string): void {
  try {
    rmSync(draft, { force: true })
  } catch {
    // A disk that has failed is often read-only afterwards. The caller must get that first error (P11).
  }
}

async function syncFile(path: string, flags: string, content: string): Promise<void> {
  const file = await open(path, flags, 0o600)
  try {
    await file.writeFile(content)
    await file.sync()
  } finally {
    await file.close()
  }
}

/** Undefined if there is no such file. */
export function readIfThere(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
