import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { work } from '../../src/edge/work-debts.ts'
import { MemoryShare } from '../../src/limits.ts'
import { LongPoll, lostMessage } from '../../src/session/long-poll.ts'
import type { PollDone } from '../../src/session/long-poll.ts'
import { pollKeepAliveMs } from '../../src/session/long-polling.ts'
import type { PollRelay, PollRequest } from '../../src/session/long-polling.ts'
import { UntakenFrames } from '../../src/session/untaken-frames.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually, stockKey, TestEdge } from './edge-fixture.ts'
import { RawClient } from './raw-client.ts'

const bounds = { frames: 10, bytes: 1_000 }

function opened() {
  const time = new VirtualTime()
  const memory = new MemoryShare(1_000_000, { set() {} })
  let gone = 0
  const untaken = new UntakenFrames(new MemoryShare(1_000_000, { set() {} }), time, { add() {} })
  const marks = { bounds, high: bounds, low: bounds, largestBytes: Infinity }
  const limits = { ...marks, memory, untaken, written() {} }
  const poll = new LongPoll('', limits, time, () => gone++)
  return { time, memory, limits, poll, gone: () => gone }
}

test('a session whose client has vanished is forgotten, with or without messages', () => {
  for (const messages of [[], ['goodbye']]) {
    const { time, memory, poll, gone } = opened()
    for (const message of messages) poll.push(Buffer.from(message))
    poll.end(1001, 'idle', true)
    time.advance(4_000)
    expect(gone()).toBe(0)
    time.advance(2_000)
    expect([gone(), memory.bytes]).toEqual([1, 0])
  }
})

test('what did not get through is not kept for a session that is forgotten', () => {
  const { time, memory, poll, gone } = opened()
  poll.push(Buffer.from('hello'))
  const got: unknown[] = []
  const done: PollDone = (message) => got.push(message)
  poll.poll(done)
  poll.end(1000, '', false)
  poll.poll(done)
  poll.giveBack(Buffer.from('hello'))
  time.advance(10_000)
  expect(got).toEqual([Buffer.from('hello'), 'gone'])
  expect([gone(), memory.bytes]).toEqual([1, 0])
})

test.each([
  { passes: true, hasEnded: false, next: 'two' },
  { passes: false, hasEnded: false, next: 'gone' },
  { passes: false, hasEnded: true, next: 'gone' },
])('P4: no message follows one that may be lost: %o', async ({ passes, hasEnded, next }) => {
  const { poll } = opened()
  const got: string[] = []
  for (const message of ['one', 'two']) poll.push(Buffer.from(message))
  if (hasEnded) poll.end(1001, 'idle', true)
  poll.poll((message) => got.push(String(message)))
  const known = poll.waitFor(Promise.resolve(passes))
  poll.poll((message) => got.push(String(message)))
  expect(got).toEqual(['one'])
  await known
  expect(got).toEqual(['one', next])
})

test('P4: a message that comes back is not overtaken by the next, although two polls come at once', async () => {
  const { poll } = opened()
  const got: string[] = []
  for (const message of ['one', 'two']) poll.push(Buffer.from(message))
  poll.poll(() => {}) // its client has given it up
  poll.poll((message) => got.push(String(message)))
  poll.giveBack(Buffer.from('one'))
  await poll.waitFor(true)
  expect(got).toEqual(['one'])
})

test('above the bound of all, the client that has not polled for longest is cut', async () => {
  const { time, limits, poll, gone } = opened()
  const idle = new LongPoll('', limits, time, () => {})
  for (const each of [poll, idle]) each.push(Buffer.alloc(400_000))
  poll.poll(() => {})
  await poll.waitFor(true)
  poll.push(Buffer.alloc(700_000))
  time.advance(0)
  expect([poll.isOpen, poll.waiting, idle.isOpen, idle.waiting, gone()]).toEqual([
    true,
    1,
    false,
    0,
    0,
  ])
})

test('as at a WebSocket, one message may exceed the bound, also behind others', () => {
  const { poll } = opened()
  const [small, large] = [Buffer.alloc(10), Buffer.alloc(bounds.bytes)]
  expect([small, large, small].map((it) => poll.push(it))).toEqual([true, true, false])
})

test('the connection of a poll is kept for longer than others: a slow line brings the answer late', async () => {
  await using edge = await TestEdge.open()
  const sockets: Socket[] = []
  const note = (it: unknown): void => void sockets.push((it as { socket: Socket }).socket)
  subscribe('http.server.response.finish', note)
  onTestFinished(() => void unsubscribe('http.server.response.finish', note))
  await fetch(`http://127.0.0.1:${edge.port}/v0/channels/lp?apikey=${stockKey}`, {
    method: 'POST',
  })
  expect(sockets.find((it) => it.localPort === edge.port)?.timeout).toBe(pollKeepAliveMs)
})

