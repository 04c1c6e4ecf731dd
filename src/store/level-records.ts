import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { StoreDamaged } from './damage.ts'
import { recordsOf, walName } from './level-manifest.ts'
import type { LevelManifest } from './level-manifest.ts'

/*
 * LevelDB takes the end of its manifest and of its write-ahead logs for what a crash has left. If somebody cut them, it opens an older
 * state, or one with a hole, and says nothing. What only a kill has interrupted has no such end, so that can be told here.
 */

/**
 * True if the store in `dir` has lost writes that LevelDB does not miss, and that were not synced. Throws StoreDamaged if it has lost
 * others. Call it before an opening, and only if the machine has not lost power since the last run.
 */
export async function hasLostWrites(dir: string, manifest: LevelManifest | null): Promise<boolean> {
  if (manifest === null) return false
  const { name, oldestWal, wals } = manifest
  // A log is removed only when the manifest names a later one.
  if (wals[0] !== oldestWal) {
    throw new StoreDamaged(`${name} was cut, or ${oldestWal}.log is missing`)
  }
  let next: number | null = null
  for (const number of wals) {
    const wal = await readFile(join(dir, walName(number)))
    for (const [batch] of recordsOf(wal)) {
      const first = Number(batch.readBigUInt64LE(0))
      if (next !== null && first !== next) return true
      next = first + batch.readUInt32LE(8)
    }
  }
  return false
}
