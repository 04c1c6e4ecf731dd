import { expect, test } from 'vitest'
import { believedMs, closeAfterMs, HeapRoom, giveUpAfterMs } from '../../src/edge/heap-room.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { silentLogger } from '../../src/ports.ts'
import type { HeapMessage } from '../../src/wire/topic-messages.ts'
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
    dataNodes: () => 1,
    isOwner: () => true,
    open: () => ({ topics: 10_000, listeners: 10_000 }),
    clock: time,
    timers: time,
    logger: { ...silentLogger, warn: (fields) => void lines.push(fields) },
    metrics: countingMetrics(values),
  })
  const kept = new Set<number>()
  room.whenFull((mayKeep) => (kept.add(mayKeep), 0))
  return { room, heap, time, values, lines, kept }
}

test.each([
  [[0.79], 100_000, true],
  [[0.8], 100, true],
  [[0.85], 100, false],
  [[0.85, 0.75], 100, true],
  [[0.85, 0.74], 100_000, true],
])('after collections that leave %j, a user may take %i topics', (shares, most, takesClients) => {
  const { room, heap, time } = alone()
  heap.measure = () => {}
  for (const share of shares) heap.collected(share)
  expect([100_000, 101, 100].find((topics) => room.admits(topics))).toBe(most)
  expect(room.takesClients).toBe(takesClients)
  time.advance(1_000)
  expect(time.waiting).toBe(most === 100 ? 1 : 0)
})

test('lists that come at once count before they are measured, but not for long', () => {
  const { room, heap, time } = alone()
  const lists = (): number =>
    Array.from({ length: 30 }).filter(() => room.admits(2_000, 4e6)).length
  heap.collected(0.41)
  expect([lists(), room.admits(100)]).toEqual([10, true])
  heap.collected(0.61)
  expect(lists()).toBe(5)
  time.advance(1_000)
  expect(lists()).toBe(5)
})

test('a full heap names the cure once, and lets go although V8 never collects by itself', () => {
  const { room, heap, time, values, lines } = alone()
  heap.collected(0.82)
  time.advance(10_000)
  expect(room.admits(101)).toBe(false)
  expect(lines).toEqual([{ percent: 82, cure: expect.stringContaining('--max-old-space-size') }])
  expect([values.get('heap_full'), values.get('heap_refusals_total')]).toEqual([1, 1])
  heap.share = 0.3
  time.advance(2_000)
  expect([room.admits(100_000), values.get('heap_full'), time.waiting]).toEqual([true, 0, 0])
})

test('measuring takes a third of the time at most, and nobody is closed for one measurement', () => {
  const { heap, time, kept } = alone()
  heap.measure = (done) =>
    void time.after(4_000, () => {
      heap.collected(at.length === 0 ? 0.7 : 0.9)
      done()
      at.push(time.monotonic())
    })
  const at: number[] = []
  heap.collected(0.9)
  time.advance(6_000)
  expect([...kept]).toEqual([])
  heap.collected(0.9)
  time.advance(30_000)
  expect(at).toEqual([4_000, 16_000, 28_000])
})

test('those with most are closed first, and only while the heap stays full', () => {
  const { heap, time, kept } = alone()
  for (const share of [0.9, 0.9, 0.7]) heap.collected(share)
  time.advance(10 * closeAfterMs)
  expect([...kept]).toEqual([])
  heap.collected(0.81)
  time.advance(2 * closeAfterMs)
  expect([...kept]).toEqual([1_000])
  time.advance(10 * closeAfterMs)
  expect([...kept]).toEqual([1_000, 100])
})

