import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { root } from '../tidy-scan.ts'

afterEach(() => void vi.unstubAllGlobals())

/** What the console makes of reports by these users. `pageAt`: how many a page holds from this number on. */
async function shown(senders: readonly string[], most: number, pageAt = (_seq: number) => 100) {
  let requests = 0
  const all = senders.map((from, i) => ({ seq: i + 1, from }))
  vi.stubGlobal('sessionStorage', { getItem: () => null })
  vi.stubGlobal('fetch', async (path: string) => {
    requests++
    if (path === 'v1/topics/sys') return Response.json({ seq: all.length })
    const since = Number(path.split('since=')[1])
    const messages = all.slice(since - 1, since - 1 + pageAt(since))
    return Response.json({ messages, next: messages.length === 0 ? null : since + messages.length })
  })
  const { latestReports } = await import(join(root, 'web/console/api.js'))
  const { latest, ...counts } = await latestReports(most)
  return { seqs: latest.map(({ seq }: { seq: number }) => seq), requests, ...counts }
}

test('the console shows the latest reports, also when there are more than a page', async () => {
  const senders = Array.from({ length: 250 }, (_, i) => `usr${i}`)
  expect(await shown(senders, 2)).toMatchObject({ seqs: [250, 249], count: 250 })
})

test('a flood of one user hides no report of others, and the console names them', async () => {
  const senders = ['usrAnn', ...Array<string>(250).fill('usrSpam'), 'usrBen']
  const flood = Array.from({ length: 10 }, (_, i) => 251 - i)
  expect(await shown(senders, 100)).toMatchObject({
    seqs: [252, ...flood, 1],
    count: 252,
    isAll: true,
    busiest: ['usrSpam', 250],
  })
})

test.each([
  ['small', () => 100],
  ['large', () => 1],
  ['ever larger', (seq: number) => (seq < 10_000 ? 100 : 2)],
])('of a flood of %s reports the console reads both ends, and says so', async (_, pageAt) => {
  const senders = ['usrAnn', ...Array<string>(20_000).fill('usrSpam'), 'usrBen']
  const { seqs, requests, isAll, busiest } = await shown(senders, 100, pageAt)
  expect(requests).toBeLessThanOrEqual(101)
  expect([seqs[0], seqs.at(-1), isAll, busiest[0]]).toEqual([20_002, 1, false, 'usrSpam'])
})

test('the console leaves out nothing of what fits into its pages', async () => {
  const senders = Array.from({ length: 9_950 }, (_, i) => `usr${i}`)
  expect(await shown(senders, 1)).toMatchObject({ count: 9_950, isAll: true })
})
