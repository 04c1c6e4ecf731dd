import { expect, test } from 'vitest'
import { J, P, R } from '../../src/chat/access-mode.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { DeviceSender } from '../../src/push/device-sender.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import type { PushWay, Sent } from '../../src/push/push-way.ts'
import { VirtualTime } from '../group/virtual-time.ts'
import { publish, withGroup } from '../partition/world.ts'

const calm = grpTopic(5, 7)
const busy = (n: number) => grpTopic(1_000 + n, 7)

/** One partition. The reader of `calm` has a server that works. That of all other topics has one that asks for an hour's rest. */
async function withDeadServer(isAnyServer: boolean) {
  const time = new VirtualTime()
  const base = { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics }
  const system = { ...base, clock: time, timers: time }
  const server = { isDead: true, taken: [] as string[] }
  const way: PushWay = {
    name: 'web',
    isAnyServer,
    takes: () => true,
    serverOf: ({ id }) => id,
    send: async (_user, { id }, { topic }): Promise<Sent> => {
      if (id === 'dead' && server.isDead) return { kind: 'failed', why: '429', retryAfterMs: 3.6e6 }
      server.taken.push(topic)
      return { kind: 'sent' }
    },
    close: () => {},
  }
  const owners = { isOf: async () => true, gone: async () => {} }
  const sender = new DeviceSender({ ...system, ...owners, ways: [way] })
  const ask = async (entity: string, { kind }: EntityRequest): Promise<EntityResponse> => {
    if (kind === 'row')
      return { acs: { want: J | R | P, given: J | R | P }, seq: 1, read: 0 } as never
    const readers = [{ uid: entity === calm ? 'well' : 'dead', unread: 1, asChan: false }]
    const devices = [{ id: entity, lang: '' }]
    return (kind === 'notice-readers' ? { readers } : { devices, noticed: [] }) as never
  }
  const rest = { hasContent: false, settleMs: 0, idleMs: 1e9, reads: () => false, owns: () => true }
  const push = new PushReceiver({ ...system, ...rest, sender, ask })
  const it = await withGroup({ keepBytes: 16e6, keepMs: 1e9, receivers: [push] })
  const pass = async (ms = 0): Promise<void> => {
    await time.advance(ms)
    for (let turn = 0; turn < 2; turn++) {
      await it.run()
      await it.commit()
      it.time.advance(100)
    }
  }
  let sent = 0
  const written = new Map<string, number>()
  const write = async (topic: typeof calm): Promise<void> => {
    it.ask(`make ${++sent}`, { kind: 'sub', create: 'grp' }, topic)
    const n = (written.get(topic) ?? 0) + 1
    written.set(topic, n)
    it.ask(`${sent}`, publish(n), topic)
    await pass()
  }
  return { server, pass, write }
}

test('P10: a notice that was replaced keeps no place, however long its server rests', async () => {
  const { server, write, pass } = await withDeadServer(false)
  for (let n = 0; n < 300; n++) await write(busy(0))
  await write(calm)
  await pass()
  expect(server.taken).toEqual([calm])
})

test.each([
  ['that a user has named holds up nobody; its notices come later', true, 300],
  ['of the operator gets all its notices later', false, 300],
])('a dead server %s', async (_, isAnyServer, topics) => {
  const { server, write, pass } = await withDeadServer(isAnyServer)
  for (let n = 0; n < topics; n++) await write(busy(n))
  await write(calm)
  for (let n = 0; n < 3; n++) await pass(1_000)
  expect(server.taken).toEqual(isAnyServer ? [calm] : [])
  server.isDead = false
  for (const ms of [3.6e6, 1_000, 1_000]) await pass(ms)
  expect(new Set(server.taken).size).toBe(topics + 1)
})
