import { readIntact } from '../files/intact.ts'
import type { StoredFile } from './manifest.ts'
import type { Repository } from './repository.ts'

/** Each loop over them begins with the first, so a file can be sent again. It throws BackupUnusable if a chunk is damaged or missing. */
export function partsIn(file: StoredFile, from: Repository): AsyncIterable<Buffer> {
  return {
    async *[Symbol.asyncIterator]() {
      for (const chunk of file.chunks) yield await from.get(chunk)
    },
  }
}

/** Reads all of it. False: it is not what was uploaded, so no cluster takes it. Versions up to 0.3.7 stored whatever a bucket gave them. */
export function hasItsHash(file: StoredFile, from: Repository): Promise<boolean> {
  return readIntact(partsIn(file, from), file)
}
