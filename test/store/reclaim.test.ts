import { expect, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { segmentName } from '../../src/store/segment.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { remove, run, state, store } from '../conformance/log.ts'
import { FaultyDisk } from './faulty-disk.ts'
import { GatedDisk } from './gated-disk.ts'

const options = {
  onFatal: (error: Error): void => {
    throw error
  },
  metrics: noMetrics,
}

test('a group may be removed while its old entries are gathered to be written again', async () => {
  const disk = new GatedDisk()
  const log = await SegmentedLog.openOn(disk, { ...options, segmentBytes: 2_048, maxSegments: 2 })
  await store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 3, 1) })
  log.release(1, 3)
  const open = disk.hold()
  for (let at = 1; disk.waiting === 0; at++) {
    await store(log, 2, { hardState: state(1, 1, 0), entries: run(at, at, 1, 'x'.repeat(900)) })
  }
  await remove(log, 1)
  // An endless loop of promises would keep the test's own timeout from firing.
  const load = log.load.bind(log)
  let loads = 0
  log.load = (...of) => (++loads > 100 ? Promise.reject(new Error('endless')) : load(...of))
  open()
  await log.close()
  expect(loads).toBe(0)
})

test('while the disk holds up a record that shortens one log, the entries of another are not queued again and again', async () => {
  const disk = new GatedDisk()
  const log = await SegmentedLog.openOn(disk, { ...options, segmentBytes: 2 ** 21, maxSegments: 2 })
  const long = 'x'.repeat(600_000) // three are more than is read back at once
  for (const at of [1, 2, 3]) await store(log, 1, { entries: run(at, at, 1, long) })
  await store(log, 2, { hardState: state(1, 1, 0), entries: run(1, 3, 1) })
  log.release(1, 3)
  const open = disk.hold()
  for (let at = 1; disk.waiting === 0; at++) {
    await store(log, 3, { hardState: state(1, 1, 0), entries: run(at, at, 1, long) })
    log.compact(3, at)
  }
  const shortened = store(log, 2, { hardState: state(2, 0, 0), entries: run(2, 2, 2) })
  // Reads end at once here, and writes with the turn. So an endless loop would keep the test's own timeout from firing.
  const load = log.load.bind(log)
  let loads = 0
  log.load = (...of) => (++loads > 100 ? Promise.reject(new Error('endless')) : load(...of))
  open()
  await shortened
  expect(loads).toBeLessThan(5)
  await expect.poll(() => disk.list()).not.toContain(segmentName(1))
  await log.close()
})

/** A log of small segments, and the bytes that it has written. */
async function counted() {
  const seen = { written: 0 }
  const counter = (name: string) => ({
    add: (bytes = 1) => void (name === 'log_written_bytes_total' && (seen.written += bytes)),
  })
  const small = { segmentBytes: 8_192, maxSegments: 2, metrics: { ...noMetrics, counter } }
  return { seen, log: await SegmentedLog.openOn(new FaultyDisk(), { ...options, ...small }) }
}

/** With its frame such an entry takes 1,024 bytes. */
const text = 'x'.repeat(900)

test.each([
  ['what a follower needs', true],
  ['what is not committed', false],
])('small segments that are full of %s are not written again', async (_, isCommitted) => {
  const { log, seen } = await counted()
  for (let at = 1; at <= 100; at++) {
    const hardState = state(1, 1, isCommitted ? at : 0)
    await store(log, 1, { hardState, entries: run(at, at, 1, text) })
  }
  await log.close()
  expect(seen.written).toBe(100 * 1_024)
})

test('a segment that is full of what is not committed does not keep the log from being cut', async () => {
  const { log } = await counted()
  for (let at = 1; at <= 14; at++) await store(log, 1, { entries: run(at, at, 1, text) })
  let most = 0
  for (let at = 1; at <= 200; at++) {
    await store(log, 2, { hardState: state(1, 1, at), entries: run(at, at, 1, text) })
    log.compact(2, at)
    most = Math.max(most, log.stats().segments)
  }
  await log.close()
  expect(most).toBeLessThan(8)
})
