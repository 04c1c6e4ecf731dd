import { expect, onTestFinished, test } from 'vitest'
import type { AdminRefusal } from '../../src/admin/admin-refusals.ts'
import type { FileFacts } from '../../src/chat/ask.ts'
import { AdminRefused } from '../../src/cli/cluster/admin-client.ts'
import type { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { ClusterCut } from '../../src/cli/cluster/backup-client.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'

/** The node has taken the cut, and refuses all that follows. */
function cutThatMeets(refusal: AdminRefusal): Promise<ClusterCut> {
  const part = async (method: string) => {
    if (method === 'POST') return { body: { id: 'c', at: 0, heldMs: 0, partitions: 1 } }
    throw new AdminRefused(refusal, refusal)
  }
  return ClusterCut.take({ part } as unknown as AdminClient)
}

test('a new secret ends a backup, which would otherwise be saved without the files that are left', async () => {
  const cut = await cutThatMeets('not-allowed')
  onTestFinished(() => cut.end().catch(() => undefined))
  const parts = cut.file(fileIdFromBytes(new Uint8Array(16)), { size: 1 } as FileFacts)
  await expect(parts.next()).rejects.toThrow('not-allowed')
})

test('a backup that has read everything does not fail by a new secret', async () => {
  const cut = await cutThatMeets('not-allowed')
  await expect(cut.end()).resolves.toBeUndefined()
})
