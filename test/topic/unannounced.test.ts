import { expect, test, vi } from 'vitest'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { Client } from './world.ts'

/** A node says that somebody is here. Whether others may know that, the owner learns only later. */
const spread = { nodes: 3, owner: 1, place: (i: number) => (i % 2) + 2 }
const longerThanGraceMs = 2_000

/** `b` wants `mode` of a chat whose new owner does not know that yet, and whose answers wait. `seen`: what `a` hears of `b`. */
async function hiding(mode: string) {
  const scene = await Scene.make(spread, 2)
  const { world } = scene
  const { a, b, chat, onMe } = await scene.chatWithNews()
  await b.ask(chat, { kind: 'set', sub: { mode } })
  onMe.gone()
  await a.me()
  const partition = world.groupOf(chat)
  partition.elect(1)
  await world.settle(longerThanGraceMs)
  a.got.length = 0
  partition.commits = false
  a.publish(chat, 'answers wait for this')
  await world.settle()
  const seen = () => a.pres('on').filter(({ src }) => src === b.uid)
  return { world, b, chat, partition, seen }
}

test('who has muted a chat is not announced when they open it together with `me`', async () => {
  const { world, b, chat, partition, seen } = await hiding('JRWA')
  for (const topic of [chat, meTopic(b.uid)]) b.send(topic, { kind: 'sub' })
  await world.settle()
  partition.commits = true
  partition.commit()
  await world.settle()
  expect(seen()).toEqual([])
})

test('who has blocked a chat is not announced when one of their devices goes', async () => {
  const { world, b, seen } = await hiding('N')
  const devices = [2, 3].map((node) => new Client(world, node, b.uid, `at${node}`))
  for (const device of devices) device.send(meTopic(b.uid), { kind: 'sub' })
  await world.settle()
  devices[1]!.gone()
  await world.settle(longerThanGraceMs)
  expect(seen()).toEqual([])
})

test('nor is a reader of a channel', async () => {
  const { world, clients } = await Scene.make(spread, 2)
  const [owner, phone, channel] = [clients[0]!, clients[1]!, grpTopic(5, 5)]
  const laptop = phone.beside('laptop')
  await owner.sub(channel, { create: 'chn' }, 'nch1')
  for (const client of [phone, laptop]) await client.sub(channel, {}, `chn${channel.slice(3)}`)
  const late = new LateLinks(world)
  const partition = world.groupOf(channel)
  late.hold(3, 1)
  partition.elect(1)
  await world.settle()

  partition.commits = false
  owner.publish(channel, 'answers wait for this')
  await world.settle()
  late.release(3, 1)
  laptop.gone()
  await world.settle(longerThanGraceMs)
  expect(owner.pres('on').filter(({ topic }) => topic === channel)).toEqual([])
})

test('who came in the background is announced, though a busy owner refused another device that is gone', async () => {
  const scene = await Scene.make(spread, 2)
  const { world } = scene
  const { a, b, chat, onMe } = await scene.chatWithNews()
  onMe.gone()
  await a.me()
  await world.settle(longerThanGraceMs)
  a.got.length = 0
  const [phone, laptop] = [new Client(world, 2, b.uid, 'at2'), new Client(world, 3, b.uid, 'at3')]
  phone.isBackground = true
  await phone.me()

  const partition = world.node(1).partition(world.groupOf(chat).id)
  const ask = partition.ask.bind(partition)
  const busy = vi.spyOn(partition, 'ask').mockImplementation((name, it, sink) => {
    if (name === chat) sink.refused('queue-full')
    else ask(name, it, sink)
  })
  laptop.send(meTopic(b.uid), { kind: 'sub' })
  await world.settle()
  laptop.gone()
  await world.settle()
  busy.mockRestore()
  await world.settle(10_000)
  expect(a.pres('on').filter(({ src }) => src === b.uid)).toHaveLength(1)
})
