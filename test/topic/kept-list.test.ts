import { expect, test } from 'vitest'
import { topicsPerTurn } from '../../src/edge/watches.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { openGroupTopic } from '../../src/session/open-groups.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { pass } from './drawn-links.ts'
import { LateLinks } from './late-links.ts'
import { unheard } from './unheard.ts'
import type { World } from './world.ts'

// An app fetches its list once. From then on it knows only what it is told on `me`.

/** Node 1 owns all. Ben has a chat with Anna, and a session on `me` on node 3. */
async function scene() {
  const made = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const { a: anna, b: ben, chat, onMe: app } = await made.chatWithNews()
  return { world: made.world, anna, ben, chat, app }
}

const quit = { kind: 'leave', unsub: true } as const

test.for([true, false])('who comes back to a chat shows a new name, if any: %s', async (isNew) => {
  const { world, anna, chat, app } = await scene()
  await anna.me()
  await anna.ask(chat, quit)
  await world.settle()
  if (isNew) await anna.ask(meTopic(anna.uid), { kind: 'set', desc: { public: { fn: 'new' } } })
  await anna.sub(chat)
  await world.settle()
  expect(app.pres('upd')).toEqual(isNew ? [{ topic: 'me', src: anna.uid, what: 'upd' }] : [])
})

test('who lifts a block is told what they were given meanwhile', async () => {
  const { world, anna, ben, app } = await scene()
  await ben.ask(group, { kind: 'set', sub: { mode: 'RWPS' } })
  await anna.ask(group, { kind: 'set', sub: { user: ben.uid, mode: 'JRP' } })
  await ben.sub(group)
  await world.settle()
  const changes = app.pres('acs').map(({ dacs }) => dacs)
  expect(changes).toEqual([{ want: '-J' }, { want: '+J', given: 'JRP' }])
})

test('the topic tells who has left and is back, if the news of their list are lost', async () => {
  const { world, anna, ben, chat, app } = await scene()
  world.groupOf(ben.uid).elect(2)
  await world.settle()
  const late = new LateLinks(world)
  late.cut(2, 3)
  await ben.ask(chat, quit)
  await anna.sub(chat)
  anna.publish(chat, 'come back')
  await world.settle()
  late.mend(2, 3)
  late.mend(3, 2)
  await world.settle()
  expect(app.pres('gone')).toEqual([])
  expect(app.pres('upd')).toEqual([{ topic: 'me', src: anna.uid, what: 'upd' }])
})

test('so does the node, if the user is back before it has told them that they had left', async () => {
  const { world, anna, ben, app } = await scene()
  const late = new LateLinks(world)
  late.cut(1, 3)
  await ben.ask(group, quit)
  await world.settle()
  const post = world.post.bind(world)
  world.post = (from, to, message) => {
    // The node has read the list, and asks the topic.
    if (from === 3 && JSON.stringify(message).includes('"kind":"row"')) late.hold(3, 1)
    return post(from, to, message)
  }
  late.mend(1, 3)
  late.mend(3, 1)
  await world.settle()
  world.post = post
  await anna.ask(group, { kind: 'set', sub: { user: ben.uid } })
  await world.settle()
  late.release(3, 1)
  await world.settle()
  expect(app.pres('gone')).toEqual([])
  expect(app.pres('upd')).toEqual([{ topic: 'me', src: group, what: 'upd' }])
})

test('after an unheard return, a lost read mark is told although it is below that of the stay before', async () => {
  const { world, anna, ben, chat, app } = await scene()
  for (const text of ['one', 'two']) anna.publish(chat, text)
  await ben.sub(chat)
  const read = (seq: number) => (
    ben.send(chat, { kind: 'note', what: 'read', seq }),
    world.settle()
  )
  await read(2)
  await unheard(world, async () => {
    await ben.ask(chat, quit)
    await ben.sub(chat)
  })
  await unheard(world, () => read(1))
  expect(app.pres('read').map(({ seq }) => seq)).toEqual([2, 1])
})

/** Holds such messages back. The result lets them go. */
function delay(world: World, isLate: (message: TopicMessage) => boolean): () => Promise<void> {
  const post = world.post.bind(world)
  const held: (() => void)[] = []
  world.post = (from, to, message) =>
    isLate(message) ? held.push(() => post(from, to, message)) > 0 : post(from, to, message)
  return () => {
    world.post = post
    for (const send of held) send()
    return world.settle()
  }
}

