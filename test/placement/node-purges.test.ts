import { beforeEach, expect, test, vi } from 'vitest'
import { BrokenInvariant } from '../../src/assert.ts'
import type { ChatLimits } from '../../src/chat/entity.ts'
import type { Fact } from '../../src/chat/fact.ts'
import { tables } from '../../src/chat/tables.ts'
import { emptyHead, encodeErasing, encodeHead, selfKeys } from '../../src/chat/topic-rows.ts'
import type { Group } from '../../src/group/group.ts'
import { stagingPrefix } from '../../src/group/staged-rows.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { encodeOutboxItem } from '../../src/partition/outbox.ts'
import { Partition } from '../../src/partition/partition.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { entityKey, outboxItemKey, rowKey } from '../../src/partition/rows.ts'
import { NodePurges } from '../../src/placement/node-purges.ts'
import { silentLogger } from '../../src/ports.ts'
import type { Log } from '../../src/store/log.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import { VirtualTime } from '../group/virtual-time.ts'

const topic = 'grpAbcDefGhiJk'
const uid = 'usrAbcDefGhiJk' as UserId
const own = (key: Uint8Array) => rowKey(entityKey(topic), tables.self, key)
const mail = (fact: Fact) => encodeOutboxItem({ to: uid, fact })

/** A node with one partition, whose rows the test writes. */
function node() {
  const [time, store] = [new VirtualTime(), new MemoryStore()]
  const rows = new PartitionRows(1, store, 0, () => {})
  const machine: unknown = Object.create(Partition.prototype, { rows: { value: rows } })
  const group = { id: 1, isOpen: true, machine, readIndex: (done: (at: number) => void) => done(1) }
  const state = {
    isFull: false,
    groups: [group],
    swept: [] as string[],
    purgedLogs: 0,
    fatal: [] as unknown[],
  }
  const log = { groups: () => [], purge: async () => void state.purgedLogs++ } as unknown as Log
  const purges = new NodePurges({
    data: import.meta.dirname,
    bootId: 7,
    partitions: 1,
    replicas: { groups: () => (state.groups as unknown as Group[]).values() },
    groups: { removing: () => undefined },
    log,
    store,
    hub: { order: async (name) => state.swept.push(name) > 0 },
    limits: { keepMessages: 0, keepMessagesS: 60 } as ChatLimits,
    space: state,
    nameOf: String,
    clock: time,
    timers: time,
    logger: silentLogger,
    fatal: (error) => void state.fatal.push(error),
  })
  const write = (key: Uint8Array, value: Uint8Array | null) =>
    store.write([{ key: Buffer.concat([groupPrefix(1), key]), value }])
  const later = async (ms = 1_000) => (await time.advance(ms), purges.report())
  /** Its last step reads a real folder. */
  const ended = () =>
    vi.waitUntil(async () => (await later(300)).step === null && purges.report(), 30_000)
  return { log, store, group, state, purges, write, later, ended }
}

let it: ReturnType<typeof node>
beforeEach(() => void (it = node()))

const head = (more: object) => encodeHead({ ...emptyHead(), state: 'live', seq: 9, ...more })
const never = 2_000_000_000_000

test.each([
  ['deleted', selfKeys.erasing, encodeErasing([[1, 5]])],
  ['trimmed', selfKeys.head, head({ kept: 5, touched: never })],
  ['expired', selfKeys.head, head({ touched: 1 })],
])('the rows of %s messages are swept first', async (_, key, value) => {
  await it.write(own(key), value)
  it.purges.start()
  expect(await it.later()).toMatchObject({ ended: 0, step: 'deletions' })
  expect([it.state.swept[0], it.state.purgedLogs]).toEqual([topic, 0])
  await it.write(own(key), null)
  expect(await it.ended()).toMatchObject({ ended: 1, step: null, error: null })
})

test('it waits for mail that was there, and for later mail only behind a deleted account', async () => {
  const other = mail({ kind: 'card-changed', uid })
  await it.write(outboxItemKey(1, 1), mail({ kind: 'user-state', uid, state: 'del' }))
  it.purges.start()
  for (const counter of [1, 2]) {
    expect((await it.later()).waitsFor).toBe('what partition 1 has to tell others')
    await it.write(outboxItemKey(1, counter + 1), other)
    await it.write(outboxItemKey(1, counter), null)
  }
  expect(await it.ended()).toMatchObject({ ended: 1, error: null })
})

test('a preparation says what does not arrive', async () => {
  await it.write(outboxItemKey(1, 1), mail({ kind: 'card-changed', uid }))
  const prepared = it.purges.prepare()
  await it.later(121_000)
  expect((await prepared).error).toContain('120 s for what partition 1 has to tell others')
})

test('who asks while one runs gets the next, together with all who do so', async () => {
  const asked = [1, 2, 3].map(() => it.purges.start().asked)
  expect(asked).toEqual([1, 2, 2])
  expect(await it.ended()).toMatchObject({ asked: 2, ended: 2 })
  expect(it.state.purgedLogs).toBe(2)
})

test.each([
  ['its disk is full', () => (it.state.isFull = true)],
  ['partitions have moved', () => (it.group.isOpen = false)],
  ['partitions have moved', () => it.state.groups.push({ ...it.group, id: 2 })],
])('it waits for the rows of a snapshot, and fails if %s meanwhile', async (says, happen) => {
  await it.store.write([
    { key: Buffer.concat([stagingPrefix(1), own(selfKeys.head)]), value: head({}) },
  ])
  it.purges.start()
  expect((await it.later()).waitsFor).toBe('a snapshot that is arriving')
  happen()
  expect(await it.ended()).toMatchObject({ ended: 1, error: expect.stringContaining(says) })
})

test('it says so while its writes wait for space', async () => {
  it.log.purge = () => new Promise(() => {})
  it.purges.start()
  expect(await it.later()).toMatchObject({ step: 'log', waitsFor: null })
  it.state.isFull = true
  expect((await it.later()).waitsFor).toBe('space on its disk, which is full')
})

test('a broken invariant is no failure of a purge, but ends the node', async () => {
  const broken = new BrokenInvariant('GROUP-5', {})
  it.log.purge = () => Promise.reject(broken)
  it.purges.start()
  await it.later()
  expect(it.state.fatal).toEqual([broken])
})
