import { expect, test } from 'vitest'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { unheard, ways } from './unheard.ts'
import { Client } from './world.ts'

// News of deletions that overtake a page of history, and news that are lost between nodes.

const seqs = (client: Client) => client.data(group).map(([seq]) => seq)

/** Node 1 owns the group, which has three messages. Its admin is on node 2, and a reader on node 3. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: (i) => i + 2 }, 2)
  const [admin, reader] = [clients[0]!, clients[1]!]
  const publish = () => (admin.publish(group, 'text'), world.settle(20))
  const remove = (low: number, by = admin) =>
    by.ask(group, { kind: 'del', what: 'msg', delseq: [{ low }], hard: by === admin })
  for (let n = 0; n < 3; n++) await publish()
  reader.got.length = 0
  return { world, admin, reader, publish, remove }
}

test.for(['get', 'sub'] as const)(
  'the page of a {%s} does not bring a message behind the news that it was deleted',
  async (kind) => {
    const { world, reader, remove } = await scene()
    const post = world.post.bind(world)
    let letGo = (): boolean => false
    world.post = (from, to, m) => {
      if (m[0] !== topicKinds.page) return post(from, to, m)
      letGo = () => post(from, to, m)
      return true
    }
    const query = { what: ['data'] } as const
    const client = kind === 'get' ? reader : reader.beside('new')
    client.send(group, kind === 'get' ? { kind, query } : { kind, get: query })
    await world.settle(20)
    await remove(2)
    expect(client.pres('del')).toHaveLength(1)
    letGo()
    await world.settle()
    expect(seqs(client)).toEqual([3, 1])
  },
)

test('nor does the rest of a page that has waited for a slow reader', async () => {
  const { world, reader, remove } = await scene()
  const deliver = reader.deliver.bind(reader)
  reader.deliver = (frame) => ((reader.isSlow = true), deliver(frame))
  const id = reader.send(group, { kind: 'get', query: { what: ['data'] } })
  await world.settle(20)
  await remove(2)
  reader.deliver = deliver
  reader.ease()
  await world.settle()
  expect(seqs(reader)).toEqual([3, 1])
  expect(reader.answer(id)).toMatchObject({ code: 208 })
})

test.for([
  ['the group', 'everybody'],
  ['the group', 'the reader'],
  ['all topics', 'everybody'],
  ['all topics', 'the reader'],
] as const)('nor does a search in %s, if it was deleted for %s', async ([where, whom]) => {
  const { world, admin, reader, remove } = await scene()
  const other = reader.beside('other')
  await other.sub(group)
  await reader.me()
  const deliver = reader.deliver.bind(reader)
  reader.deliver = (frame) => ((reader.isSlow ||= frame.json.startsWith('{"data"')), deliver(frame))
  const query = { what: ['data'], data: { search: 'text' } } as const
  const id = reader.send(where === 'the group' ? group : meTopic(reader.uid), {
    kind: 'get',
    query,
  })
  await world.settle(50)
  expect(seqs(reader)).toEqual([3])
  await remove(2, whom === 'everybody' ? admin : other)
  reader.deliver = deliver
  reader.ease()
  await world.settle()
  expect(seqs(reader)).toEqual([3, 1])
  expect(reader.answer(id)).toMatchObject({ code: 208, params: { count: 3 } })
})

test.for(ways)('a deletion that a node has missed is told when %s', async (way) => {
  const { world, admin, reader, remove } = await scene()
  await remove(1)
  const later = reader.beside('later')
  await later.sub(group)
  await unheard(world, () => remove(2), way)
  const missed = { topic: group, what: 'del', clear: 2, delseq: [{ low: 2 }] }
  expect(reader.pres('del')).toMatchObject([{ clear: 1 }, missed])
  expect([later.pres('del'), admin.pres('del')]).toEqual([[missed], []])
  await unheard(world, async () => {}, ways[1])
  expect(reader.pres('del')).toHaveLength(2)
})

test('what the user has deleted for themselves elsewhere is told behind the catch-up that brings it, and to nobody else', async () => {
  const { world, admin, reader, publish, remove } = await scene()
  const elsewhere = new Client(world, 2, reader.uid, 'elsewhere')
  const other = new Client(world, 3, admin.uid, 'other')
  for (const client of [elsewhere, other]) await client.sub(group)
  await unheard(world, () => publish().then(() => remove(4, elsewhere)))
  const told = reader.got.filter((m) => m.data !== undefined || m.pres?.what === 'del')
  expect(told).toMatchObject([{ data: { seq: 4 } }, { pres: { delseq: [{ low: 4 }] } }])
  expect(other.pres('del')).toEqual([])
})

test('a missed deletion is told although a later one comes first, and its session has gone', async () => {
  const { world, reader, remove } = await scene()
  const stays = reader.beside('stays')
  await stays.sub(group)
  const post = world.post.bind(world)
  world.post = (from, to, m) => (from === 3 && m[0] === topicKinds.request) || post(from, to, m)
  await unheard(world, () => remove(1))
  await remove(2)
  reader.gone()
  world.post = post
  await world.settle(5_000)
  expect(stays.pres('del').map(({ delseq }) => delseq)).toEqual([[{ low: 2 }], [{ low: 1, hi: 3 }]])
})

test('deletions that are missed again and again wait as one question', async () => {
  const { world, reader, remove } = await scene()
  const post = world.post.bind(world)
  const isQuestion = (from: number, m: TopicMessage) => from === 3 && m[0] === topicKinds.request
  world.post = (from, to, m) => isQuestion(from, m) || post(from, to, m)
  for (const seq of [1, 2, 3]) await unheard(world, () => remove(seq))
  world.post = post
  await world.settle(12_000)
  expect(reader.pres('del').map(({ delseq }) => delseq)).toEqual([[{ low: 1, hi: 4 }]])
})

test.for(['topic', 'sub'] as const)(
  'a session is evicted if its node has missed the {del %s}',
  async (what) => {
    const { world, admin, reader } = await scene()
    await unheard(world, () =>
      admin.ask(group, { kind: 'del', what, user: reader.uid, hard: true }),
    )
    expect(reader.got.filter((m) => m.ctrl?.code === 205)).toHaveLength(1)
  },
)

/** The reader has a session that is only on `me`. The admin has a channel, too. */
async function listScene() {
  const { world, admin, reader } = await scene()
  const channel = grpTopic(77, 99)
  await admin.sub(channel, { create: 'chn' }, 'nch1')
  const elsewhere = new Client(world, 2, reader.uid, 'elsewhere')
  const onMe = reader.beside('on me')
  await onMe.me()
  const told = () => [...onMe.pres('acs'), ...onMe.pres('gone')]
  return { world, admin, reader, elsewhere, channel, onMe, told }
}

