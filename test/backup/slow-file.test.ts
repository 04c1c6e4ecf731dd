import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { ClientRequest, IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import fastify from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import { backupRoutes } from '../../src/admin/backup-routes.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import type { Backups } from '../../src/backup/backups.ts'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { EmptyCluster, partsOf } from '../../src/cli/cluster/backup-client.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'

const id = fileIdFromBytes(new Uint8Array(16).fill(1))
const file = { id, size: 100 * 1024 * 1024, type: 'a/b', hash: 'h', chunks: [] }

/** A restore has sent the last part of the file, and the node gives it to its keepers until `kept` is called. */
async function whileKept() {
  const app = fastify({ connectionTimeout: 60_000, forceCloseConnections: true })
  onTestFinished(() => (vi.useRealTimers(), app.close()))
  let begun: (kept: (ok: boolean) => void) => void
  const keeping = new Promise<(ok: boolean) => void>((resolve) => (begun = resolve))
  const files = { write: async () => true, finish: () => new Promise((kept) => begun(kept)) }
  const backups = { files, prepare: async () => ({}) } as unknown as Backups
  backupRoutes(app, { backups: () => backups, refuse: () => null })
  const { host } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }))
  const connected = once(app.server, 'connection')
  const to = new EmptyCluster(new AdminClient(host))
  await to.prepare('b1')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const sent = to.file(file, (async function* () {})()).then(() => 'sent', String)
  const [socket] = (await connected) as [Socket]
  return { sent, socket, server: app.server, kept: await keeping }
}

test('a restore waits for a file that takes five minutes to reach its keepers', async () => {
  const { sent, kept } = await whileKept()
  vi.advanceTimersByTime(5 * 60_000)
  kept(true)
  expect(await sent).toBe('sent')
})

test('if the file is not kept, the restore names it, the bucket, and who knows more', async () => {
  const { sent, kept } = await whileKept()
  kept(false)
  expect(await sent).toMatch(new RegExp(`${id}.*bucket.*flotilla doctor`))
})

test('a restore does not wait for ever', async () => {
  const { sent, server } = await whileKept()
  for (let repetition = 0; repetition < 3; repetition++) {
    vi.advanceTimersByTime(3_600_000)
    expect((await once(server, 'request'))[0].url).toBe('/healthz')
    await once(server, 'request')
  }
  vi.advanceTimersByTime(3_600_000)
  expect(await sent).toContain('did not answer')
})

test('the node does not close that connection for its silence', async () => {
  const { sent, socket, kept } = await whileKept()
  expect(socket.timeout).toBe(0)
  kept(true)
  await sent
  expect(socket.timeout).toBeGreaterThan(0)
})

/** A command has made a call, and the test plays the line to the node. */
async function onLine(
  method: 'GET' | 'POST',
  body?: Uint8Array,
  how: 'call' | 'callOnce' = 'call',
) {
  const server = createServer()
  onTestFinished(() => (vi.useRealTimers(), server.closeAllConnections(), void server.close()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const parts = partsOf(new AdminClient(`127.0.0.1:${(server.address() as AddressInfo).port}`))
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] })
  const ended = parts[how](method, '/', body).then(() => 'done', String)
  const [asked, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
  asked.resume()
  return { ended, response, server }
}

test('a part is not tried again at a node that is silent on a new connection, too', async () => {
  const { ended, server } = await onLine('GET')
  vi.advanceTimersByTime(40_000)
  await once(server, 'request')
  vi.advanceTimersByTime(10_000)
  expect(await ended).toContain('did not answer in 40000 ms')
})

test('but it is if that connection is only cut', async () => {
  const { ended, server } = await onLine('GET')
  vi.advanceTimersByTime(40_000)
  const [asked] = (await once(server, 'request')) as [IncomingMessage]
  server.on('request', (_, response: ServerResponse) => response.end('{}'))
  asked.socket.resetAndDestroy()
  expect(await ended).toBe('done')
})

test('a part of a restore may have a quarter of a line of 30 kB/s', async () => {
  const { ended, response, server } = await onLine('POST', new Uint8Array(4 * 1024 * 1024))
  server.on('request', (_asked, alive: ServerResponse) => alive.end())
  for (let ms = 0; ms < (4 * 1024 * 1024) / 7.5; ms += 100_000) {
    const answered = published<{ request: ClientRequest }>('http.client.response.finish')
    vi.advanceTimersByTime(100_000)
    await once((await answered).request, 'close')
  }
  response.end('{}')
  expect(await ended).toBe('done')
})

test('nor does it end if the node has no room for a further connection', async () => {
  const { ended, response, server } = await onLine('POST', new Uint8Array(4 * 1024 * 1024))
  server.on('connection', (socket: Socket) => socket.destroy())
  const refused = published<{ request: ClientRequest }>('http.client.request.error')
  vi.advanceTimersByTime(100_000)
  await refused
  await new Promise(setImmediate)
  response.end('{}')
  expect(await ended).toBe('done')
})

test('when it is done, it does not keep the process alive by asking', async () => {
  const { ended, response, server } = await onLine('POST', new Uint8Array(4 * 1024 * 1024))
  vi.advanceTimersByTime(100_000)
  const [, asking] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
  response.end('{}')
  await once(asking, 'close')
  expect(await ended).toBe('done')
})

test('but a node that has frozen is given up after about three minutes', async () => {
  const { ended, response, server } = await onLine('POST', new Uint8Array(4 * 1024 * 1024))
  vi.advanceTimersByTime(100_000)
  await once(server, 'request')
  vi.advanceTimersByTime(90_000)
  await once(response, 'close')
  expect(await ended).toContain('did not answer')
})

test.for([
  ['may keep coming', 20_000, 'done'],
  ['must not drip', 10, 'did not answer'],
] as const)('a part of a backup %s', async ([, bytes, outcome]) => {
  const { ended, response } = await onLine('GET', undefined, 'callOnce')
  const begun = published<{ response: IncomingMessage }>('http.client.response.finish')
  response.setHeader('content-type', 'application/octet-stream').flushHeaders()
  const answer = (await begun).response
  for (let step = 0; step < 2; step++) {
    response.write(Buffer.alloc(bytes))
    await once(answer, 'data')
    vi.advanceTimersByTime(30_000)
  }
  response.end()
  expect(await ended).toContain(outcome)
})

test.for([
  ['with the admin token may take long', 'x', false],
  ['without it has 10 s', 'y', true],
] as const)('a body %s', async ([, token, isCut]) => {
  const admin = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => 'x',
    clusterName: 'c',
    facts: () => undefined,
    administration: () => undefined,
    people: () => undefined,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
  onTestFinished(() => (vi.useRealTimers(), admin.close()))
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const begun = published<{ socket: Socket; server: Server }>('http.server.request.start')
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/octet-stream' }
  request(`http://${admin.address}/v1/restores/b/partitions/1`, { method: 'POST', headers })
    .on('error', () => {}) // it is never ended
    .write('rows')
  const { socket, server } = await begun
  vi.advanceTimersByTime(10_000)
  expect(socket.destroyed).toBe(isCut)
  expect(server).toMatchObject({ requestTimeout: 0, headersTimeout: 10_000 }) // Node's own clock cannot be set
})

/** What Node tells next on this channel. */
function published<T>(channel: string): Promise<T> {
  return new Promise((resolve) => {
    const hear = (message: unknown) => (unsubscribe(channel, hear), resolve(message as T))
    subscribe(channel, hear)
  })
}
