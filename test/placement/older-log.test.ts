import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { diskWords, lostEntryWords } from '../../jepsen-lite/nemesis/disk-nemeses.ts'
import type { NodeConfig } from '../../src/config/config.ts'
import { TailLost } from '../../src/group/lost-tail.ts'
import { GroupDamaged } from '../../src/group/opening.ts'
import { writeSaved } from '../../src/meta/saved.ts'
import { realSystem } from '../../src/node/system.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { acceptNodeLoss } from '../../src/placement/lost-tail.ts'
import { closeNodeData, openNodeData, type NodeData } from '../../src/placement/node-data.ts'
import { openStoppedLog } from '../../src/placement/stopped-node.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { unwatchedSpace } from '../../src/store/free-space.ts'
import { HighWater, trustedCopy } from '../../src/store/high-water.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { NodeDisk } from '../../src/store/node-disk.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { run, state, store as append } from '../conformance/log.ts'

/** A log that is older than its store: it has lost its last writes without a trace, or was put back. */

let dir = ''
let errors: string[] = []
beforeEach(() => ([dir, errors] = [mkdtempSync(join(tmpdir(), 'flotilla-older-log-')), []]))
afterEach(() => rmSync(dir, { recursive: true }))

const partition = 1
const fatal = (error: unknown): never => {
  throw error
}

function configOf(nodes: number): NodeConfig {
  const founder = { self: { data: dir }, joined: null, nodes: Array(nodes).fill({}) }
  return { ...founder, cluster: { partitions: 1 } } as unknown as NodeConfig
}

function open(nodes = 3, { hasBegun = false } = {}): Promise<NodeData> {
  return openNodeData(configOf(nodes), {
    ...realSystem(fatal),
    self: 1,
    logger: { ...silentLogger, error: (_, says) => void errors.push(says) },
    fatal,
    openLog: (onFatal) =>
      SegmentedLog.open(join(dir, 'log'), {
        onFatal,
        metrics: noMetrics,
        segmentBytes: 65_536,
        hasBegun,
      }),
    openStore: (onFatal) => LevelStore.open(join(dir, 'data'), { onFatal, metrics: noMetrics }),
  })
}

const copy = (): string => join(dir, 'data', 'HIGH-WATER')
const segments = (): string[] =>
  readdirSync(join(dir, 'log'))
    .filter((name) => name.endsWith('.seg'))
    .sort()

/** Has `work` done while the log that `undone` took away is in place. */
async function withRightLog(work: () => Promise<void>): Promise<void> {
  renameSync(join(dir, 'log'), join(dir, 'old'))
  renameSync(join(dir, 'right'), join(dir, 'log'))
  await work()
  renameSync(join(dir, 'log'), join(dir, 'right'))
  renameSync(join(dir, 'old'), join(dir, 'log'))
}

/** Has `work` done, and then leaves the log as it was before, and with `isTraceless` the copy of its mark, too. */
async function undone(
  data: NodeData,
  isTraceless: boolean,
  work: () => Promise<void>,
): Promise<void> {
  await data.log.refilled() // waits for the marks on their way
  cpSync(join(dir, 'log'), join(dir, 'old'), { recursive: true })
  const mark = readFileSync(copy())
  await work()
  await closeNodeData(data)
  renameSync(join(dir, 'log'), join(dir, 'right'))
  renameSync(join(dir, 'old'), join(dir, 'log'))
  if (isTraceless) writeFileSync(copy(), mark)
}

/** The log has entry 1. It had entries up to 4 in `term`, and the store has their rows. */
async function older({ term = 2, isTraceless = true, voters = [1, 2, 3] } = {}) {
  const data = await open(voters.length)
  const conf = { voters, outgoing: [], learners: [], learnersNext: [], autoLeave: false }
  const begin = { snapshot: { index: 1, term: 1, conf }, hardState: state(1, 0, 1) }
  for (const id of [0, partition]) await append(data.log, id, begin)
  await undone(data, isTraceless, async () => {
    await append(data.log, partition, { hardState: state(term, 2, 4), entries: run(2, 4, term) })
    await PartitionRows.writeApplied(partition, data.store, 4)
  })
}

/** What a start finds: whether the tail is lost, the fence, and where the rows stand. */
async function started(nodes = 3): Promise<[boolean, number, number]> {
  const data = await open(nodes)
  const applied = await PartitionRows.readApplied(partition, data.store)
  await closeNodeData(data)
  return [data.log.lostTail, data.log.fence, applied]
}