test.for(ways)('chats that came and went unheard are told once on `me` when %s', async (way) => {
  const { world, admin, reader, told } = await listScene()
  expect(told()).toEqual([])
  const act = async (): Promise<void> => {
    await admin.ask(group, { kind: 'del', what: 'topic', hard: true })
    await admin.sub(p2pName(admin.uid, reader.uid))
  }
  await unheard(world, act, way)
  await unheard(world, async () => {}, ways[1])
  expect(told()).toEqual([
    { topic: 'me', src: admin.uid, what: 'acs', dacs: { want: 'JRWPAD', given: 'JRWPAD' } },
    { topic: 'me', src: group, what: 'gone' },
  ])
})

test('a reader is told so of a channel by its `chn` name', async () => {
  const { world, elsewhere, channel, told } = await listScene()
  const src = `chn${channel.slice(3)}`
  await unheard(world, () => elsewhere.sub(channel, {}, src))
  await unheard(world, () => elsewhere.ask(channel, { kind: 'leave', unsub: true }, src))
  expect(told()).toMatchObject([
    { src, what: 'acs', dacs: { want: 'JRP', given: 'JRP' } },
    { src, what: 'gone' },
  ])
})

/** The reader is also in a group of another partition than their `me`. */
async function farScene() {
  const made = await listScene()
  const { world, admin, reader, elsewhere } = made
  const far = [1, 2, 3, 4]
    .map((n) => grpTopic(77, n))
    .find((topic) => world.groupOf(topic) !== world.groupOf(reader.uid))!
  await admin.sub(far, { create: 'grp' }, 'new2')
  await elsewhere.sub(far)
  return { ...made, far }
}

