import { expect, onTestFinished, test, vi } from 'vitest'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { bodies } from '../../src/kim/bodies.ts'
import { KimClient } from '../../src/kim/kim-client.ts'
import type { ParsedMessage } from '../../src/session/client-protocol.ts'
import { group, Scene } from '../conformance/topic.ts'
import { pass } from './drawn-links.ts'
import { Gate, GoimLine, KimLine } from './drawn-phones.ts'
import { LateLinks } from './late-links.ts'

// Clients of KIM and goim at the third node, while news do not reach them. The first node owns everything.

async function cluster() {
  const scene = await Scene.make({ nodes: 3, owner: 1, place: () => 1 }, 2)
  const { world } = scene
  const [ann, ben] = [scene.client(0), scene.client(1)]
  const gate = new Gate(world, 3)
  /** Connects a client of Ben's. What it gives tells the texts that the client shows. */
  const connect = async (protocol: string, cursor = 0n): Promise<() => Promise<unknown[]>> => {
    const line = protocol === 'kim' ? new KimLine(gate, cursor) : new GoimLine(gate, ben.uid, '')
    if (line instanceof KimLine) await line.logIn('user1')
    await pass(world, 300)
    return async () => {
      await pass(world, 5_000)
      if (line instanceof GoimLine) return line.shown
      void line.fetch()
      await pass(world, 300)
      return line.shown.map((id) => line.texts.get(id))
    }
  }
  const say = async (client: typeof ann, topic: TopicName, text: string): Promise<void> => {
    await client.sub(topic)
    const id = client.publish(topic, text)
    await pass(world, 100)
    expect(client.answer(id).code).toBe(202)
  }
  const chat = p2pName(ann.uid, ben.uid)
  return { world, late: new LateLinks(world), ann, ben, chat, connect, say }
}

test.for([
  ['kim', 'group'],
  ['kim', 'chat'],
  ['kim', 'new chat'],
  ['goim', 'chat'],
  ['goim', 'new chat'],
] as const)(
  'a client of %s gets what its user has answered in a %s on another device',
  async ([protocol, kind]) => {
    const { late, ann, ben, chat, connect, say } = await cluster()
    const topic = kind === 'group' ? group : chat
    if (kind !== 'new chat') {
      await say(ann, topic, 'long ago')
      await say(ben, topic, 'I know')
    }
    const shown = await connect(protocol)
    late.cut(1, 3)
    await say(ann, topic, 'lunch?')
    await say(ben, topic, 'yes')
    await say(ann, topic, 'at noon')
    late.mend(1, 3)
    late.mend(3, 1)
    expect(await shown()).toEqual(['lunch?', 'at noon'])
  },
)

test.for(['kim', 'goim'])(
  'a client of %s gets a chat that began before its login, and comes into the list after it',
  async (protocol) => {
    const { world, ann, chat, connect, say } = await cluster()
    const { hub } = world.node(1)
    const carry = hub.carry.bind(hub)
    const facts: Parameters<typeof carry>[] = []
    hub.carry = (...all) => void facts.push(all)
    ann.send(chat, { kind: 'sub' })
    await pass(world, 5_000)
    for (const text of ['hello', 'again']) await say(ann, chat, text)
    const shown = await connect(protocol)
    hub.carry = carry
    for (const all of facts) carry(...all)
    expect(await shown()).toEqual(['hello', 'again'])
  },
)

test.for(['kim', 'goim'])(
  'a client of %s gets no old messages of a chat that its user takes up again on another device',
  async (protocol) => {
    const { world, ann, ben, chat, connect, say } = await cluster()
    await say(ann, chat, 'long ago')
    await say(ben, chat, 'I know')
    await ben.ask(chat, { kind: 'leave', unsub: true })
    const shown = await connect(protocol)
    await ben.sub(chat)
    ben.send(chat, { kind: 'note', what: 'read', seq: 2 })
    await pass(world, 300)
    await say(ann, chat, 'hello again')
    expect(await shown()).toEqual(['hello again'])
  },
)

