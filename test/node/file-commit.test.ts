import { createHash } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ClusterStore } from '../../src/files/cluster-store.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { loneNode } from './lone-node.ts'

test('a restored file counts only if the voters have it, whatever the table says', async () => {
  const { backups, people } = await loneNode()
  const file = fileIdFromBytes(new Uint8Array(16))
  const facts = { size: 1, type: '', hash: createHash('sha256').update('x').digest('hex'), at: 1 }
  expect(await people.restorations.file(file, facts, '')).toMatchObject({ error: 'no-owner' })
  await backups.files.write(file, 0, Buffer.from('x'))
  expect(await backups.files.finish(file, facts)).toBe(true)
  const table = vi.spyOn(ClusterStore.prototype, 'keepersOf').mockReturnValue([2])
  onTestFinished(() => table.mockRestore())
  expect(await people.restorations.file(file, facts, '')).toEqual({ ok: true, value: 'ok' })
}, 30_000)
