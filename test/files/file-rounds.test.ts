import { expect, onTestFinished, test } from 'vitest'
import { FileChecks } from '../../src/files/file-checks.ts'
import type { FileStore } from '../../src/files/file-store.ts'
import { FileRounds } from '../../src/files/file-rounds.ts'
import type { FileRoundsDeps } from '../../src/files/file-rounds.ts'
import { SweepGuard } from '../../src/files/sweep-guard.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { GroupId } from '../../src/ids/group-id.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { VirtualTime } from '../group/virtual-time.ts'

const file = fileIdFromBytes(Buffer.alloc(16))
const stored = { size: 1, type: '', hash: '', at: 0 }

type Rounds = Pick<FileRoundsDeps, 'store' | 'manifests'> & Partial<FileRoundsDeps>

/** Rounds over the partitions 1 to 3, all of which this node leads. */
function roundsOf(changes: Rounds): FileRounds {
  const { clock, timers } = realSystem((error) => {
    throw error
  })
  return new FileRounds({
    partitions: () => [1, 2, 3] as GroupId[],
    checks: { open: [], due: () => null },
    guard: { heardUntil: async () => Infinity, silent: undefined },
    isBehind: () => false,
    applied: () => undefined,
    ownedInTerm: () => 1,
    ask: async () => true,
    graceMs: 0,
    pauses: { roundMs: 60_000, soonMs: 60_000, partitionMs: 1 },
    clock,
    timers,
    logger: silentLogger,
    metrics: noMetrics,
    ...changes,
    store: { ...changes.store, countMissing() {} },
  })
}

test('a partition whose files cannot be tended does not keep the others from it', async () => {
  const tended: (readonly [GroupId, readonly FileId[]])[] = []
  const warned: unknown[] = []
  const store = {
    async tend(partition: GroupId, _known: unknown, _isOwner: boolean, swept: readonly FileId[]) {
      tended.push([partition, swept])
      if (partition === 1) throw new Error('this object is locked')
    },
  } as unknown as FileStore
  const rounds = roundsOf({
    store,
    async *manifests(partition) {
      if (partition === 3) yield [file, { uid: '', named: 0, shown: 0, since: 0 }]
    },
    logger: { ...silentLogger, warn: (facts: object) => warned.push(facts) },
  })
  rounds.start()
  await expect.poll(() => warned, { timeout: 10_000 }).toHaveLength(1)
  rounds.close()
  expect(tended).toEqual([
    [1, []],
    [2, []],
    [3, [file]],
  ])
  expect(warned).toEqual([{ error: 'Error: this object is locked' }])
})

test('a partition without files is read again when it has changed', async () => {
  const applied = new Map<GroupId, number>([
    [1, 5],
    [2, 5],
  ])
  const reads: GroupId[] = []
  let begun = 0
  const rounds = roundsOf({
    store: { tend: async () => undefined } as unknown as FileStore,
    partitions: () => {
      if (++begun === 3) applied.set(1, 6)
      return [1, 2, 3] as GroupId[]
    },
    async *manifests(partition) {
      reads.push(partition)
      if (partition === 2) yield [file, { uid: '', named: 1, shown: 0, since: 0 }]
    },
    applied: (partition) => applied.get(partition),
    ownedInTerm: () => undefined,
    pauses: { roundMs: 1, soonMs: 1, partitionMs: 1 },
  })
  rounds.start()
  await expect.poll(() => begun, { timeout: 10_000 }).toBeGreaterThan(3)
  rounds.close()
  // 2 has a file, and nobody knows of 3 whether it changes.
  expect(reads.slice(0, 9)).toEqual([1, 2, 3, 2, 3, 1, 2, 3, 2])
})

test('a partition is checked as soon as its rows are here, and again with other keepers, voters or rows', async () => {
  const time = new VirtualTime()
  const now = { keepers: [2], opened: 1, applied: 0, committed: undefined as number | undefined }
  let voters = [1, 2]
  const checks = new FileChecks({
    self: 1,
    partitions: 1,
    keepersOf: () => now.keepers,
    votersOf: () => voters,
    opened: () => now.opened,
    applied: () => now.applied,
    committed: () => now.committed,
  })
  const store = { tend: async () => undefined } as unknown as FileStore
  const rounds = roundsOf({ store, checks, async *manifests() {}, clock: time, timers: time })
  /** Whether it is unchecked at once, and a second later. */
  const after = async (change: Partial<typeof now>): Promise<boolean[]> => {
    Object.assign(now, change)
    const atOnce = checks.open.includes(1)
    await time.advance(1_000)
    return [atOnce, checks.open.includes(1)]
  }
  rounds.start()
  expect(await after({})).toEqual([false, false])
  expect(await after({ keepers: [2, 1] })).toEqual([true, true])
  expect(await after({ committed: 9 })).toEqual([true, true])
  expect(await after({ applied: 9, committed: 12 })).toEqual([true, false])
  expect(await after({ keepers: [1, 2], applied: 12 })).toEqual([false, false])
  expect(await after({ keepers: [1, 3] })).toEqual([true, false])
  expect(await after({ opened: 2 })).toEqual([true, false])
  voters = [1, 3]
  expect(await after({})).toEqual([true, false])
  rounds.close()
})

