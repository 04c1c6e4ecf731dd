import { expect, test } from 'vitest'
import { availability } from '../../jepsen-lite/checker/availability.ts'
import { judgementText } from '../../jepsen-lite/judgement-text.ts'
import { attemptOf } from '../../jepsen-lite/matrix/attempt.ts'
import { checkerTable } from '../../jepsen-lite/report/tables.ts'
import type { Line } from './checker-table.ts'
import { judge } from './story.ts'

let processes = 0

/** From and to, in seconds. `end` is what its answer has, if it is not ok. */
function publish(from: number, to: number, end: Partial<Line> = {}): Line[] {
  const { key = 't', node = 'n1' } = end
  const of = { process: processes++, f: 'publish', key, node }
  return [
    { ...of, type: 'invoke', time: from * 1e9 },
    { ...of, type: 'ok', ...end, time: to * 1e9 },
  ]
}

function judged(...parts: readonly Line[][]) {
  const lines = parts.flat().toSorted((a, b) => (a.time ?? 0) - (b.time ?? 0))
  return judge(availability, lines)
}

const noAnswer = { type: 'info', error: '504 timeout (no-answer)' } as const
const noOwner = { type: 'fail', error: '503 service unavailable (no-owner)' } as const
const lost = publish(10, 14, noAnswer)
const served = publish(12, 12.1)

test.for([
  ['a later one is served meanwhile', lost, served, 1],
  ['and the node says that nobody owns the topic', publish(10, 14, noOwner), served, 1],
  ['at another node', lost, publish(12, 12.1, { node: 'n2' }), 0],
  ['in another topic', lost, publish(12, 12.1, { key: 'u' }), 0],
  ['the later one is refused', lost, publish(12, 12.1, noOwner), 0],
  ['served just before a fault began', lost, publish(10.2, 10.3), 0],
  ['served when the fault was over', lost, publish(12, 13.9), 0],
  ['served while the first one still attached', publish(10, 17, noAnswer), served, 0],
  ['served before the first one began', publish(13, 14, noAnswer), served, 0],
  ['the client heard nothing', publish(10, 14, { type: 'info', error: 'timeout' }), served, 0],
] as const)('needless waits: %s', ([, first, later, count]) => {
  const verdict = judged(first, later)
  expect(verdict.counts['needless-waits']).toBe(count)
  expect(verdict.remarks?.length ?? 0).toBe(count)
  expect(verdict.result).toBe('valid')
})

test('the text, the page and the matrix tell of them, also in a valid run', () => {
  const verdicts = [judged(lost, served)]
  const judgement = { result: 'valid', verdicts } as const
  const told = /needless waits: 1 of the publishes .* \(operations 0\)/
  expect(judgementText(judgement)).toMatch(told)
  expect(checkerTable(verdicts, new Map())).toMatch(told)
  expect(attemptOf({ seed: '1', folder: 'x', judgement }, 1).says).toMatch(told)
})
