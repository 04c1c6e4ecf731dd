import { expect, test } from 'vitest'
import { believedMs, closeEveryMs, HeapRoom } from '../../src/edge/heap-room.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { silentLogger } from '../../src/ports.ts'
import { group, Scene } from '../conformance/topic.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { countingMetrics } from '../session/edge-fixture.ts'
import { SetHeap } from './set-heap.ts'
import type { Client } from './world.ts'

function alone(heap = new SetHeap(), time = new VirtualTime(0)) {
  const [values, lines] = [new Map<string, number>(), [] as object[]]
  const room = new HeapRoom({
    heap,
    post: () => true,
    nodes: () => [],
    isOwner: () => true,
    clock: time,
    timers: time,
    logger: { ...silentLogger, warn: (fields) => void lines.push(fields) },
    metrics: countingMetrics(values),
  })
  return { room, heap, time, values, lines }
}

test.each([
  [[0.59], 100_000],
  [[0.6], 1_000],
  [[0.7], 250],
  [[0.8], 50],
  [[0.85], 0],
  [[0.7, 0.1], 250],
  [[0.7, 0.1, 0.1], 100_000],
])('after collections that leave %j of the heap, a user may take %i topics', (shares, most) => {
  const { room, heap } = alone()
  for (const share of shares) heap.collected(share)
  expect([100_000, 1_000, 250, 50, 1].find((topics) => room.admits(topics)) ?? 0).toBe(most)
  expect(room.takesClients).toBe(most > 0)
})

test('lists that come at once count before they are measured, but not for long', () => {
  const { room, heap, time } = alone()
  const lists = (): number =>
    Array.from({ length: 30 }).filter(() => room.admits(2_000, 4e6)).length
  heap.collected(0.21)
  expect([lists(), room.admits(200)]).toEqual([10, true])
  heap.collected(0.41)
  expect(lists()).toBe(5)
  time.advance(1_000)
  expect(lists()).toBe(5)
})

test('a tight heap names the cure once, and lets go although V8 never collects by itself', () => {
  const { room, heap, time, values, lines } = alone()
  heap.collected(0.72)
  time.advance(10_000)
  expect(room.admits(251)).toBe(false)
  expect(lines).toEqual([
    { percent: 72, topicsPerUser: 250, cure: expect.stringContaining('--max-old-space-size') },
  ])
  expect(Object.fromEntries(values)).toEqual({ heap_tight: 1, heap_refusals_total: 1 })
  heap.share = 0.3
  time.advance(2_000)
  expect([room.admits(100_000), values.get('heap_tight'), time.waiting]).toEqual([true, 0, 0])
})

test('a heap that takes long to measure is measured seldom, unless it is full', () => {
  const { heap, time } = alone()
  heap.measure = (done) =>
    void time.after(1_500, () => {
      heap.collected(heap.share)
      done()
      at.push(time.monotonic())
    })
  const at: number[] = []
  heap.collected(0.7)
  time.advance(40_000)
  expect(at).toEqual([2_500, 32_500])
  heap.collected(0.8)
  time.advance(5_000)
  expect(at.slice(2)).toEqual([42_500, 44_500])
})

test('those with most are closed first, and only while the heap stays full', () => {
  const { room, heap, time } = alone()
  const kept = new Set<number>()
  room.whenFull((mayKeep) => (kept.add(mayKeep), 0))
  for (const share of [0.9, 0.9, 0.7]) heap.collected(share)
  time.advance(10 * closeEveryMs)
  expect([...kept]).toEqual([])
  heap.collected(0.81)
  time.advance(2 * closeEveryMs)
  expect([...kept]).toEqual([1_000, 200])
  time.advance(10 * closeEveryMs)
  expect([[...kept], room.admits(10), room.admits(11)]).toEqual([[1_000, 200, 50, 10], true, false])
})

const closable = (client: Client): Client => Object.assign(client, { tooSlow: () => client.gone() })
const groups = Array.from({ length: 60 }, (_, n) => grpTopic(9, n + 1))

/** Node 1 owns all topics, and the sessions are on node 2. `heavy` is attached to 61 groups, and has them in its list. */
async function cluster() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 2 }, 2)
  const [heavy, light] = [closable(clients[0]!), closable(clients[1]!)]
  for (const topic of groups) heavy.send(topic, { kind: 'sub', create: 'grp' })
  await world.settle()
  const fill = (node: number, share: number, ms = 50): Promise<void> => {
    world.node(node).heap.collected(share)
    return world.settle(ms)
  }
  const make = async (client: Client, n: number): Promise<number> =>
    (await client.sub(grpTopic(8, n), { create: 'grp' })).code
  return { world, heavy, light, fill, make }
}

test.each([
  ['the owner', 1, 503],
  ['the node of the sessions', 2, 503],
  ['a node that owns nothing', 3, 200],
])(
  'P10: when the heap of %s (%i) is nearly full, who holds much gets %i, and others go on',
  async (_, node, code) => {
    const { world, heavy, light, fill, make } = await cluster()
    await fill(node, 0.8)
    expect([await make(heavy, 1), (await heavy.sub(group)).code]).toEqual([code, 200])
    const [heavyPhone, phone] = [closable(heavy.beside('a')), closable(light.beside('b'))]
    expect([(await phone.me()).code, await make(phone, 2), await make(phone, 3)]).toEqual([
      200, 200, 200,
    ])
    await heavyPhone.me()
    expect([heavyPhone.hasEnded, phone.hasEnded]).toEqual([code === 503, false])
    light.publish(group, 'still here')
    world.node(node).heap.share = 0.3
    await world.settle(2_000)
    expect([heavy.data(group), await make(heavy, 4)]).toEqual([[[1, 'still here']], 200])
  },
)

test('in the fullest heap only root attaches, until that owner is gone', async () => {
  const { world, light, fill, make } = await cluster()
  await fill(1, 0.85)
  expect(await light.me()).toMatchObject({
    code: 503,
    params: { reason: expect.stringContaining('heap') },
  })
  expect(await make(Object.assign(light.beside('root'), { level: 'root' }), 1)).toBe(200)
  world.cut.add('1 2').add('1 3')
  world.kill(1)
  for (const it of world.groups.slice(1)) it.elect(3)
  await world.settle(believedMs + 1_000)
  expect((await light.me()).code).toBe(200)
})

test('P4: a failover that fills the new owner closes only those who hold much, and only if the heap stays full', async () => {
  const { world, heavy, light, fill, make } = await cluster()
  const [onMe, inRoom] = [closable(heavy.beside('a')), closable(heavy.beside('b'))]
  const root = Object.assign(closable(heavy.beside('c')), { level: 'root' })
  await onMe.me()
  await inRoom.sub(group)
  for (const topic of groups) root.send(topic, { kind: 'sub' })
  await world.settle()
  const ended = (): boolean[] => [heavy, onMe, inRoom, root, light].map((it) => it.hasEnded)
  world.kill(1)
  for (const it of world.groups.slice(1)) it.elect(3)
  await fill(3, 0.82, closeEveryMs)
  light.publish(group, 'one', false)
  await world.settle()
  expect([heavy.data(group), ended()]).toEqual([[[1, 'one']], [false, false, false, false, false]])
  await world.settle(2 * closeEveryMs + 1_000)
  expect(ended()).toEqual([true, true, false, false, false])
  inRoom.publish(group, 'two')
  expect([await make(light, 1), light.data(group).flat()]).toEqual([200, [1, 'one', 2, 'two']])
})
