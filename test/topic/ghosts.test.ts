import { expect, test, vi } from 'vitest'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { Presence } from '../../src/owner/presence.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { group, Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { Client } from './world.ts'

/** Sessions of an edge that is gone, came back with fewer, or was started anew: none lives on as a ghost. */
const spread = { nodes: 3, owner: 1, place: (i: number) => (i % 2) + 2 }

/** The link between owner and edge breaks, as both ends see it. */
function breakLink(world: Scene['world'], a: number, b: number): void {
  world.node(a).topics.nodeDown(b)
  world.node(b).topics.nodeDown(a)
}
function mendLink(world: Scene['world'], a: number, b: number): void {
  world.node(a).topics.nodeUp(b)
  world.node(b).topics.nodeUp(a)
}

/** a and b chat, both on `me`, on nodes 2 and 3. */
async function pair() {
  const { world, clients } = await Scene.make(spread, 2)
  const [a, b] = [clients[0]!, clients[1]!]
  const chat = p2pName(a.uid, b.uid)
  await a.sub(chat)
  await b.sub(chat)
  await a.me()
  await b.me()
  await world.settle()
  const forget = () => {
    a.got.length = b.got.length = 0
  }
  forget()
  /** Of whom a was told so. */
  const told = (what: string) =>
    a.pres(what).flatMap(({ src }) => (src.startsWith('usr') ? [src as string] : []))
  return { world, a, b, chat, told, forget }
}

test('an edge dies: after the grace its users are off, in their chats and their groups', async () => {
  const { world, b, told } = await pair()
  world.kill(3)
  await world.settle(800)
  expect(told('off')).toEqual([])
  await world.settle(500)
  expect(told('off').toSorted()).toEqual([b.uid, b.uid]) // as a contact, and as a member of the group
})

test('a contact comes while the link of a node is broken: its users are told when it is back', async () => {
  const { world, b, told, forget } = await pair()
  b.gone()
  await world.settle(3_000)
  expect(told('off')).toContain(b.uid)
  forget()
  breakLink(world, 1, 2)
  const again = new Client(world, 3, b.uid, 'again')
  await again.me()
  await world.settle(500)
  expect(told('on')).toEqual([])
  mendLink(world, 1, 2)
  await world.settle(500)
  expect(told('on')).toEqual([b.uid])
})

test('a contact comes while the owner does not reach a node: the next owner tells its users', async () => {
  const { world, b, told, forget } = await pair()
  b.gone()
  await world.settle(3_000)
  forget()
  breakLink(world, 1, 2)
  await new Client(world, 3, b.uid, 'again').me()
  await world.settle(500)
  expect(told('on')).toEqual([])
  for (const line of world.groups.slice(1)) line.elect(3)
  await world.settle(3_000)
  expect(told('on')).toEqual([b.uid])
})

test('a contact goes while nobody else listens and a link is broken: its users are told when it is back', async () => {
  const { world, b, told } = await pair()
  breakLink(world, 1, 2)
  b.gone()
  await world.settle(3_000)
  expect(told('off')).toEqual([])
  mendLink(world, 1, 2)
  await world.settle(3_000)
  expect(told('off')).toContain(b.uid)
})

test('an edge is started anew within the grace: its sessions of before still end', async () => {
  const { world, b, told } = await pair()
  // The node forgets everything, as a new process does, and its link is back at once.
  world.cut.add('3 1')
  world.node(3).hub.forget(b.sid)
  breakLink(world, 1, 3)
  await world.settle(100)
  world.cut.clear()
  mendLink(world, 1, 3)
  await world.settle(600)
  expect(told('off')).toEqual([])
  await world.settle(800)
  expect(told('off').toSorted()).toEqual([b.uid, b.uid])
})

