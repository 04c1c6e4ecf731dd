import { expect, test } from 'vitest'
import { MemoryShare } from '../../src/limits.ts'
import { RequestMemory } from '../../src/session/address-shares.ts'
import { RequestQueue } from '../../src/session/request-queue.ts'
import type { SessionDeps } from '../../src/session/session-deps.ts'
import { codecNames } from '../../src/wire/client-codec.ts'

const debts = { isInDebt: () => false, charge() {}, stopwatch: () => 0, chargeTime() {} }

test('a session that ends while its waiting messages begin gives back their memory once', () => {
  const memory = new MemoryShare(1_000_000, { set() {} })
  const deps = {
    requestMemory: new RequestMemory(memory),
    clock: { monotonic: () => 0 },
    metrics: { latency: { observe() {} }, paused: { add() {} } },
    topics: { debts },
  } as unknown as SessionDeps
  const owner = {
    payer: '',
    address: '',
    isLeaving: false,
    hasEnded: false,
    allAnswered() {},
    run() {
      if (queue.open > 0) return
      owner.hasEnded = true // as after too many faults
      queue.close()
    },
  }
  const queue: RequestQueue = new RequestQueue(owner, { pause() {}, resume() {} } as never, deps)
  const loggedIn = queue.begin(true)
  for (let i = 0; i < 3; i++) queue.take(Buffer.alloc(1_000), {} as never)
  expect(memory.bytes).toBe(3_000)
  loggedIn()
  expect(memory.bytes).toBe(0)
})

test('a message that has to wait does not need the memory in which it came', () => {
  const deps = {
    requestMemory: new RequestMemory(new MemoryShare(1_000_000, { set() {} })),
    clock: { monotonic: () => 0 },
    metrics: { latency: { observe() {} } },
    topics: { debts },
  } as unknown as SessionDeps
  const begun: string[] = []
  const run = (payload: Buffer) => void begun.push(String(payload))
  const owner = { payer: '', address: '', isLeaving: false, hasEnded: false, allAnswered() {}, run }
  const queue = new RequestQueue(owner, {} as never, deps)
  const loggedIn = queue.begin(true)
  const chunk = Buffer.alloc(3)
  for (const text of ['one', 'two']) queue.take(chunk.fill(text), 'json')
  chunk.fill(0)
  loggedIn()
  expect(begun).toEqual(['one', 'two'])
})

test('many short messages that wait share their memory, and keep order and codec', () => {
  const deps = {
    requestMemory: new RequestMemory(new MemoryShare(1_000_000, { set() {} })),
    clock: { monotonic: () => 0 },
    metrics: { latency: { observe() {} }, paused: { add() {} } },
    topics: { debts },
  } as unknown as SessionDeps
  const begun: string[] = []
  const buffers = new Set<unknown>()
  const run = (payload: Buffer, codec: string): void => {
    begun.push(`${codec} ${String(payload)}`)
    buffers.add(payload.buffer)
  }
  const owner = { payer: '', address: '', isLeaving: false, hasEnded: false, allAnswered() {}, run }
  const queue = new RequestQueue(owner, { pause() {}, resume() {} } as never, deps)
  const loggedIn = queue.begin(true)
  const sent = Array.from({ length: 5_000 }, (_, n) => {
    const text = n === 700 ? 'x'.repeat(70_000) : n % 2 === 0 ? '' : String(n)
    const codec = codecNames[n % codecNames.length]!
    queue.take(Buffer.from(text), codec)
    return `${codec} ${text}`
  })
  loggedIn()
  expect(begun).toEqual(sent)
  expect(buffers.size).toBeLessThan(100)
})

test('typing and receipts do not count as time for which clients wait', () => {
  let timed = 0
  const deps = {
    requestMemory: new RequestMemory(new MemoryShare(1_000_000, { set() {} })),
    clock: { monotonic: () => 0 },
    metrics: { latency: { observe: () => timed++ } },
  } as unknown as SessionDeps
  const queue = new RequestQueue({ address: '' } as never, {} as never, deps)
  for (const what of ['kp', 'recv', 'read'] as const) {
    queue.beginCommand('s1', { command: { kind: 'note', what, seq: 1 } } as never)()
  }
  expect(timed).toBe(0)
  queue.beginCommand('s1', { command: { kind: 'note', what: 'call', seq: 1 } } as never)()
  expect([timed, queue.open]).toEqual([1, 0])
})

test('a client waits from when its request is read, also behind a barrier', () => {
  let ms = 1_000
  const waited: number[] = []
  const deps = {
    requestMemory: new RequestMemory(new MemoryShare(1_000_000, { set() {} })),
    clock: { monotonic: () => ms },
    metrics: { latency: { observe: (seconds: number) => waited.push(seconds) } },
    topics: { debts },
  } as unknown as SessionDeps
  const owner = { payer: '', address: '', run: () => queue.begin(false)() }
  const queue: RequestQueue = new RequestQueue(owner as never, {} as never, deps)
  const attached = queue.begin(true)
  for (ms of [2_000, 4_500]) queue.take(Buffer.alloc(1), 'json')
  ms = 5_000
  attached()
  queue.take(Buffer.alloc(1), 'json')
  expect(waited).toEqual([4, 3, 0.5, 0])
})