test('a client of goim gets no message that is too old to be missed, and that its user has read since', async () => {
  const { world, ann, ben, chat, connect, say } = await cluster()
  await ben.sub(chat)
  await say(ann, chat, 'last month')
  const now = world.time.now.bind(world.time)
  world.time.now = () => now() + 30 * 86_400_000
  const shown = await connect('goim')
  ben.send(chat, { kind: 'note', what: 'read', seq: 1 })
  await pass(world, 300)
  await say(ann, chat, 'today')
  expect(await shown()).toEqual(['today'])
})

test('a client of goim gets nothing again of a chat that an owner with a fast clock has just begun', async () => {
  const { world, ann, ben, chat, connect, say } = await cluster()
  const now = world.time.now.bind(world.time)
  world.time.now = () => now() + 2_000
  await say(ann, chat, 'hello')
  await say(ben, chat, 'I know')
  world.time.now = now
  const shown = await connect('goim')
  expect(await shown()).toEqual([])
})

test.for(['before', 'after'])(
  'a client of kim gets nothing again that it has acknowledged, if news of it come %s its index',
  async (when) => {
    const { world, ann, chat, say } = await cluster()
    const gate = new Gate(world, 3)
    await say(ann, chat, 'long ago')
    await say(ann, chat, 'seen')
    const first = new KimLine(gate, 0n)
    await first.logIn('user1')
    await pass(world, 1_000)
    expect(first.shown).toHaveLength(2)
    first.cut()
    await say(ann, group, 'the index is busy with this')
    const said = vi.spyOn(KimClient.prototype, 'said')
    onTestFinished(() => said.mockRestore())
    const news = { pres: { topic: 'me', what: 'msg', src: ann.uid, seq: 2, act: ann.uid } }
    const line = new KimLine(gate, first.shown[1]!)
    await line.logIn('user1')
    while (said.mock.calls.length === 0) await world.settle(0)
    if (when === 'after') await pass(world, 1_000)
    const client = said.mock.contexts.at(-1) as KimClient
    client.said({ value: news, weight: 0 } as unknown as ParsedMessage)
    await pass(world, 1_000)
    await say(ann, chat, 'new')
    expect([...line.texts.values()]).toEqual(['new'])
  },
)

test.for([
  ['chat', 'answers'],
  ['group', 'answers'],
  ['chat', 'fails to answer once'],
])(
  'a client of kim that joins a %s gets what was said since somebody else let its user in, if the owner %s',
  async ([kind, how]) => {
    const { world, late, ann, ben, chat, say } = await cluster()
    const topic = kind === 'group' ? group : chat
    await ben.ask(group, { kind: 'leave', unsub: true })
    await say(ann, group, 'without him')
    const line = new KimLine(new Gate(world, 3), 0n)
    await line.logIn('user1')
    await pass(world, 300)
    // The owner says that he is no member. Before he joins, Ann lets him in and writes, and the link loses the news.
    const { hub } = world.node(3)
    const [ask, goesOn] = [hub.ask.bind(hub), Promise.withResolvers<void>()]
    let count = 0
    hub.ask = async (entity, ...rest) => {
      const answer = await ask(entity, ...rest)
      if (entity !== topic) return answer
      if (++count === 1) await goesOn.promise
      return count === 2 && how !== 'answers' ? undefined : answer
    }
    if (kind === 'chat') void line.ask('chat.user.talk', 'user0', bodies.talk, { body: 'hi' })
    else void line.ask('chat.group.join', '', bodies.groupMember, { groupId: group })
    await pass(world, 300)
    late.hold(1, 3)
    if (kind === 'group') await ann.ask(group, { kind: 'set', sub: { user: ben.uid } })
    await say(ann, topic, 'lunch?')
    late.reset(1, 3)
    goesOn.resolve()
    await pass(world, 0)
    late.release(1, 3)
    await pass(world, 5_000)
    expect([...line.texts.values()]).toEqual(['lunch?'])
  },
)
