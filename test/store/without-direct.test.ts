import { constants, promises } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { NodeVolume } from '../../src/store/volume.ts'
import { run, state, store } from '../conformance/log.ts'

const { open } = promises
let dir: string
let refused: number

// A file system that takes no O_DIRECT, as ramfs and some of FUSE.
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'flotilla-without-direct-'))
  refused = 0
  promises.open = (path, flags, mode) => {
    if (typeof flags !== 'number' || !(flags & constants.O_DIRECT)) return open(path, flags, mode)
    refused++
    return Promise.reject(Object.assign(new Error('open'), { code: 'EINVAL' }))
  }
  syncBuiltinESMExports()
})
afterEach(async () => {
  promises.open = open
  syncBuiltinESMExports()
  await rm(dir, { recursive: true, force: true })
})

const onLinux = test.runIf(process.platform === 'linux')

onLinux('the log tries O_DIRECT once, and then keeps its entries without', async () => {
  const onFatal = (error: Error) => expect.unreachable(error.message)
  const options = { onFatal, metrics: noMetrics, segmentBytes: 4_096 }
  const log = await SegmentedLog.open(dir, options)
  for (let from = 1; from < 400; from += 20) {
    await store(log, 1, { hardState: state(1, 1, 0), entries: run(from, from + 19, 1) })
  }
  await log.close()
  expect(refused).toBe(1)
  const again = await SegmentedLog.open(dir, options)
  expect(again.group(1).lastIndex()).toBe(400)
  await again.close()
})

onLinux('so does the reserve', async () => {
  const volume = new NodeVolume(dir, silentLogger)
  for (const bytes of [8_192, 16_384]) await volume.reserve(bytes)
  expect([await volume.reserved(), refused]).toEqual([16_384, 1])
})
