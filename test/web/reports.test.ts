import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { root } from '../tidy-scan.ts'

afterEach(() => void vi.unstubAllGlobals())

/** What the console makes of reports by these users. */
async function shown(senders: readonly string[], most: number) {
  const all = senders.map((from, i) => ({ seq: i + 1, from }))
  vi.stubGlobal('sessionStorage', { getItem: () => null })
  vi.stubGlobal('fetch', async (path: string) => {
    const since = Number(path.split('since=')[1])
    const messages = all.slice(since - 1, since + 99)
    return Response.json({ messages, next: messages.length === 0 ? null : since + messages.length })
  })
  const { latestReports } = await import(join(root, 'web/console/api.js'))
  const { latest, ...counts } = await latestReports(most)
  return { seqs: latest.map(({ seq }: { seq: number }) => seq), ...counts }
}

test('the console shows the latest reports, also when there are more than a page', async () => {
  const senders = Array.from({ length: 250 }, (_, i) => `usr${i}`)
  expect(await shown(senders, 2)).toMatchObject({ seqs: [250, 249], count: 250 })
})

test('a flood of one user hides no report of others, and the console names them', async () => {
  const senders = ['usrAnn', ...Array<string>(250).fill('usrSpam'), 'usrBen']
  const flood = Array.from({ length: 10 }, (_, i) => 251 - i)
  expect(await shown(senders, 100)).toEqual({
    seqs: [252, ...flood, 1],
    count: 252,
    busiest: ['usrSpam', 250],
  })
})
