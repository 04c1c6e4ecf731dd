import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { MemoryShare } from '../../src/limits.ts'
import type { HttpCall } from '../../src/session/http-route.ts'
import type { LongPoll } from '../../src/session/long-poll.ts'
import { LongPolling } from '../../src/session/long-polling.ts'
import type { LongPollingDeps, PollRelay } from '../../src/session/long-polling.ts'
import { UnfinishedMessages } from '../../src/session/unfinished-messages.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually } from './edge-fixture.ts'
import { RawClient } from './raw-client.ts'

// A request whose client has hung up takes no connection, so no bound of those counts it. It must not wait.

/** Long polling of node 1, on virtual time. Other nodes cannot be reached until `isUp`. */
async function polling() {
  const time = new VirtualTime()
  const memory = new MemoryShare(1e9, { set() {} })
  const seen = { begun: 0, underWay: 0, gone: 0, isUp: false, passed: [] as string[] }
  const ask: PollRelay['ask'] = async (_node, { message }) => {
    if (!seen.isUp) return 'unreachable'
    seen.passed.push(String(message))
    return null
  }
  const sessions: LongPoll[] = []
  const { route } = new LongPolling({
    clock: time,
    timers: time,
    messageBounds: { maxBytes: 1_000, maxSkippedBytes: 2_000 },
    unfinished: new UnfinishedMessages(memory, { add() {} }),
    relay: { self: 1, ask },
    charge() {},
    admits: () => null,
    begin: (poll: LongPoll) => sessions.push(poll) > 0,
  } as unknown as LongPollingDeps)
  const server = createServer((request, response) => {
    const query = new URLSearchParams(request.url!.split('?')[1])
    response.once('close', () => seen.gone++)
    seen.begun++
    seen.underWay++
    const call = { request, response, query, address: 'here' } as HttpCall
    void route.handle(call)?.then(() => seen.underWay--)
  })
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  onTestFinished(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo

  /** Resolves when the request has arrived. */
  async function post(sid: string, body: string, length = body.length): Promise<RawClient> {
    const [client, before] = [await RawClient.open(port), seen.begun]
    const head = `POST /?sid=${sid} HTTP/1.1\r\nHost: x\r\nContent-Length: ${length}\r\n\r\n`
    client.socket.write(head + body)
    await eventually(() => seen.begun > before)
    return client
  }

  async function postAndHangUp(sid: string, body: string): Promise<void> {
    const [client, before] = [await post(sid, body), seen.gone]
    client.close()
    await eventually(() => seen.gone > before)
  }

  return { time, memory, seen, sessions, port, post, postAndHangUp }
}

test('requests of clients that have gone do not pile up behind a slow body', async () => {
  const { seen, post, postAndHangUp } = await polling()
  await post('1-none', '{', 100)
  for (let n = 0; n < 5; n++) await postAndHangUp('1-none', '{}')
  await expect.poll(() => seen.underWay).toBe(1)
})

test('nor at a session that takes no more', async () => {
  const { seen, sessions, port, postAndHangUp } = await polling()
  const { ctrl } = (await (await fetch(`http://127.0.0.1:${port}/`)).json()) as any
  sessions[0]!.pause()
  for (let n = 0; n < 5; n++) await postAndHangUp(ctrl.params.sid, '1')
  await expect.poll(() => seen.underWay).toBe(1)
})

test.for(['', '{}'])('nor for a node that is away, with the body "%s"', async (body) => {
  const { time, seen, postAndHangUp } = await polling()
  for (let n = 0; n < 5; n++) await postAndHangUp(`2-${n}`, body)
  time.advance(500)
  await expect.poll(() => seen.underWay).toBe(0)
})

test('a message does not overtake one that waits for the node of its session', async () => {
  const { time, memory, seen, post } = await polling()
  const ban = await post('2-s', 'ban')
  await eventually(() => memory.bytes > 0)
  seen.isUp = true
  const lift = await post('2-s', 'lift')
  time.advance(500)
  expect([await ban.status(), await lift.status()]).toEqual([200, 200])
  expect(seen.passed).toEqual(['ban', 'lift'])
})

test('messages in line for a node that stays away are given up together', async () => {
  const { time, post } = await polling()
  const clients = [await post('2-s', 'one'), await post('2-s', 'two')]
  time.advance(15_000)
  expect(await Promise.all(clients.map((it) => it.status()))).toEqual([403, 403])
})
