import { text } from 'node:stream/consumers'
import { afterEach, expect, test, vi } from 'vitest'
import { download } from '../../src/import/download.ts'

afterEach(() => vi.unstubAllGlobals())

test('the pauses between attempts grow, unless Slack says how long they are', async () => {
  const fetch = vi
    .fn<() => Promise<Response>>()
    .mockRejectedValueOnce(new TypeError('fetch failed'))
    .mockResolvedValueOnce(new Response('', { status: 502 }))
    .mockResolvedValueOnce(new Response('', { status: 429, headers: { 'retry-after': '30' } }))
    .mockResolvedValueOnce(new Response('a file'))
  vi.stubGlobal('fetch', fetch)
  const pauses: number[] = []
  const file = await download('http://127.0.0.1/a', 'text/plain', async (ms) => pauses.push(ms))
  expect(await text(file)).toBe('a file')
  expect(pauses).toEqual([1_000, 2_000, 30_000])
})
