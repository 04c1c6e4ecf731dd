import { text } from 'node:stream/consumers'
import { afterEach, expect, test, vi } from 'vitest'
import { FileMissing } from '../../src/import/archive.ts'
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

test.for([
  [200, false],
  [401, false],
  [403, false],
  [404, true],
  [410, true],
] as const)('a page with the status %i says that a file is gone: %s', async ([status, isGone]) => {
  const headers = { 'content-type': 'text/html' }
  vi.stubGlobal('fetch', async () => new Response('Sign in', { status, headers }))
  const error = await download('http://127.0.0.1/a', 'text/plain').catch((it: unknown) => it)
  expect(error).toBeInstanceOf(Error)
  expect(error instanceof FileMissing).toBe(isGone)
})
