import { describe, expect, test, vi } from 'vitest'
import type { PubCommand } from '../../src/chat/command.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic, p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { account, Client, World } from './world.ts'

const group = grpTopic(6, 1)
const [anna, ben] = [userIdFromHalves(1, 1), userIdFromHalves(1, 2)]
const texts = ['a', 'b', 'c', 'd']
const inOrder = texts.map((text, i) => [i + 1, text])

/** Node 1 owns the group. Anna writes through `node`, and Ben reads on node 3. */
async function scene(node: number) {
  const world = await new World(3, 10_000, 1).start(1)
  await account(world, 2, anna, 'anna')
  await account(world, 2, ben, 'ben')
  const writer = new Client(world, node, anna, makeProducerId(world.time.now(), 1))
  const reader = new Client(world, 3, ben, makeProducerId(world.time.now(), 2))
  await reader.sub(group, { create: 'grp' }, 'new')
  await writer.sub(group)
  const received = vi.spyOn(world.node(1).topics, 'receive')
  const producer = makeProducerId(world.time.now(), 3)
  return {
    world,
    writer,
    reader,
    runs: () => received.mock.calls.filter(([, m]) => m[0] === topicKinds.publishRun).length,
    /** Under a key of the client. */
    send: (n: number, text = texts[n - 1]!): string => {
      const content = JSON.stringify(text)
      const body = { hash: text.charCodeAt(0), head: null, content, noecho: true }
      return writer.send(group, { kind: 'pub', producer, n, ...body } satisfies PubCommand)
    },
    /** For each request the number of its message, or the code of its refusal. */
    results: async (ids: readonly string[]): Promise<number[]> => {
      await world.settle()
      return ids.map((id) => writer.answer(id)).map((ctrl) => ctrl?.params?.seq ?? ctrl?.code)
    },
  }
}

describe.each([
  ['the owner', 1],
  ['another node', 2],
])('publishes that are sent together through %s', (_, node) => {
  test('travel as one run; each gets its number, after the commit', async () => {
    const { world, writer, reader, runs, results } = await scene(node)
    const log = world.groupOf(group)
    log.commits = false
    const ids = texts.map((text) => writer.publish(group, text))
    expect(await results(ids)).toEqual(texts.map(() => undefined))
    expect(reader.data(group)).toEqual([])
    log.commits = true
    log.commit()
    expect(await results(ids)).toEqual([1, 2, 3, 4])
    expect(reader.data(group)).toEqual(inOrder)
    expect(runs()).toBe(1)
  })

  test('reach the nodes of readers in order, so that none has to ask again', async () => {
    const { world, writer, reader, results } = await scene(node)
    await world.settle()
    const received = vi.spyOn(world.node(1).topics, 'receive')
    received.mockClear()
    await results(texts.map((text) => writer.publish(group, text)))
    expect(reader.data(group)).toEqual(inOrder)
    const asked = received.mock.calls.filter(
      ([from, m]) => from === 3 && m[0] !== topicKinds.strain,
    )
    expect(asked).toEqual([])
  })

  test('wait for an earlier number that is missing, even the first', async () => {
    const { reader, send, results } = await scene(node)
    expect(await results([send(2), send(3)])).toEqual([409, 409])
    expect(await results([send(1), send(3), send(4)])).toEqual([1, 409, 409])
    expect(await results([send(2), send(3), send(4)])).toEqual([2, 3, 4])
    expect(reader.data(group)).toEqual(inOrder)
  })

  test('of which some were stored before get their old numbers, or a refusal of their own', async () => {
    const { writer, reader, runs, send, results } = await scene(node)
    await results([send(1), send(2), writer.publish(group, 'between')])
    expect(await results([send(1), send(2, 'other'), send(3), send(4)])).toEqual([1, 409, 4, 5])
    expect(reader.data(group).map(([, text]) => text)).toEqual(['a', 'b', 'between', 'c', 'd'])
    expect(runs()).toBe(2)
  })

  test('are each refused while the disks are full', async () => {
    const { world, runs, send, results } = await scene(node)
    world.isFull = true
    expect(await results([send(1), send(2)])).toEqual([507, 507])
    expect(runs()).toBe(1)
  })

  test('are each refused by an owner that knows their login to be revoked', async () => {
    const { world, reader, runs, send, results } = await scene(node)
    vi.spyOn(world.node(1).hub, 'isRevoked').mockReturnValue(true)
    expect(await results([send(1), send(2)])).toEqual([403, 403])
    expect([runs(), reader.data(group)]).toEqual([1, []])
  })

  test('are each refused at once by a partition that has too much to do', async () => {
    const { world, send, results } = await scene(node)
    vi.spyOn(world.node(1).partition(1), 'publishRun').mockImplementation((...[, , , sink]) =>
      sink.refused('queue-full'),
    )
    expect(await results([send(1), send(2)])).toEqual([503, 503])
  })

  test('bring a chat back to the list of somebody who has left it', async () => {
    const { writer, reader, runs, results } = await scene(node)
    const chat = p2pName(anna, ben)
    await writer.sub(chat)
    await reader.sub(chat)
    await reader.ask(chat, { kind: 'leave', unsub: true })
    await reader.me()
    const before = reader.pres('acs').length
    expect(await results(texts.map((text) => writer.publish(chat, text)))).toEqual([1, 2, 3, 4])
    expect([runs(), reader.pres('acs').length]).toEqual([1, before + 1])
  })

  test('are stored once by the next owner if their entry is lost', async () => {
    const { world, writer, reader, results } = await scene(node)
    const log = world.groupOf(group)
    log.commits = false
    const ids = texts.map((text) => writer.publish(group, text))
    await world.settle()
    log.commits = true
    log.elect(3)
    expect(await results(ids)).toEqual([1, 2, 3, 4])
    expect(reader.data(group)).toEqual(inOrder)
  })

  test('each count for the main writer, and in the list of busy topics', async () => {
    const { world, send, results } = await scene(node)
    const { writers, busy } = world.node(1).topics
    const wrote = vi.spyOn(writers, 'wrote')
    await results([send(1), send(2)])
    expect(wrote.mock.calls).toEqual([[1, node, 2]])
    busy.isOn = true
    const seen = vi.spyOn(busy, 'received').mockReturnValue()
    expect(await results([send(3), send(4)])).toEqual([3, 4])
    expect(seen.mock.calls.filter(([m]) => m[0] === topicKinds.publish)).toHaveLength(2)
  })
})
