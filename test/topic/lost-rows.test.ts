import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { Interested } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { unheard, ways } from './unheard.ts'
import { Client } from './world.ts'

// What the list of an app shows of a chat, after news of it were lost between nodes.

const named = (fn: string): Command => ({ kind: 'set', desc: { public: { fn } } })

/** Node 1 owns all. Ben has a session on `me` on node 3, and acts on node 2. Two messages in the group are unread. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const [anna, ben] = [clients[0]!, clients[1]!]
  const publish = (by = anna) => (by.publish(group, 'text'), world.settle(20))
  const read = (seq: number) => {
    ben.send(group, { kind: 'note', what: 'read', seq })
    return world.settle()
  }
  await publish().then(() => publish())
  await anna.sub(p2pName(anna.uid, ben.uid))
  for (const client of clients) await client.me()
  const app = new Client(world, 3, ben.uid, 'app')
  await app.me()
  const changes = {
    'a name of the group': (fn: string) => anna.ask(group, named(fn)),
    'a name of a contact': (fn: string) => anna.ask(meTopic(anna.uid), named(fn)),
    'a name of their own': (fn: string) => ben.ask(meTopic(ben.uid), named(fn)),
    'a private note': (note: string) =>
      ben.ask(group, { kind: 'set', desc: { private: { note } } }),
  }
  const change = (what: keyof typeof changes, to: string) =>
    changes[what](to).then(() => world.settle())
  const told = () => [...app.pres('upd'), ...app.pres('read')]
  return { world, anna, ben, app, publish, read, change, told }
}

const kinds = [
  ['a name of the group', group],
  ['a name of a contact', expect.stringMatching(/^usr/)],
  ['a name of their own', 'me'],
  ['a private note', group],
] as const

test.for(kinds.flatMap((kind) => ways.map((way) => [kind[0], way, kind[1]] as const)))(
  'who has missed %s is told once when %s',
  async ([what, way, src]) => {
    const { world, change, told } = await scene()
    await unheard(world, () => change(what, 'lost'), way)
    await unheard(world, async () => {}, ways[1])
    expect(told()).toEqual([{ topic: 'me', src, what: 'upd' }])
  },
)

test('so is a session that changes its own note before the report is answered', async () => {
  const { world, app, change, told } = await scene()
  await unheard(world, async () => {
    await change('a name of the group', 'lost')
    app.send(group, { kind: 'set', desc: { private: { note: 'mine' } } })
  })
  expect(told()).toEqual([{ topic: 'me', src: group, what: 'upd' }])
})

test.for(ways)('a missed read mark is told once, behind the messages, when %s', async (way) => {
  const { world, app, publish, read } = await scene()
  await unheard(world, () => publish().then(() => read(3)), way)
  await unheard(world, async () => {}, ways[1])
  expect(app.got.flatMap(({ pres }) => (pres?.seq ? [pres] : []))).toMatchObject([
    { src: group, what: 'msg', seq: 3 },
    { src: group, what: 'read', seq: 3 },
  ])
})

test('so is that a missed message was their own, also to a session that has the chat open', async () => {
  const { world, ben, app, publish, told } = await scene()
  await app.sub(group)
  await unheard(world, () => publish(ben).then(() => publish()))
  expect(told()).toEqual([{ topic: 'me', src: group, what: 'read', seq: 3 }])
})

test.for(ways)('what was heard, or was before the session, is not told when %s', async (way) => {
  const { world, app, read, change } = await scene()
  const act = async (seq: number): Promise<void> => {
    for (const [what] of kinds) await change(what, `name ${seq}`)
    await read(seq)
  }
  await act(1)
  app.gone()
  const later = app.beside('later')
  await later.me()
  await unheard(world, async () => {})
  expect([...later.pres('upd'), ...later.pres('read')]).toEqual([])
  await act(2)
  await unheard(world, async () => {}, way)
  expect([later.pres('upd').length, later.pres('read').length]).toEqual([kinds.length, 1])
})

test('nothing is told for what an owner of 0.3.24 did not say, but what is missed later', async () => {
  const { world, app, read, change } = await scene()
  await read(1)
  app.gone()
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    if (m[0] !== topicKinds.interested) return post(from, to, m)
    const modes = m[4].map((all) => all.slice(0, 6))
    return post(from, to, m.with(4, modes as never) as unknown as Interested)
  }
  const later = app.beside('later')
  await later.me()
  await unheard(world, async () => {})
  world.post = post
  await unheard(world, async () => {})
  await unheard(world, () => change('a name of the group', 'lost'))
  expect([...later.pres('upd'), ...later.pres('read')]).toMatchObject([{ what: 'upd' }])
})

/** Ben reads a channel that is in another partition than his `me`. */
async function channelScene() {
  const made = await scene()
  const { world, anna, ben, app } = made
  const channel = [1, 2, 3, 4]
    .map((n) => grpTopic(77, n))
    .find((topic) => world.groupOf(topic) !== world.groupOf(ben.uid))!
  const chn = `chn${channel.slice(3)}`
  await anna.sub(channel, { create: 'chn' }, 'nch1')
  await ben.sub(channel, {}, chn)
  await world.settle()
  app.got.length = 0
  return { ...made, channel, chn }
}

test('a reader of a channel hears of its name, and as ever of no mark', async () => {
  const { world, anna, ben, channel, chn, told } = await channelScene()
  await unheard(world, async () => {
    anna.publish(channel, 'text')
    await anna.ask(channel, named('lost'))
    ben.send(channel, { kind: 'note', what: 'read', seq: 1 }, chn)
    await world.settle()
  })
  expect(told()).toEqual([{ topic: 'me', src: chn, what: 'upd' }])
})

test('a reader who is made a member while their list has no owner hears one `gone`', async () => {
  const { world, anna, ben, app, channel, chn } = await channelScene()
  const own = world.groupOf(ben.uid)
  own.commits = false
  await anna.ask(channel, { kind: 'set', sub: { user: ben.uid } })
  await world.settle()
  own.commits = true
  own.elect(2)
  await world.settle(10_000)
  expect(app.pres('gone')).toEqual([{ topic: 'me', src: chn, what: 'gone' }])
})

test.for(ways)(
  'apps fetch the row if the newest message came and went unheard: %s',
  async (way) => {
    const { world, anna, publish, told } = await scene()
    const remove = { kind: 'del', what: 'msg', hard: true, delseq: [{ low: 3 }] } as const
    await unheard(world, () => publish().then(() => anna.ask(group, remove)), way)
    await unheard(world, async () => {}, ways[1])
    // By the `read` alone they would count one of the two messages as unread.
    expect(told()).toEqual([
      { topic: 'me', src: group, what: 'upd' },
      { topic: 'me', src: group, what: 'read', seq: 1 },
    ])
  },
)
