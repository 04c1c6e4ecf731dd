import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { root } from '../tidy-scan.ts'

afterEach(() => {
  vi.unstubAllGlobals()
  vi.useRealTimers()
})

test.for([
  ['is cut', '{"uid":"usrA","login":"ann","pass'],
  ['is the page of a proxy', '<h1>Sign in again</h1>'],
])('the console takes no answer for a success that %s', async ([, body]) => {
  vi.stubGlobal('sessionStorage', { getItem: () => 'token' })
  vi.stubGlobal('fetch', async () => new Response(body))
  const { api } = await import(join(root, 'web/console/api.js'))
  await expect(api('users/usrA/password', { method: 'POST' })).rejects.toThrow('cannot be read')
})

test.for([
  ['users', ' usrAbcDefGhiJk\t', 'usrAbcDefGhiJk'],
  ['topics', 'chnAbcDefGhiJk ', 'grpAbcDefGhiJk'],
  ['topics', 'chn', 'chn'],
])('the console finds %s by what is copied from a report: "%s"', async ([what, typed, text]) => {
  vi.stubGlobal('sessionStorage', { getItem: () => 'token' })
  vi.stubGlobal('fetch', async (path: string) =>
    Response.json({ found: [new URL(path, 'http://node').searchParams.get('text')], next: null }),
  )
  const { searchPages } = await import(join(root, 'web/console/api.js'))
  expect(await searchPages(what, typed, 100)).toEqual({ found: [text], next: null })
})

test.for([
  ['no answer comes', () => Promise.reject(new Error('timeout'))],
  ['a proxy gives up', async () => new Response('<h1>Gateway Timeout</h1>', { status: 504 })],
] as const)('the console says that a change may hold if %s', async ([, fetch]) => {
  vi.stubGlobal('sessionStorage', { getItem: () => 'token' })
  vi.stubGlobal('fetch', fetch)
  const { api } = await import(join(root, 'web/console/api.js'))
  await expect(api('users/usrA', { method: 'DELETE' })).rejects.toThrow('may have been made')
  await expect(api('users')).rejects.not.toThrow('may have been made')
})

/** Asks a node that sends its headers and then each piece after `everyMs`, and falls silent behind `pieces` unless one is null. */
async function askSlowly(pieces: (string | null)[], everyMs: number, options = {}) {
  const { api } = await import(join(root, 'web/console/api.js'))
  vi.useFakeTimers()
  vi.stubGlobal('sessionStorage', { getItem: () => 'token' })
  const bytes = pieces.map((piece) => (piece === null ? null : Buffer.from(piece, 'latin1')))
  vi.stubGlobal('fetch', async (_path: string, { signal }: { signal: AbortSignal }) => {
    const onTheWay = () =>
      new Promise((resolve, reject) => {
        if (bytes.length > 0) setTimeout(resolve, everyMs)
        signal.addEventListener('abort', () => reject(signal.reason))
      })
    const pull = async (body: ReadableStreamDefaultController) => {
      await onTheWay()
      const piece = bytes.shift()
      if (piece === null) body.close()
      else body.enqueue(piece)
    }
    await onTheWay()
    return new Response(new ReadableStream({ pull }))
  })
  const asked: { outcome?: unknown } = {}
  const note = (outcome: unknown) => (asked.outcome = outcome)
  api('audit', options).then(note, (error: Error) => note(error.message))
  return asked
}

test('the console waits for an answer as long as its bytes flow', async () => {
  const asked = await askSlowly(['{"name":', '"Zo\xc3', '\xab"}', null], 9_000)
  await vi.advanceTimersByTimeAsync(45_000)
  expect(asked.outcome).toEqual({ name: 'Zoë' })
  expect(vi.getTimerCount()).toBe(0)
})

test.for([
  ['before the headers', [], 10_000, 'does not answer'],
  ['within the body', ['{"name":'], 28_000, 'cannot be read'],
] as const)('the console gives up after 10 s of silence %s', async ([, pieces, atMs, says]) => {
  const asked = await askSlowly([...pieces], 9_000)
  await vi.advanceTimersByTimeAsync(atMs - 1)
  expect(asked.outcome).toBeUndefined()
  await vi.advanceTimersByTimeAsync(1)
  expect(asked.outcome).toContain(says)
})

test('an answer that nobody wants any more leaves the line to the next', async () => {
  const asking = new AbortController()
  const asked = await askSlowly(['{', '}', null], 1_000, { signal: asking.signal })
  await vi.advanceTimersByTimeAsync(2_500)
  asking.abort()
  await vi.advanceTimersByTimeAsync(0)
  expect(asked.outcome).toContain('cannot be read')
})
