import { expect, test } from 'vitest'
import { J, P, R } from '../../src/chat/access-mode.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { realSystem } from '../../src/node/system.ts'
import { maxOpen } from '../../src/partition/courier.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { DeviceSender } from '../../src/push/device-sender.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import type { PushWay, Sent } from '../../src/push/push-way.ts'
import { maxKeptPerUser } from '../../src/push/share.ts'
import { VirtualTime } from '../group/virtual-time.ts'
import { publish, withGroup } from '../partition/world.ts'

const calm = grpTopic(5, 7)
const busy = (n: number) => grpTopic(1_000 + n, 7)

/** One partition. The reader of `calm` has a device that works. For the `readers` of all other topics the server asks for a rest. */
async function withDeadServer(
  isAnyServer: boolean,
  { retryAfterMs = 3.6e6, readers: count = 1 } = {},
) {
  const time = new VirtualTime()
  const base = { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics }
  const system = { ...base, clock: time, timers: time }
  const server = { isDead: true, exceptions: 0, parked: 0, taken: [] as string[] }
  const way: PushWay = {
    name: 'web',
    isAnyServer,
    takes: () => true,
    serverOf: ({ id }) => (isAnyServer ? id : 'ours'),
    send: async (_user, { id }, { topic }): Promise<Sent> => {
      if (id !== 'well' && server.isDead && server.exceptions-- <= 0)
        return { kind: 'failed', why: '429', retryAfterMs }
      server.taken.push(topic)
      return { kind: 'sent' }
    },
    close: () => {},
  }
  const owners = { isOf: async () => true, gone: async () => {} }
  const counter = (name: string) => ({
    add: () => void (name === 'push_parked_total' && server.parked++),
  })
  const metrics = { ...noMetrics, counter }
  const sender = new DeviceSender({ ...system, ...owners, metrics, ways: [way] })
  const written = new Map<string, number>()
  const ask = async (entity: string, { kind }: EntityRequest): Promise<EntityResponse> => {
    if (kind === 'row')
      return { acs: { want: J | R | P, given: J | R | P }, seq: 1, read: 0 } as never
    const uid = entity === calm ? 'well' : `dead ${[...written.keys()].indexOf(entity) % count}`
    const readers = [{ uid, unread: 1, asChan: false }]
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
  await pass(1_000) // the first failure has paused the server
  expect(server.taken).toEqual([calm])
})

test.each([
  ['that a user has named', true],
  ['of the operator', false],
])(
  'P10: a device that fails at a server %s holds up nobody; its notices come later',
  async (_, isAnyServer) => {
    const { server, write, pass } = await withDeadServer(isAnyServer)
    for (let n = 0; n < 300; n++) await write(busy(n))
    await write(calm)
    for (let n = 0; n < 3; n++) await pass(1_000)
    expect(server.taken).toEqual([calm])
    server.isDead = false
    for (const ms of [3.6e6, 1_000, 1_000]) await pass(ms)
    expect(new Set(server.taken).size).toBe(301)
  },
)

test('P10: nor does one with more topics than can be parked, that takes a notice now and then', async () => {
  const { server, write, pass } = await withDeadServer(false, { retryAfterMs: 0 })
  for (let n = 0; n < 800; n++) await write(busy(n))
  await write(calm)
  for (let s = 0; s < 15; s++) {
    server.exceptions = 1
    await pass(1_000)
  }
  expect(server.taken).toContain(calm)
})

test.each([
  ['all notices stay on the disk if nobody has more than their share', 0, 0, 0],
  [
    'only what a user has beyond their share is parked',
    1,
    300 - maxOpen,
    300 - maxOpen + maxKeptPerUser,
  ],
])('in an outage %s', async (_, fewerReaders, least, most) => {
  const readers = maxOpen / maxKeptPerUser - fewerReaders
  const { server, write, pass } = await withDeadServer(false, { retryAfterMs: 0, readers })
  for (let n = 0; n < 300; n++) await write(busy(n))
  for (let s = 0; s < 1_800; s += 30) await pass(30_000)
  expect(server.parked).toBeGreaterThanOrEqual(least)
  expect(server.parked).toBeLessThanOrEqual(most)
  server.isDead = false
  for (let s = 0; s < 600; s += 10) await pass(10_000)
  expect(new Set(server.taken).size).toBe(300)
})
