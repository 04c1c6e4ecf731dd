import { crc32 } from 'node:zlib'
import { effectBytes } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'

const minChunkBytes = 256 * 1024
const maxChunkBytes = 4 * 1024 * 1024
/** One row in so many ends a chunk, if that is large enough. */
const cutEvery = 1_024

export type Pages = AsyncIterable<readonly Effect[]> | Iterable<readonly Effect[]>

/**
 * Cuts the rows of a partition, which come in the order of their keys, into chunks. The keys decide where: so rows
 * that were added or changed since the last backup change the chunk that they are in, and hardly any other.
 */
export async function* chunksOf(pages: Pages): AsyncGenerator<Effect[]> {
  let rows: Effect[] = []
  let bytes = 0
  for await (const page of pages) {
    for (const row of page) {
      rows.push(row)
      bytes += effectBytes(row)
      const isEnd = bytes >= minChunkBytes && crc32(row.key) % cutEvery === 0
      if (!isEnd && bytes < maxChunkBytes) continue
      yield rows
      rows = []
      bytes = 0
    }
  }
  if (rows.length > 0) yield rows
}
