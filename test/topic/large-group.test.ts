import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { maxSmallGroup } from '../../src/chat/large-group.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { group, Scene } from '../conformance/topic.ts'
import type { Client } from './world.ts'
import { Client as Session, account } from './world.ts'

/** What members of large groups hear of each other: it must not grow with the square of their number. */
const spread = { nodes: 3, owner: 1, place: (i: number) => (i % 3) + 1 }
const graceMs = 1_000

/** A group of which everybody has it open and sits on `me`, as in stock apps. */
async function crowd(members: number): Promise<Scene> {
  const scene = await Scene.make(spread, members)
  for (const client of scene.clients) void client.me()
  await scene.world.settle(graceMs + 500)
  quiet(scene)
  return scene
}

function quiet({ clients }: Scene): void {
  for (const { got } of clients) got.length = 0
}

/** What all sessions were sent since it was quiet. */
function heard({ clients }: Scene): number {
  return clients.reduce((sum, { got }) => sum + got.length, 0)
}

function note(client: Client, what: 'recv' | 'read', seq: number): void {
  client.send(group, { kind: 'note', what, seq })
}

async function newcomer({ world }: Scene, n: number): Promise<Client> {
  const uid = userIdFromBigInt(BigInt(900_000 + n))
  await account(world, 2, uid, `late${n}`)
  return new Session(world, 2, uid, `late${n}`)
}

const events: Record<string, (scene: Scene) => Promise<void>> = {
  'a message that all read': async (scene) => {
    scene.client(0).publish(group, 'news')
    await scene.world.settle()
    for (const client of scene.clients.slice(1)) note(client, 'recv', 1)
    for (const client of scene.clients.slice(1)) note(client, 'read', 1)
    await scene.world.settle()
  },
  'all come back after they were away': async (scene) => {
    for (const client of scene.clients) client.send(group, { kind: 'leave', unsub: false })
    await scene.world.settle(graceMs + 500)
    for (const client of scene.clients) client.send(group, { kind: 'sub' })
    await scene.world.settle(graceMs + 500)
  },
  'half of them leave for good': async (scene) => {
    for (const client of scene.clients.slice(1).filter((_, i) => i % 2 === 0)) {
      client.send(group, { kind: 'leave', unsub: true })
    }
    await scene.world.settle(graceMs + 500)
  },
  'the owner mutes everybody': async (scene) => {
    for (const { uid } of scene.clients.slice(1)) {
      scene.client(0).send(group, { kind: 'set', sub: { user: uid, mode: 'JRP' } })
    }
    await scene.world.settle(graceMs + 500)
  },
}

test.for(Object.entries(events))('%s: each hears of few', async ([, happens]) => {
  const costs: number[] = []
  for (const members of [132, 240]) {
    const scene = await crowd(members)
    await happens(scene)
    costs.push(heard(scene) / members)
  }
  const [few = 0, many = 0] = costs
  expect(few).toBeGreaterThan(0)
  expect(many).toBeLessThan(few * 1.4 + 2)
})

test('the author sees that a message is read, and readers see it on their other devices', async () => {
  const scene = await crowd(130)
  const [author, first, second, third] = scene.clients as [Client, Client, Client, Client]
  const phone = third.beside('phone')
  await phone.sub(group)
  author.publish(group, 'news')
  await scene.world.settle()
  quiet(scene)
  phone.got.length = 0
  for (const client of [first, second, third]) note(client, 'read', 1)
  await scene.world.settle()
  const readers = (client: Client) => client.got.flatMap((m) => (m.info ? [m.info.from] : []))
  // The author has read it, too, so one more is enough.
  expect(readers(author)).toEqual([first.uid])
  expect(readers(phone)).toEqual([first.uid, third.uid])
})

test('who joins is told to admins at once, and to others with the first message', async () => {
  const scene = await crowd(130)
  const [owner, member] = scene.clients as [Client, Client]
  const late = await newcomer(scene, 1)
  await late.sub(group)
  await scene.world.settle()
  expect(owner.pres('acs')).toMatchObject([{ topic: group, src: late.uid }])
  expect(member.pres('acs')).toEqual([])
  for (const text of ['hello', 'all']) late.publish(group, text)
  await scene.world.settle()
  // Apps fetch the row of a member who is new to them.
  expect(member.pres('upd')).toEqual([{ topic: group, src: late.uid, what: 'upd' }])
  expect(member.data(group)).toHaveLength(2)
})

test('while many have a group open nobody is told who; when few are left, everybody is', async () => {
  const scene = await Scene.make(spread, 130)
  const { world, clients } = scene
  await world.settle(graceMs + 500)
  const [witness] = clients as [Client]
  const seen = () => {
    const online = new Set<string>()
    for (const { what, src } of [...witness.pres('on'), ...witness.pres('off')]) {
      if (witness.got.findLast((m) => m.pres?.src === src).pres.what === what) {
        if (what === 'on') online.add(src)
      }
    }
    return online
  }
  expect(seen().size).toBe(0)
  const get: Command = { kind: 'get', query: { what: ['sub'] } }
  const rows = async () => (await witness.ask(group, get)).sub.filter((row: any) => row.online)
  expect(await rows()).toEqual([])
  for (const client of clients.slice(10)) client.send(group, { kind: 'leave', unsub: false })
  await world.settle(graceMs + 500)
  expect(seen()).toEqual(new Set(clients.slice(1, 10).map(({ uid }) => uid)))
  expect(await rows()).toHaveLength(10)
})

/** So many people without accounts open the topic at that node. */
function strangers({ world }: Scene, node: number, count: number, topic: TopicName, said?: string) {
  return Array.from({ length: count }, (_, n) => {
    const uid = userIdFromBigInt(BigInt(node * 10_000 + n))
    const client = new Session(world, node, uid, `n${node}-${n}`)
    client.send(topic, { kind: 'sub' }, said)
    return client
  })
}

test('a new owner of a channel with many readers announces none of them', async () => {
  const scene = await Scene.make({ ...spread, place: () => 2 }, 1)
  const [channel, writer] = [grpTopic(77, 99), scene.client(0)]
  await writer.sub(channel, { create: 'chn' }, 'nch1')
  strangers(scene, 1, maxSmallGroup + 1, channel, `chn${channel.slice(3)}`)
  strangers(scene, 3, 2, channel, `chn${channel.slice(3)}`)
  await scene.world.settle(graceMs + 500)
  quiet(scene)
  scene.world.groupOf(channel).elect(2)
  await scene.world.settle(graceMs + 500)
  expect(writer.got).toEqual([])
})

test('a new owner of a crowded group announces nobody', async () => {
  const scene = await Scene.make(spread, 1)
  for (const node of [1, 2, 3]) strangers(scene, node, maxSmallGroup / 2, group)
  await scene.world.settle(graceMs + 500)
  quiet(scene)
  scene.world.groupOf(group).elect(2)
  await scene.world.settle(graceMs + 500)
  expect(scene.client(0).got).toEqual([])
})