test('the answer to a poll is given back if its client resets the connection meanwhile', async () => {
  /** More than the kernel takes for a client that does not read. */
  const large = Buffer.alloc(20_000_000)
  let givenBack = 0
  const relay: PollRelay = {
    self: 1,
    ask: async (_node, { missed }) => (missed ? (givenBack++, null) : large),
  }
  await using edge = await TestEdge.open({}, [], undefined, relay)
  const untaken = (): number => edge.counts.get('session_untaken_bytes') ?? 0
  const gone = await RawClient.open(edge.port)
  const path = `/v0/channels/lp?apikey=${stockKey}&sid=2-elsewhere`
  gone.socket.pause().write(`GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`)
  await eventually(() => untaken() > large.length)
  gone.socket.resetAndDestroy()
  await eventually(() => untaken() === 0)
  expect(givenBack).toBe(1)
})

test('so is one that comes when the connection has been cut, but its response does not know yet', async () => {
  const message = Buffer.from('{}')
  const sockets: Socket[] = []
  const note = (it: unknown): void => void sockets.push((it as { socket: Socket }).socket)
  subscribe('http.server.request.start', note)
  onTestFinished(() => void unsubscribe('http.server.request.start', note))
  const givenBack: Buffer[] = []
  const relay: PollRelay = {
    self: 1,
    ask: async (_node, { missed }) => {
      if (missed) return (givenBack.push(missed), null)
      sockets.find((it) => it.localPort === edge.port)!.destroy()
      return message
    },
  }
  await using edge = await TestEdge.open({}, [], undefined, relay)
  const cut = await RawClient.open(edge.port)
  const path = `/v0/channels/lp?apikey=${stockKey}&sid=2-elsewhere`
  cut.socket.write(`GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`)
  await cut.ended
  await eventually(() => (edge.counts.get('session_untaken_bytes') ?? 0) === 0)
  expect([cut.received.length, givenBack]).toEqual([0, [message]])
})

test('P10: a message counts until it has passed, as while it waits for room on a link', async () => {
  const { time, limits, poll } = opened()
  const other = new LongPoll('', limits, time, () => {})
  for (const each of [poll, other]) {
    each.push(Buffer.alloc(600_000))
    each.poll(() => {})
  }
  await other.waitFor(true)
  other.push(Buffer.alloc(600_000))
  time.advance(0)
  expect([poll.isOpen, other.isOpen]).toEqual([false, true])
})

test.each([
  { what: 'a message for no session', body: Buffer.alloc(100_000), price: work.byteIn },
  { what: 'an answer from another node', body: null, price: work.byteOut },
])('P10: the address pays for $what', async ({ body, price }) => {
  const relay: PollRelay = { self: 1, ask: async () => (body ? 'gone' : Buffer.alloc(100_000)) }
  await using edge = await TestEdge.open({}, [], undefined, relay)
  const charge = vi.spyOn(edge.topics.debts, 'charge')
  const url = `http://127.0.0.1:${edge.port}/v0/channels/lp?apikey=${stockKey}&sid=2-elsewhere`
  await fetch(url, { method: 'POST', body })
  expect(charge.mock.calls).toContainEqual(['http 127.0.0.1', 100_000 * price])
})

test('P10: another node hears whose request it is, and nothing of an id that is too long', async () => {
  const asked: PollRequest[] = []
  const relay: PollRelay = { self: 1, ask: async (_, request) => (asked.push(request), 'gone') }
  await using edge = await TestEdge.open({}, [], undefined, relay)
  const url = `http://127.0.0.1:${edge.port}/v0/channels/lp?apikey=${stockKey}&sid=2-`
  for (const secret of ['short', 'x'.repeat(10_000)])
    for (const body of [null, '{}'])
      expect((await fetch(url + secret, { method: 'POST', body })).status).toBe(403)
  expect(asked.map(({ address }) => address)).toEqual(['127.0.0.1', '127.0.0.1'])
})

async function sessionAt({ port }: TestEdge): Promise<string> {
  const url = `http://127.0.0.1:${port}/v0/channels/lp?apikey=${stockKey}`
  const { ctrl } = (await (await fetch(url)).json()) as any
  return `${url}&sid=${ctrl.params.sid}`
}

test('the metrics count what polls take', async () => {
  await using edge = await TestEdge.open()
  const url = await sessionAt(edge)
  await fetch(url, { method: 'POST', body: '{"hi":{"ver":"0.25"}}' })
  const { byteLength } = await (await fetch(url)).arrayBuffer()
  const counted = ['frames', 'bytes'].map((it) => edge.counts.get(`session_${it}_out_total`))
  expect(counted).toEqual([1, byteLength])
})

test('P10: a session that has ended counts for its address until all is fetched', async () => {
  await using edge = await TestEdge.open()
  const url = await sessionAt(edge)
  const { table } = edge.edge
  table.all()[0]!.sendAwayNow()
  expect([table.size, table.places.size]).toEqual([0, 1])
  expect([(await fetch(url)).status, (await fetch(url)).status]).toEqual([200, 403])
  expect(table.places.size).toBe(0)
})

test('P4: a session ends when it hears that a message cannot come back', () => {
  const { poll, gone } = opened()
  poll.push(Buffer.from('two'))
  poll.giveBack(lostMessage)
  expect([poll.isOpen, poll.waiting, gone()]).toEqual([false, 0, 1])
})
