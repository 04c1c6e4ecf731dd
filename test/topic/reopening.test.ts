import { expect, test } from 'vitest'
import type { GetWord } from '../../src/chat/command.ts'
import { maxHoldMs } from '../../src/edge/held-news.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { limits } from '../../src/limits.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'

// What a `{sub}` asks for comes behind the lists of earlier stays, but their deadlines must not add up.

/** The card of the member who has joined first never comes. `open` ends a stay and begins the next. */
async function scene(members: number) {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, members)
  const [admin, silent] = [clients[0]!, clients[1]!]
  const chat = p2pName(admin.uid, silent.uid)
  await admin.sub(chat)
  silent.publish(group, 'first')
  await world.settle()
  await admin.ask(group, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true })
  silent.publish(group, 'second')
  await world.settle()
  const post = world.post.bind(world)
  world.post = (from, to, m) =>
    (m[0] === topicKinds.entityRequest && m[2] === silent.uid && m[3].kind === 'card') ||
    post(from, to, m)
  const open = async (topic: TopicName, ...what: GetWord[]): Promise<string> => {
    admin.send(topic, { kind: 'leave', unsub: false })
    const id = admin.send(topic, { kind: 'sub', get: { what } })
    await world.settle(50)
    return id
  }
  const told = (id: string) =>
    admin.got.flatMap(({ ctrl, meta }) => {
      if (meta?.id === id) return ['sub', 'del'].filter((part) => part in meta)
      return ctrl?.id === id ? ctrl.code : []
    })
  return { world, admin, topics: { group, chat, me: meTopic(admin.uid) }, open, told }
}

test.for([
  ['group', 'sub'],
  ['chat', 'desc'],
] as const)('ten openings of `%s` have their `%s` refused in time', async ([name, what]) => {
  const { world, topics, open, told } = await scene(2)
  const ids: string[] = []
  for (let n = 0; n < 10; n++) ids.push(await open(topics[name], what))
  await world.settle(limits.requestDeadlineMs)
  expect(ids.map(told)).toEqual(ids.map(() => [200, 503]))
})

test('so have those of `me`, while its first list is begun again and again', async () => {
  const { world, topics, open, told } = await scene(2)
  const ids: string[] = []
  for (let n = 0; n < 10; n++) ids.push(await open(topics.me, 'sub'))
  await world.settle(limits.requestDeadlineMs)
  expect(ids.map(told)).toEqual(ids.map((_, n) => (n === 0 ? [200] : [200, 503])))
})

test('a description does not wait for the messages of an earlier stay', async () => {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const [ann, ben] = [clients[0]!, clients[1]!]
  const chat = p2pName(ann.uid, ben.uid)
  await ann.sub(chat)
  ann.publish(chat, 'first')
  await ann.ask(chat, { kind: 'leave', unsub: false })
  ann.isSlow = true
  for (let n = 0; n < 2; n++) {
    await ann.sub(chat, { get: { what: ['desc', 'data'] } })
    await world.settle()
    await ann.ask(chat, { kind: 'leave', unsub: false })
  }
  expect(ann.got.filter(({ meta }) => meta?.desc !== undefined)).toHaveLength(2)
})

test('behind a list that is stuck halfway, the next is refused in time, and all else comes', async () => {
  const { world, admin, open, told } = await scene(20)
  const first = await open(group, 'sub')
  const second = await open(group, 'sub', 'data', 'del')
  await admin.beside('other').ask(group, { kind: 'set', sub: { mode: 'JRWASDO' } })
  await world.settle(limits.requestDeadlineMs)
  expect([told(first), told(second)]).toEqual([[200], [200, 503, 208, 'del']])
  await world.settle(maxHoldMs)
  expect(admin.pres('acs').at(-1)).toMatchObject({ dacs: { want: '-P' } })
})

test.for([
  ['chat', { kind: 'sub', get: { what: ['desc', 'data', 'del'], data: { since: 3 } } }],
  ['group', { kind: 'sub', get: { what: ['del'] } }],
  ['group', { kind: 'sub' }, { kind: 'get', query: { what: ['del'] } }],
] as const)('in a %s no message of an earlier stay comes behind its deletion: %j', async (row) => {
  const [name, ...commands] = row
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const [ann, ben] = [clients[0]!, clients[1]!]
  const topic = name === 'chat' ? p2pName(ann.uid, ben.uid) : group
  await ann.sub(topic)
  for (const text of ['kept', 'deleted']) ann.publish(topic, text)
  await world.settle()
  await ben.ask(topic, { kind: 'leave', unsub: false })
  ben.got.length = 0
  ben.isSlow = true
  await ben.sub(topic, { get: { what: ['desc', 'data'] } })
  await ben.ask(topic, { kind: 'leave', unsub: false })
  await ann.ask(topic, { kind: 'del', what: 'msg', delseq: [{ low: 2 }], hard: true })
  for (const command of commands) await ben.ask(topic, command)
  await world.settle()
  ben.ease()
  await world.settle()
  const told = ben.got.flatMap(({ data, meta }) => data?.content ?? meta?.del?.delseq ?? [])
  expect(told).toEqual([{ low: 2 }, 'kept'])
})