test('work that turns up in a pause does not wait for its end', async () => {
  const time = new VirtualTime()
  let isBehind = false
  let tended = 0
  const rounds = roundsOf({
    store: { tend: async () => void tended++ } as unknown as FileStore,
    async *manifests() {},
    isBehind: () => isBehind,
    pauses: { roundMs: 30_000, soonMs: 2_000, partitionMs: 0 },
    clock: time,
    timers: time,
  })
  rounds.start()
  await time.advance(5_000)
  isBehind = true
  await time.advance(1_000)
  rounds.close()
  expect(tended).toBe(6)
})

test('while the clock is in doubt, a file that nothing names stays', async () => {
  const time = Object.assign(new VirtualTime(), { isInDoubt: true })
  const swept = new Set<string>()
  const rounds = roundsOf({
    store: { tend: async () => undefined } as unknown as FileStore,
    async *manifests() {
      yield [file, { uid: '', named: 0, shown: 0, since: 0 }]
    },
    ask: async (id) => swept.add(id).size > 0,
    clock: time,
    timers: time,
  })
  rounds.start()
  await time.advance(200_000)
  expect([...swept]).toEqual([])
  time.isInDoubt = false
  await time.advance(200_000)
  rounds.close()
  expect([...swept]).toEqual([file])
})

test.for([
  { after: 'an outage that the rounds have seen', lastsMs: 2_500, term: 3, hadFile: true },
  { after: 'an outage between two visits', lastsMs: 0, term: 3, hadFile: true },
  { after: 'a restore, which takes no new term', lastsMs: 2_500, term: 1, hadFile: false },
  { after: 'a restore between two visits', lastsMs: 0, term: 1, hadFile: false },
])('after $after, a file stays until news of it may have arrived', async (it) => {
  const time = new VirtualTime()
  const now = { term: 1 as number | undefined, since: time.now(), swept: 0 }
  let hasFile = it.hadFile
  const rounds = roundsOf({
    store: { tend: async () => undefined } as unknown as FileStore,
    partitions: () => [1],
    async *manifests() {
      if (hasFile) yield [file, { uid: '', named: 0, shown: 0, since: now.since }]
    },
    ownedInTerm: () => now.term,
    ask: async () => ++now.swept > 0,
    graceMs: 600_000,
    pauses: { roundMs: 30_000, soonMs: 2_000, partitionMs: 0 },
    isBehind: () => true,
    clock: time,
    timers: time,
  })
  rounds.start()
  await time.advance(3_595_000) // an upload may take an hour
  now.term = undefined
  hasFile = true
  await time.advance(it.lastsMs)
  now.term = it.term
  await time.advance(29_000)
  expect(now.swept).toBe(0)
  await time.advance(10_000)
  rounds.close()
  expect(now.swept).toBeGreaterThan(0)
})

test.for([
  { files: 10, state: 'settled', visits: 120 },
  { files: 600, state: 'settled', visits: 3 },
  { files: 600, state: 'changing', visits: 60 },
  { files: 600, state: 'behind', visits: 60 },
  { files: 600, state: 'unnamed', visits: 60 },
  { files: 600, state: 'deleted', visits: 60 },
  { files: 6_000, state: 'changing', visits: 6 },
])('$files files, $state: $visits visits in an hour', async ({ files, state, visits }) => {
  const time = new VirtualTime()
  let tended = 0
  const rounds = roundsOf({
    store: { tend: async () => void tended++ } as unknown as FileStore,
    partitions: () => [1],
    async *manifests() {
      const named = state === 'unnamed' ? 0 : 1
      const links = { named, shown: 0, ...(state === 'deleted' && { isDeleted: true as const }) }
      for (let n = 0; n < files; n++) yield [file, { uid: '', ...links, since: 0 }]
    },
    applied: () => (state === 'changing' ? time.monotonic() : 1),
    isBehind: () => state === 'behind',
    ownedInTerm: () => undefined,
    pauses: { roundMs: 30_000, soonMs: 2_000, partitionMs: 0 },
    clock: time,
    timers: time,
  })
  rounds.start()
  await time.advance(61_000)
  expect(tended).toBeGreaterThanOrEqual(3) // a replica that has just started may lack much
  await time.advance(3_600_000)
  tended = 0
  await time.advance(3_600_000)
  rounds.close()
  expect(tended).toBe(visits)
})

