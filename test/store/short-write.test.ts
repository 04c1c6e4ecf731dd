import { randomBytes } from 'node:crypto'
import { constants, promises } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { writeSynced } from '../../src/store/disk.ts'
import { NodeDisk } from '../../src/store/node-disk.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { run, state, store } from '../conformance/log.ts'

const { open } = promises

/** Until the test ends, a read gives one sector at most, as a share may, or a disk before a bad sector. */
function readsLittle(): void {
  promises.open = async (path, flags, mode) => {
    const file = await open(path, flags, mode)
    const read = file.read.bind(file)
    const some = (to: Buffer, at: number, length: number, position: number) =>
      read(to, at, Math.min(length, 4_096), position)
    return Object.assign(file, { read: some })
  }
  useUntilEnd()
}

function useUntilEnd(): void {
  syncBuiltinESMExports()
  onTestFinished(() => {
    promises.open = open
    syncBuiltinESMExports()
  })
}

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
  useUntilEnd()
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

test.for(['plain', 'direct'])(
  'a read of a %s file that stops early is not taken for its end',
  async (kind) => {
    const dir = await mkdtemp(join(tmpdir(), 'flotilla-short-read-'))
    onTestFinished(() => rm(dir, { recursive: true }))
    readsLittle()
    const hurry = kind === 'direct' ? AbortSignal.abort() : undefined
    const file = await new NodeDisk(dir, noMetrics).create('segment', 16_384, hurry)
    const bytes = randomBytes(16_384)
    await writeSynced(file, bytes, 0)
    const read = [await file.read(5, 12_000), await file.read(5, 99_000)]
    await file.close()
    expect(read.map((it) => it.length)).toEqual([12_000, 16_379])
    expect(read.every((it) => it.equals(bytes.subarray(5, 5 + it.length)))).toBe(true)
  },
)
