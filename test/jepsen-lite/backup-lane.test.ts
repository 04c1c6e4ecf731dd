import { expect, test } from 'vitest'
import { HistoryWriter } from '../../jepsen-lite/history.ts'
import { BackupLane } from '../../jepsen-lite/workload/backups.ts'
import type { WorkloadContext } from '../../jepsen-lite/workload/workload.ts'
import { ChangeRefused } from '../../jepsen-lite/world/world.ts'
import type { WorldBackups } from '../../jepsen-lite/world/world.ts'

test.for([
  ['until it works', Infinity, ['invoke', 'info', 'invoke', 'ok']],
  ['once, though the time is up', 0, ['invoke', 'info']],
] as const)('in the end a backup is tried: %s', async ([, until, types]) => {
  const history = new HistoryWriter()
  const create = () =>
    history.ops.length === 1 ? Promise.reject(new ChangeRefused('not now')) : Promise.resolve('b1')
  const context = { history } as unknown as WorkloadContext
  await new BackupLane(context, { create } as unknown as WorldBackups).lastRound(until)
  expect(history.ops.map(({ type }) => type)).toEqual(types)
})