/** b has left, and comes again on node 3. Its `{sub}` commits when `meanwhile` is over. */
async function enterSlowly(meanwhile: (world: Scene['world']) => void) {
  const { world, a, b, told, forget } = await pair()
  b.gone()
  await world.settle(3_000)
  forget()
  const line = world.groupOf(group)
  const again = new Client(world, 3, b.uid, 'again')
  line.commits = false
  a.publish(group, 'the {sub} waits behind this')
  await world.settle(50)
  again.send(group, { kind: 'sub' })
  await world.settle(50)
  meanwhile(world)
  await world.settle(50)
  line.commits = true
  line.commit()
  await world.settle(3_000)
  return { told, uid: b.uid, isCounted: world.node(1).topics.owner.reads(group, b.uid) }
}

test('an edge dies before the {sub} of its session commits: the user is not online for ever', async () => {
  const { told, isCounted } = await enterSlowly((world) => world.kill(3))
  expect(told('on')).toEqual([])
  expect(isCounted).toBe(false)
})

test('a link breaks and mends before a {sub} commits: the session is attached all the same', async () => {
  const { told, uid, isCounted } = await enterSlowly((world) => {
    breakLink(world, 1, 3)
    mendLink(world, 1, 3)
  })
  expect(told('on')).toEqual([uid])
  expect(isCounted).toBe(true)
})

test('a link breaks and mends within the grace: nobody is off, nobody on again', async () => {
  const { world, told } = await pair()
  breakLink(world, 1, 3)
  await world.settle(300)
  mendLink(world, 1, 3)
  await world.settle(3_000)
  expect([told('off'), told('on')]).toEqual([[], []])
})

test('who leaves while the link is broken is off after the grace, though the edge comes back', async () => {
  const { world, a, b, told } = await pair()
  const stays = new Client(world, 3, a.uid, 'stays')
  await stays.sub(group)
  breakLink(world, 1, 3)
  await world.settle(100)
  b.gone()
  await world.settle(100)
  mendLink(world, 1, 3)
  await world.settle(600)
  expect(told('off')).toEqual([])
  await world.settle(1_000)
  expect(told('off').toSorted()).toEqual([b.uid, b.uid])
  a.publish(group, 'x')
  await world.settle()
  expect(stays.data(group)).toEqual([[1, 'x']])
})

test('the owner says again that it leads: who is not told of again is off after the grace', async () => {
  const { world, b, told } = await pair()
  world.cut.add('3 1') // that b left is lost on the way
  b.gone()
  await world.settle(50)
  world.cut.clear()
  const other = new Client(world, 3, b.uid, 'other')
  await other.sub(group)
  const leads = world.node(1).owner.led.map(({ id, term }) => [id, term] as const)
  world.node(3).topics.receive(1, [37, leads])
  await world.settle(300)
  other.gone()
  await world.settle(2_500)
  expect(told('off')).toContain(b.uid)
})

test('a new owner is told by the edges who is there: still on, and off when they go', async () => {
  const { world, b, told } = await pair()
  for (const line of world.groups.slice(1)) line.elect(2)
  await world.settle(3_000)
  expect([told('off'), told('on')]).toEqual([[], []])
  b.gone()
  await world.settle(1_500)
  expect(told('off').toSorted()).toEqual([b.uid, b.uid])
})

test('a session let in while the owner is told who listens is told, too', async () => {
  const { world, clients } = await Scene.make(spread, 3)
  const [a, b] = [clients[0]!, clients[1]!]
  const late = new Client(world, 3, b.uid, 'late')
  await b.ask(group, { kind: 'leave', unsub: false })
  await world.settle(2_500)
  a.got.length = 0
  // Its request is on its way when the link breaks; the owner hears it again, and then who was there.
  world.cut.add('1 3')
  late.send(group, { kind: 'sub' })
  await world.settle(30)
  world.cut.clear()
  breakLink(world, 1, 3)
  mendLink(world, 1, 3)
  await world.settle(3_000)
  expect(world.node(3).hub.isAttached('late', group)).toBe(true)
  expect(world.node(1).owner.online(group, b.uid)).toBe(true)
  expect(a.pres('off')).toEqual([])
})

const [u, v, w] = [1n, 2n, 3n].map((n) => userIdFromBigInt(n)) as [any, any, any]

