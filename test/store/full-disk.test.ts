import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { DiskSpace } from '../../src/store/disk-space.ts'
import type { FreeSpace } from '../../src/store/free-space.ts'
import { groupRange } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel } from '../../src/store/plain-level.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { ViewLost } from '../../src/store/store.ts'
import type { Free, Volume } from '../../src/store/volume.ts'
import { run, state, store } from '../conformance/log.ts'
import { Seen } from '../peer/surroundings.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { FaultyDisk } from './faulty-disk.ts'

const noSpace = (): Error => Object.assign(new Error('write'), { code: 'ENOSPC' })
const mib = 1024 * 1024
const reserveBytes = 128 * mib

/** A disk of which others use a part. */
class FakeVolume implements Volume {
  used = 0
  size = 0
  /** What the user may have, whatever the disk has. */
  quota = Infinity

  inodes = { free: 0, all: 0 }

  free = (): Promise<Free> =>
    Promise.resolve({ bytes: 2_048 * mib - this.used - this.size, inodes: this.inodes })
  reserved = (): Promise<number> => Promise.resolve(this.size)
  reserve(bytes: number): Promise<void> {
    if (bytes > this.quota) return Promise.reject(noSpace())
    this.size = bytes
    return Promise.resolve()
  }
}

/** A node's view of that disk, whose time is moved by the test. */
async function watch(volume: FakeVolume, logger = silentLogger, metrics = noMetrics) {
  const time = new VirtualTime()
  const deps = { volume, reserveBytes, clock: time, timers: time }
  const space = await DiskSpace.open({ ...deps, logger, metrics })
  const pass = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 250) {
      time.advance(250)
      await new Promise((go) => setImmediate(go))
    }
  }
  return { space, pass }
}

describe('the space of a disk', () => {
  test('a reserve is taken after the start, and a disk that fills up is full before it is', async () => {
    const volume = new FakeVolume()
    const { space, pass } = await watch(volume)
    expect(volume.size).toBe(0)
    await pass(60_000)
    expect([volume.size, space.isFull]).toEqual([reserveBytes, false])
    volume.used = 1_650 * mib
    await pass(500)
    expect(space.isFull).toBe(false)
    volume.used = 1_670 * mib
    await pass(500)
    expect([space.isFull, volume.size]).toEqual([true, reserveBytes])
    expect(space.reason).toBe('the disk is full: 250 MiB free, 320 MiB needed')
    volume.used = 1_650 * mib // it does not change its mind for a little
    await pass(500)
    expect(space.isFull).toBe(true)
    volume.used = 1_600 * mib
    await pass(500)
    expect([space.isFull, space.reason]).toEqual([false, null])
  })

  test('the metric tells of a reserve that an earlier start has taken', async () => {
    const [volume, seen] = [new FakeVolume(), new Seen()]
    volume.size = reserveBytes
    await watch(volume, silentLogger, seen)
    expect(seen.values.get('disk_reserve_bytes')).toBe(reserveBytes)
  })

  test('a start with a lower option gives the rest of the reserve back', async () => {
    const volume = new FakeVolume()
    volume.size = 4 * reserveBytes
    await watch(volume)
    expect(volume.size).toBe(reserveBytes)
  })

  test('half of the reserve is given up while the node runs, the rest when it has to start', async () => {
    const volume = new FakeVolume()
    const first = await watch(volume)
    await first.pass(60_000)
    volume.used = 1_920 * mib // with the reserve that is everything
    await first.pass(500)
    expect(volume.size).toBe(reserveBytes / 2)
    volume.used += reserveBytes / 2
    await first.pass(60_000)
    expect(volume.size).toBe(reserveBytes / 2)
    first.space.close()
    const second = await watch(volume)
    expect(volume.size).toBe(0)
    await second.space.enoughToStart() // at once
    volume.used = 0
    await second.pass(500)
    expect(second.space.isFull).toBe(false)
    await second.pass(60_000)
    expect(volume.size).toBe(reserveBytes)
  })

  test('writes wait until there is space, and are given up when the node closes', async () => {
    const volume = new FakeVolume()
    volume.used = 2_048 * mib
    const { space, pass } = await watch(volume)
    const answers: string[] = []
    void space.freed().then((isWorthIt) => answers.push(`write ${isWorthIt}`))
    void space.enoughToStart().then(() => answers.push('start'))
    await pass(60_000)
    expect(answers).toEqual([])
    expect(space.reason).toContain('0 MiB free, 448 MiB needed, and writes wait')
    volume.used = 1_000 * mib
    await pass(500)
    expect(answers).toEqual(['write true', 'start'])
    const last = space.freed()
    space.close()
    expect([await last, await space.freed()]).toEqual([false, false])
  })

  test('a quota that the file system does not tell of counts as a full disk', async () => {
    const volume = new FakeVolume()
    const { space, pass } = await watch(volume)
    await pass(60_000)
    void space.freed()
    await pass(500)
    expect([space.isFull, volume.size]).toEqual([true, reserveBytes / 2])
    volume.quota = reserveBytes / 2
    await pass(60_000)
    expect(space.reason).toMatch(/^the disk is full: \d+ MiB free, but .*quota.*inodes/)
    volume.quota = Infinity
    await pass(60_000)
    expect([space.isFull, volume.size]).toEqual([false, reserveBytes])
  })

  test.for<[string, number, number[], boolean[]]>([
    [
      'run out, and come back',
      1e6,
      [1_100, 900, 0, 1_100, 1_300],
      [false, true, true, true, false],
    ],
    ['are few in all', 1_000, [900, 9], [false, true]],
    ['are not counted', 0, [0], [false]],
    ['are only counted when they are used', 1e6, [0], [false]],
  ])('inodes that %s', async ([, all, frees, fulls]) => {
    const volume = new FakeVolume()
    const { space, pass } = await watch(volume)
    const seen: boolean[] = []
    for (const free of frees) {
      volume.inodes = { free, all }
      await pass(250)
      seen.push(space.reason?.includes('few inodes') === true)
    }
    expect(seen).toEqual(fulls)
  })

  test('a reserve that cannot be opened is told of once, and taken later', async () => {
    const volume = new FakeVolume()
    const lines: string[] = []
    const { pass } = await watch(volume, { ...silentLogger, error: (_, says) => lines.push(says) })
    const reserve = volume.reserve.bind(volume)
    volume.reserve = () => Promise.reject(new Error('EMFILE: too many open files'))
    await pass(20_000)
    expect(lines).toEqual(['the free space of the disk is not known'])
    volume.reserve = reserve
    await pass(20_000)
    expect(volume.size).toBe(reserveBytes)
  })

  test('a node that has space again says so soon', async () => {
    const { space, pass } = await watch(new FakeVolume())
    await pass(60_000)
    void space.freed()
    await pass(250)
    expect(space.isFull).toBe(true)
    await pass(1_500)
    expect(space.isFull).toBe(false)
  })
})