/** Ben has left the chat unheard, and is back. His list does not know the latter yet. */
async function laggingScene() {
  const made = await scene()
  const { world, ben, chat } = made
  let catchUp!: () => Promise<void>
  await unheard(world, async () => {
    await ben.ask(chat, quit)
    await world.settle()
    catchUp = delay(world, ([kind]) => kind === topicKinds.outbox)
    await ben.sub(chat)
  })
  return { ...made, catchUp }
}

test('who is back before their list knows it is told when it does', async () => {
  const { anna, app, catchUp } = await laggingScene()
  app.got.length = 0
  await catchUp()
  expect(app.pres('upd')).toEqual([{ topic: 'me', src: anna.uid, what: 'upd' }])
})

test('if they leave again, and the node hears neither, they are told `gone`', async () => {
  const { world, anna, ben, chat, app, catchUp } = await laggingScene()
  await unheard(world, async () => {
    await catchUp()
    await ben.ask(chat, quit)
    await world.settle()
  })
  await world.settle(1_000)
  expect(app.pres('gone')).toEqual([{ topic: 'me', src: anna.uid, what: 'gone' }])
})

test('if their list lags for a minute, it counts, and the topic is asked no more', async () => {
  const { world, anna, app, catchUp } = await laggingScene()
  await pass(world, 70_000)
  expect(app.pres('gone')).toEqual([{ topic: 'me', src: anna.uid, what: 'gone' }])
  await catchUp()
  expect(app.pres('acs')).toMatchObject([{ topic: 'me', src: anna.uid }])
})

test('a chat that only the list has is asked for no longer than a minute', async () => {
  const { world, ben, chat, app } = await scene()
  await ben.ask(chat, quit)
  await unheard(world, async () => {
    await ben.sub(chat)
    await world.settle()
    delay(world, ([kind]) => kind === topicKinds.outbox)
    await ben.ask(chat, quit)
  })
  await pass(world, 70_000)
  const questions: TopicMessage[] = []
  delay(world, (it) => JSON.stringify(it).includes('"kind":"row"') && questions.push(it) > 0)
  await pass(world, 2_000)
  expect(questions).toEqual([])
  expect(app.pres('acs')).toEqual([])
})

test.for([{}, { ims: 1 }])(
  'an app gets the row of a chat that its list lacks yet: %o',
  async (ims) => {
    const { anna, ben, chat, app } = await laggingScene()
    await app.ask(meTopic(ben.uid), {
      kind: 'get',
      query: { what: ['sub'], sub: { topic: chat, ...ims } },
    })
    expect(app.got.flatMap(({ meta }) => meta?.sub ?? [])).toMatchObject([
      { topic: anna.uid, acs: {} },
    ])
  },
)

test.for(['a name', 'a read mark', 'nothing'] as const)(
  'an app that has its list before the topics know of it hears if it has missed %s',
  async (what) => {
    const { world, anna, ben, app } = await scene()
    app.gone()
    await anna.me()
    anna.publish(group, 'text')
    await world.settle()
    const letWatch = delay(world, ([kind]) => kind === topicKinds.watch)
    const later = app.beside('later')
    later.send(meTopic(ben.uid), { kind: 'sub', get: { what: ['sub'] } })
    await world.settle(2_100)
    expect(later.got.flatMap(({ meta }) => meta?.sub ?? [])).toHaveLength(2)
    if (what === 'a name')
      await anna.ask(meTopic(anna.uid), { kind: 'set', desc: { public: { fn: 'new' } } })
    if (what === 'a read mark') ben.send(group, { kind: 'note', what: 'read', seq: 1 })
    await world.settle()
    await letWatch()
    const sources = { 'a name': [anna.uid], 'a read mark': [group], nothing: [] }
    expect(later.pres('upd').map(({ src }) => src)).toEqual(sources[what])
  },
)

test.for([true, false])(
  'so it does of rights that were changed in the millisecond in which it joined: %s',
  async (isChanged) => {
    const { world, anna, ben, app } = await scene()
    await anna.ask(group, { kind: 'del', what: 'sub', user: ben.uid, hard: false })
    await world.settle()
    for (const mode of isChanged ? ['JRWP', 'JRP'] : ['JRWP'])
      anna.send(group, { kind: 'set', sub: { user: ben.uid, mode } })
    await world.settle()
    expect(app.pres('upd')).toEqual(isChanged ? [{ topic: 'me', src: group, what: 'upd' }] : [])
  },
)

