import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { jsonRow, numberKey, rowVersion } from '../../src/chat/row-bytes.ts'
import { maxSentAtOnce } from '../../src/chat/schedule.ts'
import { maxScheduled } from '../../src/chat/scheduled.ts'
import { tables } from '../../src/chat/tables.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBytes } from '../../src/ids/user-id.ts'
import { dueRow, entityKey, rowKey } from '../../src/partition/rows.ts'
import { life } from './lives.ts'
import { actor, topic, uid, withGroup } from './world.ts'

test.for([false, true])(
  'a topic whose messages cannot be read holds up those of others for a minute, and is tried again (one waits for tomorrow: %s)',
  async (waits) => {
    const it = await withGroup()
    const broken = entityKey(grpTopic(7, 8))
    const prefix = groupPrefix(it.partition.id)
    for (let n = 1; n <= 200; n++) {
      const key = Buffer.concat([numberKey(1), numberKey(n), numberKey(n)])
      const rows = [
        { key: rowKey(broken, tables.scheduled, key), value: Uint8Array.of(rowVersion) },
        dueRow(broken, key, true),
      ]
      await it.store.write(
        rows.map(({ key: own, value }) => ({ key: Buffer.concat([prefix, own]), value })),
      )
    }
    const message = { at: it.time.now() + 1_000, head: null, content: '"later"' }
    const idempotencyKey = { key: '1'.padStart(16, '0'), request: 1 }
    const ask: EntityRequest = { kind: 'schedule', uid, ...message, idempotencyKey }
    const sink = { released: () => {}, refused: () => {} }
    it.partition.ask(topic, ask, sink)
    const tomorrow = {
      at: message.at + 86_400_000,
      idempotencyKey: { key: '2'.padStart(16, '0'), request: 2 },
    }
    if (waits) it.partition.ask(topic, { ...ask, ...tomorrow }, sink)
    await it.run()
    await it.commit()
    const failures = (): number => it.told.filter((one) => one === 'lost').length
    const pass = async (seconds: number, stepS = 1): Promise<void> => {
      for (let second = 0; second < seconds; second += stepS) {
        it.time.advance(stepS * 1_000)
        await it.run()
        await it.commit()
      }
    }
    await pass(70)
    expect([failures(), it.told.includes(`${topic} 2`)]).toEqual([1, true])
    await pass(3_400, 50)
    expect(failures()).toBe(1)
    await pass(300, 50) // an hour is over
    expect(failures()).toBe(2)
  },
)

test('unsent messages that have expired go at the pace of sent ones, and hold up none that is due', async () => {
  const it = await withGroup()
  const message = { at: it.time.now() + 500, head: null, content: '"later"' }
  const idempotencyKey = { key: '1'.padStart(16, '0'), request: 1 }
  const sink = { released: () => {}, refused: () => {} }
  it.partition.ask(topic, { kind: 'schedule', uid, ...message, idempotencyKey }, sink)
  await it.run()
  await it.commit()
  const value = jsonRow({ ...message, request: 1, unsent: 'denied' })
  for (let n = 2; n < 2 + 3 * maxSentAtOnce; n++) {
    const key = Buffer.concat([numberKey(1), numberKey(n), numberKey(n)])
    const entity = entityKey(topic)
    const rows = [{ key: rowKey(entity, tables.scheduled, key), value }, dueRow(entity, key, true)]
    await it.store.write(
      rows.map((row) => ({ ...row, key: Buffer.concat([it.partition.rows.prefix, row.key]) })),
    )
  }
  await it.lead(2)
  it.time.advance(500)
  for (let round = 0; round < 5; round++) {
    await it.run()
    await it.commit()
  }
  expect(it.told).toContain(`${topic} 2`)
})

test('whoever has thousands of messages for one moment holds up none of another user', async () => {
  const it = life({})
  await it.lead()
  const sink = { released: () => {}, refused: () => {} }
  const at = it.time.now() + 1_000
  const write = async (name: string, author: typeof uid, count: number, time: number) => {
    it.partition.command(name, { ...actor, uid: author }, { kind: 'sub', create: 'grp' }, sink)
    await it.pass(0)
    for (let request = 1; request <= count; request++) {
      const idempotencyKey = { key: String(request).padStart(16, '0'), request }
      const message = { at: time, head: null, content: '"later"', idempotencyKey }
      it.partition.ask(name, { kind: 'schedule', uid: author, ...message }, sink)
    }
    await it.pass(0)
  }
  const many = Array.from({ length: 45 }, (_, n) => grpTopic(1, n + 1))
  for (const name of many) await write(name, uid, maxScheduled, at)
  const [amid, behind] = [grpTopic(2, 1), grpTopic(2, 2)]
  await write(amid, userIdFromBytes(numberKey(1)), 1, at + 95)
  await write(behind, userIdFromBytes(numberKey(2)), maxScheduled, at + 1_000)
  await it.pass(1_500)
  expect(await it.count(amid)).toBe(1)
  await it.pass(3_000)
  expect(await it.count(behind)).toBe(maxScheduled)
  await it.pass(6_000)
  for (const name of many) expect(await it.count(name)).toBe(maxScheduled)
})
