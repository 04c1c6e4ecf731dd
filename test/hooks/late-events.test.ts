import { expect, test } from 'vitest'
import type { EntityRequest } from '../../src/chat/ask.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { HookReceiver } from '../../src/hooks/hook-receiver.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { group, keep, publish } from '../chat/retained.ts'
import { anna, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { HookServer } from './hook-server.ts'

const whole = { topic: team, seq: 1, from: anna, content: 'hello' }
const deleted = { topic: team, seq: 1, from: anna, deleted: true }
const remove = (hard: boolean) => (w: World) =>
  w.run(anna, team, { kind: 'del', what: 'msg', hard, delseq: [{ low: 1 }] })

test.for<[string, (w: World) => unknown, object, 'silent'?]>([
  ['is still there', () => {}, whole],
  ['has expired', (w) => (w.now += 60_000), deleted],
  ['was deleted for everybody', remove(true), deleted],
  ['was deleted for its author', remove(false), whole],
  [
    'went with its topic',
    (w) => w.run(anna, team, { kind: 'del', what: 'topic', hard: true }),
    deleted,
  ],
  ['is in a topic that does not answer', () => {}, whole, 'silent'],
])(
  'a late event, while the row is still stored, of a message that %s',
  async ([, change, data, isSilent]) => {
    await using server = await HookServer.start()
    const w = group()
    w.run(anna, team, keep(60))
    publish(w, 1)
    change(w)
    const ask = async (topic: string, question: EntityRequest) =>
      isSilent ? undefined : w.ask(topic, question)
    const deps = { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics, ask }
    const receiver = new HookReceiver({ url: server.url, secret: server.secret }, deps)
    const stored = { from: anna, ts: 9, head: null, content: '"hello"' } as StoredMessage
    const event = { kind: 'message', seq: 1, from: anna } as const
    const delivery = { id: 'd1', entity: team, at: 9, event, message: async () => stored }
    await receiver.take(delivery, { isWanted: true, failed: () => {} })
    receiver.close()
    expect(server.events.map((it) => it.data)).toEqual([data])
  },
)

test('what a topic has said of the next messages counts for 2 s, and not for later ones', async () => {
  await using server = await HookServer.start()
  const w = group()
  w.run(anna, team, keep(60))
  publish(w, 2)
  const time = new VirtualTime(Date.now())
  const ask = async (topic: string, question: EntityRequest) => w.ask(topic, question)
  const deps = { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics, ask }
  const hook = { url: server.url, secret: server.secret }
  const receiver = new HookReceiver(hook, { ...deps, clock: time })
  const stored = { from: anna, ts: 9, head: null, content: '"hello"' } as StoredMessage
  const take = (seq: number) => {
    const event = { kind: 'message', seq, from: anna } as const
    const delivery = { id: `d${seq}`, entity: team, at: 9, event, message: async () => stored }
    return receiver.take(delivery, { isWanted: true, failed: () => {} })
  }
  await take(1)
  publish(w, 2)
  await take(3)
  w.now += 60_000
  time.advance(2_000)
  await take(4)
  receiver.close()
  expect(server.events.map((it) => it.data)).toEqual([
    whole,
    { ...whole, seq: 3 },
    { ...deleted, seq: 4 },
  ])
})
