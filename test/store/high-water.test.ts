import { expect, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { segmentName } from '../../src/store/segment.ts'
import { run, state, store } from '../conformance/log.ts'
import { until } from '../e2e/cluster.ts'
import { FaultyDisk } from './faulty-disk.ts'

function open(disk: FaultyDisk, onFatal = (error: Error): void => expect.fail(error.message)) {
  return SegmentedLog.openOn(disk, { onFatal, metrics: noMetrics, segmentBytes: 65_536 })
}

const powerLoss = (disk: FaultyDisk): FaultyDisk =>
  disk.crash(
    () => false,
    () => 0,
  )

test('STORE-8: a term whose ceiling cannot be copied beside the rows is not stored', async () => {
  const [disk, beside] = [new FaultyDisk(), new FaultyDisk()]
  const errors: string[] = []
  const log = await open(disk, ({ name }) => void errors.push(name))
  await log.copyMark(beside)
  beside.failSyncIn = 1
  void store(log, 1, { hardState: state(3, 2, 0) })
  await until('the log has failed', async () => errors.includes('LogBroken'))
  const again = await open(disk.kill())
  expect(again.group(1).initialState().hardState.term).toBe(0)
})

test('the copy beside the rows is never ahead of the mark, whichever of their syncs fails', async () => {
  for (const failing of [1, 2]) {
    const [disk, beside] = [new FaultyDisk(), new FaultyDisk()]
    const log = await open(disk)
    await log.copyMark(beside)
    const before = Buffer.from(beside.content('HIGH-WATER').live)
    disk.failSyncIn = failing
    await expect(log.noteLoss(40)).rejects.toThrow()
    expect(beside.content('HIGH-WATER').live).toEqual(before)
  }
})

test('the loss of a last frame that had replaced entries is noticed, although the log is no shorter', async () => {
  const disk = new FaultyDisk()
  const log = await open(disk)
  await store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 3, 1) })
  const before = Buffer.from(disk.content(segmentName(1)).live)
  const mark = Buffer.from(disk.content('high-water').synced)
  await store(log, 1, { hardState: state(2, 2, 3), entries: run(2, 3, 2) })
  await until('the mark is on disk', async () => !disk.content('high-water').synced.equals(mark))
  const left = powerLoss(disk)
  left.damage(segmentName(1), () => before)
  const again = await open(left)
  expect([again.group(1).term(3), again.lostTail]).toEqual([1, true])
})
