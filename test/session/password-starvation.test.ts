import { expect, test, vi } from 'vitest'
import { work } from '../../src/edge/work-debts.ts'
import type * as HashThreads from '../../src/session/hash-threads.ts'
import { calmOfAddress } from '../../src/session/password-floods.ts'
import { PasswordQueue } from '../../src/session/password-queue.ts'
import type { PasswordQueueDeps } from '../../src/session/password-queue.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { noDebts, testCost } from './edge-fixture.ts'

/** Ends the derivations of low priority. Until then the machine is too busy for them. */
const starved = vi.hoisted((): (() => void)[] => [])
/** Ends the others. */
const machine = vi.hoisted(() => ({ runs: (end: () => void): unknown => end() }))
vi.mock('../../src/session/hash-threads.ts', async (original) => ({
  ...(await original<typeof HashThreads>()),
  deriveKey: (_: unknown, priority: HashThreads.HashPriority) =>
    new Promise((resolve) => {
      const end = () => resolve(Buffer.alloc(32))
      if (priority === 'normal') machine.runs(end)
      else starved.push(end)
    }),
}))

/** `hashMs`: what a derivation takes that has a processor to itself. */
function busyNode(debts: PasswordQueueDeps['debts'] = noDebts, hashMs = 0) {
  starved.length = 0
  const time = new VirtualTime()
  machine.runs = (end) => (hashMs === 0 ? end() : time.after(hashMs, end))
  const queue = new PasswordQueue({
    cost: testCost,
    clock: time,
    timers: time,
    debts,
    refused: { add() {} },
  })
  const hashed: string[] = []
  return {
    queue,
    hashed,
    signUp(address: string, times = 1) {
      for (let n = 0; n < times; n++)
        void queue.hash('secret', address).then((text) => text && hashed.push(address))
    },
    async pass(ms: number) {
      for (let passed = 0; passed < ms; passed += 50) {
        time.advance(50)
        await new Promise(setImmediate)
      }
    },
  }
}

test('nobody waits for the threads that a flood has taken', async () => {
  const node = busyNode()
  node.signUp('flood', 20)
  await node.pass(50)
  node.signUp('home')
  await node.pass(50)
  expect(node.hashed).toContain('home')
})

test('floods that fill the queue lock nobody else out', async () => {
  const node = busyNode()
  const floods = Array.from({ length: 12 }, (_, n) => `flood ${n}`)
  for (let second = 0; second < 60; second++) {
    for (const address of floods) node.signUp(address, 600)
    await node.pass(1_000)
  }
  for (const address of floods) node.signUp(address, 600)
  for (let n = 0; n < 12; n++) node.signUp(`home ${n}`)
  await node.pass(50)
  expect(node.hashed.filter((it) => it.startsWith('home'))).toHaveLength(12)
})

test('of an address that floods one gets in each second, and no more', async () => {
  const node = busyNode()
  for (let second = 0; second < 20; second++) {
    node.signUp('office', 10)
    await node.pass(1_000)
  }
  expect(node.hashed).toHaveLength(calmOfAddress.burst + 20)
})

test('who has waited too long is refused, although no derivation has ended', async () => {
  const node = busyNode()
  node.signUp('flood', 100)
  await node.pass(3_600)
  expect(node.queue.waiting).toBe(0)
})

test.for([
  [100, 0],
  [2_000, 1],
] as const)(
  'after a low priority has taken %i ms, %i of the next two are raised',
  async ([ms, raised]) => {
    const node = busyNode()
    node.signUp('office', calmOfAddress.burst + 1)
    await node.pass(ms)
    for (const end of starved.splice(0)) end()
    await node.pass(50)
    node.signUp('office', 2)
    await node.pass(50)
    expect(starved).toHaveLength(2 - raised)
  },
)

test.for([
  [50, []],
  [150, [work.password]],
] as const)(
  'a derivation of a flood that takes %i ms instead of 50 is charged %j',
  async ([ms, charged]) => {
    const charge = vi.fn()
    const node = busyNode({ ...noDebts, charge }, 50)
    node.signUp('office', calmOfAddress.burst)
    await node.pass(500)
    node.signUp('office')
    await node.pass(ms)
    for (const end of starved.splice(0)) end()
    await new Promise(setImmediate)
    expect(node.hashed).toHaveLength(calmOfAddress.burst + 1)
    expect(charge.mock.calls.map(([, price]) => price)).toEqual(charged)
  },
)

test('floods in debt leave their threads alone, and people still get in', async () => {
  let isInDebt = true
  const node = busyNode({ ...noDebts, isInDebt: () => isInDebt })
  node.signUp('office', calmOfAddress.burst + 10)
  node.signUp('home')
  await node.pass(2_000)
  expect(starved).toHaveLength(0)
  expect(node.hashed).toContain('home')
  expect(node.hashed).toHaveLength(1 + calmOfAddress.burst + 2)
  isInDebt = false
  await node.pass(50)
  expect(starved).toHaveLength(2)
})
