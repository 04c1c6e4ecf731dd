import { expect, onTestFinished, test } from 'vitest'
import { maxPassedOn, PeerPollRelay } from '../../src/node/poll-relay.ts'
import type { PollRelayDeps } from '../../src/node/poll-relay.ts'
import { maxPollWaitMs, pollWindowBytes } from '../../src/node/poll-window.ts'
import { MessageRouter } from '../../src/peer/message-router.ts'
import { noMetrics } from '../../src/ports.ts'
import type { PollAnswer, PollRequest } from '../../src/session/long-polling.ts'
import { VirtualTime } from '../group/virtual-time.ts'
import { FaultyProxy } from '../peer/faulty-proxy.ts'
import {
  allUp,
  introduce,
  patientSettings,
  realClock,
  realTimers,
  startNode,
  until,
} from '../peer/surroundings.ts'

const poll = { sid: '2-secret', message: null }
const turn = () => new Promise((resolve) => setImmediate(resolve))

/** Node 1 passes requests on to node 2, whose session answers when the test says so. */
function twoNodes() {
  const time = new VirtualTime()
  const served: { request: PollRequest; answer: (it: PollAnswer) => void }[] = []
  const underWay: Promise<boolean>[] = []
  const pings: ((hasArrived: boolean) => void)[] = []
  const routers = [new MessageRouter(noMetrics), new MessageRouter(noMetrics)]
  const [near, far] = routers.map(
    (router, at) =>
      new PeerPollRelay({
        self: at + 1,
        bootId: 1,
        node: { timers: time, clock: time, metrics: noMetrics },
        router,
        peers: {
          isUp: () => true,
          linkTo: () => ({ whenArrived: (tell) => pings.push(tell) > 0 }),
          post: (to, message) => {
            queueMicrotask(() => routers[to - 1]!.receive(at + 1, message))
            return true
          },
        },
        serve: (request) => new Promise((answer) => served.push({ request, answer })),
        underWay: (_, passed) => void underWay.push(Promise.resolve(passed)),
      }),
  )
  return { time, served, underWay, pings, near: near!, far: far! }
}

test('P4: a message for a poll whose node has gone waits for the next poll', async () => {
  const { served, near, far } = twoNodes()
  void near.ask(2, poll)
  await turn()
  far.down(1)
  const missed = Buffer.from('{"data":{"seq":1}}')
  served[0]!.answer(missed)
  await turn()
  expect(served.map(({ request }) => request)).toEqual([poll, { ...poll, missed }])
})

test('P4: a client hears at once that a request may have been lost with a link', async () => {
  const { near } = twoNodes()
  const asked = [near.ask(2, poll), near.ask(2, { ...poll, message: Buffer.from('{}') })]
  await turn()
  near.down(2)
  expect(await Promise.all(asked)).toEqual(['gone', 'gone'])
})

test('a poll that is never answered ends the session; a message that has to wait does not', async () => {
  const { time, near } = twoNodes()
  const asked = [near.ask(2, poll), near.ask(2, { ...poll, message: Buffer.from('{}') })]
  await time.advance(41_000)
  expect(await Promise.all(asked)).toEqual(['gone', null])
})

test.each([true, false])('P4: a session learns whether its message passed: %s', async (passes) => {
  const { served, underWay, near, far } = twoNodes()
  void near.ask(2, poll)
  await turn()
  served[0]!.answer(Buffer.from('{"data":{"seq":1}}'))
  await turn()
  if (passes) served[1]!.answer('gone')
  else far.down(1)
  expect(await Promise.all(underWay)).toEqual([passes])
})

test('P4: a message has not passed if the other node had given up its poll', async () => {
  const { served, underWay, near, far } = twoNodes()
  for (const isGivenUp of [false, true]) {
    void near.ask(2, poll)
    // One direction breaks, and the poll is late on the other.
    if (isGivenUp) near.down(2)
    if (isGivenUp) far.down(1)
    await turn()
    served.pop()!.answer(Buffer.from('{"data":{"seq":1}}'))
    await turn()
    served.pop()!.answer('gone')
    await turn()
  }
  expect(await Promise.all(underWay)).toEqual([true, false])
})

