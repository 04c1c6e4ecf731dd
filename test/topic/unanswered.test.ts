import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { maxUnansweredTopics, OwnNews } from '../../src/edge/own-news.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'

// A session is told 504, and what it asked for happens all the same.

/** Node 1 owns all. The client is on node 2, owns the group, and has written one message there. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 1)
  const client = clients[0]!
  await client.me()
  client.publish(group, 'first')
  await world.settle(20)
  client.got.length = 0
  const log = world.groupOf(group)
  const commit = (): Promise<void> => {
    log.commits = true
    log.commit()
    return world.settle()
  }
  return { world, client, log, commit }
}

test('a message comes back in spite of `noecho`, and the next one does not', async () => {
  const { world, client, log, commit } = await scene()
  log.commits = false
  const late = client.publish(group, 'late')
  await world.settle(4_100)
  expect(client.answer(late)).toMatchObject({ code: 504 })
  client.publish(group, 'next')
  await world.settle()
  await commit()
  expect(client.data(group)).toEqual([[2, 'late']])
})

test('it does not come back to a translator, whose client could not tell that it is its own', async () => {
  const { world, client, log, commit } = await scene()
  Object.assign(client, { isTranslated: true })
  log.commits = false
  client.publish(group, 'late')
  await world.settle(4_100)
  await commit()
  expect(client.data(group)).toEqual([])
})

test('messages that were accepted before do not come back to a session that is behind', async () => {
  const { world, client, log, commit } = await scene()
  client.isSlow = true
  client.publish(group, 'accepted')
  await world.settle(20)
  log.commits = false
  client.publish(group, 'late')
  await world.settle(4_100)
  await commit()
  client.ease()
  await world.settle()
  expect(client.data(group)).toEqual([[3, 'late']])
})

const changes = {
  del: { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true },
  gone: { kind: 'del', what: 'topic', hard: true },
  acs: { kind: 'set', sub: { mode: 'JRWASDO' } },
} satisfies Record<string, Command>
const news = Object.keys(changes) as (keyof typeof changes)[]

test.for(news)('the session gets its own `%s` if the commit comes late', async (what) => {
  const { world, client, log, commit } = await scene()
  log.commits = false
  const id = client.send(group, changes[what])
  await world.settle(4_100)
  expect([client.answer(id).code, client.pres(what)]).toEqual([504, []])
  await commit()
  expect(client.pres(what)).toHaveLength(1)
})

test.for(news)('it gets its own `%s` if only the answer is lost', async (what) => {
  const { world, client } = await scene()
  const post = world.post.bind(world)
  world.post = (from, to, m) => m[0] === topicKinds.answer || post(from, to, m)
  const id = client.send(group, changes[what])
  await world.settle()
  expect(client.pres(what)).toEqual([])
  world.node(2).topics.nodeDown(1)
  expect(client.answer(id)).toMatchObject({ code: 504 })
  expect(client.pres(what)).toHaveLength(1)
})

test('it gets `gone` although it has asked again, and was refused', async () => {
  const { world, client, log, commit } = await scene()
  log.commits = false
  client.send(group, changes.gone)
  await world.settle(4_100)
  const again = client.send(group, changes.gone)
  await world.settle()
  await commit()
  expect(client.answer(again).code).toBeGreaterThan(299)
  expect(client.pres('gone')).toHaveLength(1)
})

test.for([4_100, 3_000])(
  'it gets `del` although it has made another change after %i ms',
  async (ms) => {
    const { world, client, log, commit } = await scene()
    log.commits = false
    const first = client.send(group, changes.del)
    await world.settle(ms)
    const second = client.send(group, changes.acs)
    await world.settle(1_100)
    await commit()
    expect([client.answer(first).code, client.answer(second).code]).toEqual([504, 200])
    expect(client.pres('del')).toHaveLength(1)
  },
)

test('it gets `gone` although its node has not heard yet that it is out', async () => {
  const { world, client } = await scene()
  const post = world.post.bind(world)
  const isLost = (m: TopicMessage) =>
    m[0] === topicKinds.answer || (m[0] === topicKinds.events && m[1] === group)
  world.post = (from, to, m) => isLost(m) || post(from, to, m)
  const id = client.send(group, changes.gone)
  await world.settle(4_100)
  expect(client.answer(id)).toMatchObject({ code: 504 })
  expect(client.pres('gone')).toHaveLength(1)
})

test('above the bound, the oldest change without an answer is forgotten', () => {
  const own = new OwnNews()
  const topics = Array.from({ length: maxUnansweredTopics + 1 }, (_, n) => grpTopic(1, n))
  for (const topic of topics) own.begin(topic)(true)
  const told: string[] = []
  for (const topic of topics) own.add(topic, () => told.push(topic))
  expect(told).toEqual(topics.slice(1))
})
