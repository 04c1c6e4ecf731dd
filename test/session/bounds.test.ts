import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, expect, test, vi } from 'vitest'
import { maxNumbered } from '../../src/chat/json-memory.ts'
import { work } from '../../src/edge/work-debts.ts'
import { MemoryShare } from '../../src/limits.ts'
import { SendQueue } from '../../src/session/send-queue.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { eventually, group, TestClient, TestEdge } from './edge-fixture.ts'
import { liveHeap } from './heap.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const proxy = 'PROXY TCP4 10.0.0.9 10.0.0.1 1000 80\r\n'

describe('a connection that never sends a request is closed after the time for a handshake', () => {
  test.for([
    ['without a word', {}, ''],
    ['after half a line', {}, 'GET /v0/cha'],
    ['behind a proxy', { trustedProxies: ['127.0.0.1'], proxyProtocol: true }, proxy],
  ] as const)('%s', async ([, options, text]) => {
    await using edge = await TestEdge.open({ ...options, handshakeMs: 200 })
    const socket = connect(edge.port, '127.0.0.1')
    if (text !== '') socket.write(text)
    socket.resume()
    await once(socket, 'close', { signal: AbortSignal.timeout(5_000) })
  })
})

test('requests under way take limited memory: who has half of it is refused, and others are not', async () => {
  const trustedProxies = ['127.0.0.1']
  await using edge = await TestEdge.open({ allRequestsBytes: 200_000, trustedProxies })
  const headers = { 'X-Forwarded-For': '192.0.2.1' }
  const other = await TestClient.open(edge.url, [], { headers })
  const client = await edge.client(await edge.user('ann'))
  await client.ask({ sub: { topic: group(1) } })
  edge.topics.held = []
  const content = 'x'.repeat(60_000)
  const first = [1, 2].map(() => client.ask({ pub: { topic: group(1), content } }))
  await eventually(() => edge.topics.held?.length === 2)
  expect((await client.ask({ pub: { topic: group(1), content: 'y' } })).code).toBe(503)
  expect((await other.hi()).code).toBe(201)
  edge.topics.release()
  for (const answer of first) expect((await answer).code).toBe(202)
  expect((await client.ask({ pub: { topic: group(1), content: 'z' } })).code).toBe(202)
})

test('a request counts with the memory of its values, not only with its text', async () => {
  await using edge = await TestEdge.open({ allRequestsBytes: 200_000 })
  const client = await edge.client(await edge.user('ann'))
  await client.ask({ sub: { topic: group(1) } })
  edge.topics.held = []
  const desc = { public: Array(4_000).fill({}) } // 12 kB of text
  void client.ask({ set: { topic: group(1), desc } }).catch(() => {}) // it is never answered
  await eventually(() => edge.topics.held?.length === 1)
  const other = await TestClient.open(edge.url)
  expect((await other.hi()).code).toBe(503)
})

test('a request with many objects that have small numbers as keys is refused before it is passed on', async () => {
  await using edge = await TestEdge.open()
  const client = await edge.client(await edge.user('ann'))
  const topic = group(1)
  await client.ask({ sub: { topic } })
  const many = Array(maxNumbered + 1).fill({ 7: true })
  expect((await client.ask({ set: { topic, desc: { public: many } } })).code).toBe(400)
  expect((await client.ask({ acc: { user: 'new', desc: { public: many } } })).code).toBe(400)
  expect((await client.ask({ pub: { topic, content: many } })).code).toBe(202) // it stays text
})

test('a user in debt waits with everything; others do not', async () => {
  await using edge = await TestEdge.open()
  const [ann, ben] = [await edge.user('ann'), await edge.user('ben')]
  const [heavy, light] = [await edge.client(ann), await edge.client(ben)]
  for (const client of [heavy, light]) await client.ask({ sub: { topic: group(1) } })
  const { debts } = edge.topics
  edge.topics.pressure.all = { isLate: true, isWaitedFor: true }
  await eventually(() => {
    debts.charge(ann, 20)
    return debts.isInDebt(ann)
  })
  // More than the node pays while this test lasts.
  debts.charge(ann, 1e6)
  const pub = { topic: group(1), content: 'x' }
  let isHeavyDone = false
  const waiting = heavy.ask({ pub }).then((answer) => {
    isHeavyDone = true
    return answer
  })
  expect((await light.ask({ pub })).code).toBe(202)
  expect(isHeavyDone).toBe(false)
  edge.topics.pressure.all = { isLate: false, isWaitedFor: false }
  expect((await waiting).code).toBe(202)
})

