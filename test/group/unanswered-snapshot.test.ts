import { expect, test, vi } from 'vitest'
import { Compaction } from '../../src/group/compaction.ts'
import type { Group } from '../../src/group/group.ts'
import { noMetrics } from '../../src/ports.ts'
import type { Log } from '../../src/store/log.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

/** Where a leader cuts a log that has the entries 101 to `applied`, while it probes a follower that once had 7. */
async function cutsWith(next: number, applied: number): Promise<unknown[]> {
  const compact = vi.fn()
  const compaction = new Compaction({
    log: { compact } as unknown as Log,
    sync: async () => {},
    clock: new VirtualTime(),
    every: 10,
    maxSegments: 32,
    canSnapshot: true,
    onError: (error) => expect.fail(String(error)),
    metrics: noMetrics,
  })
  compaction.consider({
    id: 1,
    isOpen: true,
    appliedIndex: applied,
    machine: { applied: () => applied },
    log: { bytes: 0, marker: { index: 100 }, firstIndex: () => 101 },
    status: () => ({ id: 1, applied, progress: { 2: { state: 'probe', match: 7, next } } }),
  } as unknown as Group)
  compaction.tick()
  await Promise.resolve()
  return compact.mock.calls.map(([, upTo]) => upTo)
}

test('what follows a snapshot stays while its answer is due, also if it was sent between two looks', async () => {
  expect(await cutsWith(103, 112)).toEqual([])
})

test('the log waits neither for a snapshot that has failed, nor for ever', async () => {
  expect(await cutsWith(8, 112)).toEqual([107])
  expect(await cutsWith(103, 150)).toEqual([145])
})
