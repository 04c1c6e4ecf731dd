import { keyAfter } from './keys.ts'
import { LevelRows } from './level-rows.ts'
import { viewsOnly, type PlainLevel } from './plain-level.ts'

/**
 * Versions up to 0.3.38 kept snapshots of LevelDB open, and its merges then split the writes of some keys over two tables. Until
 * these meet again, `get` may find the older write, and a removal may be forgotten (docs/decisions/0030-no-snapshots-of-leveldb.md).
 * An iterator finds the newest one. So this writes that once more, above both. Call it before anything else is written.
 */
export async function rewriteSplitKeys(db: PlainLevel, keys: Iterable<string>): Promise<void> {
  let isChanged = false
  for (const text of keys) {
    const key = Buffer.from(text, 'latin1')
    const [rows] = LevelRows.open(db, [{ gte: key, lt: keyAfter(key) }])
    try {
      const [row] = await rows.next(1)
      await rows.confirm()
      await (row === undefined ? db.del(key, viewsOnly) : db.put(key, row[1], viewsOnly))
      isChanged = true
    } finally {
      await rows.close()
    }
  }
  if (isChanged) await db.flush()
}
