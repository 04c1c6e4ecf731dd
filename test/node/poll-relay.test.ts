import { expect, onTestFinished, test } from 'vitest'
import { PeerPollRelay } from '../../src/node/poll-relay.ts'
import { MessageRouter } from '../../src/peer/message-router.ts'
import { noMetrics } from '../../src/ports.ts'
import type { PollAnswer, PollRequest } from '../../src/session/long-polling.ts'
import { VirtualTime } from '../group/virtual-time.ts'
import { FaultyProxy } from '../peer/faulty-proxy.ts'
import { introduce, realClock, realTimers, startNode, until } from '../peer/surroundings.ts'

const poll = { sid: '2-secret', message: null }
const turn = () => new Promise((resolve) => setImmediate(resolve))

/** Node 1 passes requests on to node 2, whose session answers when the test says so. */
function twoNodes() {
  const time = new VirtualTime()
  const served: { request: PollRequest; answer: (it: PollAnswer) => void }[] = []
  const underWay: Promise<boolean>[] = []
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
          post: (to, message) => {
            queueMicrotask(() => routers[to - 1]!.receive(at + 1, message))
            return true
          },
        },
        serve: (request) => new Promise((answer) => served.push({ request, answer })),
        underWay: (_, passed) => void underWay.push(Promise.resolve(passed)),
      }),
  )
  return { time, served, underWay, near: near!, far: far! }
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

test('a session goes on whose node is asked before its own link is up', async () => {
  const waiting = Buffer.from('{"data":{"seq":1}}')
  const served: PollRequest[] = []
  const underWay: (Promise<boolean> | true)[] = []
  const start = async (self: number) => {
    const router = new MessageRouter(noMetrics)
    const handlers = { message: router.receive.bind(router), up() {}, down() {} }
    const node = await startNode({ index: self }, { handlers })
    const relay = new PeerPollRelay({
      self,
      bootId: 1,
      node: { timers: realTimers, clock: realClock, metrics: noMetrics },
      router,
      peers: node.peers,
      serve: (request) => {
        served.push(request)
        return Promise.resolve((request.message ?? request.missed) ? null : waiting)
      },
      underWay: (_, passed) => void underWay.push(passed),
    })
    onTestFinished(() => [relay, node].forEach((it) => it.close()))
    return { ...node, relay }
  }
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
