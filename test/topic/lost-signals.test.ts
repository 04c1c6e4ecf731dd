import { expect, test } from 'vitest'
import { p2pName } from '../../src/ids/topic-name.ts'
import { Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { unheard, ways } from './unheard.ts'
import { Client } from './world.ts'

// What the phones of a call hear, after its signals were lost between nodes.

const invite = {
  kind: 'pub',
  producer: '',
  n: 0,
  hash: 1,
  head: '{"webrtc":"started"}',
  content: '"call"',
  noecho: false,
} as const

/** Node 1 owns the chat. Ann calls from `annsNode`, and Ben has it open on node 2. His phone is only on `me`, on node 3. */
async function scene(annsNode: number) {
  const { world, uids } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const chat = p2pName(uids[0]!, uids[1]!)
  const ann = new Client(world, annsNode, uids[0]!, 'ann')
  const ben = new Client(world, 2, uids[1]!, 'ben')
  const phone = new Client(world, 3, ben.uid, 'phone')
  for (const client of [ann, ben]) await client.sub(chat)
  await phone.me()
  const call = () => ann.ask(chat, invite)
  const note = (by: Client, event: string) => {
    by.send(chat, { kind: 'note', what: 'call', seq: 1, event })
    return world.settle()
  }
  return { world, chat, ann, ben, phone, call, note }
}

const signals = ({ got }: Client) =>
  got.flatMap(({ info }) => (info?.what === 'call' ? [info] : []))

test.for(ways)('the session that calls hears once of a missed `accept` when %s', async (way) => {
  const { world, chat, ann, ben, phone, call, note } = await scene(3)
  const other = ann.beside('other')
  await other.sub(chat)
  await call()
  await unheard(world, () => note(ben, 'accept'), way)
  await unheard(world, async () => {}, ways[1])
  const accept = { what: 'call', event: 'accept', seq: 1, from: ben.uid }
  expect(signals(ann)).toEqual([{ topic: ben.uid, ...accept }])
  expect(signals(phone)).toEqual([{ topic: 'me', src: ann.uid, ...accept }])
  expect(signals(other)).toEqual([])
})

test('the phone that has accepted does not hear that another one has', async () => {
  const { world, phone, call, note } = await scene(2)
  await call()
  await unheard(world, () => note(phone, 'accept'))
  expect(signals(phone)).toEqual([])
})

test.for(ways)('of a call that began and ended unheard, the end is told when %s', async (way) => {
  const { world, ann, ben, call, note } = await scene(3)
  await call()
  await unheard(world, () => note(ben, 'accept').then(() => note(ben, 'hang-up')), way)
  expect(signals(ann)).toEqual([{ topic: ben.uid, what: 'call', event: 'hang-up', seq: 1 }])
})

test('a phone on `me` stops ringing, also if a message has followed the end', async () => {
  const { world, chat, ann, phone, call, note } = await scene(2)
  await call()
  await unheard(world, async () => {
    await note(ann, 'hang-up')
    ann.publish(chat, 'call me back')
    await world.settle()
  })
  expect(signals(phone)).toMatchObject([{ topic: 'me', event: 'hang-up', seq: 1 }])
})

test.for([
  ['rings for a call that still waits', false, [[1, 'call']]],
  ['does not ring for a call that is over', true, []],
] as const)('a phone on `me` %s', async ([, isOver, rung]) => {
  const { world, chat, ann, phone, call, note } = await scene(2)
  await unheard(world, async () => {
    await call()
    if (isOver) await note(ann, 'hang-up')
  })
  expect(phone.data(chat)).toEqual(rung)
})

test('a signal that waits behind the catch-up is not told twice', async () => {
  const { world, ann, ben, call, note } = await scene(3)
  await call()
  const links = new LateLinks(world)
  links.hold(3, 1)
  world.node(1).topics.nodeUp(3) // the stream goes on, and the report waits
  await world.settle()
  await note(ben, 'accept')
  links.release(3, 1)
  await world.settle()
  expect(signals(ann)).toHaveLength(1)
})

test('who has called again does not hear the end of the call before', async () => {
  const { world, chat, ann, phone, call, note } = await scene(3)
  await call()
  await unheard(world, async () => {
    await note(ann, 'hang-up')
    ann.send(chat, { ...invite, hash: 2 })
    await world.settle()
  })
  expect(phone.data(chat).map(([seq]) => seq)).toEqual([1, 3])
  expect(signals(phone)).toMatchObject([{ event: 'hang-up', seq: 1 }])
  expect(signals(ann)).toEqual([])
})

test('the sessions of an earlier call are not taken for those of this one', async () => {
  const { world, chat, ann, ben, phone, call, note } = await scene(3)
  await call()
  await note(phone, 'accept')
  await note(ann, 'hang-up')
  const laptop = new Client(world, 2, ann.uid, 'laptop')
  await laptop.sub(chat)
  const { seq } = (await laptop.ask(chat, invite)).params
  for (const client of [ann, phone]) client.got.length = 0
  await unheard(world, () => {
    ben.send(chat, { kind: 'note', what: 'call', seq, event: 'accept' })
    return world.settle()
  })
  expect([signals(ann), signals(phone)]).toMatchObject([[], [{ event: 'accept', seq }]])
})
