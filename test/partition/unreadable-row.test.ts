import { expect, test } from 'vitest'
import { unknownSeq } from '../../src/chat/admin-views.ts'
import type { FoundGroup } from '../../src/chat/admin-views.ts'
import { jsonRow } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { selfKeys } from '../../src/chat/topic-rows.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { fileManifests } from '../../src/partition/file-rows.ts'
import { listEntities } from '../../src/partition/listing.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { StoreBroken } from '../../src/store/store.ts'
import type { KeyRange } from '../../src/store/store.ts'
import { publish, topic, uid, withGroup } from './world.ts'

const other = grpTopic(7, 8)
const metric = 'partition_entities_unreadable_total'

/** A new owner of two groups. One row of the first is cut short. */
async function withBadRow(own: Uint8Array) {
  const it = await withGroup()
  it.ask('a', publish(1))
  it.ask('b', { kind: 'sub', create: 'grp' }, other)
  await it.run()
  await it.commit()
  const key = Buffer.concat([it.partition.rows.prefix, rowKey(entityKey(topic), tables.self, own)])
  await it.store.write([{ key, value: Uint8Array.of(1) }])
  await it.lead(2)
  it.sent.length = it.told.length = 0
  return { ...it, key }
}

test.each(['head', 'description'] as const)(
  'P10: a %s that cannot be parsed costs its topic alone',
  async (row) => {
    const it = await withBadRow(selfKeys[row])
    it.ask('good', publish(1), other)
    it.ask('bad', publish(2))
    await it.run()
    it.ask('again', publish(2))
    await it.commit()
    expect(it.sent).toEqual(['bad internal', 'again internal', 'good 202'])
    expect(it.told).not.toContain('lost')
    const cure = expect.stringContaining('digest')
    expect(it.errors).toEqual([expect.objectContaining({ entity: topic, cure })])
    expect(it.counted.get(metric)).toBe(1)
  },
)

test('messages from another partition to such a topic are dropped at once, and few are logged', async () => {
  const it = await withBadRow(selfKeys.description)
  const fact = { kind: 'tag', target: uid, gone: false } as never
  const targets = [...Array.from({ length: 120 }, () => topic), 'tag:a']
  const messages = targets.map((to, at) => ({ counter: at + 1, item: { to, fact } }))
  const answers: (number | null)[] = []
  const taken: string[] = []
  it.partition.receiveOutbox(
    2,
    messages,
    (upTo) => answers.push(upTo),
    (entity) => taken.push(entity),
  )
  await it.run()
  await it.commit()
  await it.commit() // the last one has waited behind the crowd
  expect(answers).toEqual([121])
  expect(taken).toEqual(targets)
  expect(it.told).not.toContain('lost')
  expect(it.errors.slice(1)).toMatchObject([1, 10, 100].map((lost) => ({ entity: topic, lost })))
  expect(await it.store.get(it.key)).toEqual(Uint8Array.of(1))
})

test('the round of the sweeper goes past such a topic', async () => {
  const it = await withBadRow(selfKeys.head)
  for (let i = 0; i < 3; i++) {
    it.time.advance(500)
    await it.run()
  }
  expect(it.errors).toEqual([expect.objectContaining({ entity: topic })])
})

test('P11: if the disk has changed the row, nothing is refused: the next owner serves', async () => {
  const it = await withBadRow(selfKeys.description)
  const covered: boolean[] = []
  const verify = ({ gte, lt }: KeyRange): Promise<void> => {
    covered.push(it.key.compare(gte) >= 0 && it.key.compare(lt) < 0)
    return Promise.reject(new StoreBroken('damaged'))
  }
  Object.assign(it.store, { verify })
  it.ask('a', publish(2))
  await it.run()
  expect([covered, it.sent, it.counted.get(metric)]).toEqual([[true], [], undefined])
})

test.for([
  ['head', false],
  ['description', undefined],
] as const)('a list names a group with such a %s, and goes on', async ([row, open]) => {
  const it = await withBadRow(selfKeys[row])
  const { found } = await listEntities(it.partition.rows, 'groups', '', 10)
  const groups = (found as FoundGroup[]).map((one) => [one.topic, one.seq, one.open])
  expect(groups).toEqual([
    [topic, unknownSeq, open],
    [other, 0, false],
  ])
})

test('the round of files goes past such a manifest', async () => {
  const { partition, store } = await withGroup()
  const files = [1, 2].map((n) => fileIdFromBytes(Buffer.alloc(16, n)))
  const values = [Uint8Array.of(1), jsonRow({ uid, named: 0, shown: 0, since: 0 })]
  for (const [i, file] of files.entries()) {
    const key = rowKey(entityKey(file), tables.self, new Uint8Array(0))
    await store.write([{ key: Buffer.concat([partition.rows.prefix, key]), value: values[i]! }])
  }
  const found: string[] = []
  for await (const [file] of fileManifests(partition.id, store)) found.push(file)
  expect(found).toEqual([files[1]])
})
