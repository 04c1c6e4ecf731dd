import { describe, expect, test } from 'vitest'
import type { DataEvent, TopicEvent } from '../../src/chat/event.ts'
import { maxBacklog, maxNotes, withoutMessages } from '../../src/edge/backlog.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { proxyWorld, uid } from './proxy-world.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

// Ways in which an attached session could stop getting messages, with no later one to show the gap (P4).

async function promisesSettle(): Promise<void> {
  for (let n = 0; n < 60; n++) await Promise.resolve()
}

/** Holds some messages between nodes back. Call the result to let them go. */
function hold(
  world: World,
  is: (from: number, to: number, m: TopicMessage) => boolean,
): () => void {
  const post = world.post.bind(world)
  const held: (() => void)[] = []
  world.post = (from, to, m) =>
    is(from, to, m) ? held.push(() => post(from, to, m)) > 0 : post(from, to, m)
  return () => {
    world.post = post
    for (const send of held) send()
  }
}

test('a report that is sent again, without a session that has just entered, is followed by one with it', async () => {
  const scene = await Scene.make({ nodes: 3, owner: 1, place: (i) => i + 2 }, 2)
  const { world } = scene
  const [writer, first] = [scene.client(0), scene.client(1)]
  const raft = world.groupOf(group)
  const readIndex = raft.readIndex.bind(raft)
  raft.readIndex = (_by, done) => {
    raft.readIndex = readIndex
    world.time.soon(() => done(null)) // so the report is refused once
  }
  world.node(1).topics.nodeUp(3)
  for (let n = 0; n < 12; n++) {
    world.time.advance(0)
    await promisesSettle()
  }
  const letGo = hold(world, (from, to) => from === 1 && to === 3)
  const second = first.beside('second')
  second.send(group, { kind: 'sub' })
  await world.settle(40)
  letGo()
  await world.settle(300)
  first.gone()
  await world.settle(300)
  writer.publish(group, 'last')
  await world.settle(3_000)
  expect(second.data(group)).toEqual([[1, 'last']])
})

test.for(['link', 'term'])(
  'an owner that has forgotten a session whose answer on `me` still waits is told of it: a new %s',
  async (what) => {
    const scene = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
    const { world } = scene
    const client = new Client(world, 3, scene.client(1).uid, 'late')
    const me = meTopic(client.uid)
    const letGo = hold(world, (_from, _to, [kind]) => kind === topicKinds.watch)
    const id = client.send(me, { kind: 'sub' })
    await world.settle(50)
    expect(client.answer(id)).toBeUndefined()
    const owner = world.node(1)
    const partition = owner.partition(world.groupOf(me).id)
    if (what === 'link') {
      owner.topics.nodeDown(3)
      owner.topics.nodeUp(3)
    } else partition.lead(partition.term)
    await world.settle(50)
    letGo()
    await world.settle(3_000)
    expect(owner.owner.reads(me, client.uid)).toBe(true)
  },
)

test('an owner that begins anew in its term stays the owner for its own sessions, though its refusal comes later', async () => {
  const scene = await Scene.make({ nodes: 3, owner: 1, place: (i) => i + 1 }, 2)
  const { world } = scene
  const [local, remote] = [scene.client(0), scene.client(1)]
  const raft = world.groupOf(group)
  const { store, hub } = world.node(1)
  await world.settle(2_000)
  const [get, propose] = [store.get.bind(store), raft.propose.bind(raft)]
  let open = (): void => {}
  const gate = new Promise<void>((resolve) => (open = resolve))
  store.get = (key) => gate.then(() => get(key))
  raft.propose = () => ({ error: 'transferring' })
  remote.publish(group, 'first')
  await world.settle(10)
  raft.propose = propose // the transfer was given up
  local.send(group, { kind: 'get', query: { what: ['desc'] } })
  world.time.advance(0)
  open()
  await promisesSettle()
  await world.settle(500)
  expect(hub.ownerOf(raft.id)).toBe(1)
})

function data(seq: number): DataEvent {
  return { kind: 'data', seq, from: uid, ts: 0, head: null, content: '1', skipSid: '' }
}

