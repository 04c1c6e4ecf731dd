import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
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
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { HighWater } from '../../src/store/high-water.ts'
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

function open(nodes = 3): Promise<NodeData> {
  return openNodeData(configOf(nodes), {
    ...realSystem(fatal),
    self: 1,
    logger: { ...silentLogger, error: (_, says) => void errors.push(says) },
    fatal,
    openLog: (onFatal) =>
      SegmentedLog.open(join(dir, 'log'), { onFatal, metrics: noMetrics, segmentBytes: 65_536 }),
    openStore: (onFatal) => LevelStore.open(join(dir, 'data'), { onFatal, metrics: noMetrics }),
  })
}

/** The log has entry 1. Then it takes entries up to 4 in `term`, the store stands at `applied`, and the log is as before. */
async function putBack(term: number, applied: number, voters = [1, 2, 3]): Promise<void> {
  const first = await open(voters.length)
  const conf = { voters, outgoing: [], learners: [], learnersNext: [], autoLeave: false }
  const begin = { snapshot: { index: 1, term: 1, conf }, hardState: state(1, 0, 1) }
  for (const id of [0, partition]) await append(first.log, id, begin)
  await PartitionRows.writeApplied(partition, first.store, 1)
  await closeNodeData(first)
  cpSync(join(dir, 'log'), join(dir, 'old'), { recursive: true })

  const later = await open(voters.length)
  await append(later.log, partition, { hardState: state(term, 2, 4), entries: run(2, 4, term) })
  await PartitionRows.writeApplied(partition, later.store, applied)
  await closeNodeData(later)
  takeOld()
}

function takeOld(): void {
  rmSync(join(dir, 'log'), { recursive: true })
  renameSync(join(dir, 'old'), join(dir, 'log'))
}

test.each([
  ['rows are ahead', 2, 4, 16],
  ['rows are ahead, and terms have risen since', 40, 4, 48],
  ['only terms have risen', 40, 1, 48],
])(
  '%s: the node waits for a refill, above all that it has promised',
  async (_, term, at, fence) => {
    await putBack(term, at)
    for (let start = 0; start < 2; start++) {
      const data = await open()
      const applied = await PartitionRows.readApplied(partition, data.store)
      expect([data.log.lostTail, data.log.fence, applied]).toEqual([true, fence, 1])
      await closeNodeData(data)
    }
    expect(errors).toEqual([expect.stringContaining('the log is older than the store')])
    // The fault harness excuses these words only right after it has damaged files.
    expect([lostEntryWords.test(errors[0]!), diskWords.test(errors[0]!)]).toEqual([true, false])
    expect(readdirSync(dir).sort()).toEqual(['data', 'log'])
  },
)

test.each([
  [1, false],
  [2, true],
])('a log without any group, and rows of meta at %i: lost is %s', async (applied, isLost) => {
  await closeNodeData(await open())
  cpSync(join(dir, 'log'), join(dir, 'old'), { recursive: true })
  const later = await open()
  await append(later.log, 0, { hardState: state(1, 0, 0) })
  await writeSaved(later.store, { state: null, applied })
  await closeNodeData(later)
  // The ceiling was on disk before the write that is lost.
  const mark = await HighWater.open(new NodeDisk(join(dir, 'old'), noMetrics))
  await mark?.admit(1)
  await mark?.close()
  takeOld()
  const data = await open()
  expect(data.log.lostTail).toBe(isLost)
  await closeNodeData(data)
})

const copy = (): string => join(dir, 'data', 'CEILING')

test.each([
  ['missing', async () => rmSync(copy())],
  ['cut', async () => writeFileSync(copy(), '')],
  ['changed', async () => writeFileSync(copy(), readFileSync(copy()).fill(0, 40, 48))],
  [
    "another log's",
    async () => {
      const own = dir
      dir = join(own, 'other')
      await putBack(2, 4)
      cpSync(copy(), join(own, 'data', 'CEILING'))
      dir = own
    },
  ],
])('with a copy of the ceiling that is %s, every start is refused', async (_, spoil) => {
  await putBack(40, 4)
  await spoil()
  for (let start = 0; start < 2; start++) await expect(open()).rejects.toThrow(GroupDamaged)
})

test('a start whose log fits makes a spoilt copy anew', async () => {
  await putBack(2, 1)
  writeFileSync(copy(), 'spoilt')
  const first = await open()
  await PartitionRows.writeApplied(partition, first.store, 4)
  await closeNodeData(first)
  const second = await open()
  expect(second.log.fence).toBe(16)
  await closeNodeData(second)
})

test('the only node is told of accept-loss, which keeps its rows', async () => {
  await putBack(2, 4, [1])
  await expect(open(1)).rejects.toThrow(TailLost)
  await acceptNodeLoss(configOf(1), 1)
  const data = await open(1)
  expect(await PartitionRows.readApplied(partition, data.store)).toBeGreaterThanOrEqual(4)
  await closeNodeData(data)
})