test('while another partition is silent, a file stays: the news that it is named may wait there', async () => {
  const time = new VirtualTime()
  const now = { silent: 20, swept: 0 }
  const isAnswering = async (partition: GroupId) => partition !== now.silent
  const around = { clock: time, logger: silentLogger, metrics: noMetrics }
  const rounds = roundsOf({
    store: { tend: async () => undefined } as unknown as FileStore,
    guard: new SweepGuard({ partitions: 20, isAnswering, ...around }),
    async *manifests() {
      yield [file, { file: stored, uid: '', named: 0, shown: 0, since: -Infinity }]
    },
    ask: async () => ++now.swept > 0,
    graceMs: 600_000,
    pauses: { roundMs: 30_000, soonMs: 2_000, partitionMs: 0 },
    isBehind: () => true,
    clock: time,
    timers: time,
  })
  rounds.start()
  await time.advance(100_000)
  now.silent = 0
  await time.advance(29_000)
  expect(now.swept).toBe(0)
  await time.advance(10_000)
  rounds.close()
  expect(now.swept).toBeGreaterThan(0)
})

/** Rounds over a partition with a file that nothing names and an upload that never ended, while partition 20 is silent. */
async function besideSilence() {
  const time = new VirtualTime()
  const now = { silent: 20, term: 1 as number | undefined, named: 0 }
  const upload = fileIdFromBytes(Buffer.alloc(16, 1))
  const swept = new Set<string>()
  const isAnswering = async (partition: GroupId) => partition !== now.silent
  const around = { clock: time, logger: silentLogger, metrics: noMetrics }
  const rounds = roundsOf({
    store: { tend: async () => undefined } as unknown as FileStore,
    guard: new SweepGuard({ partitions: 20, isAnswering, ...around }),
    partitions: () => (now.term === undefined ? [] : [1]),
    async *manifests() {
      const old = { uid: '', shown: 0, since: -Infinity } as const
      yield [file, { ...old, named: now.named, file: stored }]
      yield [upload, { ...old, named: 0 }]
    },
    ownedInTerm: () => now.term,
    ask: async (id) => swept.add(id).size > 0,
    graceMs: 600_000,
    pauses: { roundMs: 30_000, soonMs: 2_000, partitionMs: 0 },
    clock: time,
    timers: time,
  })
  rounds.start()
  onTestFinished(() => rounds.close())
  await time.advance(100_000)
  return { time, now, upload, swept, rounds }
}

test('an upload that never ended goes although a partition is silent', async () => {
  const { swept, upload } = await besideSilence()
  expect([...swept]).toEqual([upload])
})

test.for([
  { until: 'the partition answers', change: { silent: 0 } },
  { until: 'they are named', change: { named: 1 } },
  { until: 'their partition has moved away', change: { term: undefined } },
])('the node tells of files that a silent partition keeps, until $until', async ({ change }) => {
  const { time, now, rounds } = await besideSilence()
  expect(rounds.postponed).toEqual({ files: 1, partition: 20 })
  Object.assign(now, change)
  await time.advance(31_000)
  expect(rounds.postponed).toBeNull()
})

test.for([
  { owner: 'answers', answerMs: 5, swept: 20_000 },
  { owner: 'is lost', answerMs: 4_000, swept: 0 },
])('a check does not wait for thousands of unused files whose owner $owner', async (it) => {
  const time = new VirtualTime()
  const left = new Set(Array.from({ length: 20_000 }, (_, n) => String(n) as FileId))
  const now = { term: 1 as number | undefined, dueAt: Infinity, checkedAt: Infinity }
  const isOpen = () => now.dueAt < Infinity && now.checkedAt === Infinity
  const checked = () => void (now.checkedAt = time.monotonic())
  const rounds = roundsOf({
    store: { tend: async () => undefined } as unknown as FileStore,
    checks: {
      get open() {
        return isOpen() ? [2] : []
      },
      due: (partition) => (partition === 2 && isOpen() ? checked : null),
    },
    partitions: () => [1],
    async *manifests(partition) {
      for (const id of partition === 1 ? left : [])
        yield [id, { uid: '', named: 0, shown: 0, since: -Infinity }]
    },
    applied: () => left.size,
    ownedInTerm: () => now.term,
    async ask(id) {
      now.dueAt = Math.min(now.dueAt, time.monotonic())
      if (it.swept === 0) now.term = undefined
      await new Promise<void>((resolve) => time.after(it.answerMs, resolve))
      return it.swept === 0 ? undefined : left.delete(id as FileId)
    },
    pauses: { roundMs: 30_000, soonMs: 2_000, partitionMs: 0 },
    clock: time,
    timers: time,
  })
  rounds.start()
  await time.advance(700_000)
  rounds.close()
  expect(now.checkedAt - now.dueAt).toBeLessThan(5_000)
  expect(20_000 - left.size).toBe(it.swept)
})
