import { join } from 'node:path'

/** Where LevelDB has its files, in the data folder of a node. */
export function storeFolder(data: string): string {
  return join(data, 'data')
}

/** Where the segments of the log are, in the data folder of a node. */
export function logFolder(data: string): string {
  return join(data, 'log')
}
