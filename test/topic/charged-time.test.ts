import { expect, test } from 'vitest'
import { Answering } from '../../src/edge/answering.ts'
import { KeptPages } from '../../src/edge/kept-pages.ts'
import { LongAnswers } from '../../src/edge/long-answers.ts'
import type { Steps } from '../../src/edge/long-answers.ts'
import { Searches } from '../../src/edge/search.ts'
import { ServerMessage } from '../../src/edge/server-message.ts'
import { WorkDebts } from '../../src/edge/work-debts.ts'
import { MemoryShare } from '../../src/limits.ts'
import { realClock } from '../../src/node/system.ts'
import { timed } from '../../src/partition/evaluation.ts'
import { noMetrics } from '../../src/ports.ts'
import { RequestMemory } from '../../src/session/address-shares.ts'
import { RequestQueue } from '../../src/session/request-queue.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const pressure = { all: { isLate: false, isWaitedFor: false }, light() {}, heavy() {} }

function scene(): { time: VirtualTime; debts: WorkDebts } {
  const time = new VirtualTime()
  return { time, debts: new WorkDebts({ clock: time, timers: time, metrics: noMetrics, pressure }) }
}

test.for([
  ['the time that it took', 100_000, 40, 40],
  ['its price, if it took less', 100_000, 2, 6.6],
  ['little if it is small, however long the node stood still', 2_000, 9_000, 2.1],
  ['its price if it is tiny', 200, 9_000, 0.1],
  ['1 s at most beyond its price', 2_000_000, 9_000, 1_130.1],
] as const)('P10: a request costs %s', ([, bytes, tookMs, ms]) => {
  const { time, debts } = scene()
  const requestMemory = new RequestMemory(new MemoryShare(Infinity, { set() {} }))
  const owner = { payer: 'anna', run: () => time.advance(tookMs) }
  const deps = { requestMemory, topics: { debts } }
  new RequestQueue(owner as never, {} as never, deps as never).take(Buffer.alloc(bytes), 'json')
  expect(debts.chargedMs).toBeCloseTo(ms)
})

test.for([
  ['the time that it took', 40, 40, 40],
  ['no more, however busy other threads were', 40, 120, 40],
  ['only the time in which the owner had a core', 400, 5, 5],
  ['nothing if the owner only waited for a core', 400, 0.1, undefined],
] as const)('P10: a long evaluation costs %s', ([, tookMs, cpuMs, ms]) => {
  const at = { wall: 1_000, cpu: 500 }
  const clock = { now: () => 0, monotonic: () => at.wall, cpuTime: () => at.cpu }
  const outcome = timed(clock, () => {
    at.wall += tookMs
    at.cpu += cpuMs
    return { parts: [], events: [], outbox: [] }
  })
  expect(outcome.tookMs).toBe(ms)
})

test('the real clock counts the processor time of the process', () => {
  const used = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1_000
  realClock.cpuTime!()
  const least = used() + 5
  const until = realClock.monotonic() + 5
  while (used() < least || realClock.monotonic() < until) continue
  expect(realClock.cpuTime!()).toBeGreaterThan(least - 1)
  expect(realClock.cpuTime!()).toBeLessThan(used() + 1)
})

test('P10: who asks pays the time in which history and descriptions are encoded', async () => {
  const { time, debts } = scene()
  const text = 'x'.repeat(50_000)
  const to = { sid: 'sa', uid: 'anna', userAgent: '', deliver: () => time.advance(20) } as never
  async function* steps(): Steps {
    yield [new ServerMessage(text)]
  }
  await new LongAnswers(noMetrics, debts).write(to, steps())
  const historyMs = debts.chargedMs
  const answering = new Answering({ debts, metrics: noMetrics, timers: time, clock: time } as never)
  const desc = { kind: 'meta', part: 'desc', value: { public: text } } as const
  answering.writeNow(to, { id: '1', topic: 'me' }, 0, [desc])
  expect([historyMs, debts.chargedMs - historyMs].map(Math.round)).toEqual([20, 20])
})

test.for(['sub', 'tags'])(
  'P10: each {get %s} pays for reading a long search text',
  async (what) => {
    let now = 0
    const clock = { now: () => 0, monotonic: () => (now += 20) }
    const time = new VirtualTime()
    const debts = new WorkDebts({ clock, timers: time, metrics: noMetrics, pressure })
    const pages = new KeptPages(new MemoryShare(Infinity, { set() {} }))
    const searches = new Searches({ clock, debts, pages } as never)
    const from = { uid: 'anna', sid: 'sa', deliver() {} } as never
    const request = (command: object): Promise<void> =>
      new Promise((done) => searches.request(from, { command, said: 'fnd' } as never, done))
    await request({ kind: 'set', desc: { public: 'x'.repeat(50_000) } })
    await request({ kind: 'get', query: { what: [what] } })
    expect(debts.chargedMs).toBe(20)
  },
)