const large = Buffer.alloc(pollWindowBytes)

test('P10: messages wait for room on the link, and addresses take turns; polls pass them', async () => {
  const { served, pings, near } = twoNodes()
  for (const address of 'aaaab') void near.ask(2, { ...poll, address, message: large })
  void near.ask(2, { ...poll, address: 'c' })
  void near.ask(2, { ...poll, missed: large }) // it must come before the answer to the probe
  await turn()
  const order = () => served.map(({ request }) => request.address ?? '-').join('')
  expect(order()).toBe('ac-')
  while (pings.length > 0) pings.shift()!(true)
  await turn()
  expect(order()).toBe('ac-aaba')
})

test('P4: a message whose write was cut is back before the next poll, although the link is full', async () => {
  const { served, near } = twoNodes()
  void near.ask(2, { ...poll, address: 'crowd', message: large })
  for (let i = 0; i < 8; i++) void near.ask(2, { ...poll, address: 'crowd', missed: large })
  void near.ask(2, { ...poll, address: 'a', missed: large })
  void near.ask(2, { ...poll, address: 'a' })
  await turn()
  const own = served.filter(({ request }) => request.address === 'a')
  expect(own.map(({ request }) => (request.missed ? 'back' : 'poll'))).toEqual(['back', 'poll'])
})

test('P4, P10: above the share of its address it is not kept, and its session hears that before the next poll', async () => {
  const { served, near } = twoNodes()
  void near.ask(2, { ...poll, address: 'crowd', message: large })
  for (let i = 0; i < 5; i++) void near.ask(2, { ...poll, address: 'a', missed: large })
  void near.ask(2, { ...poll, address: 'a' })
  await turn()
  const sizes = served.slice(1).map(({ request }) => request.missed?.length ?? 'poll')
  expect(sizes).toEqual([large.length, large.length, large.length, 0, 0, 'poll'])
})

test('what has come back leaves the share of its address', async () => {
  const { served, near } = twoNodes()
  void near.ask(2, { ...poll, address: 'crowd', message: large })
  for (let count = 2; count < 8; count++) {
    const back = near.ask(2, { ...poll, address: 'a', missed: large })
    await turn()
    expect([served.length, served.at(-1)!.request.missed?.length]).toEqual([count, large.length])
    served.at(-1)!.answer(null)
    await back
  }
})

test('a message that finds no room in time is not sent, and may be sent again', async () => {
  const { time, served, pings, near } = twoNodes()
  const send = () => near.ask(2, { ...poll, address: 'a', message: large })
  const [, ...late] = [send(), send(), send()]
  await time.advance(maxPollWaitMs)
  expect(await Promise.all(late)).toEqual(['unreachable', 'unreachable'])
  void send()
  pings.shift()!(true)
  await turn()
  expect(served).toHaveLength(2)
})

test.each(['time', 'link'])(
  'P4: an answer goes back if its %s ends while it waits',
  async (end) => {
    const { time, served, underWay, pings, near, far } = twoNodes()
    const [, second] = [near.ask(2, poll), near.ask(2, poll)]
    await turn()
    for (const { answer } of served) answer(large)
    await turn()
    if (end === 'time') await time.advance(maxPollWaitMs)
    else {
      far.down(1)
      pings.shift()!(false)
    }
    expect(served.at(-1)!.request.missed?.length).toBe(large.length)
    served.at(-1)!.answer(null)
    expect([await second, await underWay[1]]).toEqual([null, true])
  },
)

