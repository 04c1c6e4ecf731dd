import { expect, test } from 'vitest'
import { HistoryWriter } from '../../jepsen-lite/history.ts'
import { Prng } from '../../jepsen-lite/prng.ts'
import { OperatorLane } from '../../jepsen-lite/workload/operator.ts'
import type { Seat } from '../../jepsen-lite/workload/seats.ts'
import type { WorkloadContext } from '../../jepsen-lite/workload/workload.ts'

test('what an operator asks of a dead node has an unknown outcome, and the run goes on', async () => {
  const lines: { readonly f: string; readonly type: string }[] = []
  const history = { record: (line: (typeof lines)[number]) => lines.push(line) }
  const context = { history, prng: new Prng(1) } as unknown as WorkloadContext
  const seats = [{ user: 'usrAnna' }] as unknown as Seat[]
  const lane = new OperatorLane(context, () => Promise.resolve({ status: 0 }), seats)
  await lane.run({ at: performance.now() + 50 })
  expect(lines.slice(2, 4)).toMatchObject([
    { f: 'administer', type: 'invoke' },
    { f: 'administer', type: 'info', error: 'no answer' },
  ])
})

test.for([
  ['until it works', Infinity, ['info', 'ok']],
  ['once, though the time is up', 0, ['info']],
] as const)('in the end every page and every suspect is tried: %s', async ([, until, first]) => {
  const history = new HistoryWriter()
  const context = { history, prng: new Prng(1) } as unknown as WorkloadContext
  const seats = [{ user: 'usrAnna' }, { user: 'usrBen' }] as unknown as Seat[]
  const statuses = [0]
  const ask = () => Promise.resolve({ status: statuses.pop() ?? 200 })
  await new OperatorLane(context, ask, seats).lastRound(until)
  const ends = history.ops.filter(({ type }) => type !== 'invoke')
  const rest = [
    '/v1/vitals',
    '/v1/nodes',
    '/v1/ring',
    '/v1/status',
    '/metrics',
    'usrAnna',
    'usrBen',
  ]
  expect(ends.map(({ key, type }) => `${key} ${type}`)).toEqual([
    ...first.map((type) => `/ ${type}`),
    ...rest.map((key) => `${key} ok`),
  ])
})
