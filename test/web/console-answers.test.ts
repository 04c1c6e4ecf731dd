import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { root } from '../tidy-scan.ts'

afterEach(() => void vi.unstubAllGlobals())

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
