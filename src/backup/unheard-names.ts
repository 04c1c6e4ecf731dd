import type { FileId } from '../ids/file-id.ts'
import { isEntityRow } from '../partition/rows.ts'
import type { BackupManifest } from './manifest.ts'
import { NewPlaces } from './new-places.ts'
import type { Repository } from './repository.ts'
import { rowsIn } from './row-facts.ts'

/** By how much the names of each file will change when the outboxes of a backup have been sent. */
export type UnheardNames = ReadonlyMap<string, number>

/** A manifest lacks what was under way at the cut, and all that erasures have released since. */
export async function unheardNames(
  files: readonly FileId[],
  partitions: BackupManifest['partitions'],
  from: Repository,
): Promise<UnheardNames> {
  const unheard = new Map<string, number>(files.map((file) => [file, 0]))
  if (unheard.size === 0) return unheard
  const places = new NewPlaces(partitions.length, partitions.length, 0)
  for (const [i, chunks] of partitions.entries()) {
    for (const chunk of chunks) {
      const rows = rowsIn(await from.get(chunk))
      const mail = rows.filter(({ key }) => !isEntityRow(key))
      for (const row of mail) places.take(i + 1, row)
      if (mail.length < rows.length) break // outbox and inbox stand first
    }
  }
  for (const { to, fact } of places.underWay()) {
    const before = unheard.get(to)
    if (fact.kind === 'file-named' && before !== undefined) unheard.set(to, before + fact.by)
  }
  return unheard
}
