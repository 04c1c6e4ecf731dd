import { expect, test } from 'vitest'
import { meTopic, nobodyOf, p2pName } from '../../src/ids/topic-name.ts'
import { openGroupTopic } from '../../src/session/open-groups.ts'
import { Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { OvertakingRun } from './overtaking-run.ts'
import { Client } from './world.ts'

// What an edge hears over one link may overtake what waits on another.

/** `CHAOS_SEEDS=a-b` plays other seeds. */
const [first = 1, last = 6] = process.env['CHAOS_SEEDS']?.split('-').map(Number) ?? []

test("in any order of links nobody reads without the right, and an edge ends with the owner's rights", async () => {
  for (let seed = first; seed <= last; seed++)
    expect(await OvertakingRun.play(seed), `seed ${seed}`).toEqual([])
}, 600_000)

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

test('the late answer to an earlier watch does not make the answer to a later one void', async () => {
  const { world, links, chat, elsewhere, guest, hello } = await chatOfTwo()
  await guest.beside('keeps the proxy').sub(chat)
  links.hold(1, 3)
  guest.send(meTopic(guest.uid), { kind: 'sub' })
  await world.settle()
  await elsewhere.ask(chat, { kind: 'del', what: 'topic', hard: true }) // the stream to node 3 ends
  await elsewhere.sub(chat)
  links.release(1, 3)
  await world.settle()
  await hello()
  expect(guest.pres('msg')).toHaveLength(1)
})

test.for([
  ['taken', 'JWPA', 'JRWPA', 1],
  ['given', 'JRWPA', 'JWPA', 0],
] as const)(
  'a right that was %s, and waits behind a catch-up, does not undo the answer to a watch',
  async ([, earlier, now, count]) => {
    const { world, links, chat, host, guest, give, hello } = await chatOfTwo()
    await new Client(world, 3, host.uid, 'keeps the proxy').sub(chat)
    await give(now)
    links.hold(1, 3)
    await give(earlier)
    links.hold(3, 2)
    world.groupOf(chat).elect(2)
    world.groupOf(guest.uid).elect(1)
    await give(now)
    await hello() // the node must catch up
    links.release(1, 3)
    guest.send(meTopic(guest.uid), { kind: 'sub' })
    await world.settle()
    links.release(3, 2)
    await world.settle()
    guest.got.length = 0
    await hello()
    expect(guest.pres('msg')).toHaveLength(count)
  },
)

test.for(['enters', 'watches'] as const)(
  'a session hears of a lost change of rights, also if another %s before the report is answered',
  async (how) => {
    const { world, links, chat, guest, give } = await chatOfTwo()
    await guest.sub(chat)
    links.hold(1, 3)
    await give('JRPA')
    guest.beside('other').send(how === 'enters' ? chat : meTopic(guest.uid), { kind: 'sub' })
    await world.settle()
    world.groupOf(chat).elect(2)
    await world.settle()
    links.release(1, 3)
    await world.settle()
    const own = guest.pres('acs').filter(({ src }) => src === undefined)
    expect(own).toMatchObject([{ dacs: { given: 'JRPA' } }])
  },
)

test.for(['before', 'after'] as const)(
  'a right that was taken unheard does not count for a user who comes %s the report is answered',
  async (when) => {
    const { world, links, chat, host, guest, give, hello } = await chatOfTwo()
    await new Client(world, 3, host.uid, 'keeps the proxy').sub(chat)
    await give('JRWP') // the node hears that, although the guest is not there
    links.hold(1, 3)
    await give('JWP')
    links.reset(1, 3)
    if (when === 'after') links.release(1, 3)
    else links.pass(1, 3, Infinity) // the node reports, and the answer waits
    await world.settle()
    links.hold(3, 1) // so does the watch
    guest.send(meTopic(guest.uid), { kind: 'sub' })
    await world.settle()
    links.release(1, 3)
    await hello()
    links.release(3, 1)
    await world.settle()
    expect(guest.pres('msg')).toEqual([])
  },
)

test('nor does one that waited for the answer to the report', async () => {
  const { world, links, chat, host, guest, give, hello } = await chatOfTwo()
  await new Client(world, 3, host.uid, 'keeps the proxy').sub(chat)
  links.hold(1, 3)
  await give('JRWP')
  links.hold(3, 2)
  world.groupOf(chat).elect(2)
  world.groupOf(guest.uid).elect(1)
  await give('JWP')
  links.release(1, 3)
  await world.settle()
  links.release(3, 2)
  await world.settle()
  links.hold(3, 2)
  guest.send(meTopic(guest.uid), { kind: 'sub' })
  await world.settle()
  await hello()
  links.release(3, 2)
  await world.settle()
  expect(guest.pres('msg')).toEqual([])
})

test('a watch that is sent again does not show a user who has hidden meanwhile', async () => {
  const { world, chat, guest } = await chatOfTwo()
  const raft = world.groupOf(chat)
  const readIndex = raft.readIndex.bind(raft)
  raft.readIndex = (_by, done) => {
    raft.readIndex = readIndex
    world.time.soon(() => done(null)) // so the first watch is refused once
  }
  const me = meTopic(guest.uid)
  guest.send(me, { kind: 'sub' })
  await world.settle(0)
  guest.send(me, { kind: 'set', sub: { mode: 'JA' } })
  await world.settle(3_000)
  expect(world.node(1).owner.online(chat, guest.uid)).toBe(false)
})

test.for([
  ['taken', 'before', 'JRWPA', 'JWPA', 0],
  ['given', 'before', 'JWPA', 'JRWPA', 1],
  ['taken', 'with', 'JRWPA', 'JWPA', 0],
] as const)(
  'a catch-up does not overtake a right that was %s %s a report that lacks a session which was just entering',
  async ([, when, earlier, mode, count]) => {
    const { world, links, chat, host, guest, give, hello } = await chatOfTwo()
    const raft = world.groupOf(chat)
    const keeper = new Client(world, 3, host.uid, 'keeps the proxy')
    await keeper.sub(chat)
    await give(earlier)
    links.hold(3, 2)
    keeper.beside('makes the node report again').send(chat, { kind: 'sub' })
    guest.send(chat, { kind: 'sub' })
    raft.elect(2)
    await world.settle()
    // Both enter, and the first makes the node report again. With 2 the first report waits too, and so will the stream.
    links.pass(3, 2, when === 'before' ? 2 : Infinity)
    await world.settle(0)
    expect(world.node(3).hub.isAttached(guest.sid, chat)).toBe(true)
    raft.commits = when === 'before'
    host.send(chat, { kind: 'set', sub: { user: guest.uid, mode } })
    await hello()
    links.release(3, 2)
    await world.settle(0)
    raft.commits = true
    raft.commit()
    await world.settle()
    expect(keeper.data(chat)).toHaveLength(1)
    expect(guest.data(chat)).toHaveLength(count)
  },
)

test.for(['is banned', 'is shut out with all others'])(
  'a catch-up does not overtake the eviction of a visitor who has just entered, and %s',
  async (how) => {
    const { world, links, host, guest } = await chatOfTwo()
    const open = 'live://1000'
    const room = openGroupTopic(open)!
    world.groupOf(room).elect(2)
    const keeper = new Client(world, 3, host.uid, 'keeps the proxy')
    await keeper.sub(room, { open })
    const owner = new Client(world, 2, nobodyOf(room), 'api')
    await owner.sub(room)
    links.hold(3, 1)
    keeper.beside('makes the node report again').send(room, { kind: 'sub', open })
    guest.send(room, { kind: 'sub', open })
    world.groupOf(room).elect(1)
    await world.settle()
    links.pass(3, 1, 2) // both enter, and the report waits
    await world.settle(0)
    expect(world.node(3).hub.isAttached(guest.sid, room)).toBe(true)
    const ban = { sub: { user: guest.uid, mode: 'N' } }
    await owner.ask(room, { kind: 'set', sub: { user: host.uid, mode: 'JRWP' } })
    const closing = { desc: { defacs: { auth: 'N', anon: 'N' } } }
    await owner.ask(room, { kind: 'set', ...(how === 'is banned' ? ban : closing) })
    owner.publish(room, 'among us')
    await world.settle()
    links.release(3, 1)
    await world.settle()
    expect(keeper.data(room)).toHaveLength(1)
    expect(guest.data(room)).toEqual([])
    expect(guest.got.filter(({ ctrl }) => ctrl?.code === 205)).toHaveLength(1)
  },
)
