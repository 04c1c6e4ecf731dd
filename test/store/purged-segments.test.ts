import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import type { CutGroups } from '../../src/store/log.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { entry, state, store } from '../conformance/log.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { FaultyDisk } from './faulty-disk.ts'

const secret = 'a text that was deleted'

/** Group 1 is busy, and group 2 is quiet. */
async function opened(disk: FaultyDisk, maxSegments = 8) {
  const options = { metrics: noMetrics, timers: new VirtualTime(), segmentBytes: 2_048 }
  const onFatal = (error: Error) => expect.unreachable(String(error.cause))
  const log = await SegmentedLog.openOn(disk, { ...options, onFatal, maxSegments })
  const seen = { acknowledged: 0 }
  const write = async (text: string, group = 1): Promise<void> => {
    const last = log.group(group).lastIndex()
    await store(log, group, { hardState: state(1, 0, last), entries: [entry(last + 1, 1, text)] })
    if (group === 1) seen.acknowledged = last + 1
  }
  const cut: CutGroups = async (last) => {
    await turn()
    for (const [group, upTo] of last) log.compact(group, upTo)
  }
  /** Writes until `work` has ended, or the disk. */
  const beside = async (work: Promise<void>): Promise<void> => {
    let isDone = false
    const done = work.finally(() => (isDone = true))
    const load = async (): Promise<void> => {
      while (!isDone) await write('new')
    }
    const loads = [load(), turn().then(load)]
    while (!isDone && !disk.isDead) await turn()
    if (!disk.isDead) await Promise.all([done, ...loads])
  }
  return { log, seen, write, cut, beside }
}

/** The secret is in segments, in the old rest of one, in spares, and with enough `more` in the next file. */
async function used(disk: FaultyDisk, more: number) {
  const it = await opened(disk)
  while (it.log.stats().segments < 6) await it.write(secret)
  it.log.compact(1, it.log.group(1).lastIndex())
  await it.write(secret, 2)
  for (let n = 0; n < more; n++) await it.write(secret)
  return it
}

async function filesWithSecret(disk: FaultyDisk): Promise<string[]> {
  return (await disk.list()).filter((name) => disk.content(name).live.includes(secret))
}

test.each(['quiet', 'busy'])('no file of a %s log has an earlier entry', async (kind) => {
  for (let more = 0; more < 30; more++) {
    const disk = new FaultyDisk()
    const { log, cut, beside, write, seen } = await used(disk, more)
    expect((await filesWithSecret(disk)).length).toBeGreaterThan(1)
    await (kind === 'busy' ? beside(log.purge(cut)) : log.purge(cut))
    expect(await filesWithSecret(disk)).toEqual([])
    await write('later')
    await log.close()
    const next = (await opened(disk)).log
    const ends = [next.group(1).lastIndex(), next.group(2).lastIndex()]
    expect([...ends, next.lostTail]).toEqual([seen.acknowledged, 1, false])
  }
})

test('a crowded log does not write them again into the new segment', async () => {
  const disk = new FaultyDisk()
  const { log, write, cut } = await opened(disk, 2)
  await write(secret, 2)
  await log.purge(async (last) => {
    for (let n = 0; n < 40; n++) {
      await write('new')
      log.compact(1, log.group(1).lastIndex())
    }
    await cut(last)
  })
  expect(await filesWithSecret(disk)).toEqual([])
})

test('a file that is becoming a spare just then is deleted', async () => {
  const disk = new FaultyDisk()
  const { log, write, cut } = await opened(disk)
  while (log.stats().segments < 4) await write(secret)
  const rename = disk.rename.bind(disk)
  let goOn = (): void => {}
  const held = new Promise<void>((resolve) => (goOn = resolve))
  disk.rename = (from, to) =>
    to.endsWith('.new') ? held.then(() => rename(from, to)) : rename(from, to)
  let cuts = 0
  await log.purge((last) => {
    if (++cuts === 2) goOn()
    return cut(last)
  })
  expect(await filesWithSecret(disk)).toEqual([])
})

test.each(['kill', 'loss of power'])(
  'STORE-3: after a %s at any point nothing is lost, and the next purge ends the work',
  async (end) => {
    for (let at = 1; ; at++) {
      const disk = new FaultyDisk()
      const { log, cut, beside, seen } = await used(disk, 12)
      disk.dieIn = at
      await beside(log.purge(cut).then(() => void (disk.dieIn = Infinity)))
      if (!disk.isDead) return expect(at).toBeGreaterThan(20)
      const crash = () =>
        disk.crash(
          () => at % 2 === 0,
          () => 0.5,
        )
      const left = end === 'kill' ? disk.kill() : crash()
      const next = await opened(left)
      expect(next.log.group(1).lastIndex()).toBeGreaterThanOrEqual(seen.acknowledged)
      expect([next.log.group(2).lastIndex(), next.log.lostTail]).toEqual([1, false])
      await next.log.purge(next.cut)
      expect(await filesWithSecret(left)).toEqual([])
    }
  },
)
