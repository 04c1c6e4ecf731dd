import { keyAfter } from './keys.ts'
import { LevelRows } from './level-rows.ts'
import type { PlainLevel } from './plain-level.ts'

/**
 * Versions up to 0.3.38 kept snapshots of LevelDB open, and its merges then split the writes of some keys over two tables. Until
 * these meet again, `get` may find the older write, and a removal may be forgotten (docs/decisions/0030-no-snapshots-of-leveldb.md).
 * So this writes the newest one once more, above both. Call it before anything else is written.
 */
export async function rewriteSplitKeys(db: PlainLevel, keys: ReadonlySet<string>): Promise<void> {
  if (keys.size === 0) return
  await writeAgain(db, keys)
  await db.flush()
}

/**
 * Repeats the newest write of each key, which has one character for each byte. An iterator finds that write even if the key is
 * split. Nothing else may be written meanwhile.
 */
export async function writeAgain(db: PlainLevel, keys: Iterable<string>): Promise<void> {
  for (const text of keys) {
    const key = Buffer.from(text, 'latin1')
    const [rows] = LevelRows.open(db, [{ gte: key, lt: keyAfter(key) }])
    try {
      const [row] = await rows.next(1)
      await rows.confirm()
      await db.batchAsIs([{ key, value: row?.[1] ?? null }])
    } finally {
      await rows.close()
    }
  }
}
