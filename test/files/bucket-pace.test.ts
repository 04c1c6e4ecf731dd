import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Bucket } from '../../src/files/bucket.ts'

test.for([
  ['is stored', Infinity, 'stored'],
  ['is given up if the line stops', 1_000_000, 'silent'],
] as const)('a part that goes out at 7.5 kB/s %s', async ([, stopsAt, outcome]) => {
  onTestFinished(() => void (vi.useRealTimers(), vi.unstubAllGlobals()))
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  vi.stubGlobal('fetch', async (_url: string, { body }: RequestInit) => {
    let bytes = 0
    for await (const piece of new Response(body).body as AsyncIterable<Uint8Array>) {
      bytes += piece.length
      await vi.advanceTimersByTimeAsync(bytes > stopsAt ? 120_000 : piece.length / 7.5)
    }
    return new Response(null, { headers: { etag: '"e"' } })
  })
  const bucket = new Bucket({ endpoint: 'http://s3/files', accessKeyId: 'a', secretAccessKey: 'b' })
  const put = bucket.put('a', Buffer.alloc(4 * 1024 * 1024), 'a/b')
  expect(await put.then(() => 'stored', String)).toContain(outcome)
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