test('who has left unheard and is back is not told `gone`, although the list lags behind', async () => {
  const { world, elsewhere, onMe, far } = await farScene()
  const post = world.post.bind(world)
  await unheard(world, async () => {
    await elsewhere.ask(far, { kind: 'leave', unsub: true })
    world.post = (from, to, m) => m[0] === topicKinds.outbox || post(from, to, m)
    elsewhere.send(far, { kind: 'sub' })
    await world.settle()
  })
  expect(onMe.pres('gone')).toEqual([])
})

test.for(['nothing else happens', 'the user is invited again'])(
  'a missed change waits for the owner of its topic, and one thing is told if %s',
  async (what) => {
    const { world, admin, reader, told } = await listScene()
    const post = world.post.bind(world)
    world.post = (from, to, m) =>
      (m[0] === topicKinds.entityRequest && from === 3 && m[2] === group) || post(from, to, m)
    await unheard(world, () =>
      admin.ask(group, { kind: 'del', what: 'sub', user: reader.uid, hard: true }),
    )
    const isBack = what === 'the user is invited again'
    if (isBack) await admin.ask(group, { kind: 'set', sub: { user: reader.uid } })
    world.post = post
    await world.settle(6_000)
    expect(told()).toMatchObject([{ src: group, what: isBack ? 'acs' : 'gone' }])
  },
)

test('a change whose news come behind the list is told once', async () => {
  const { world, admin, reader, told } = await listScene()
  const post = world.post.bind(world)
  const held: (() => void)[] = []
  const isLate = (m: TopicMessage) =>
    (m[0] === topicKinds.events && m[1] === meTopic(reader.uid)) ||
    (m[0] === topicKinds.entityRequest && m[2] === group)
  world.post = (from, to, m) =>
    isLate(m) ? held.push(() => post(from, to, m)) > 0 : post(from, to, m)
  await admin.ask(group, { kind: 'del', what: 'sub', user: reader.uid, hard: true })
  await unheard(world, async () => {})
  for (const send of held) send()
  await world.settle()
  expect(told()).toMatchObject([{ src: group, what: 'gone' }])
})

test.for(ways)('who has begun a chat unheard is shown online when %s', async (way) => {
  const { world, admin, reader, onMe } = await listScene()
  await admin.me()
  await world.settle(2_000)
  const chat = p2pName(admin.uid, reader.uid)
  world.groupOf(chat).elect(2)
  await unheard(world, () => admin.sub(chat), way)
  expect(onMe.pres('on').filter(({ src }) => src === admin.uid)).toHaveLength(1)
})

test.for(ways)('rights that changed unheard are told once and in full when %s', async (way) => {
  const { world, admin, reader, onMe } = await listScene()
  const give = (mode: string) => admin.ask(group, { kind: 'set', sub: { user: reader.uid, mode } })
  await unheard(world, () => give('JRP'), way)
  await unheard(world, async () => {}, ways[1])
  const dacs = { want: 'JRWPS', given: 'JRP' }
  expect(reader.pres('acs')).toEqual([{ topic: group, what: 'acs', dacs }])
  expect(onMe.pres('acs')).toEqual([{ topic: 'me', src: group, what: 'acs', dacs }])
})