test('after a loss without a trace the node waits for a refill', async () => {
  await older()
  for (let start = 0; start < 2; start++) expect(await started()).toEqual([true, 32, 1])
  expect(errors).toEqual([expect.stringContaining('the log is older than the store')])
  // The fault harness excuses these words only right after it has damaged files.
  expect([lostEntryWords.test(errors[0]!), diskWords.test(errors[0]!)]).toEqual([true, false])
  expect(readdirSync(dir).filter((name) => name.startsWith('damaged'))).toEqual([])
})

test('a log that was put back is refused again and again, and the right one can follow', async () => {
  await older({ isTraceless: false })
  for (let start = 0; start < 4; start++) await expect(open()).rejects.toThrow(GroupDamaged)
  rmSync(join(dir, 'log'), { recursive: true })
  renameSync(join(dir, 'right'), join(dir, 'log'))
  expect(await started()).toEqual([false, 0, 4])
})

test('if commands have made such a log look new, the fence is still above all that was promised', async () => {
  await older({ term: 40, isTraceless: false })
  for (let n = 0; n < 3; n++) await (await openStoppedLog(dir)).close()
  expect(await started()).toEqual([true, 64, 1])
})

test.each([
  ['damaged', () => rmSync(join(dir, 'log', segments()[0]!))],
  ['short', () => segments().forEach((name) => rmSync(join(dir, 'log', name)))],
])(
  'an old log that is %s as well is refilled with the fence of the right one',
  async (_, spoil) => {
    await closeNodeData(await open())
    await older({ term: 40, isTraceless: false })
    spoil()
    expect((await started()).slice(0, 2)).toEqual([true, 48])
  },
)

test('so is one that was copied while it waited for a refill', async () => {
  await older({ term: 40, isTraceless: false })
  const marks = await HighWater.open(new NodeDisk(join(dir, 'log'), noMetrics))
  await marks!.saveLoss()
  await marks!.close()
  await withRightLog(async () => {
    for (let start = 0; start < 2; start++) await closeNodeData(await open())
  })
  expect(await started()).toEqual([true, 48, 1])
})

test.each([
  ['cannot be read', 'high-water-copy'],
  ['is not mounted yet', ''],
])('a start whose log %s keeps the copy of the mark', async (_, name) => {
  await older()
  const [path, away] = [join(dir, 'log', name), join(dir, 'away')]
  renameSync(path, away)
  if (name !== '') symlinkSync('.', path)
  await expect(open(3, { hasBegun: true })).rejects.toThrow(/EISDIR|"high-water-copy" are missing/)
  rmSync(path, { recursive: true })
  renameSync(away, path)
  expect(await started()).toEqual([true, 32, 1])
})

test.each([
  [1, false],
  [2, true],
])('a log without any group, and rows of meta at %i: lost is %s', async (applied, isLost) => {
  const data = await open()
  await append(data.log, 0, { hardState: state(1, 0, 0) })
  await undone(data, true, () => writeSaved(data.store, { state: null, applied }))
  expect((await started())[0]).toBe(isLost)
})

test.each([
  ['missing', async () => rmSync(copy())],
  ['cut', async () => writeFileSync(copy(), '')],
  [
    "another log's",
    async () => {
      const own = dir
      dir = join(own, 'other')
      await older()
      cpSync(copy(), join(own, 'data', 'HIGH-WATER'))
      dir = own
    },
  ],
])('with a copy of the mark that is %s, rows ahead of the log are refused', async (_, spoil) => {
  await older()
  await spoil()
  for (let start = 0; start < 2; start++) await expect(open()).rejects.toThrow(GroupDamaged)
})

test.each([
  ['spoilt', () => writeFileSync(copy(), 'spoilt')],
  ['unreadable', () => (rmSync(copy()), symlinkSync('.', copy()))],
])('a start whose log fits replaces a copy that is %s', async (_, spoil) => {
  await closeNodeData(await open())
  spoil()
  await older()
  expect(await started()).toEqual([true, 32, 1])
})

test('a store that cannot be looked into has no copy, and is left for its own check', async () => {
  await closeNodeData(await open())
  const [log, store] = [join(dir, 'log'), join(dir, 'loop')]
  symlinkSync('loop', store)
  const found: unknown[] = []
  const copy = await trustedCopy({ log, store, space: unwatchedSpace }, (it) => found.push(it))
  expect([copy, found]).toEqual([null, [expect.objectContaining({ code: 'ELOOP' })]])
})

test('the only node is told of accept-loss, which keeps its rows', async () => {
  await older({ voters: [1] })
  await expect(open(1)).rejects.toThrow(TailLost)
  await acceptNodeLoss(configOf(1), 1)
  expect((await started(1))[2]).toBeGreaterThanOrEqual(4)
})
