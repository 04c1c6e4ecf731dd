import { expect, test } from 'vitest'
import { rowsPerStep } from '../../src/chat/open.ts'
import { maxReports } from '../../src/edge/reports.ts'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { Scene } from '../conformance/topic.ts'
import { account, Client, World } from './world.ts'

/** What people do and see while the reports of a node wait for their turns. */

const readMs = 200
const leave = { kind: 'leave', unsub: false } as const
const list = { kind: 'get', query: { what: ['sub'] } } as const

/**
 * One partition, owned by node 1. Anna on node 2 and Ben on node 3 are on `me`, chat, and have a group open. `crowd` makes somebody else on
 * node 2 open many groups, whose reports then go first. `change` makes node 4 the owner; its reads are slow.
 */
async function scene() {
  const world = await new World(4, 10_000, 1).start(1)
  const user = async (node: number, n: number): Promise<Client> => {
    const client = new Client(world, node, userIdFromHalves(1, n), `s${n}`)
    await account(world, node, client.uid, `user${n}`)
    return client
  }
  const [anna, ben, other] = [await user(2, 1), await user(3, 2), await user(2, 3)]
  const [group, chat] = [grpTopic(6, 1), p2pName(anna.uid, ben.uid)]
  await ben.sub(group, { create: 'grp' }, 'new')
  for (const topic of [group, chat]) await anna.sub(topic)
  await ben.sub(chat)
  await anna.ask(chat, leave)
  for (const client of [ben, anna]) await client.me()
  ben.publish(group, 'one')
  await world.settle(1_500)
  const crowd = async (): Promise<void> => {
    for (let i = 1; i <= 20 * maxReports; i++) {
      other.send(grpTopic(7, i), { kind: 'sub', create: 'grp' }, 'new')
    }
    await world.settle(2_000)
  }
  const change = async (ms = 500): Promise<void> => {
    const { store } = world.node(4)
    const range = store.range.bind(store)
    world.groups[1]!.elect(4)
    store.range = async (query) => {
      const isEntity = query.limit === rowsPerStep
      if (isEntity) await new Promise<void>((resolve) => world.time.after(readMs, resolve))
      return range(query)
    }
    await world.settle(ms)
  }
  /** What node 2 sends takes so long. */
  const lag = (ms: number): void => {
    const post = world.post.bind(world)
    world.post = (from, to, m) => {
      if (from !== 2 || to === 2) return post(from, to, m)
      world.time.after(ms, () => post(from, to, m))
      return true
    }
  }
  return { world, anna, ben, other, group, user, crowd, change, lag }
}

/** Whether the client was told that `src` is on or off, in order. */
function onOff({ got }: Client, { uid: src }: Client, topic: TopicName | 'me' = 'me'): string[] {
  const told = got.filter(({ pres }) => pres?.topic === topic && pres.src === src)
  return told.map(({ pres }) => pres.what).filter((what) => what === 'on' || what === 'off')
}

test('whom a list showed as offline for lack of a report is announced when it has come', async () => {
  const { world, anna, ben, group, crowd, change } = await scene()
  await crowd()
  await change()
  const [chats, members] = [await ben.ask(meTopic(ben.uid), list), await ben.ask(group, list)]
  expect(chats.sub.find((row: any) => row.topic === anna.uid).online).not.toBe(true)
  expect(members.sub.find((row: any) => row.user === anna.uid).online).not.toBe(true)
  ben.got.length = 0
  await world.settle(8_000)
  expect([onOff(ben, anna), onOff(ben, anna, group)]).toEqual([['on'], ['on']])
})

test('whom only a list showed as online is announced when they go', async () => {
  const { world, anna, ben } = await scene()
  await anna.ask(meTopic(anna.uid), leave)
  await world.settle(8_000)
  const post = world.post.bind(world)
  world.post = (from, to, m) => (to === 3 && m[0] === topicKinds.events) || post(from, to, m)
  await anna.me()
  await world.settle(2_000)
  world.post = post
  expect(onOff(ben, anna).at(-1)).toBe('off')
  const { sub } = await ben.ask(meTopic(ben.uid), list)
  expect(sub.find((row: any) => row.topic === anna.uid).online).toBe(true)
  ben.got.length = 0
  anna.gone()
  await world.settle(8_000)
  expect(onOff(ben, anna)).toEqual(['off'])
})

test('whoever goes meanwhile was last seen then', async () => {
  const { world, anna, ben, crowd, change } = await scene()
  await crowd()
  await change()
  const goneAt = world.time.now()
  anna.gone()
  await world.settle(8_000)
  const { sub } = await ben.ask(meTopic(ben.uid), list)
  const { seen } = sub.find((row: any) => row.topic === anna.uid)
  expect(Date.parse(seen?.when)).toBeGreaterThanOrEqual(goneAt)
})

