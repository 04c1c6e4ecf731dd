import { expect, test } from 'vitest'
import { ReportDigest } from '../../src/admin/report-digest.ts'
import { anna, ben } from '../chat/world.ts'

test('a flood takes 21 lines of its day, and hides neither others nor the next day', () => {
  const flood = Array.from({ length: 1_000 }, () => ({ ts: 0, from: ben, content: 'spam' }))
  const reports = [
    ...flood,
    { ts: 1, from: anna, content: 'help' },
    { ts: 24 * 3_600_000, from: ben, content: 'sorry' },
  ]
  const digest = new ReportDigest()
  const lines = reports.flatMap((it, i) => digest.add({ ...it, seq: i + 1 }))
  expect([...lines, ...digest.endDay()].slice(19).map(({ seq, says }) => [seq, says])).toEqual([
    [20, 'spam'],
    [1_001, 'help'],
    [1_000, 'and 980 more on that day (--json shows all)'],
    [1_002, 'sorry'],
  ])
})

test('a long report is cut, also if it is one letter with very many marks', () => {
  const says = (content: string) =>
    new ReportDigest().add({ seq: 1, ts: 0, from: ben, content })[0]!.says
  expect(says('a'.repeat(500))).toHaveLength(500)
  expect(says('a'.repeat(501))).toBe(`${'a'.repeat(499)}… (--json shows all)`)
  expect(says(`a${'\u0301'.repeat(50_000)}`).length).toBeLessThan(1_100)
})
