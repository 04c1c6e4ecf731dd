import { expect, test } from 'vitest'
import { tracedMessages, traceReport } from '../../src/admin/trace.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { TopicTrace } from '../../src/node/topic-trace.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'

const topic = 'grpA' as TopicName
const other = 'grpB' as TopicName
let ms = 100
const clock = { now: () => 1_000_000 + Math.floor(ms), monotonic: () => ms }

const publish = (call: number, to: TopicName): TopicMessage =>
  [topicKinds.publish, call, to] as unknown as TopicMessage
const accepted = (call: number, seq: number): TopicMessage => [topicKinds.accepted, call, seq, 0]
const events = (seq: number): TopicMessage =>
  [topicKinds.events, topic, 1, [[seq, '', 0, null, 'hello', '']]] as unknown as TopicMessage

test('the way of a message over its node, the owner and a reader', () => {
  const [edge, owner] = [new TopicTrace(1, clock), new TopicTrace(2, clock)]
  for (const node of [edge, owner]) expect(node.notes(topic)).toEqual([])
  edge.posted(2, publish(7, topic))
  edge.posted(2, publish(8, other)) // nobody asks about that one
  ms += 0.5
  owner.received(1, publish(7, topic))
  owner.received(3, publish(7, other)) // the same number, from another node
  ms += 2
  owner.posted(3, accepted(7, 40))
  owner.posted(1, accepted(7, 12))
  ms += 0.5
  edge.received(2, accepted(7, 12))
  edge.received(2, events(12))
  const notes = [
    { name: 'n1', notes: edge.notes(topic) },
    { name: 'n2', notes: owner.notes(topic) },
    { name: 'n3', notes: null },
  ]
  expect(tracedMessages(notes)).toEqual([
    {
      seq: 12,
      hops: [
        { node: 'n1', hop: 'forwarded', ms: 0 },
        { node: 'n2', hop: 'arrived', ms: 0.5 },
        { node: 'n2', hop: 'committed', ms: 2.5 },
        { node: 'n1', hop: 'acknowledged', ms: 3 },
        { node: 'n1', hop: 'delivered', ms: 3 },
      ],
    },
  ])
})

test('it ends by itself when nobody asks any more', () => {
  const node = new TopicTrace(1, clock)
  node.notes(topic)
  expect(node.isOn).toBe(true)
  ms += 11_000
  node.posted(2, publish(1, other)) // any message ends it, not only one of the topic
  expect(node.isOn).toBe(false)
})

/** Node 1 owns the group, and its members are on node 2. */
async function traced() {
  const scene = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const { world } = scene
  const report = () =>
    traceReport(world.nodes.map((it) => ({ name: '', notes: it.topics.trace.notes(group) })))
  report()
  const counted = () => world.node(2).counts.get('publishes_failed_total') ?? 0
  return { world, client: scene.client(0), report, counted }
}

test('the times of a message include its wait for a new owner', async () => {
  const { world, client, report, counted } = await traced()
  world.kill(1)
  client.publish(group, 'hello')
  await world.settle(1_000)
  world.groupOf(group).elect(3)
  await world.settle()
  const { messages, failed } = report()
  expect(messages[0]?.hops.find(({ hop }) => hop === 'arrived')?.ms).toBeGreaterThanOrEqual(1_000)
  expect([failed, counted()]).toEqual([0, 0])
})

test.for([503, 504])(
  'a publish that gets %i counts, in the trace and as a metric',
  async (code) => {
    const { world, client, report, counted } = await traced()
    if (code === 503) world.kill(1)
    else world.groupOf(group).commits = false
    const id = client.publish(group, 'hello')
    await world.settle(4_100)
    expect(client.answer(id)).toMatchObject({ code })
    expect(counted()).toBe(1)
    expect(report()).toEqual({ messages: [], failed: 1 })
  },
)

test('so does one that is refused because nobody can confirm its login', async () => {
  const { world, client, report, counted } = await traced()
  world.kill(1)
  await world.settle(world.leaseMs + 1_000)
  report()
  const id = client.publish(group, 'hello')
  expect(client.answer(id)).toMatchObject({ code: 503 })
  expect([counted(), report().failed]).toEqual([1, 1])
})