function news(seq: number): TopicEvent {
  return { kind: 'pres', to: 'watchers', what: 'msg', seq, needs: 0, anyOf: 0 }
}

test('messages for which the backlog had no room are fetched, also if no later one comes', () => {
  const { proxy, asked, session } = proxyWorld()
  proxy.enter(session('a'), 0, 0)
  proxy.attached(1, 1, []) // the first message is missing, and its number waits
  const last = maxBacklog / 2 + 1
  for (let seq = 2; seq <= last; seq++) proxy.events(1, [data(seq), news(seq)])
  proxy.caughtUp([data(1)], 2, false, 1)
  expect(asked.at(-1)).toEqual([2, last + 1])
})

test('in a full backlog the news of a deletion stays behind its message', () => {
  const { proxy, got, session } = proxyWorld()
  const onlyOwn = { to: 'attached', onlyUser: uid, needs: 0, anyOf: 0 } as const
  proxy.enter(session('a'), 0, 0)
  proxy.attaching()
  proxy.events(1, [
    data(1),
    { kind: 'pres', what: 'del', clear: 1, delseq: [{ low: 1 }], ...onlyOwn },
  ])
  for (let n = 0; n < maxBacklog; n++) proxy.events(1, [news(1)])
  proxy.attached(1, 0, [])
  proxy.caughtUp([data(1)], 2, false, 1) // it is still there for others
  expect(got).toMatchObject([{ data: { seq: 1 } }, { pres: { what: 'del' } }])
})

test.for(['a report', 'a number', 'a session'] as const)(
  'the late page of an earlier catch-up lets no eviction overtake the messages that %s has shown',
  (what) => {
    const { proxy, got, session } = proxyWorld()
    proxy.enter(session('a'), 0, 0)
    proxy.attached(1, 1, [])
    proxy.attached(1, 1, []) // so two pages are under way
    proxy.caughtUp([data(1)], 2, false, 1)
    if (what === 'a report') proxy.attached(1, 2, [])
    else if (what === 'a number') proxy.passed(1, 2)
    else proxy.enter(session('b'), 2, 0)
    proxy.events(1, [{ kind: 'evict', uid, unsub: true }])
    proxy.caughtUp([data(1)], 2, false, 1)
    proxy.caughtUp([data(2)], 3, false, 2)
    expect(got.slice(0, 3)).toMatchObject([
      { data: { seq: 1 } },
      { data: { seq: 2 } },
      { ctrl: { code: 205 } },
    ])
  },
)

test('of many messages and their news only the last number stays in a full backlog', () => {
  expect(withoutMessages([data(1), news(1), data(2), news(2)])).toEqual([
    { kind: 'passed', seq: 2 },
  ])
  expect(withoutMessages([data(3), { kind: 'passed', seq: 2 }])).toEqual([
    { kind: 'passed', seq: 3 },
  ])
})

test('a backlog that is full of other events is not looked through for each further one', () => {
  const { proxy, session } = proxyWorld()
  let looks = 0
  const watched: TopicEvent = {
    get kind() {
      looks++
      return 'agent' as const
    },
    ua: '',
  }
  proxy.enter(session('a'), 0, 0)
  proxy.attached(1, 1, [])
  proxy.events(1, [watched])
  for (let n = 0; n < maxBacklog + 100; n++) proxy.events(1, [{ kind: 'agent', ua: '' }])
  expect(looks).toBeLessThan(20)
})

function note(what: string, seq: number): TopicEvent {
  return { kind: 'info', from: uid, what, seq, skipSid: '', skipOwn: false, toWatchers: false }
}

test('a full backlog drops typing and old marks, and keeps changes of rights in their place', () => {
  const { proxy, got, session } = proxyWorld()
  proxy.enter(session('a'), 0, 0)
  proxy.attaching()
  for (let seq = 1; seq < maxBacklog / 2; seq++) proxy.events(1, [note('kp', 0), note('read', seq)])
  proxy.events(1, [{ kind: 'modes', uid, want: 1, given: 1, member: true }])
  proxy.events(1, [note('recv', 1), note('recv', 2)])
  proxy.attached(1, 0, [])
  expect(got).toMatchObject([{ info: { what: 'read', seq: maxBacklog / 2 - 1 } }])
})

