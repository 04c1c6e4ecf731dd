import { expect, test } from 'vitest'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

// What happens in a topic while a node fetches messages that it has missed (P4).

const seqs = (client: Client) => client.data(group).map(([seq]) => seq)

/** Node 1 owns the group. Its admin is on node 2, and a reader on node 3. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: (i) => i + 2 }, 2)
  const [admin, reader] = [clients[0]!, clients[1]!]
  const publish = () => (admin.publish(group, 'text'), world.settle(20))
  const give = (mode: string) => admin.ask(group, { kind: 'set', sub: { user: reader.uid, mode } })
  const unheard = async (act: () => Promise<unknown>): Promise<void> => {
    world.cut.add('1 3')
    await act()
    world.cut.clear()
  }
  return { world, admin, reader, publish, give, unheard }
}

/** The next page waits on its way. Call the result to let it go. */
function holdPage(world: World): () => void {
  const post = world.post.bind(world)
  let held: [number, number, TopicMessage] | undefined
  world.post = (from, to, m) => {
    if (held !== undefined || m[0] !== topicKinds.page) return post(from, to, m)
    held = [from, to, m]
    return true
  }
  return () => void post(...held!)
}

test('a right that waits behind a gap does not come back after a report has said that it is gone', async () => {
  const { world, reader, publish, give, unheard } = await scene()
  await give('JWP')
  const letGo = holdPage(world)
  await unheard(publish)
  world.node(1).topics.nodeUp(3)
  await world.settle(20)
  await give('JRWP')
  await unheard(() => give('JWP'))
  world.node(1).topics.nodeUp(3)
  await world.settle(20)
  letGo()
  await publish()
  expect(seqs(reader)).toEqual([])
})

test('who enters while a gap is filled brings no later messages to somebody who was banned', async () => {
  const { world, admin, reader, publish, give, unheard } = await scene()
  const letGo = holdPage(world)
  await unheard(publish)
  await publish()
  await give('N')
  await publish()
  const late = new Client(world, 3, admin.uid, 'late')
  await late.sub(group)
  await world.settle(20)
  letGo()
  await publish()
  expect([seqs(reader), seqs(late)]).toEqual([[1, 2], [4]])
})

test('a crowd that enters while a gap is filled does not have it fetched again for each', async () => {
  const { world, reader, publish, unheard } = await scene()
  const letGo = holdPage(world)
  await unheard(publish)
  await publish()
  const post = world.post.bind(world)
  let asked = 0
  world.post = (from, to, m) => ((asked += Number(m[0] === topicKinds.catchUp)), post(from, to, m))
  const crowd = Array.from({ length: 50 }, (_, i) => reader.beside(`crowd${i}`))
  for (const client of crowd) client.send(group, { kind: 'sub' })
  await world.settle(20)
  letGo()
  await publish()
  expect(asked).toBe(0)
  expect([seqs(reader), ...crowd.map(seqs)]).toEqual([[1, 2, 3], ...crowd.map(() => [3])])
})

test.for([[1], [2], [3]] as const)(
  'a stream from a cursor is told that message %i was deleted, also if its node has not heard of that',
  async ([gone]) => {
    const { world, admin, reader, publish, unheard } = await scene()
    const back = reader.beside('back')
    back.send(group, { kind: 'sub' }, undefined, 0)
    await world.settle(20)
    await unheard(async () => {
      for (let n = 0; n < 3; n++) await publish()
      await admin.ask(group, { kind: 'del', what: 'msg', delseq: [{ low: gone }], hard: true })
    })
    world.node(1).topics.nodeUp(3)
    await world.settle(20)
    await publish()
    const left = [1, 2, 3, 4].filter((seq) => seq !== gone)
    expect([seqs(reader), seqs(back)]).toEqual([left, left])
    const told = back.got.filter((m) => m.meta?.del !== undefined || m.data?.seq === gone + 1)
    expect(told).toMatchObject([{ meta: { del: { delseq: [{ low: gone }] } } }, { data: {} }])
  },
)