test('a heap that nothing frees refuses for a minute, and again only after it has had room', () => {
  const { room, heap, time, lines } = alone()
  const state = (): unknown[] => [room.admits(101), room.takesClients, time.waiting]
  heap.collected(0.9)
  time.advance(giveUpAfterMs - 1)
  expect(state()).toEqual([false, false, 1])
  time.advance(1_000)
  for (const share of [0.95, 0.78, 0.82]) heap.collected(share)
  expect([state(), lines.length]).toEqual([[true, true, 0], 2])
  for (const share of [0.7, 0.9]) heap.collected(share)
  expect(state()).toEqual([false, false, 1])
})

test('for a minute after an owner was full, long lists come back one by one', () => {
  const { room, time } = alone()
  const lists = (): number => [1, 2, 3].filter(() => room.admits(1_000, 1)).length
  room.heard(2, [47, 0])
  time.advance(believedMs)
  expect([lists(), room.admits(100, 1), room.admits(1_000)]).toEqual([1, true, true])
  time.advance(2_000)
  expect(lists()).toBe(1)
  time.advance(giveUpAfterMs)
  expect(lists()).toBe(3)
})

test.each([-1, NaN, Infinity, null, undefined, 'x'])(
  'an owner that says %s touches no ordinary user, and is believed only for a moment',
  (fullMs) => {
    const { room, time, kept } = alone()
    room.heard(2, [47, fullMs] as HeapMessage)
    expect([room.admits(100), room.takesClients, time.waiting]).toEqual([true, true, 0])
    expect(Math.min(...kept)).toBeGreaterThanOrEqual(100)
    time.advance(believedMs)
    expect(room.admits(100_000)).toBe(true)
  },
)

const closable = (client: Client): Client => Object.assign(client, { tooSlow: () => client.gone() })
const groups = Array.from({ length: 110 }, (_, n) => grpTopic(9, n + 1))

/** Node 1 owns all topics, and the sessions are on node 2. `heavy` is attached to 111 groups, and has them in its list. */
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
    await world.settle(believedMs + 2_000)
    expect([heavy.data(group), await make(heavy, 4)]).toEqual([[[1, 'still here']], 200])
  },
)

test('an owner that stays full never touches an ordinary user of another node, and others only for a minute', async () => {
  const { world, heavy, light, fill, make } = await cluster()
  for (let n = 1; n <= 50; n++) await make(light, n)
  await light.me()
  await fill(1, 0.95, 20_000)
  const phone = closable(light.beside('a'))
  const codes = [await phone.me(), await phone.sub(group), await phone.sub(grpTopic(8, 1))]
  expect(codes.map(({ code }) => code)).toEqual([200, 200, 200])
  phone.publish(group, 'here')
  await world.settle()
  expect(light.data(group)).toEqual([[1, 'here']])
  expect([heavy.hasEnded, light.hasEnded, phone.hasEnded]).toEqual([true, false, false])
  await world.settle(45_000)
  const back = closable(heavy.beside('b'))
  await back.me()
  await world.settle(10_000)
  expect(back.hasEnded).toBe(false)
})

test('root attaches beside a full owner, and all do when that owner is gone', async () => {
  const { world, heavy, fill, make } = await cluster()
  await fill(1, 0.85)
  expect(await heavy.sub(grpTopic(8, 1), { create: 'grp' })).toMatchObject({
    code: 503,
    params: { reason: expect.stringContaining('heap') },
  })
  const root = Object.assign(heavy.beside('root'), { level: 'root' })
  for (const topic of groups) root.send(topic, { kind: 'sub' })
  expect(await make(root, 2)).toBe(200)
  world.cut.add('1 2').add('1 3')
  world.kill(1)
  for (const it of world.groups.slice(1)) it.elect(3)
  await world.settle(believedMs + 1_000)
  expect(await make(heavy, 3)).toBe(200)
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
  await fill(3, 0.82, closeAfterMs)
  light.publish(group, 'one', false)
  await world.settle()
  expect([heavy.data(group), ended()]).toEqual([[[1, 'one']], [false, false, false, false, false]])
  await world.settle(2 * closeAfterMs + 1_000)
  expect(ended()).toEqual([true, true, false, false, false])
  inRoom.publish(group, 'two')
  expect([await make(light, 1), light.data(group).flat()]).toEqual([200, [1, 'one', 2, 'two']])
})

