import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Bucket } from '../../src/files/bucket.ts'
import type { CopyReader } from '../../src/files/copy-reader.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { until } from '../e2e/cluster.ts'
import { closeServers, emptyOf, serverOf, storeOf, takes } from './bucket-server.ts'
import type { Answer } from './bucket-server.ts'

const keys = { accessKeyId: 'a', secretAccessKey: 'b' }

test.for([
  ['is stored', Infinity, 'stored'],
  ['is given up if the line stops', 1_000_000, 'silent'],
] as const)('a part that goes out at 7.5 kB/s %s', async ([, stopsAt, outcome]) => {
  onTestFinished(() => void (vi.useRealTimers(), vi.unstubAllGlobals()))
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  vi.stubGlobal('fetch', async (_url: string, { body, method, signal }: RequestInit) => {
    if (method === 'HEAD') return new Response(null, { status: 403 })
    let bytes = 0
    for await (const piece of new Response(body).body as AsyncIterable<Uint8Array>) {
      signal?.throwIfAborted()
      bytes += piece.length
      await vi.advanceTimersByTimeAsync(bytes > stopsAt ? 120_000 : piece.length / 7.5)
    }
    return new Response(null, { headers: { etag: '"e"' } })
  })
  const bucket = new Bucket({ endpoint: 'http://s3/files', accessKeyId: 'a', secretAccessKey: 'b' })
  const put = bucket.put('a', Buffer.alloc(4 * 1024 * 1024), 'a/b')
  expect(await put.then(() => 'stored', String)).toContain(outcome)
})

test.for([
  [16, 52, 'alive', 'stored', 52],
  [1, 52, 'alive', 'silent', 73],
  [16, 999, 'alive', 'silent', 220],
  [16, 999, 'hung', 'silent', 40],
] as const)(
  '%i files vanish in buffers, and need %i s. The bucket is %s: %s after %i s',
  async ([count, needsS, state, outcome, afterS]) => {
    onTestFinished(() => void (vi.useRealTimers(), vi.unstubAllGlobals()))
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    let taken = 0
    let allTaken: () => void
    const isAllTaken = new Promise<void>((resolve) => (allTaken = resolve))
    vi.stubGlobal('fetch', async (_url: string, { body, method }: RequestInit) => {
      if (method === 'HEAD' && state === 'alive') return new Response(null, { status: 403 })
      await new Response(body).arrayBuffer()
      const answered = new Promise((over) => setTimeout(over, needsS * 1_000))
      if (++taken === count) allTaken()
      await answered
      return new Response(null, { headers: { etag: '"e"' } })
    })
    const bucket = new Bucket({ endpoint: 'http://s3/files', ...keys })
    const began = performance.now()
    const put = async (): Promise<[string, number]> => [
      await bucket.put('a', Buffer.alloc(400_000), 'a/b').then(() => 'stored', String),
      Math.round((performance.now() - began) / 1_000),
    ]
    const ends = Promise.all(Array.from({ length: count }, put))
    await isAllTaken
    await vi.advanceTimersByTimeAsync(500_000)
    expect(await ends).toEqual(Array(count).fill([expect.stringContaining(outcome), afterS]))
  },
)

const list = '<ListBucketResult></ListBucketResult>'
const whole: Answer = (_, response) => response.end(list)

test.for<[string, Answer]>([
  ['stays silent', () => undefined],
  ['stalls', (_, response) => response.writeHead(200, { 'content-length': 5 }).write('wh')],
  [
    'breaks',
    ({ socket }, response) =>
      response.writeHead(200, { 'content-length': 5 }).write('wh', () => socket.end()),
  ],
])('one connection that %s ends no backup or restore', async ([, fault]) => {
  onTestFinished(closeServers)
  const endpoint = await serverOf(fault, whole, fault, whole)
  const bucket = new Bucket({ endpoint, ...keys }, { answerMs: 500, byteMs: 0, pausesMs: [1] })
  expect(String(await bucket.readWhole('a'))).toBe(list)
  expect(await bucket.list('')).toEqual([])
})

test("P10: one user's uploads to a slow bucket hold up nobody else's", async () => {
  onTestFinished(closeServers)
  const held: (() => void)[] = []
  let isSlow = true
  const endpoint = await serverOf((request, response) => {
    if (request.method === 'GET') emptyOf(() => 'us')(request, response)
    else if (isSlow && request.headers['content-type'] === 'of/mallory')
      held.push(() => takes(request, response))
    else takes(request, response)
  })
  const store = storeOf({ endpoint, ...keys })
  const reader = { foot: { size: 1 }, read: () => [Buffer.from('x')], close: () => {} }
  const keep = (by: string): Promise<boolean> => {
    const upload = { path: '', reader: reader as unknown as CopyReader, type: `of/${by}`, by }
    return store.keep(fileIdFromBytes(randomBytes(16)), upload)
  }
  const many = Array.from({ length: 20 }, () => keep('mallory'))
  await until('the first uploads', () => held.length >= 8)
  expect(await keep('alice')).toBe(true)
  isSlow = false
  for (const answer of held) answer()
  expect(await Promise.all(many)).not.toContain(false)
})

test('a large object comes whole and with its length, also at the second try', async () => {
  const content = randomBytes(300_001)
  const seen: unknown[] = []
  const server = createServer((request, response) => {
    void buffer(request).then((body) => {
      seen.push([request.headers['content-length'], body.equals(content)])
      response.writeHead(seen.length === 1 ? 503 : 200, { etag: '"e"' }).end()
    })
  })
  onTestFinished(() => (server.closeAllConnections(), void server.close()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}/files`
  const settings = { endpoint, accessKeyId: 'a', secretAccessKey: 'b' }
  await new Bucket(settings, { answerMs: 9_000, byteMs: 0, pausesMs: [1] }).put('a', content, 'a/b')
  expect(seen).toEqual([
    ['300001', true],
    ['300001', true],
  ])
})
