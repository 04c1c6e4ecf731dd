import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { numberKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { noMetrics } from '../../src/ports.ts'
import { groupRange } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'

const group = groupRange(1)
const topic = entityKey(grpTopic(1, 1))

test('a view that is closed while somebody reads it is no damage of the store', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-view-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const fatal: Error[] = []
  const store = await LevelStore.open(dir, { onFatal: (it) => fatal.push(it), metrics: noMetrics })
  const messages = Array.from({ length: 100 }, (_, n) => ({
    key: Buffer.concat([group.gte, rowKey(topic, tables.messages, numberKey(n + 1))]),
    value: Buffer.alloc(1_000),
  }))
  await store.write(messages)
  const view = store.snapshot()
  const reading = view.iterate(group, 20_000, () => Promise.resolve(true))
  const [read] = await Promise.allSettled([reading, view.close()])
  expect(fatal).toEqual([])
  expect(read.status).toBe('rejected')
  expect(await store.range(group)).toHaveLength(100)
  await store.close()
  expect(await readdir(dir)).not.toContain('DAMAGED')
})
