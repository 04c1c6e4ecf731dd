import { decodeManifest } from '../chat/file-manifest.ts'
import type { Manifest } from '../chat/file-manifest.ts'
import { ifReadable } from '../chat/row-bytes.ts'
import { fileIdFromBytes } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { groupPrefix } from '../ids/group-id.ts'
import type { Store } from '../store/store.ts'
import { fileRange } from './rows.ts'

/** Rows in one read. */
const pageRows = 1_000

/**
 * The manifests of a partition's files as this replica has applied them, in the order of their ids.
 * One that cannot be parsed is left out. Its file stays: nothing is removed unless the owner says that it is gone.
 * What is taken down is no file any more, and comes only `withTakenDown`.
 */
export async function* fileManifests(
  partition: GroupId,
  store: Store,
  withTakenDown = false,
): AsyncGenerator<readonly [FileId, Manifest]> {
  const prefix = groupPrefix(partition)
  const lt = Buffer.concat([prefix, fileRange.lt])
  let gte = Buffer.concat([prefix, fileRange.gte])
  for (;;) {
    const rows = await store.range({ gte, lt, limit: pageRows })
    for (const [key, value] of rows) {
      const manifest = ifReadable(() => decodeManifest(value))
      if (manifest === undefined || (manifest.isTakenDown === true && !withTakenDown)) continue
      yield [fileIdFromBytes(key, prefix.length + 2), manifest]
    }
    const last = rows.at(-1)
    if (last === undefined || rows.length < pageRows) return
    gte = Buffer.concat([last[0], Buffer.of(0)])
  }
}
