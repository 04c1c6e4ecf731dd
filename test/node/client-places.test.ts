import { expect, test } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import type { ClusterMember, MetaState } from '../../src/meta/meta-state.ts'
import { ClientPlaces } from '../../src/node/client-places.ts'
import type { ClientPlacesDeps } from '../../src/node/client-places.ts'
import { MessageRouter } from '../../src/peer/message-router.ts'
import { noMetrics } from '../../src/ports.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'

const member = (index: number, rest: Partial<ClusterMember> = {}): ClusterMember => ({
  index,
  name: `n${index}`,
  address: '',
  clientAddress: `h${index}:1`,
  zone: '',
  state: 'active',
  bootId: 1,
  incarnation: '',
  ...rest,
})

/** Node 1 of a cluster, and what it tells the others. */
function places(members: readonly ClusterMember[]) {
  const router = new MessageRouter(noMetrics)
  const told: unknown[] = []
  const now = { ms: 0, isReady: true }
  const deps = {
    self: 1,
    meta: { state: () => ({ members }) as unknown as MetaState },
    peers: { post: (to: number, message: readonly unknown[]) => told.push([to, message[1]]) > 0 },
    router,
    timers: { after: () => () => {}, every: () => () => {}, soon: () => {} },
    clock: { now: () => now.ms, monotonic: () => now.ms },
    random: new Prng(1),
    others: () => members.map(({ index }) => index).filter((index) => index !== 1),
    taken: () => 0.1,
    ready: () => now.isReady,
  } as unknown as ClientPlacesDeps
  const known = new ClientPlaces(deps)
  const hear = (from: number, load: number): void => router.receive(from, [peerKinds.load, load])
  return { known, told, hear, now, sorted: () => known.best().toSorted() }
}

test('nodes that can be reached and take clients are named, drained ones never', () => {
  const { known, told, hear, sorted } = places([
    member(1),
    member(2),
    member(3, { state: 'draining' }),
    member(4, { state: 'removed' }),
    member(5), // there is no link to it
    member(6, { clientAddress: '' }),
  ])
  for (const node of [2, 3, 4, 6]) known.up(node)
  expect(sorted()).toEqual(['h1:1', 'h2:1'])
  hear(2, 1) // it stops
  expect(sorted()).toEqual(['h1:1'])
  hear(2, 0.2)
  expect(sorted()).toEqual(['h1:1', 'h2:1'])
  told.length = 0
  known.leave()
  expect(told).toEqual([2, 3, 4, 5, 6].map((node) => [node, 1]))
  expect(sorted()).toEqual(['h2:1'])
  known.down(2)
  expect(sorted()).toEqual([])
})

test('edges of their own come first, those beside a node with data do not', () => {
  const { known } = places([
    member(1),
    member(2),
    member(3, { role: 'edge', clientAddress: 'h2:1' }),
    member(4, { role: 'edge' }),
  ])
  for (const node of [2, 3, 4]) known.up(node)
  const orders = Array.from({ length: 50 }, () => known.best())
  expect(orders.every(([first]) => first === 'h4:1')).toBe(true)
  expect(new Set(orders.map(([, second]) => second))).toEqual(new Set(['h1:1', 'h2:1']))
})

test('the edges beside a drained node are drained with it', () => {
  const { known, sorted } = places([
    member(1),
    member(2, { state: 'draining' }),
    member(3, { role: 'edge', name: 'n2-e1', clientAddress: 'h2:1' }),
    member(4, { role: 'edge', name: 'n1-e1', state: 'draining', clientAddress: 'h1:1' }),
  ])
  for (const node of [2, 3, 4]) known.up(node)
  expect(sorted()).toEqual(['h1:1'])
})
