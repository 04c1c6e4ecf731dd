import { expect, test } from 'vitest'
import { p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { account, Client, World } from './world.ts'

// With a `presence-grace-ms` of 0 people are offline at once. Nodes still need their time to report.

const head = '{"webrtc":"started"}'
const invite = {
  kind: 'pub',
  producer: '',
  n: 0,
  hash: 1,
  head,
  content: '""',
  noecho: true,
} as const
const accept = { kind: 'note', what: 'call', event: 'accept', seq: 1 } as const

/** Node 1 owns the chat. Ann is on node 2, and Ben on node 3, whose messages take 50 ms. */
async function scene() {
  const world = await new World(4, 10_000, 1, undefined, Infinity, [], 0).start(1)
  const ann = new Client(world, 2, userIdFromHalves(1, 1), 'ann')
  const ben = new Client(world, 3, userIdFromHalves(1, 2), 'ben')
  const chat = p2pName(ann.uid, ben.uid)
  for (const { uid, sid } of [ann, ben]) await account(world, 1, uid, sid)
  for (const client of [ann, ben]) await client.sub(chat)
  for (const client of [ann, ben]) await client.me()
  await world.settle(1_500)
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    if (from !== 3) return post(from, to, m)
    world.time.after(50, () => post(from, to, m))
    return true
  }
  ann.got.length = 0
  return { world, chat, ann, ben }
}

const states = ({ got }: Client) => got.flatMap(({ data }) => data?.head?.webrtc ?? [])

const changes: Record<string, (world: World) => unknown> = {
  'the owner changes': (world) => world.groups[1]!.elect(4),
  'a link breaks for a moment': async (world) => {
    for (const what of ['nodeDown', 'nodeUp'] as const) {
      world.node(1).topics[what](3)
      world.node(3).topics[what](1)
      await world.settle(100)
    }
  },
}

test.for(Object.keys(changes))('people talk on, and stay online, when %s', async (name) => {
  const { world, chat, ann, ben } = await scene()
  await ann.ask(chat, invite)
  ben.send(chat, accept)
  await world.settle(1_500)
  await changes[name]!(world)
  await world.settle(3_000)
  expect([states(ann), ann.pres('off')]).toEqual([['accepted'], []])
})

test('a phone that accepts a call may attach a moment later', async () => {
  const { world, chat, ann, ben } = await scene()
  const phone = ben.beside('phone')
  await ann.ask(chat, invite)
  phone.send(chat, accept)
  await world.settle(200)
  await phone.sub(chat)
  await world.settle(3_000)
  expect(states(ann)).toEqual(['accepted'])
})

test('whoever leaves is offline at once', async () => {
  const { world, ann, ben } = await scene()
  ben.gone()
  await world.settle(200)
  expect(ann.pres('off')).toMatchObject([{ src: ben.uid }])
})
