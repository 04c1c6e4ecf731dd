import { expect, test, vi } from 'vitest'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { HookReceiver } from '../../src/hooks/hook-receiver.ts'
import { HttpSender } from '../../src/hooks/http-sender.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { until } from '../e2e/cluster.ts'
import { seeded, VirtualTime } from '../group/virtual-time.ts'
import { HookServer } from './hook-server.ts'

const ask = async () => undefined
const delivery = (id: string) => ({
  id,
  entity: 'grpOne' as TopicName,
  at: 1,
  event: { kind: 'end' } as const,
  message: async () => null,
})

/** Each pause ends at once, and the clock has moved by it. Before each new try of `bad` the hook accepts `good`, if `isWell`. */
async function tries(status: number, isWell: boolean, most: number) {
  await using server = await HookServer.start()
  let count = 0
  let now = 0
  server.answer = ({ id }) => (id === 'bad' ? (count++, status) : 204)
  let isBeside = false
  const after = (ms: number, task: () => void) => {
    now += ms
    if (isBeside || !isWell) setImmediate(task)
    else {
      isBeside = true
      void receiver.take(delivery('good'), errand).then(() => {
        isBeside = false
        task()
      })
    }
    return () => undefined
  }
  const system = realSystem(() => {})
  const receiver = new HookReceiver(
    { url: server.url, secret: server.secret },
    {
      ...system,
      clock: { ...system.clock, now: () => Date.now(), monotonic: () => now },
      timers: { ...system.timers, after },
      logger: silentLogger,
      metrics: noMetrics,
      ask,
    },
  )
  const errand = {
    get isWanted() {
      return count < most
    },
    failed: () => undefined,
  }
  const isTaken = await receiver.take(delivery('bad'), errand)
  receiver.close()
  return { isTaken, count, minutes: Math.floor(now / 60_000) }
}

test('an event that the hook refuses is given up, but not while it refuses everything', async () => {
  // Before the first try it had accepted nothing else.
  expect(await tries(400, true, 99)).toMatchObject({ isTaken: false, count: 11 })
  expect((await tries(400, false, 30)).count).toBe(30)
})

test('an event that fails is not given up before an hour has passed', async () => {
  const { count, minutes } = await tries(500, true, 999)
  expect(minutes).toBeGreaterThanOrEqual(60)
  expect(count).toBeGreaterThan(10)
  expect(count).toBeLessThan(999)
})

test('a node that stops does not complain about the hook whose answer it does not wait for', async () => {
  await using server = await HookServer.start()
  server.answer = () => 'hang'
  const warnings: object[] = []
  const logger = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) }
  const deps = { ...realSystem(() => {}), logger, metrics: noMetrics, ask }
  const receiver = new HookReceiver({ url: server.url, secret: server.secret }, deps)
  const errand = { isWanted: true, failed: () => undefined }
  const taken = receiver.take(delivery('d1'), errand)
  await until('the request', () => server.requests === 1)
  receiver.close()
  expect(await taken).toBe(false)
  expect(warnings).toEqual([])
})

test('events whose messages cannot be read keep no place from the others', async () => {
  await using server = await HookServer.start()
  const receiver = new HookReceiver(
    { url: server.url, secret: server.secret },
    { ...realSystem(() => {}), logger: silentLogger, metrics: noMetrics, ask },
  )
  const errand = { isWanted: true, failed: () => undefined }
  const unreadable = {
    ...delivery('bad'),
    event: { kind: 'message', seq: 1, from: '' } as const,
    message: () => Promise.reject(new Error('cut short')),
  }
  for (let n = 0; n < 20; n++) {
    await expect(receiver.take(unreadable, errand)).rejects.toThrow('cut short')
  }
  expect(await receiver.take(delivery('good'), errand)).toBe(true)
  receiver.close()
})

