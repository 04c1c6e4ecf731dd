import { join } from 'node:path'
import { readStoredList, storeJsonIfSpace } from '../config/stored-json.ts'
import type { BootId } from '../peer/identity.ts'
import type { Logger } from '../ports.ts'

/** How many frames the log had when a start of the node began. */
export type LogStart = readonly [bootId: BootId, frames: number]

/** In the data folder, beside the log. */
const startsFile = 'starts.json'
/** Starts that are remembered. Above: the oldest is forgotten. */
const maxStarts = 256

/**
 * Adds this start to those that the data folder remembers, and returns them, the oldest first. A start that is missing
 * there, as after damage or on a full disk, can only hide a loss, and never feigns one.
 */
export function rememberStart(data: string, start: LogStart, logger: Logger): readonly LogStart[] {
  const path = join(data, startsFile)
  const starts = [...(readStoredList(path, isStart) ?? []), start].slice(-maxStarts)
  if (!storeJsonIfSpace(path, starts)) {
    logger.warn({ file: startsFile }, 'no space or descriptor for it: this start is not remembered')
  }
  return starts
}

function isStart(it: unknown): it is LogStart {
  return Array.isArray(it) && it.length === 2 && it.every(Number.isSafeInteger)
}