/** Space that the test gives. */
class GivenSpace implements FreeSpace {
  isFull = false
  readonly #waiting: ((isWorthIt: boolean) => void)[] = []

  get waits(): number {
    return this.#waiting.length
  }

  freed(): Promise<boolean> {
    this.isFull = true
    return new Promise((go) => this.#waiting.push(go))
  }

  give(isWorthIt: boolean): void {
    this.isFull = false
    for (const go of this.#waiting.splice(0)) go(isWorthIt)
  }
}

const body = 'x'.repeat(300)
const turn = (): Promise<void> => new Promise((go) => setImmediate(go))
const waitFor = async (holds: () => boolean): Promise<void> => {
  while (!holds()) await turn()
}

describe('the log on a full disk', () => {
  const options = { metrics: noMetrics, segmentBytes: 2_048 }
  const fatalIsAFailure = (error: Error): void => {
    throw error
  }

  test.for([0, 1, 2, 3, 4, 5, 6, 7])(
    'waits, answers nothing, and loses nothing when it is killed: after %i records',
    async (before) => {
      const disk = new FaultyDisk()
      const space = new GivenSpace()
      const log = await SegmentedLog.openOn(disk, { ...options, space, onFatal: fatalIsAFailure })
      const append = (at: number): Promise<void> =>
        store(log, 1, { hardState: state(1, 1, 0), entries: run(at, at, 1, body) })
      for (let at = 1; at <= before; at++) await append(at)
      disk.isFull = true
      let isDone = false
      void append(before + 1).then(() => (isDone = true))
      await waitFor(() => space.waits > 0)
      for (let i = 0; i < 20; i++) await turn()
      expect(isDone).toBe(false)
      const killed = disk.kill()
      const found = await SegmentedLog.openOn(killed, { ...options, onFatal: fatalIsAFailure })
      expect([found.group(1).lastIndex(), found.lostTail]).toEqual([before, false])
    },
  )

  test('goes on by itself when there is space', async () => {
    const disk = new FaultyDisk()
    const space = new GivenSpace()
    const log = await SegmentedLog.openOn(disk, { ...options, space, onFatal: fatalIsAFailure })
    for (let at = 1; at <= 40; at++) {
      disk.isFull = at % 3 === 0
      const done = store(log, 1, { hardState: state(1, 1, 0), entries: run(at, at, 1, body) })
      if (disk.isFull) await waitFor(() => space.waits > 0)
      disk.isFull = false
      space.give(true)
      await done
    }
    await log.close()
    const again = await SegmentedLog.openOn(disk, { ...options, onFatal: fatalIsAFailure })
    expect([again.group(1).lastIndex(), again.lostTail]).toEqual([40, false])
    await again.close()
  })

  test('a segment that was made smaller for lack of space does not count as cut', async () => {
    const disk = new FaultyDisk()
    const space = new GivenSpace()
    space.isFull = true
    const usual = { metrics: noMetrics, space, onFatal: fatalIsAFailure }
    const log = await SegmentedLog.openOn(disk, usual)
    await store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 1, 1, body) })
    await log.close()
    const again = await SegmentedLog.openOn(disk, usual)
    expect([again.group(1).lastIndex(), again.lostTail, again.fence]).toEqual([1, false, 0])
    await again.close()
  })

