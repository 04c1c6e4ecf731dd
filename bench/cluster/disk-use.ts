import { lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

const blockBytes = 512
const mib = 1024 * 1024

/** How much disk a folder takes, MiB. Files that disappear meanwhile do not count. */
export function diskUseMib(folder: string): number {
  return bytesIn(folder) / mib
}

function bytesIn(path: string): number {
  try {
    const found = lstatSync(path)
    // A table of a running node has two names (kept-tables.ts).
    if (!found.isDirectory()) return (found.blocks * blockBytes) / Math.max(1, found.nlink)
    return readdirSync(path).reduce((sum, name) => sum + bytesIn(join(path, name)), 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0
    throw error
  }
}