test('events that always get 500 hold up no others', async () => {
  using post = vi.spyOn(HttpSender.prototype, 'post')
  post.mockImplementation(async (_url, { headers }) => ({
    status: headers['webhook-id'] === 'good' ? 204 : 500,
    retryAfterMs: null,
    body: '',
  }))
  const time = new VirtualTime()
  const receiver = new HookReceiver(
    { url: '', secret: 'whsec_AAAA' },
    { clock: time, timers: time, random: seeded(1), logger: silentLogger, metrics: noMetrics, ask },
  )
  const errand = { isWanted: true, failed: () => undefined }
  for (let n = 0; n < 20; n++) void receiver.take(delivery(`bad${n}`), errand)
  await time.advance(600_000)
  const waited = receiver.take(delivery('good'), errand).then(() => time.monotonic() - 600_000)
  await time.advance(1_800_000)
  expect(await waited).toBe(0)
  receiver.close()
})

test.for([
  { why: 'it takes nothing in its place', forNotice: 413, retryAfterMs: null },
  { why: 'it asks for a later try', forNotice: 204, retryAfterMs: 1_000 },
])('a message that is too large for the hook is kept if $why', async (it) => {
  const time = new VirtualTime()
  using post = vi.spyOn(HttpSender.prototype, 'post')
  post.mockImplementation(async (_url, { headers }) => {
    if (headers['webhook-id'] !== 'long')
      return { status: it.forNotice, retryAfterMs: null, body: '' }
    const status = time.monotonic() < 600_000 ? 413 : 204
    return { status, retryAfterMs: it.retryAfterMs, body: '' }
  })
  const receiver = new HookReceiver(
    { url: '', secret: 'whsec_AAAA' },
    { clock: time, timers: time, random: seeded(1), logger: silentLogger, metrics: noMetrics, ask },
  )
  const event = { kind: 'message', seq: 1, from: '' } as const
  const errand = { isWanted: true, failed: () => undefined }
  const taken = receiver.take({ ...delivery('long'), event }, errand)
  await time.advance(700_000)
  expect(await taken).toBe(true)
  receiver.close()
})

test('Retry-After beside a 2xx pauses nothing', async () => {
  using post = vi.spyOn(HttpSender.prototype, 'post')
  post.mockResolvedValue({ status: 200, retryAfterMs: 60_000, body: '' })
  const time = new VirtualTime()
  const receiver = new HookReceiver(
    { url: '', secret: 'whsec_AAAA' },
    { clock: time, timers: time, random: seeded(1), logger: silentLogger, metrics: noMetrics, ask },
  )
  const errand = { isWanted: true, failed: () => undefined }
  await receiver.take(delivery('first'), errand)
  const takenAt = receiver.take(delivery('second'), errand).then(() => time.monotonic())
  await time.advance(0)
  await time.advance(120_000)
  expect(await takenAt).toBe(0)
  receiver.close()
})

test('long events that share a line of 128 kbit/s arrive at the first try; one alone has little more time', async () => {
  const time = new VirtualTime()
  const patience: number[] = []
  using post = vi.spyOn(HttpSender.prototype, 'post')
  post.mockImplementation(async (_url, { body, withinMs, moreMs }) => {
    const needsMs = (16 * body.length) / 16
    await new Promise<void>((over) => time.after(needsMs, over))
    patience.push(withinMs + moreMs!())
    if (needsMs > patience.at(-1)!) throw new Error('no answer')
    return { status: 204, retryAfterMs: null, body: '' }
  })
  const lags: number[] = []
  const metrics = { ...noMetrics, histogram: () => ({ observe: (s: number) => lags.push(s) }) }
  const receiver = new HookReceiver(
    { url: '', secret: 'whsec_AAAA' },
    { clock: time, timers: time, random: seeded(1), logger: silentLogger, metrics, ask },
  )
  const failures: string[] = []
  const errand = { isWanted: true, failed: (why: string) => failures.push(why) }
  const stored = { seq: 1, ts: 1, from: '', head: null, content: `"${'x'.repeat(20_000)}"` }
  const send = (n: number): void => {
    const event = { kind: 'message', seq: 1, from: '' } as const
    const message = async () => stored as unknown as StoredMessage
    void receiver.take({ ...delivery(`long${n}`), at: time.now(), event, message }, errand)
  }
  for (let n = 0; n < 16; n++) send(n)
  await time.advance(30_000)
  expect(failures).toEqual([])
  expect(lags.map(Math.floor)).toEqual(Array(16).fill(20))
  send(16)
  await time.advance(30_000)
  expect(patience[16]).toBeLessThan(17_000)
  receiver.close()
})
