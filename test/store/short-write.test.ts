import { constants, promises } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { run, state, store } from '../conformance/log.ts'

const { open } = promises

/** A disk with so many bytes left for new files. It takes the part of a write that fits, and refuses the next write. */
function nearlyFull(disk: { left: number }): void {
  promises.open = async (path, flags, mode) => {
    const file = await open(path, flags, mode)
    if (typeof flags !== 'number' || !(flags & constants.O_CREAT)) return file
    const write = file.write.bind(file)
    const some = (bytes: Buffer, from: number, length: number, position: number) => {
      const taken = Math.min(length, disk.left)
      disk.left -= taken
      if (taken > 0) return write(bytes, from, taken, position)
      return Promise.reject(Object.assign(new Error('write'), { code: 'ENOSPC' }))
    }
    return Object.assign(file, { write: some })
  }
  syncBuiltinESMExports()
  onTestFinished(() => {
    promises.open = open
    syncBuiltinESMExports()
  })
}

test('a segment of which a full disk took only a part is not taken for one that has lost its end', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-short-write-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const disk = { left: 256 * 1024 }
  nearlyFull(disk)
  const freed = (): Promise<boolean> => {
    disk.left = Infinity
    return Promise.resolve(true)
  }
  const onFatal = (error: Error) => expect.unreachable(error.message)
  const options = { onFatal, metrics: noMetrics, space: { isFull: true, freed } }
  const log = await SegmentedLog.open(dir, options)
  await store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 20, 1) })
  await log.close()
  const again = await SegmentedLog.open(dir, options)
  const found = [again.group(1).lastIndex(), again.lostTail]
  await again.close()
  expect(found).toEqual([20, false])
})