test('of other notes a full backlog keeps the latest', () => {
  const { proxy, got, session } = proxyWorld()
  proxy.enter(session('a'), 0, 0)
  proxy.attaching()
  for (let seq = 0; seq <= maxBacklog; seq++) proxy.events(1, [note('data', seq)])
  proxy.attached(1, 0, [])
  expect(got).toHaveLength(maxNotes + 1)
  expect(got.at(-1).info.seq).toBe(maxBacklog)
})

test.for(['report', 'sub', 'watch'] as const)(
  'an owner that has got its partition back takes no %s that was meant for its earlier term',
  async (late) => {
    const scene = await Scene.make({ nodes: 3, owner: 1, place: (i) => i + 2 }, 2)
    const { world } = scene
    const guest = scene.client(1)
    const elect = async (node: number): Promise<void> => {
      for (const line of world.groups.slice(1)) line.elect(node)
      await world.settle(500)
    }
    if (late !== 'report') await guest.ask(group, { kind: 'leave', unsub: false })
    const kind = { report: topicKinds.interest, sub: topicKinds.request, watch: topicKinds.watch }
    // From this message on the link to node 1 stands still.
    let isStill = false
    const letGo = hold(
      world,
      (from, to, m) => from === 3 && to === 1 && (isStill ||= m[0] === kind[late]),
    )
    if (late === 'report') world.node(1).topics.nodeUp(3)
    else guest.send(late === 'sub' ? group : meTopic(guest.uid), { kind: 'sub' })
    await world.settle()
    await elect(2)
    expect([isStill, world.node(2).owner.isHere(group, guest.uid)]).toEqual([true, true])
    guest.gone()
    await world.settle()
    await elect(1)
    letGo()
    await world.settle(3_000)
    expect(world.node(1).owner.isHere(group, guest.uid)).toBe(false)
  },
)

test('a {sub} that meets its owner in a later term is asked again, and holds', async () => {
  const scene = await Scene.make({ nodes: 3, owner: 1, place: (i) => i + 2 }, 2)
  const { world } = scene
  const guest = scene.client(1)
  await guest.ask(group, { kind: 'leave', unsub: false })
  const letGo = hold(world, (_from, to, [kind]) => to === 3 && kind === topicKinds.leads)
  world.groupOf(group).elect(1)
  await world.settle()
  expect(await guest.sub(group)).toMatchObject({ code: 200 })
  letGo()
  scene.client(0).publish(group, 'heard')
  await world.settle()
  expect(guest.data(group)).toEqual([[1, 'heard']])
})

// In a chat, because the owner of a small group greets each node with a list, and so with its term.
describe.for(['stays', 'enters anew', 'watches anew'] as const)('for a user who %s', (how) => {
  test.for([
    ['taken', 'JWPA', 'JRWPA', 1],
    ['given', 'JRWPA', 'JWPA', 0],
  ] as const)(
    'it does not count that an earlier owner has %s the right to read',
    async ([, earlier, now, count]) => {
      const scene = await Scene.make({ nodes: 3, owner: 1, place: (i) => i + 2 }, 2)
      const { world } = scene
      const [host, guest] = [scene.client(0), scene.client(1)]
      const chat = p2pName(host.uid, guest.uid)
      for (const client of [host, guest]) await client.sub(chat)
      await new Client(world, 2, guest.uid, 'elsewhere').me() // so it is no news that he comes
      const give = (mode: string) => host.ask(chat, { kind: 'set', sub: { user: guest.uid, mode } })
      await give(now)
      const letGo = hold(world, (from, to) => from === 1 && to === 3)
      await give(earlier)
      for (const line of world.groups.slice(1)) line.elect(2)
      await world.settle(3_000)
      await give(now)
      if (how !== 'stays') await guest.ask(chat, { kind: 'leave', unsub: false })
      if (how === 'enters anew') await guest.sub(chat)
      if (how === 'watches anew') await guest.me()
      letGo()
      await world.settle()
      host.publish(chat, 'hello')
      await world.settle(3_000)
      expect(how === 'watches anew' ? guest.pres('msg') : guest.data(chat)).toHaveLength(count)
    },
  )
})
