import { expect, test } from 'vitest'
import { jsonRow } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { listEntities } from '../../src/partition/listing.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { liveHeap } from '../session/heap.ts'

test('P10: a list for administrators holds only the beginning of long names', async () => {
  const key = rowKey(entityKey(userIdFromBigInt(1n)), tables.self, new Uint8Array(0))
  const row = jsonRow({ state: 'ok', public: { fn: 'x'.repeat(128_000) } })
  const rows = { between: async () => [[key, row]] }
  const before = liveHeap()
  const { found } = await listEntities(rows as never, 'users', '', 200)
  expect(liveHeap() - before).toBeLessThan(8_000_000) // the whole names have 25 MB
  expect(found).toHaveLength(200)
  expect(found[0]).toMatchObject({ name: 'x'.repeat(256) })
})
