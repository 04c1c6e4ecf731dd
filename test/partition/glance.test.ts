import { expect, test, vi } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { tables } from '../../src/chat/tables.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { EndTask } from '../../src/limits.ts'
import { limits } from '../../src/limits.ts'
import { maxLoads } from '../../src/partition/entity-memory.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { uid, world } from './world.ts'

// After a failover all nodes ask for the serials of their accounts, and must have them before their leases end.

const serial: EntityRequest = { kind: 'serial' }
const revoke: EntityRequest = { kind: 'revoke', by: '' }

/** A new owner of an account that it has not opened. */
async function newOwner() {
  const it = world()
  const answers: unknown[] = []
  const request = (ask: EntityRequest, name: string = uid): void =>
    it.partition.ask(name, ask, {
      released: ({ response }) => void (ask.kind === 'serial' && answers.push(response)),
      refused: (why) => void answers.push(why),
    })
  /** Commits and confirms all that is asked. */
  const settle = async (): Promise<void> => {
    for (let round = 0; round < 4; round++) {
      await it.run()
      await it.commit()
      for (const confirm of it.reads.splice(0)) confirm(it.log.length)
    }
  }
  it.state.carries = true
  await it.lead(1)
  const defacs = { auth: 0, anon: 0 }
  const account = { uid, level: 'auth', at: it.time.now(), login: 'ann', defacs, tags: [] } as const
  request({ kind: 'login-create', account, secret: 'hash', key: 'ann' }, 'nam:basic:ann')
  await settle()
  request(revoke)
  request(serial)
  await settle()
  const [stored] = answers.splice(0) as [number]
  expect(stored).toBeGreaterThan(1)
  await it.lead(2)
  const opens = vi.spyOn(it.partition.rows, 'readEntity')
  return { ...it, answers, request, settle, stored, opens }
}

/** The next read of a first row has its result, and hands it over only when the result of this is called. */
function holdGlance({ partition: { rows } }: Awaited<ReturnType<typeof newOwner>>): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  const read = rows.firstRow.bind(rows)
  vi.spyOn(rows, 'firstRow').mockImplementationOnce(async (key) => {
    const found = await read(key)
    await promise
    return found
  })
  return resolve
}

test('the serial is told without opening the account, and only when the lead is confirmed', async () => {
  const it = await newOwner()
  it.request(serial)
  await it.run()
  expect(it.answers).toEqual([])
  await it.settle()
  expect(it.answers).toEqual([it.stored])
  expect(it.opens).not.toHaveBeenCalled()
  it.request(revoke) // what was read is not taken for the whole account
  await it.settle()
  expect(it.opens).toHaveBeenCalledOnce()
})

test.each([
  ['is still in memory', 1],
  ['has left memory again', 0],
])('a revocation during the read counts, if the account %s', async (_, share) => {
  const it = await newOwner()
  const goOn = holdGlance(it)
  it.request(serial)
  it.request(revoke)
  await it.settle()
  it.memory.entities.settle(share)
  expect(it.memory.entities.bytes > 0).toBe(share > 0)
  goOn()
  await it.settle()
  expect(it.answers).toEqual([it.stored + 1])
})

test('a request that waits for the account meanwhile is not forgotten', async () => {
  const it = await newOwner()
  const { promise, resolve } = Promise.withResolvers<void>()
  const read = it.partition.rows.belowMessages.bind(it.partition.rows)
  it.opens.mockImplementationOnce((key) => promise.then(() => read(key)))
  it.request(revoke)
  it.request(serial)
  await it.settle()
  resolve()
  await it.run()
  it.request(serial)
  await it.settle()
  expect(it.answers).toEqual([it.stored, it.stored + 1])
  expect(it.opens).toHaveBeenCalledOnce()
})

test('an owner that has lost its term meanwhile does not answer', async () => {
  const it = await newOwner()
  const goOn = holdGlance(it)
  it.request(serial)
  await it.run()
  it.partition.follow(3, 2)
  goOn()
  await it.settle()
  expect(it.answers).toEqual(['not-owner'])
})

test('nothing is read for a question that would be answered too late', async () => {
  const it = await newOwner()
  const reads = vi.spyOn(it.partition.rows, 'firstRow')
  const ends: EndTask[] = []
  for (let n = 0; n < maxLoads; n++) it.memory.loads.add('others', (end) => void ends.push(end))
  it.request(serial)
  it.time.advance(limits.maxWaitAtOwnerMs + 1)
  for (const end of ends) end()
  await it.settle()
  expect(it.answers).toEqual(['queue-full'])
  expect([reads.mock.calls, it.opens.mock.calls]).toEqual([[], []])
})

test('questions that are too late do not take the turn of those behind them', async () => {
  const it = await newOwner()
  const reads = vi.spyOn(it.partition.rows, 'firstRow')
  const ends: EndTask[] = []
  for (let n = 0; n < maxLoads; n++) it.memory.loads.add('others', (end) => void ends.push(end))
  it.request(serial)
  it.time.advance(limits.maxWaitAtOwnerMs + 1)
  it.memory.loads.add('others', () => {})
  it.request(serial, userIdFromHalves(7, 7))
  ends[0]!()
  expect(reads).toHaveBeenCalledOnce()
})

test('an account that cannot be parsed is refused, as for any request', async () => {
  const it = await newOwner()
  const row = rowKey(entityKey(uid), tables.self, new Uint8Array(0))
  const key = Buffer.concat([it.partition.rows.prefix, row])
  await it.store.write([{ key, value: Uint8Array.of(1, 0x7b) }])
  it.request(serial)
  await it.settle()
  expect(it.answers).toEqual(['internal'])
})
