import { refuseNewer } from '../errors.ts'
import type { PlainLevel } from './plain-level.ts'

/**
 * How rows lie in LevelDB; 2: messages may share a block. Other nodes never see that, so each node has a format of its own.
 */
export const storeFormat = 2

/**
 * This row is behind the rows of all groups (keys.ts). Its place and its single byte never change.
 */
export const formatKey = Uint8Array.of(0xff, 0xff, 0)

/**
 * Returns the format of the store. A new one gets the newest. An older one keeps its format, so that the version before can
 * still open it, unless it `isUpgraded`. Throws NewerFormat, before anything is written.
 */
export async function takeStoreFormat(db: PlainLevel, isUpgraded: boolean): Promise<number> {
  const found = (await db.get(formatKey))?.[0]
  refuseNewer('this store', found, storeFormat)
  if (found !== undefined && (found === storeFormat || !isUpgraded)) return found
  await db.put(formatKey, Uint8Array.of(storeFormat), { sync: true })
  return storeFormat
}
