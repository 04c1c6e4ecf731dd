import { keyAfter } from './keys.ts'
import { LevelRows } from './level-rows.ts'
import type { PlainLevel } from './plain-level.ts'
import type { KeyRange } from './store.ts'

/** Rows of a range that are removed at once. All other writes wait meanwhile. */
const maxClearedRows = 1_024

/** Removes the first rows of a range. Resolves with its rest, if there may be one. */
export async function clearPiece(
  db: PlainLevel,
  { gte, lt }: KeyRange,
): Promise<KeyRange | undefined> {
  const [rows] = LevelRows.open(db, [{ gte, lt, values: false, highWaterMarkBytes: 2 ** 30 }]) // in one read
  let keys: Uint8Array[]
  try {
    keys = (await rows.next(maxClearedRows)).map(([key]) => key)
    await rows.confirm()
  } finally {
    await rows.close()
  }
  if (keys.length > 0) await db.batchAsIs(keys.map((key) => ({ key, value: null })))
  const last = keys[maxClearedRows - 1]
  return last === undefined ? undefined : { gte: keyAfter(last), lt }
}