test('large messages of strangers make nobody wait who comes from elsewhere', async () => {
  await using edge = await TestEdge.open()
  await edge.user('ann')
  edge.topics.pressure.all = { isLate: true, isWaitedFor: true }
  const stranger = await TestClient.open(edge.url)
  const { debts } = edge.topics
  await eventually(() => {
    stranger.send({ pub: { topic: group(1), content: 'x'.repeat(100_000) } })
    return debts.isInDebt('127.0.0.1')
  })
  expect(debts.isInDebt('')).toBe(false)
})

test('an address that has made many accounts waits with the next one, and not with its logins', async () => {
  await using edge = await TestEdge.open()
  const ann = await edge.user('ann')
  const { debts, pressure } = edge.topics
  const charge = vi.spyOn(debts, 'charge')
  const stranger = await TestClient.open(edge.url)
  await stranger.hi()
  const signUp = () => stranger.ask({ acc: { user: 'new', scheme: 'anonymous' } })
  expect((await signUp()).code).toBe(201)
  const payer = 'sign-ups 127.0.0.1'
  expect(charge).toHaveBeenCalledWith(payer, work.signUp)

  pressure.all = { isLate: true, isWaitedFor: true }
  await eventually(() => {
    debts.charge(payer, 1e6)
    return debts.isInDebt(payer)
  })
  const accounts = edge.topics.accounts.length
  const waiting = signUp()
  const client = await edge.client(ann)
  expect((await client.ask({ sub: { topic: group(1) } })).code).toBe(200)
  expect(edge.topics.accounts).toHaveLength(accounts)
  pressure.all = { isLate: false, isWaitedFor: false }
  expect((await waiting).code).toBe(201)
})

test('when the queues of all clients are full, one that does not read may only have 64 KiB waiting', () => {
  const time = new VirtualTime()
  const memory = new MemoryShare(1_000_000, { set() {} })
  const bounds = { frames: 1_000, bytes: 10_000_000 }
  const flusher = new TurnFlusher(time, bounds, { memory })
  const queues = [1, 2, 3].map(() => new SendQueue(stalledPipe(), flusher))
  const fill = (queue: SendQueue): number => {
    let taken = 0
    while (taken < 200 && queue.push(Buffer.alloc(10_000))) {
      taken++
      time.advance(0)
    }
    return taken
  }
  expect(fill(queues[0]!)).toBeLessThan(110)
  expect(memory.isFull).toBe(true)
  expect(fill(queues[1]!)).toBe(7)
  for (const queue of queues) queue.close(false)
  expect(memory.bytes).toBe(0)
  expect(new SendQueue(stalledPipe(), flusher).push(Buffer.alloc(10_000))).toBe(true)
})

/** The socket of a client that takes nothing. */
function stalledPipe() {
  return {
    writableLength: 0,
    write(bytes: Buffer): boolean {
      this.writableLength += bytes.length
      return false
    },
    cork() {},
    uncork() {},
    once() {},
    destroy() {},
  }
}

test('what is cut from a {hi} is not kept', async () => {
  await using edge = await TestEdge.open()
  const heapAfter = async (count: number): Promise<number> => {
    for (let n = 0; n < count; n++) {
      const client = await TestClient.open(edge.url)
      const long = String(n).padEnd(30_000, 'x')
      await client.ask({ hi: { ver: '0.25', ua: long, dev: long, lang: long, platf: long } })
    }
    return liveHeap()
  }
  const before = await heapAfter(10)
  expect(((await heapAfter(100)) - before) / 100).toBeLessThan(30_000)
})

test('the cut leaves no half character', async () => {
  await using edge = await TestEdge.open()
  const client = await TestClient.open(edge.url)
  await client.ask({ hi: { ver: '0.25', ua: `x${'😀'.repeat(200)}` } })
  expect(edge.edge.table.all()[0]?.userAgent).toBe(`x${'😀'.repeat(127)}`)
})

test('changes of the device count as open requests until they are stored', async () => {
  await using edge = await TestEdge.open({ takesDevices: true })
  const client = await edge.client(await edge.user('ann'))
  let store = (): void => {}
  const stored = new Promise<'ok'>((resolve) => (store = () => resolve('ok')))
  edge.topics.order = () => stored
  for (let n = 0; n < 300; n++) client.send({ hi: { id: `hi-${n}`, dev: `device-${n}` } })
  await eventually(() => edge.counts.has('session_paused_total'))
  store()
  await client.until((it) => it.ctrl?.id === 'hi-299')
})