test('a message that is deleted meanwhile no longer counts as unread', async () => {
  const { world, anna, ben, group, crowd, change } = await scene()
  await crowd()
  await change()
  await ben.ask(group, { kind: 'del', what: 'msg', hard: true, delseq: [{ low: 1, hi: 2 }] })
  await world.settle(8_000)
  expect(anna.pres('read').at(-1)).toMatchObject({ src: group, seq: 1 })
})

test('after a broken link the node hears who has come and gone before its report', async () => {
  const { world, anna, ben, group, user, crowd, lag } = await scene()
  const carl = await user(3, 4)
  await carl.sub(group)
  await carl.ask(group, leave)
  await world.settle(2_000)
  await crowd()
  lag(100)
  anna.got.length = 0
  for (const what of ['nodeDown', 'nodeUp'] as const) {
    world.node(1).topics[what](2)
    world.node(2).topics[what](1)
    await world.settle(200)
  }
  await carl.sub(group)
  ben.gone()
  await world.settle(8_000)
  expect([onOff(anna, carl, group), onOff(anna, ben, group)]).toEqual([['on'], ['off']])
})

test('a group that people keep entering does not keep the grace from ending', async () => {
  const { world, anna, ben, other, crowd, change, lag } = await scene()
  await crowd()
  lag(30)
  const inside: Client[] = []
  let sessions = 0
  const churn = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 10) {
      inside.push(other.beside(`x${sessions++}`))
      inside.at(-1)?.send(grpTopic(7, 1), { kind: 'sub' })
      if (inside.length > 40) inside.shift()?.gone()
      await world.settle(0)
    }
  }
  await churn(200)
  await change(0)
  await churn(6_000)
  anna.got.length = 0
  world.kill(3)
  await churn(2_000)
  expect(onOff(anna, ben)).toEqual(['off'])
})

test('reports that a backup held back do not outlive their node', async () => {
  const { world, anna, ben, change } = await scene()
  const { gate } = world.node(4).topics
  gate.hold()
  await change()
  world.kill(2)
  world.cut.add('2 4')
  gate.release()
  await world.settle(3_000)
  expect(onOff(ben, anna).at(-1)).toBe('off')
})

test('a page that was asked of the old owner lets nothing through under the old rights', async () => {
  const { world, anna, ben, group, crowd, change, lag } = await scene()
  let isDeaf = true
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    if (to === 1 && m[0] === topicKinds.catchUp) return true
    const isLost = isDeaf && from === 1 && to === 2 && m[0] === topicKinds.events && m[1] === group
    return isLost || post(from, to, m)
  }
  for (const text of ['missed', 'shows the gap']) {
    ben.publish(group, text)
    await world.settle()
    isDeaf = !isDeaf
  }
  await crowd()
  await ben.ask(group, { kind: 'del', what: 'sub', user: anna.uid, hard: false })
  lag(100)
  await change(20)
  ben.publish(group, 'without her', false)
  await world.settle(8_000)
  expect(ben.data(group).at(-1)).toEqual([4, 'without her'])
  expect(anna.data(group)).toEqual([[1, 'one']])
})

test('a crowd that enters a group while its owner changes causes few reports, and the owner knows all', async () => {
  const { world, anna, group, lag } = await scene()
  lag(30)
  const post = world.post.bind(world)
  let reports = 0
  world.post = (from, to, m) => {
    if (m[0] === topicKinds.interest && m[2] === group && from === 2) reports++
    return post(from, to, m)
  }
  const before = world.node(1).owner.sessions(group)
  for (let step = 0; step < 50; step++) {
    for (let i = 0; i < 6; i++) anna.beside(`crowd${step}x${i}`).send(group, { kind: 'sub' })
    if (step === 5) world.groups[1]!.elect(4)
    await world.settle(0)
  }
  await world.settle(8_000)
  expect(reports).toBeLessThan(15)
  expect(world.node(4).owner.sessions(group)).toBe(before + 300)
})

test.each([
  ['after the grace', 5_000, 0],
  ['within it', 600, 400],
])('a call that died with its owner keeps nobody waiting who comes %s', async (_, ms, restMs) => {
  for (const isOnMe of [true, false]) {
    const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 1 }, 2)
    const [a, b] = [clients[0]!, clients[1]!]
    const chat = p2pName(a.uid, b.uid)
    const head = '{"webrtc":"started"}'
    const invite = (client: Client, n: number) =>
      client.ask(chat, {
        kind: 'pub',
        producer: 'p',
        n,
        hash: n,
        head,
        content: '""',
        noecho: true,
      })
    for (const client of [a, b]) await client.sub(chat)
    await invite(a, 1)
    b.send(chat, { kind: 'note', what: 'call', event: 'accept', seq: 1 })
    await world.settle()
    world.kill(1)
    for (const each of world.groups.slice(1)) each.elect(2)
    await world.settle(ms)

    const back = new Client(world, 3, a.uid, 'back')
    if (isOnMe) await back.me()
    await back.sub(chat)
    await world.settle(restMs)
    expect(await invite(back, 2), `on me: ${isOnMe}`).toMatchObject({ code: 202 })
  }
})
