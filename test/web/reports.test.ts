import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { root } from '../tidy-scan.ts'

afterEach(() => void vi.unstubAllGlobals())

test('the console shows the latest reports, also when there are more than a page', async () => {
  const all = Array.from({ length: 250 }, (_, i) => ({ seq: i + 1 }))
  vi.stubGlobal('sessionStorage', { getItem: () => null })
  vi.stubGlobal('fetch', async (path: string) => {
    const since = Number(path.split('since=')[1])
    const messages = all.slice(since - 1, since + 99)
    return Response.json({ messages, next: messages.length === 0 ? null : since + messages.length })
  })
  const { latestReports } = await import(join(root, 'web/console/api.js'))
  expect(await latestReports(2)).toEqual({ latest: [{ seq: 250 }, { seq: 249 }], count: 250 })
})
