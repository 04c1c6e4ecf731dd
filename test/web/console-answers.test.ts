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
