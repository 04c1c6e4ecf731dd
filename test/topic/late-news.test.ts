import { expect, test } from 'vitest'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import type { Client } from './world.ts'

// News of deletions that overtake a page of history, or are lost between nodes.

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
