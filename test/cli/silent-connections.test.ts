import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'

// Connections that swallow everything. The test plays the node and the time.

/** `next` is the next request but for `/healthz`. It gets only the answer that the test gives. */
async function playedNode() {
  const server = createServer((asked, reply) => {
    if (asked.url === '/healthz') reply.end('{"alive":true}')
    else server.emit('asked', asked, reply)
  })
  onTestFinished(() => (vi.useRealTimers(), server.close().closeAllConnections()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const admin = new AdminClient(`127.0.0.1:${(server.address() as AddressInfo).port}`)
  const next = () => once(server, 'asked') as Promise<[IncomingMessage, ServerResponse]>
  return { admin, next }
}

const digest = { group: 1, applied: 7, digest: 'd' }

test.for([
  ['compare', (admin: AdminClient) => admin.digest(1), { groups: [digest] }, digest],
  ['purge', (admin: AdminClient) => admin.preparePurge(), { error: null }, { error: null }],
] as const)('%s asks anew after 15 s of silence', async ([, ask, answer, result]) => {
  const { admin, next } = await playedNode()
  const asked = ask(admin)
  await next()
  vi.advanceTimersByTime(15_000)
  const [, reply] = await next()
  reply.end(JSON.stringify(answer))
  expect(await asked).toEqual(result)
})

test('a digest may take an hour, but not for ever', async () => {
  const { admin, next } = await playedNode()
  const ended = admin.digest(1).catch(String)
  for (const ms of [15_000, 60_000, 240_000, 3_600_000, 3_600_000]) {
    await next()
    vi.advanceTimersByTime(ms)
  }
  expect(await ended).toContain('did not answer in 3600000 ms')
})

test('TCP probes the connection of a call that waits', async () => {
  const { admin, next } = await playedNode()
  const asked = admin.digest(1)
  const [{ socket }, reply] = await next()
  const hex = (port = 0) => port.toString(16).toUpperCase().padStart(4, '0')
  const ends = `:${hex(socket.remotePort)} \\w+:${hex(socket.localPort)}`
  // Behind the state and the queues stands the timer that runs; 02 is that of keep-alive.
  await expect
    .poll(
      () => new RegExp(`${ends} 01 \\S+ (\\d+):`).exec(readFileSync('/proc/net/tcp', 'utf8'))?.[1],
    )
    .toBe('02')
  reply.end('{"groups":[]}')
  await asked
})

test('facts are asked for again only of a node that has answered before', async () => {
  const { admin, next } = await playedNode()
  const first = admin.status().catch(String)
  await next()
  vi.advanceTimersByTime(2_000)
  expect(await first).toContain('did not answer')
  const later = admin.status().then(() => admin.ring())
  ;(await next())[1].end('{}')
  await next()
  vi.advanceTimersByTime(2_000)
  ;(await next())[1].end('{"partitions":[]}')
  expect(await later).toEqual({ partitions: [] })
})
