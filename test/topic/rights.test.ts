import { expect, test } from 'vitest'
import { group, Scene } from '../conformance/topic.ts'
import { meTopic, nobodyOf, p2pName } from '../../src/ids/topic-name.ts'
import { parseUserId } from '../../src/ids/user-id.ts'
import { openGroupTopic } from '../../src/session/open-groups.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { proxyWorld, uid } from './proxy-world.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

/** Rights that change while somebody is let in (docs/internals/edge.md, Streams). */
const apart = { nodes: 3, owner: 1, place: (i: number) => (i === 1 ? 3 : 2) }

/** Holds back all messages of one kind. Call the result to let them go. */
function hold(world: World, kind: number): () => void {
  const post = world.post.bind(world)
  const held: Parameters<typeof post>[] = []
  world.post = (...sent) => (sent[2][0] === kind ? held.push(sent) > 0 : post(...sent))
  return () => {
    world.post = post
    for (const sent of held) post(...sent)
  }
}

test('who loses the right to read while he joins reads nothing', async () => {
  const { world, clients } = await Scene.make(apart, 2)
  const [a, b] = clients as [Client, Client]
  await b.ask(group, { kind: 'leave', unsub: true })
  const release = hold(world, topicKinds.outbox) // the answer waits until the group is in his list
  const id = b.send(group, { kind: 'sub' })
  await world.settle()
  expect(b.answer(id)).toBeUndefined()
  a.send(group, { kind: 'set', sub: { user: b.uid, mode: 'JWP' } })
  a.publish(group, 'secret')
  await world.settle()
  release()
  await world.settle()
  expect(b.answer(id)).toMatchObject({ code: 200 })
  a.publish(group, 'secret, too')
  await world.settle()
  expect(b.data(group)).toEqual([])
})

test('who hides while a session of his enters `me` does not see there who is online', async () => {
  const { world, clients } = await Scene.make(apart, 2)
  const [a, b] = clients as [Client, Client]
  await a.sub(p2pName(a.uid, b.uid))
  const release = hold(world, topicKinds.watch) // the answer waits until all owners know
  const id = b.send(meTopic(b.uid), { kind: 'sub' }, 'me')
  await world.settle()
  expect(b.answer(id)).toBeUndefined()
  const phone = new Client(world, 2, b.uid, 'phone')
  phone.send(meTopic(b.uid), { kind: 'set', sub: { mode: 'JS' } }, 'me')
  await world.settle()
  release()
  await world.settle()
  expect(b.answer(id)).toMatchObject({ code: 200 })
  await a.me()
  await world.settle()
  expect(b.pres('on')).toEqual([])
})

test('who was banned and let in again hears who came meanwhile, also where all of it waited', () => {
  const { proxy, got, session } = proxyWorld()
  const other = parseUserId('usrsQy347iHEIk')!
  const rights = { kind: 'modes', uid, want: 0x0f } as const
  const pres = { kind: 'pres', to: 'attached', src: other, needs: 2, anyOf: 0 } as const
  proxy.attaching()
  proxy.events(1, [
    { ...pres, what: 'off' },
    { ...rights, given: 0, member: false },
    { ...pres, what: 'on' },
    { ...rights, given: 0x0f, member: true },
  ])
  proxy.grant(1, uid, 0x0f, 0x0f, false)
  proxy.enter(session('s1'), 0, 0)
  proxy.attached(1, 0, [])
  expect(got.map((m) => m.pres?.what)).toEqual(['off', 'on'])
})

test('an anonymous visitor has the rights of their level at the next owner, too', async () => {
  const { world, clients } = await Scene.make(apart, 2)
  const [a, b] = clients as [Client, Client]
  const open = 'live://1000'
  const topic = openGroupTopic(open)!
  await a.sub(topic, { open })
  const owner = new Client(world, 2, nobodyOf(topic), 'api')
  await owner.sub(topic)
  await owner.ask(topic, { kind: 'set', desc: { defacs: { auth: 'N', anon: 'JR' } } })
  b.level = 'anon'
  expect(await b.sub(topic, { open })).toMatchObject({ code: 200 })
  for (const partition of world.groups.slice(1)) partition.elect(2)
  await world.settle()
  owner.publish(topic, 'still there?')
  await world.settle()
  expect(b.data(topic)).toEqual([[1, 'still there?']])
})
