import { expect, test, vi } from 'vitest'
import { tables } from '../../src/chat/tables.ts'
import { emptyDescription, encodeDescription, selfKeys } from '../../src/chat/topic-rows.ts'
import type { EndTask } from '../../src/limits.ts'
import { maxLoads } from '../../src/partition/entity-memory.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { publish, topic, uid, withGroup, world } from './world.ts'

test('nothing is answered before its entry commits, and then in the order of evaluation', async () => {
  const it = await withGroup()
  it.ask('a', publish(1))
  it.ask('b', publish(2))
  await it.run()
  it.ask('c', publish(3))
  await it.run()
  expect(it.sent).toEqual([])
  expect(it.log).toHaveLength(3) // one entry a turn
  await it.commit(2)
  expect(it.sent).toEqual(['a 202', 'b 202'])
  await it.commit()
  expect(it.sent).toEqual(['a 202', 'b 202', 'c 202'])
})

test('it is measured how long each change waits for its commit', async () => {
  const it = await withGroup()
  it.observed.clear()
  it.ask('a', publish(1))
  await it.run()
  it.time.advance(30)
  it.ask('b', publish(2))
  await it.run()
  it.time.advance(20)
  await it.commit()
  expect(it.observed.get('partition_commit_seconds')).toEqual([0.05, 0.02])
})

test('a read waits for what was evaluated before it, and for the proof of leadership', async () => {
  const it = await withGroup()
  it.ask('write', publish(1))
  await it.run()
  it.ask('read', { kind: 'get', query: { what: ['desc'] } })
  await it.run()
  it.reads.shift()!(1)
  expect(it.sent).toEqual([])
  await it.commit()
  expect(it.sent).toEqual(['write 202', 'read meta'])
  it.ask('read', { kind: 'get', query: { what: ['desc'] } })
  await it.run()
  expect(it.sent).toHaveLength(2)
  it.reads.shift()!(null)
  expect(it.sent.at(-1)).toBe('read term-changed')
})

test('a lost term: everything under way is refused, nothing of it shows in the next one', async () => {
  const it = await withGroup()
  it.ask('a', publish(1))
  await it.run()
  it.ask('b', publish(2))
  it.partition.follow(2, 9)
  expect(it.sent).toEqual(['a term-changed', 'b not-owner'])
  it.log.length = 1 // neither was committed: another leader's entries take their place
  it.sent.length = 0
  await it.lead(3)
  it.ask('again', publish(1))
  await it.run()
  await it.commit()
  expect(it.sent).toEqual(['again 202'])
  const page = await new PartitionRows(1, it.store, 0, () => {}).read(entityKey(topic), 0x80, 0x81)
  expect(page).toHaveLength(1)
})

test('a proposal refused after evaluation: certainly not done, and the memory is thrown away', async () => {
  const it = await withGroup()
  it.state.refuse = 'transferring'
  it.ask('a', publish(1))
  await it.run()
  expect(it.sent).toEqual(['a not-owner'])
  expect(it.told.at(-1)).toBe('lost')
  it.time.advance(100)
  await it.run()
  expect(it.told.slice(-2)).toEqual(['lost', 'owned 1'])
  it.state.refuse = ''
  it.ask('a', publish(1))
  await it.run()
  await it.commit()
  expect(it.sent.at(-1)).toBe('a 202')
})

test('an owner whose handover succeeds does not begin anew', async () => {
  const it = await withGroup()
  it.state.refuse = 'transferring'
  it.told.length = 0
  it.ask('a', publish(1))
  await it.run()
  it.partition.follow(2, 9)
  it.time.advance(1_000)
  await it.run()
  expect(it.told).toEqual(['lost'])
})

test('the same number again gets its first answer and stores nothing, also from a new owner', async () => {
  const it = await withGroup()
  it.ask('first', publish(1))
  await it.run()
  await it.commit()
  it.partition.follow(2, 9)
  await it.lead(3)
  const before = it.log.length
  it.ask('again', publish(1))
  await it.run()
  it.reads.shift()!(before)
  expect(it.sent).toEqual(['first 202', 'again 202'])
  expect(it.log).toHaveLength(before)
})