test('P10: the polls of one address leave places for those of others', async () => {
  const { served, near } = twoNodes()
  const ask = (address: string) => near.ask(2, { ...poll, address })
  const flood = Array.from({ length: maxPassedOn / 2 + 2 }, () => ask('a'))
  void ask('b')
  await turn()
  expect([served.length, served.at(-1)!.request.address]).toEqual([flood.length, 'b'])
  expect(await flood.at(-1)).toBe('unreachable')
  near.down(2)
  await flood[0]
  void ask('a')
  await turn()
  expect(served.at(-1)!.request.address).toBe('a')
})

test.each(['message', 'missed'] as const)(
  'P10: what may wait does not keep the frame in which it came: %s',
  async (kind) => {
    const { served, near } = twoNodes()
    void near.ask(2, { ...poll, [kind]: large.subarray(0, 100) })
    await turn()
    expect(served[0]!.request[kind]!.buffer.byteLength).toBe(100)
  },
)

test('P10: neither does an answer, which waits for a client that does not read', async () => {
  const { served, near } = twoNodes()
  const asked = near.ask(2, poll)
  await turn()
  served[0]!.answer(large.subarray(0, 100))
  expect(((await asked) as Buffer).buffer.byteLength).toBe(100)
})

/** A node with real links. */
async function linked(self: number, deps: Pick<PollRelayDeps, 'serve' | 'underWay'>) {
  const router = new MessageRouter(noMetrics)
  const handlers = {
    message: router.receive.bind(router),
    up() {},
    down: (it: number) => relay.down(it),
  }
  const settings = { ...patientSettings, maxQueueBytes: 4 * pollWindowBytes }
  const node = await startNode({ index: self }, { handlers, settings })
  const relay: PeerPollRelay = new PeerPollRelay({
    ...deps,
    self,
    bootId: 1,
    node: { timers: realTimers, clock: realClock, metrics: noMetrics },
    router,
    peers: node.peers,
  })
  onTestFinished(() => [relay, node].forEach((it) => it.close()))
  return { ...node, relay }
}

test.each(['message', 'missed', 'answer'])(
  'P10: many of a kind do not overflow a link: %s',
  async (kind) => {
    const bytes = Buffer.alloc(128 * 1024)
    const serve = async ({ sid }: PollRequest) => (sid && kind === 'answer' ? bytes : null)
    const [near, far] = await Promise.all([1, 2].map((it) => linked(it, { serve, underWay() {} })))
    introduce([near!, far!])
    await until(() => allUp([near!, far!]), 'both directions')
    const request = { ...poll, address: 'a', ...(kind !== 'answer' && { [kind]: bytes }) }
    const answers = await Promise.all(Array.from({ length: 48 }, () => near!.relay.ask(2, request)))
    expect(answers).not.toContain('gone')
  },
)

test('a session goes on whose node is asked before its own link is up', async () => {
  const waiting = Buffer.from('{"data":{"seq":1}}')
  const served: PollRequest[] = []
  const underWay: (Promise<boolean> | true)[] = []
  const start = (self: number) =>
    linked(self, {
      serve: (request) => {
        served.push(request)
        return Promise.resolve((request.message ?? request.missed) ? null : waiting)
      },
      underWay: (_, passed) => void underWay.push(passed),
    })
  const [near, far] = [await start(1), await start(2)]
  const proxy = await FaultyProxy.to(() => near.peers.port)
  onTestFinished(() => proxy.close())
  proxy.refuse = true
  introduce([near, far], (from) => (from === 2 ? proxy.port : undefined))
  await until(() => near.peers.isUp(2), 'one direction')
  const send = { ...poll, message: Buffer.from('{}') }
  const answers: unknown[] = []
  for (const it of [poll, send]) void near.relay.ask(2, it).then((answer) => answers.push(answer))
  await until(() => served.length >= 2, 'both to be served')
  proxy.refuse = false
  await until(() => answers.length === 2, 'both answers')
  expect([answers, underWay]).toEqual([[null, null], [true]])
  expect(served).toContainEqual({ ...poll, missed: waiting })
})
