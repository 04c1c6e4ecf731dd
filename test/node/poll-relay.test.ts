import { expect, test } from 'vitest'
import { PeerPollRelay } from '../../src/node/poll-relay.ts'
import { MessageRouter } from '../../src/peer/message-router.ts'
import { noMetrics } from '../../src/ports.ts'
import type { PollAnswer, PollRequest } from '../../src/session/long-polling.ts'
import { VirtualTime } from '../group/virtual-time.ts'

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
        underWay: (_, passed) => void underWay.push(passed),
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