test('PARTITION-4: another entry at the index of a proposal of this term stops the node', async () => {
  const it = await withGroup()
  it.ask('a', publish(1))
  await it.run()
  const foreign = { ...it.log[1]!, term: 7 }
  expect(() => it.partition.committed([foreign])).toThrow(/PARTITION-4/)
})

test('an entry of a newer format stops the node, and nothing of it or after it is applied', async () => {
  const it = await withGroup()
  it.ask('a', publish(1))
  await it.run()
  const entry = it.log[1]!
  const data = Uint8Array.from(entry.data)
  data[0] = 2
  const before = await it.store.range({ gte: Uint8Array.of(0), lt: Uint8Array.of(255) })
  const applied = it.partition.applied()
  expect(() =>
    it.partition.committed([
      { ...entry, data },
      { ...entry, index: 3 },
    ]),
  ).toThrow(
    'an entry of the log was written by a newer Flotilla (format 2, this one reads up to 1)',
  )
  await it.run()
  expect(it.partition.applied()).toBe(applied)
  expect(await it.store.range({ gte: Uint8Array.of(0), lt: Uint8Array.of(255) })).toEqual(before)
  expect(it.sent).toEqual([])
})

test('not the owner: refused at once', () => {
  const it = world()
  it.ask('a', publish(1))
  expect(it.sent).toEqual(['a not-owner'])
})

test('a new owner knows what was sent in the last minute, however much was written since', async () => {
  const it = await withGroup()
  const send = async (requestHash: number, hash: number, producer = 's1') => {
    const key = { producer, n: producer === 's1' ? hash : 1, hash, requestHash }
    it.ask(`${hash}`, { kind: 'pub', ...key, head: null, content: `"${hash}"`, noecho: false })
    await it.run()
    await it.commit()
  }
  const stored = async () =>
    (await new PartitionRows(1, it.store, 0, () => {}).read(entityKey(topic), 0x80, 0x81)).length
  await send(7, 1) // older than a minute when it comes again
  it.time.advance(50_000)
  for (let n = 2; n <= 300; n++) await send(7, n)
  it.time.advance(15_000)
  it.partition.follow(2, 9)
  await it.lead(3)
  await send(7, 2, 's2')
  expect(await stored()).toBe(300)
  await send(7, 1, 's3')
  expect(await stored()).toBe(301)
})

test('a message of another partition whose rows break an invariant is refused once, and then taken without effect', async () => {
  const it = await withGroup()
  const description = rowKey(entityKey(topic), tables.self, selfKeys.description)
  const key = Buffer.concat([it.partition.rows.prefix, description])
  await it.store.write([{ key, value: encodeDescription(emptyDescription()) }]) // no owner: CHAT-3
  await it.lead(2)
  it.ask('open', { kind: 'leave', unsub: false })
  await it.run()
  const item = { to: topic, fact: { kind: 'user-state', uid, state: 'susp' } } as const
  const answers: (number | null)[] = []
  for (let attempt = 0; attempt < 2; attempt++) {
    const done = (upTo: number | null): void => void answers.push(upTo)
    it.partition.receiveOutbox(2, [{ counter: 1, item }], done, () => {})
    await it.run()
    await it.commit()
  }
  expect(answers).toEqual([null, 1])
})

test('a new owner and its upkeep read only when the node has room for that', async () => {
  const it = world()
  const reads = [vi.spyOn(it.store, 'range'), vi.spyOn(it.store, 'getMany')]
  const readsWhileFull = async (act: () => unknown): Promise<number> => {
    const ends: EndTask[] = []
    for (let n = 0; n < maxLoads; n++) it.memory.loads.add('others', (end) => void ends.push(end))
    for (const read of reads) read.mockClear()
    await act()
    await it.run()
    const count = reads.reduce((sum, read) => sum + read.mock.calls.length, 0)
    expect(ends).toHaveLength(maxLoads) // no place was lost
    for (const end of ends) end()
    await it.run()
    expect(reads[0]).toHaveBeenCalled()
    return count
  }
  expect(await readsWhileFull(() => it.lead(1).then(() => it.lead(2)))).toBe(0)
  expect(it.told).toEqual(['owned 2'])
  expect(await readsWhileFull(() => it.time.advance(500))).toBe(0)
})
