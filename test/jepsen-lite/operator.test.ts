import { expect, test } from 'vitest'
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
  await lane.run(performance.now() + 50)
  expect(lines.slice(2, 4)).toMatchObject([
    { f: 'administer', type: 'invoke' },
    { f: 'administer', type: 'info', error: 'no answer' },
  ])
})
