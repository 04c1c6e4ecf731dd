import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { group, Scene } from '../conformance/topic.ts'
import { pass } from './drawn-links.ts'
import { Gate, KimLine } from './drawn-phones.ts'
import { unheard } from './unheard.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

// The clocks of two nodes may differ by 4 s, and nobody notices.

const named = (fn: string): Command => ({ kind: 'set', desc: { public: { fn } } })

/** Node 1 owns all, and Ann and Ben act on node 2. */
async function scene(aheadMs: readonly number[]) {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2, aheadMs }, 2)
  return { world, ann: clients[0]!, ben: clients[1]! }
}

function handOver(world: World): Promise<void> {
  for (const each of world.groups.slice(1)) each.elect(2)
  return world.settle()
}

test.for(['group', 'me'] as const)(
  'a new owner whose clock is behind tells of a missed name of %s',
  async (what) => {
    const { world, ann } = await scene([2_000, -2_000])
    const topic = what === 'me' ? meTopic(ann.uid) : group
    const app = new Client(world, 3, ann.uid, 'app')
    for (const client of [ann, app]) await client.me()
    await ann.ask(topic, named('heard'))
    await handOver(world)
    world.cut.add('2 3')
    await ann.ask(topic, named('missed'))
    world.cut.clear()
    expect(app.pres('upd')).toHaveLength(1)
    world.node(2).topics.nodeUp(3)
    await world.settle()
    expect(app.pres('upd')).toHaveLength(2)
  },
)

test('who leaves a new chat under an owner whose clock is behind gets its next message', async () => {
  const { world, ann, ben } = await scene([2_000, -2_000])
  const chat = p2pName(ann.uid, ben.uid)
  await ann.sub(chat)
  await ben.me()
  await handOver(world)
  await ben.sub(chat)
  expect(await ben.ask(chat, { kind: 'leave', unsub: true })).toMatchObject({ code: 200 })
  ann.publish(chat, 'come back')
  await world.settle()
  expect(ben.pres('msg')).toMatchObject([{ src: ann.uid, seq: 1 }])
})

test('the times of messages rise under a new owner, until they are those of its clock', async () => {
  const { world, ann, ben } = await scene([2_000, -2_000])
  ann.publish(group, 'first')
  await world.settle()
  await handOver(world)
  let sentAt = 0
  for (let count = 0; count < 10; count++) {
    sentAt = world.node(2).clock.now()
    ann.publish(group, `${count}`)
    await pass(world, 1_000)
  }
  const times = ben.got.flatMap(({ data }) => (data === undefined ? [] : Date.parse(data.ts)))
  expect(times).toHaveLength(11)
  expect(times.filter((ts, at) => ts <= times[at - 1]!)).toEqual([])
  expect(times.at(-1)! - sentAt).toBeLessThan(50)
})

test('a node whose clock is ahead tells of a missed mark', async () => {
  const { world, ann, ben } = await scene([-2_000, 0, 2_000])
  ann.publish(group, 'text')
  const app = new Client(world, 3, ann.uid, 'app')
  await app.sub(group)
  await unheard(world, () => {
    ben.send(group, { kind: 'note', what: 'read', seq: 1 })
    return world.settle()
  })
  expect(app.got.flatMap(({ info }) => info ?? [])).toMatchObject([{ what: 'read', seq: 1 }])
})

test('a client of KIM gets missed messages that seem older than its login', async () => {
  const { world, ann, ben } = await scene([-2_000, 2_000])
  expect(world.groupOf(ann.uid)).not.toBe(world.groupOf(group))
  world.groupOf(ann.uid).elect(2)
  const line = new KimLine(new Gate(world, 3), 0n)
  await line.logIn('user0')
  await pass(world, 300)
  await unheard(world, () => {
    for (const text of ['one', 'two']) ben.publish(group, text)
    return world.settle()
  })
  expect(line.shown).toHaveLength(2)
})