test('presence counts a session once, whoever tells of it and how often', () => {
  const presence = new Presence()
  expect(presence.attach(1, 's1', u)).toBe(true)
  expect(presence.attach(1, 's1', u)).toBe(false)
  expect(presence.orphan(1)).toBe(true)
  expect([presence.attached(u), [...presence.nodes]]).toEqual([true, []])
  expect(presence.retell(1, [['s1', u, '']], [[v, '']])).toBe(false)
  expect(presence.retell(1, [['s2', v, '']], [])).toBe(true)
  expect(presence.expire(1)).toEqual(new Set([u, v]))
  expect([presence.attached(u), presence.agentOf(v)]).toEqual([false, undefined])
  presence.detach(1, 's2')
  expect(presence.attached(v)).toBe(false)
  expect(presence.active).toBe(false)
})

test('evicting a user takes their sessions everywhere, and looks at no others', () => {
  const presence = new Presence()
  for (let i = 0; i < 100; i++) presence.attach(1, `v${i}`, v)
  for (const node of [1, 2, 3]) presence.attach(node, `u${node}`, u)
  presence.orphan(3)
  const walks = vi.spyOn(Map.prototype, Symbol.iterator)
  presence.evict(u)
  presence.evict(w)
  const walked = [...walks.mock.contexts] as Map<unknown, unknown>[]
  walks.mockRestore()
  expect(walked.filter((map) => map.has('v0'))).toHaveLength(0)
  expect([presence.sessions, [...presence.users]]).toEqual([100, [v]])
})

test('a session that is reported for another user no longer counts for the first', () => {
  const presence = new Presence()
  presence.attach(1, 's1', u)
  presence.retell(1, [['s1', v, '']], [])
  expect([...presence.users]).toEqual([v])
  presence.evict(v)
  expect(presence.sessions).toBe(0)
})

test('readers of a channel do not make it active', () => {
  const presence = new Presence()
  presence.attach(1, 's1', u, true)
  expect(presence.active).toBe(false)
  presence.attach(1, 's2', v)
  presence.attach(2, 's3', w, true)
  presence.reads(w, false)
  expect(presence.active).toBe(true)
  presence.orphan(1)
  expect(presence.expire(1)).toEqual(new Set([u, v]))
  expect(presence.active).toBe(true)
  presence.evict(w)
  expect([presence.active, presence.attached(w)]).toEqual([false, false])
})

test('a device on another node does not change the program that others see until it is used', async () => {
  const { world, b, told } = await pair()
  const device = async (sid: string, isBackground: boolean): Promise<Client> => {
    const session = new Client(world, 2, b.uid, sid)
    session.userAgent = 'phone'
    session.isBackground = isBackground
    await session.me()
    return session
  }
  await device('asleep', true)
  const phone = await device('awake', false) // now node 2 says anew what others may see of the user
  await world.settle(1_000)
  expect(told('ua')).toEqual([])
  await phone.ask(meTopic(b.uid), { kind: 'get', query: { what: ['desc'] } })
  await world.settle(6_000)
  expect(new Set(told('ua'))).toEqual(new Set([b.uid]))
})

test.for(['me', 'group'] as const)(
  'a session has gone, its {sub} to %s goes to the next owner, and the answer comes too late: it is not counted',
  async (where) => {
    const { world, clients } = await Scene.make(spread, 2)
    const { uid } = clients[1]!
    const topic = where === 'me' ? meTopic(uid) : group
    clients[1]!.gone()
    await world.settle()
    const links = new LateLinks(world)
    const session = new Client(world, 3, uid, 'impatient')
    links.hold(3, 1)
    session.send(topic, { kind: 'sub' })
    session.gone()
    links.hold(2, 3)
    world.groupOf(topic).elect(2)
    await world.settle()
    links.pass(2, 3, Infinity) // the node hears of the new owner
    await world.settle(5_000)
    links.release(2, 3)
    await world.settle()
    expect(world.node(2).owner.reads(topic, uid)).toBe(false)
  },
)