test('so it does if its first watch fails behind a later one', async () => {
  const { world, anna, ben, app } = await scene()
  app.gone()
  const post = world.post.bind(world)
  world.post = (from, to, message) => message[0] === topicKinds.watch || post(from, to, message)
  const later = app.beside('later')
  later.send(meTopic(ben.uid), { kind: 'sub' })
  await world.settle(2_100)
  await later.ask(meTopic(ben.uid), { kind: 'set', sub: { mode: 'JRW' } }) // owners must hear that he hides
  await anna.ask(group, { kind: 'set', desc: { public: { fn: 'new' } } })
  world.post = post
  await world.settle(4_000)
  expect(later.pres('upd')).toEqual([{ topic: 'me', src: group, what: 'upd' }])
})

test('a row that has changed while the clocks were an hour ahead is no news at each login', async () => {
  const { world, anna, app } = await scene()
  app.gone()
  const now = world.time.now.bind(world.time)
  world.time.now = () => now() + 3_600_000
  await anna.ask(group, { kind: 'set', desc: { public: { fn: 'new' } } })
  world.time.now = now
  const later = app.beside('later')
  await later.me()
  expect(later.pres('upd')).toEqual([])
})

test('who has left an open group gets no row of it, although they could visit it', async () => {
  const { world, anna, ben, app } = await scene()
  const open = 'live://1000'
  const topic = openGroupTopic(open)!
  await anna.sub(topic, { open })
  await ben.sub(topic)
  await world.settle()
  const get = () =>
    app.ask(meTopic(ben.uid), { kind: 'get', query: { what: ['sub'], sub: { topic } } })
  expect((await get()).sub).toHaveLength(1)
  await ben.ask(topic, quit)
  await world.settle()
  expect(await get()).toMatchObject({ code: 204 })
})

test('rights that are told late, while an app comes to `me`, are not the last word', async () => {
  const { world, anna, ben, app } = await scene()
  app.gone()
  await ben.ask(group, quit)
  await world.settle()
  const letGo = delay(world, (message) => message[0] === topicKinds.outbox)
  for (const mode of ['JRWP', 'JRP']) {
    anna.send(group, { kind: 'set', sub: { user: ben.uid, mode } })
    await world.settle()
  }
  // The list takes the invitation just before the {sub}, and both commit together.
  const raft = world.groupOf(ben.uid)
  raft.commits = false
  void letGo()
  const later = app.beside('later')
  later.send(meTopic(ben.uid), { kind: 'sub', get: { what: ['sub'] } })
  await world.settle(20)
  raft.commits = true
  raft.commit()
  await world.settle()
  const told = later.got.filter(({ meta, pres }) => meta !== undefined || pres?.src === group)
  expect(told).toMatchObject([
    { meta: { sub: [{ topic: anna.uid }, { topic: group, acs: { given: 'JRP' } }] } },
    { pres: { what: 'acs', dacs: { given: 'JRWP' } } },
    { pres: { what: 'upd' } },
  ])
})

test.for([0, topicsPerTurn])(
  'nor are they if the node reads the list just then, and that has %i further topics',
  { timeout: 60_000 },
  async (count) => {
    const { world, anna, ben, app } = await scene()
    app.gone()
    await ben.ask(group, quit)
    for (let n = 1; n <= count; n++) ben.send(grpTopic(78, n), { kind: 'sub', create: 'grp' })
    await world.settle(2_000)
    const letRead = delay(world, (message) => JSON.stringify(message).includes('{"kind":"list"}'))
    const letGo = delay(world, (message) => message[0] === topicKinds.outbox)
    await ben.sub(group)
    await anna.ask(group, { kind: 'set', sub: { user: ben.uid, mode: 'JRP' } })
    await world.settle()
    // The answer to the {sub} does not wait for the list any longer.
    const later = app.beside('later')
    later.send(meTopic(ben.uid), { kind: 'sub' })
    await world.settle(2_200)
    expect(later.got).toMatchObject([{ ctrl: { code: 200 } }])
    // The owner sends a list that has the group, and then the news of that. The node reads them one after the other.
    const raft = world.groupOf(ben.uid)
    raft.commits = false
    await letGo()
    await letRead()
    let isBehind = false
    const letHear = delay(world, ([kind]) => (isBehind ||= kind === topicKinds.events))
    raft.commits = true
    raft.commit()
    for (let turn = 0; turn < 12; turn++) await Promise.resolve(world.time.advance(0))
    await letHear()
    const told = later.got.filter(({ pres }) => pres?.src === group && pres.what !== 'on')
    expect(told).toMatchObject([
      { pres: { what: 'upd' } }, // the row that an app fetches for it comes behind both
      { pres: { what: 'acs', dacs: { given: 'JRWPS' } } },
    ])
  },
)
