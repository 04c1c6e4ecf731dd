import { expect, test, vi } from 'vitest'
import { WorkDebts } from '../../src/edge/work-debts.ts'
import { noMetrics } from '../../src/ports.ts'
import type * as HashThreads from '../../src/session/hash-threads.ts'
import { calmOfAddress } from '../../src/session/password-floods.ts'
import { PasswordQueue } from '../../src/session/password-queue.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { testCost } from './edge-fixture.ts'
import { SetPressure } from './memory-topics.ts'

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
function busyNode(hashMs = 0) {
  starved.length = 0
  const time = new VirtualTime()
  const speed = { hashMs }
  machine.runs = (end) => (hashMs === 0 ? end() : time.after(speed.hashMs, end))
  const pressure = new SetPressure()
  const debts = new WorkDebts({ clock: time, timers: time, metrics: noMetrics, pressure })
  const queue = new PasswordQueue({
    cost: testCost,
    clock: time,
    timers: time,
    debts,
    refused: { add() {} },
  })
  const hashed: string[] = []
  return {
    time,
    queue,
    speed,
    pressure,
    debts,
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

/** Five a second for 20 s at a node that is late. Those of low priority take `lowMs`, the others 50. Returns how many were hashed. */
async function hashedOfHundred(lowMs: number, addressOf: (n: number) => string): Promise<number> {
  const node = busyNode(50)
  node.pressure.all = { isLate: true, isWaitedFor: true }
  await node.pass(1_000)
  for (let n = 0; n < 100; n++) {
    node.signUp(addressOf(n))
    await node.pass(lowMs)
    for (const end of starved.splice(0)) end()
    await new Promise(setImmediate)
    await node.pass(200 - lowMs)
  }
  return node.hashed.length
}

test('an address that floods a late node is held back where processors are scarce', async () => {
  const hashed = await hashedOfHundred(150, () => 'flood')
  expect(hashed).toBeGreaterThan(30)
  expect(hashed).toBeLessThan(55)
})

test('it is not where there are processors to spare', async () => {
  expect(await hashedOfHundred(50, () => 'flood')).toBe(100)
})

test('nor are many people who come at the same time', async () => {
  expect(await hashedOfHundred(150, (n) => `home ${n}`)).toBe(100)
})

test('the few passwords of people are free, however long they take', async () => {
  const node = busyNode(50)
  const charge = vi.spyOn(node.debts, 'charge')
  node.signUp('home')
  await node.pass(50)
  node.speed.hashMs = 500
  node.signUp('home')
  await node.pass(500)
  expect(node.hashed).toHaveLength(2)
  expect(charge).not.toHaveBeenCalled()
})

test('a login name whose password is lost takes as long as any other', async () => {
  const node = busyNode(100)
  const answered = vi.fn()
  void node.queue.check({ address: 'home', login: 'ben', password: '' }, '').then(answered)
  await node.pass(50)
  expect(answered).not.toHaveBeenCalled()
  await node.pass(100)
  expect(answered).toHaveBeenCalled()
})

test.for(['many addresses', 'one address'])(
  'while more passwords come from %s than can be hashed, those that are hashed have time left',
  async (from) => {
    const node = busyNode(100)
    const tookMs: number[] = []
    for (let step = 0; step < 150; step++) {
      if (step === 100) tookMs.length = 0
      for (let n = 0; n < 6; n++) {
        const address = from === 'one address' ? 'office' : `home ${step} ${n}`
        const guess = { address, login: `ben ${step} ${n}`, password: '' }
        const began = node.time.now()
        const done = n % 2 ? node.queue.hash('secret', guess.address) : node.queue.check(guess, '')
        void done.then((it) => {
          if (it !== undefined && it !== 'queue-full') tookMs.push(node.time.now() - began)
        })
      }
      await node.pass(100)
      for (const end of starved.splice(0)) end()
    }
    expect(tookMs.length).toBeGreaterThanOrEqual(100)
    expect(Math.max(...tookMs)).toBeLessThan(2_500)
  },
)

test('a burst is still hashed to its end', async () => {
  const node = busyNode(100)
  for (let n = 0; n < 80; n++) node.signUp(`home ${n}`)
  for (let step = 0; step < 35; step++) {
    await node.pass(100)
    for (const end of starved.splice(0)) end()
  }
  expect(node.hashed).toHaveLength(80)
})

test('addresses that flood do not take the turn of one that has waited long for it', async () => {
  const node = busyNode(100)
  let isHashed = false
  for (let step = 0; step < 70; step++) {
    for (let n = 0; n < 50; n++) if (n % 5 === step % 5) node.signUp(`flood ${n}`)
    if (step === 35) void node.queue.hash('secret', 'home').then((it) => (isHashed = !!it))
    await node.pass(100)
    for (const end of starved.splice(0)) end()
  }
  expect(isHashed).toBe(true)
})