test('they are told although the answer to a watch brings them first', async () => {
  const { world, admin, reader, elsewhere, onMe, far } = await farScene()
  world.groupOf(reader.uid).elect(2)
  await elsewhere.me()
  await unheard(world, async () => {
    await admin.ask(far, { kind: 'set', sub: { user: reader.uid, mode: 'JRP' } })
    await elsewhere.ask(meTopic(reader.uid), { kind: 'set', sub: { mode: 'JS' } }) // renews all watches
  })
  expect(onMe.pres('acs').at(-1)).toMatchObject({ src: far, dacs: { given: 'JRP' } })
})

test('who has blocked a topic unheard is told that, but not what others do there', async () => {
  const { world, admin, reader, elsewhere, onMe } = await listScene()
  await unheard(world, () => elsewhere.ask(group, { kind: 'set', sub: { mode: 'RW' } }))
  await unheard(world, () =>
    admin.ask(group, { kind: 'set', sub: { user: reader.uid, mode: 'JRP' } }),
  )
  expect(onMe.pres('acs')).toMatchObject([{ dacs: { want: 'RW' } }])
})

test.for(ways)(
  'a missed message is told on `me` although the last is gone when %s',
  async (way) => {
    const { world, reader, publish, remove } = await scene()
    await reader.ask(group, { kind: 'leave', unsub: false })
    await reader.me()
    await unheard(
      world,
      () =>
        publish()
          .then(publish)
          .then(() => remove(5)),
      way,
    )
    expect(reader.pres('msg')).toMatchObject([{ src: group, seq: 4 }])
  },
)

test('not all of a long gap is told for that', async () => {
  const { world, admin, reader, remove } = await scene()
  await reader.ask(group, { kind: 'leave', unsub: false })
  await reader.me()
  await unheard(world, async () => {
    for (let n = 4; n <= 30; n++) admin.publish(group, 'text')
    await world.settle(20)
    for (const seq of [28, 29, 30]) await remove(seq)
  })
  expect(reader.pres('msg')).toMatchObject([{ seq: 27 }])
})

test('the first session of a node hears who is there, if the list of a new owner did not show them', async () => {
  const { world, admin, reader } = await scene()
  await reader.me()
  await reader.ask(group, { kind: 'leave', unsub: false })
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    if (m[0] !== topicKinds.events) return post(from, to, m)
    world.time.after(20, () => post(from, to, m)) // behind the answer
    return true
  }
  const id = reader.send(group, { kind: 'sub', get: { what: ['sub'] } })
  world.groupOf(group).elect(2)
  await world.settle(2_000)
  const { sub } = reader.got.find(({ meta }) => meta?.id === id).meta
  expect(sub.filter(({ online }: { online?: true }) => online)).toEqual([])
  expect(reader.pres('on')).toContainEqual({ topic: group, src: admin.uid, what: 'on' })
})

const lastTwo = { kind: 'del', what: 'msg', delseq: [{ low: 3, hi: 5 }], hard: true } as const

test('a message comes before the answer to its deletion, also if both commit together', async () => {
  const { world, admin, reader } = await scene()
  world.groupOf(group).commits = false
  reader.publish(group, 'fourth')
  await world.settle(0)
  const id = admin.send(group, lastTwo)
  await world.settle(0)
  world.groupOf(group).commits = true
  world.groupOf(group).commit()
  await world.settle()
  expect(admin.got.slice(-2)).toMatchObject([{ data: { seq: 4 } }, { ctrl: { id, code: 200 } }])
})

test('a session hears of its own deletion, if the answer has overtaken a catch-up that brings the message', async () => {
  const { world, reader, publish } = await scene()
  const links = new LateLinks(world)
  links.hold(3, 1)
  await unheard(world, publish)
  const id = reader.send(group, { ...lastTwo, hard: false })
  links.release(3, 1)
  await world.settle()
  expect(reader.got).toMatchObject([
    { ctrl: { id, code: 200 } },
    { data: { seq: 4 } },
    { pres: { what: 'del', delseq: lastTwo.delseq } },
  ])
})