  test('a node that closes gives up what waits, and says why', async () => {
    const disk = new FaultyDisk()
    const space = new GivenSpace()
    const fatal: Error[] = []
    const onFatal = (error: Error): void => void fatal.push(error)
    const log = await SegmentedLog.openOn(disk, { ...options, space, onFatal })
    disk.isFull = true
    void store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 1, 1, body) })
    await waitFor(() => space.waits > 0)
    space.give(false)
    await log.close()
    expect(fatal.map(({ cause }) => (cause as NodeJS.ErrnoException).code)).toEqual(['ENOSPC'])
  })
})

describe('the store on a full disk', () => {
  const group = groupRange(1)
  const key = (n: number): Uint8Array => Buffer.concat([group.gte, Buffer.from([n])])
  const value = Buffer.from('value')

  /** After the first write of key 99 LevelDB takes nothing until it is opened anew, as on a full disk. */
  async function onFullDisk(task: (store: LevelStore, space: GivenSpace) => Promise<void>) {
    const dir = await mkdtemp(join(tmpdir(), 'flotilla-full-'))
    type Method = (this: PlainLevel, ...of: any[]) => Promise<void>
    const batchAsIs = Reflect.get(PlainLevel.prototype, 'batchAsIs') as Method
    const open = Reflect.get(PlainLevel.prototype, 'open') as Method
    let is: 'roomy' | 'full' | 'opened anew' = 'roomy'
    PlainLevel.prototype.batchAsIs = function (ops) {
      if (is === 'roomy' && ops.some((op) => op.key.at(-1) === 99)) is = 'full'
      return is === 'full' ? Promise.reject(noSpace()) : batchAsIs.call(this, ops)
    }
    PlainLevel.prototype.open = async function () {
      await open.call(this, {})
      if (is === 'full') is = 'opened anew'
    }
    const space = new GivenSpace()
    const onFatal = (error: Error): void => {
      throw error
    }
    try {
      const store = await LevelStore.open(dir, { onFatal, metrics: noMetrics, space })
      await task(store, space)
      await store.close()
      expect(is).toBe('opened anew')
    } finally {
      Object.assign(PlainLevel.prototype, { batchAsIs, open })
      await rm(dir, { recursive: true })
    }
  }

  test('reads go on while a write waits, and it is done when there is space', async () => {
    await onFullDisk(async (store, space) => {
      await store.write([{ key: key(1), value }])
      const view = store.snapshot()
      const waiting = store.write([{ key: key(99), value }])
      const behind = store.write([{ key: key(2), value }])
      await waitFor(() => space.waits > 0)
      expect(await store.get(key(1))).toBeDefined()
      expect(await store.range(group)).toHaveLength(1)
      const reading = Promise.all([waiting, store.get(key(1)), store.range(group), store.sync()])
      space.give(true)
      const during = Promise.all([store.get(key(1)), store.range(group)])
      expect((await reading)[1]).toBeDefined()
      expect((await during)[0]).toBeDefined()
      await behind
      expect(await store.range(group)).toHaveLength(3)
      // A view ends with LevelDB. Whoever reads it takes another one, and the node goes on.
      const late = view.iterate(group, 1_000, () => Promise.resolve(true))
      await expect(late).rejects.toThrow(ViewLost)
      await view.close()
      expect(store.doubtful).toBe(false)
    })
  })

  test('a view says that it is lost also before LevelDB is open again', async () => {
    await onFullDisk(async (store, space) => {
      const view = store.snapshot()
      const waiting = store.write([{ key: key(99), value }])
      await waitFor(() => space.waits > 0)
      const open = Reflect.get(PlainLevel.prototype, 'open') as () => Promise<void>
      let failure: unknown
      PlainLevel.prototype.open = async function () {
        await view.iterate(group, 1_000, () => Promise.resolve(true)).catch((it) => (failure = it))
        await open.call(this)
      }
      space.give(true)
      await waiting
      await view.close()
      expect(failure).toBeInstanceOf(ViewLost)
    })
  })
})
