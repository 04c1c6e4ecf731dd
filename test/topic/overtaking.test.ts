import { expect, test } from 'vitest'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { Client } from './world.ts'

// What an edge hears over one link may overtake what waits on another.

/** Node 1 owns the chat, and node 2 the guest's list. The guest will come to node 3. */
async function chatOfTwo() {
  const scene = await Scene.make({ nodes: 3, owner: 2, place: () => 2 }, 2)
  const { world } = scene
  const [host, elsewhere] = [scene.client(0), scene.client(1)]
  const chat = p2pName(host.uid, elsewhere.uid)
  expect(world.groupOf(chat)).not.toBe(world.groupOf(elsewhere.uid))
  world.groupOf(chat).elect(1)
  await host.sub(chat)
  const guest = new Client(world, 3, elsewhere.uid, 'guest')
  const give = (mode: string) => host.ask(chat, { kind: 'set', sub: { user: guest.uid, mode } })
  const hello = async (): Promise<void> => {
    host.publish(chat, 'hello')
    await world.settle()
  }
  return { world, links: new LateLinks(world), chat, host, elsewhere, guest, give, hello }
}

test('a chat that has begun anew tells of messages, also if the news of its deletion come late', async () => {
  const { world, links, chat, host, elsewhere, guest, hello } = await chatOfTwo()
  await guest.me()
  links.hold(1, 3)
  for (const client of [host, elsewhere])
    await client.ask(chat, { kind: 'del', what: 'topic', hard: true })
  await host.sub(chat)
  links.release(1, 3)
  await world.settle()
  await hello()
  expect(guest.pres('msg')).toHaveLength(1)
})

test('a watch holds that came while its user was no member, if their list seems not to have changed', async () => {
  const { world, links, chat, host, elsewhere, guest, hello } = await chatOfTwo()
  links.hold(3, 1)
  guest.send(meTopic(guest.uid), { kind: 'sub' })
  await world.settle()
  links.hold(2, 3)
  await elsewhere.ask(chat, { kind: 'del', what: 'topic', hard: true })
  links.release(3, 1)
  await world.settle()
  await elsewhere.sub(chat)
  links.reset(2, 3)
  links.release(2, 3)
  await world.settle()
  await hello()
  expect(guest.pres('msg')).toMatchObject([{ src: host.uid }])
})