test('a heap that something else than topics fills to the brim refuses no ordinary user', () => {
  const { room, heap } = alone()
  heap.collected(0.95)
  expect(room.admitsAny()).toBe(true)
})

test('an owner that alone is at the brim touches no ordinary user of another node, and others only for a minute', async () => {
  const { world, light, fill, make } = await cluster()
  world.groups[1]!.elect(3)
  world.node(1).heap.limitBytes = 200_000
  for (let n = 1; n <= 90; n++) await make(light, n)
  await fill(1, 0.95, 2_000)
  const { heapRoom } = world.node(2).topics
  expect([world.node(1).topics.heapRoom.admitsAny(), heapRoom.admits(101)]).toEqual([false, false])
  expect([(await light.me()).code, await make(light, 91)]).toEqual([200, 200])
  await world.settle(giveUpAfterMs + believedMs)
  expect([await make(light, 92), heapRoom.admits(101)]).toEqual([200, true])
})

test('an owner that has given up says again that it is full when another comes to the brim, and sees when it has room', async () => {
  const { world, heavy, light, fill, make } = await cluster()
  world.groups[1]!.elect(3)
  await fill(3, 0.82, 2 * giveUpAfterMs)
  const back = closable(heavy.beside('a'))
  for (const topic of groups) back.send(topic, { kind: 'sub' })
  await world.settle()
  world.node(1).heap.limitBytes = 10_000
  await fill(1, 0.9, 2_000)
  expect([await make(light, 1), back.hasEnded]).toEqual([503, true])
  world.node(3).heap.share = 0.5
  await world.settle(believedMs + 2_000)
  expect(await make(light, 1)).toBe(200)
})

test.each([
  ['one of two full owners', 1],
  ['the node of the sessions', 2],
])(
  'P10: while topics fill %s to the brim only root attaches, however long that lasts, and who is attached goes on',
  async (_, node) => {
    const { world, heavy, light, fill, make } = await cluster()
    if (node === 1) {
      world.groups[1]!.elect(3)
      await fill(3, 0.8)
    }
    const { heap, topics } = world.node(node)
    heap.limitBytes = 500_000
    const phone = closable(light.beside('a'))
    const root = Object.assign(light.beside('root'), { level: 'root' })
    let n = 0
    const codes = async (): Promise<number[]> => [
      await make(light, ++n),
      (await phone.me()).code,
      (await phone.sub(group)).code,
      (await light.sub(group)).code,
      await make(root, ++n),
    ]
    // Root's topics fill it, so that closing frees too little.
    for (const topic of groups) root.send(topic, { kind: 'sub' })
    await fill(node, 0.9, 1_100)
    expect(await codes()).toEqual([503, 503, 503, 200, 200])
    await fill(node, 0.86, 2 * giveUpAfterMs)
    expect([await codes(), topics.heapRoom.takesClients]).toEqual([
      [503, 503, 503, 200, 200],
      false,
    ])
    light.publish(group, 'still here', false)
    await world.settle()
    expect([light.data(group), light.hasEnded, heavy.hasEnded]).toEqual([
      [[1, 'still here']],
      false,
      true,
    ])
    await fill(node, 0.84, believedMs + 1_000)
    expect(await codes()).toEqual([200, 200, 200, 200, 200])
    expect(world.node(2).topics.heapRoom.admits(101)).toBe(false)
  },
)

test('an owner whose heap is full drops at once what is left, for the grace would take more memory', async () => {
  const { world, heavy, fill } = await cluster()
  await fill(1, 0.8)
  const before = world.node(1).owner.topicCount
  heavy.gone()
  await world.settle(100)
  expect(before - world.node(1).owner.topicCount).toBe(groups.length)
})
