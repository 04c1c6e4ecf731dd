import { findFaultyServer } from './faulty-server.ts'
import { buildDiskShim, findFaketime } from './preload.ts'
import type { Need } from './world.ts'

/** A file that some faults need, or why there is none. */
export type FoundFile =
  | { readonly path: string }
  | { readonly path: undefined; readonly why: string }

export type FoundFiles = ReadonlyMap<Need, FoundFile>

/** What faults that are asked for need: a library for disks or clocks, a server with fault points. `folder`: for what is made. */
export function findFiles(uses: ReadonlySet<Need>, folder: string): FoundFiles {
  const ways: [Need, () => FoundFile][] = [
    ['disk', () => buildDiskShim(folder)],
    ['clock', findFaketime],
    ['fault-points', findFaultyServer],
  ]
  return new Map(
    ways.map(([need, find]) => [
      need,
      uses.has(need) ? find() : { path: undefined, why: 'not asked for' },
    ]),
  )
}
