import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { rowsIn } from '../../src/backup/row-facts.ts'
import type { NodeConfig } from '../../src/config/config.ts'
import { TailLost } from '../../src/group/lost-tail.ts'
import { finishInstalls, markStaged, stage } from '../../src/group/staging.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { readSaved, writeSaved } from '../../src/meta/saved.ts'
import { seedState } from '../../src/meta/seed.ts'
import { realSystem } from '../../src/node/system.ts'
import { hasMailLeapt } from '../../src/partition/mail-leap.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { readAhead, rewindRows } from '../../src/partition/rewind.ts'
import { appliedKey, counterValue, readMailRow } from '../../src/partition/rows.ts'
import { readKnownMembers, rememberMembers } from '../../src/placement/known-members.ts'
import { acceptNodeLoss, prepareGroups } from '../../src/placement/lost-tail.ts'
import { closeNodeData, openNodeData } from '../../src/placement/node-data.ts'
import type { NodeData } from '../../src/placement/node-data.ts'
import { notedPartitions } from '../../src/placement/stopped-node.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import type { Log, Step } from '../../src/store/log.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { LeakyStore } from '../group/leaky-store.ts'
import { seedOf } from '../meta/seeds.ts'

let dir = ''
let config: NodeConfig
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-lost-tail-'))
  const founder = { self: { data: dir }, joined: null, nodes: [{}], cluster: { partitions: 1 } }
  config = founder as unknown as NodeConfig
})
afterEach(() => rmSync(dir, { recursive: true }))

const fatal = (error: unknown): never => {
  throw error
}
const stateOf = (count: number, replicationFactor = 3): MetaState =>
  seedState({ ...seedOf(count), partitions: 1, replicationFactor })
const remember = (state: MetaState): boolean => rememberMembers(dir, null, silentLogger)(state)
const append = (log: Log, id: number, step: Step): Promise<void> =>
  new Promise((done) => log.append(id, step, true, done))

/** Opens the folder as a start does, and closes it after `use`. */
async function started(
  use: (data: NodeData) => Promise<void> = async () => {},
  logger = silentLogger,
): Promise<void> {
  const data = await openNodeData(config, {
    ...realSystem(fatal),
    self: 1,
    logger,
    fatal,
    openLog: (onFatal) =>
      SegmentedLog.open(join(dir, 'log'), { onFatal, metrics: noMetrics, segmentBytes: 65_536 }),
    openStore: (onFatal) => LevelStore.open(join(dir, 'data'), { onFatal, metrics: noMetrics }),
  })
  try {
    await use(data)
  } finally {
    await closeNodeData(data)
  }
}

/** What is left of the log ends with entry 3, and names node 1 as the only voter of meta and of partition 1. */
function loseTail(state: MetaState, applied: number, rewoundTo?: number): Promise<void> {
  return started(async ({ log, store }) => {
    const conf = { voters: [1], outgoing: [], learners: [], learnersNext: [], autoLeave: false }
    const data = new Uint8Array(0)
    const entries = [2, 3].map((index) => ({ index, term: 2, kind: 'normal' as const, data }))
    const step = { hardState: { term: 2, vote: 1, commit: 3 }, entries, conf: null }
    for (const id of [0, 1])
      await append(log, id, { ...step, snapshot: { index: 1, term: 1, conf } })
    await writeSaved(store, { state, applied })
    await PartitionRows.writeApplied(1, store, applied)
    if (rewoundTo !== undefined) await rewindRows(1, store, rewoundTo)
    await log.noteLoss(0)
  })
}

test('a start says that it has to put the rows of a snapshot in place', async () => {
  const conf = { voters: [1], outgoing: [], learners: [], learnersNext: [], autoLeave: false }
  await started(async ({ store }) => {
    await stage(store, 1, [[Buffer.concat([groupPrefix(1), appliedKey]), counterValue(5)]])
    await markStaged(store, 1, { index: 5, term: 1, conf })
  })
  const told: object[] = []
  const logger = { ...silentLogger, info: (fields: object) => void told.push(fields) }
  await started(undefined, logger)
  await started(undefined, logger)
  expect(told).toEqual([{ groups: [1] }])
})

describe('the only node', () => {
  test.each([3, 7])('with rows at entry %i is told of accept-loss', async (applied) => {
    await loseTail(stateOf(1), applied)
    await expect(started()).rejects.toThrow(TailLost)
    await acceptNodeLoss(config, 1)
    await started()
  })

  test('gets no old entries over rows whose applied index a start has set back', async () => {
    await loseTail(stateOf(1), 7, 1)
    expect(await acceptNodeLoss(config, 1)).toMatchObject([{ keptTo: 7 }, { keptTo: 7 }])
    await started(async ({ log, store }) => {
      expect(log.group(1).firstIndex()).toBe(8)
      expect(await PartitionRows.readApplied(1, store)).toBe(7)
      expect(await readAhead(1, store)).toBeNull()
    })
  })

  test.each([
    [3, false],
    [7, true],
  ])('after a loss of power rows at entry %i may have holes: %s', async (applied, isDoubtful) => {
    await loseTail(stateOf(1), applied)
    writeFileSync(join(dir, 'data', 'LIFE'), 'open another-boot\n')
    await expect(started()).rejects.toThrow(TailLost)
    // Meta is one row.
    const expected = [{ isDoubtful: false }, { isDoubtful }]
    expect(await acceptNodeLoss(config, 1)).toMatchObject(expected)
  })

  test('is alone beside an edge that its rows take for a node that joins', async () => {
    const state = stateOf(2)
    const [founder, other] = state.members
    remember({ ...state, members: [founder!, { ...other!, role: 'edge' }] })
    await loseTail({ ...state, members: [founder!, { ...other!, state: 'joining' }] }, 3)
    expect(await acceptNodeLoss(config, 1)).toHaveLength(2)
  })
})

test('a node that was removed does not take itself for the only one that is left', async () => {
  const state = stateOf(2)
  const [founder, other] = state.members
  await loseTail({ ...state, members: [{ ...founder!, state: 'removed' }, other!] }, 3)
  expect(await acceptNodeLoss(config, 1)).toEqual([])
})

describe('a founder whose log has lost the joins of the others', () => {
  test.each([
    ['its rows', 3, 7],
    ['only members.json', 1, 3],
  ])('waits for them if %s can tell', async (_, inRows, applied) => {
    await loseTail(stateOf(inRows), applied)
    if (inRows === 1) remember(stateOf(3))
    expect(await acceptNodeLoss(config, 1)).toEqual([])
    await started(async ({ log }) => expect(log.lostTail).toBe(true))
  })

  test.each(['missing', 'stale'])(
    'knows of them after a start has dropped the rows of meta, if members.json was %s',
    async (file) => {
      if (file === 'stale') remember(stateOf(1))
      await loseTail(stateOf(3), 7)
      await started(async ({ store }) => expect((await readSaved(store)).state).toBeNull())
      expect(await acceptNodeLoss(config, 1)).toEqual([])
      await started()
    },
  )

  test('can tell a rescue the number of partitions after a loss of power in such a start', async () => {
    await loseTail(stateOf(3), 7)
    const log = await SegmentedLog.open(join(dir, 'log'), { onFatal: fatal, metrics: noMetrics })
    const store = new LeakyStore()
    await writeSaved(store, { state: stateOf(3), applied: 7 })
    await store.sync()
    // The power fails in each sync, and leaves only the last write.
    store.survives = (at, count) => at === count - 1
    const left: LeakyStore[] = []
    const sync = store.sync.bind(store)
    store.sync = () => (left.push(store.reopened('power-loss')), sync())
    await prepareGroups(config, { log, store, self: 1, logger: silentLogger })
    const told = new Set<number | null>()
    for (const it of left) {
      await finishInstalls(log, it)
      told.add((await readSaved(it)).state?.partitions ?? (await notedPartitions(it)))
    }
    await log.close()
    expect([...told]).toEqual([1])
  })

  test.runIf(existsSync('/dev/full'))('keeps the rows while it cannot note them', async () => {
    await loseTail(stateOf(3), 7)
    symlinkSync('/dev/full', join(dir, 'members.json.draft'))
    const refusal = await started().catch(String)
    expect(await acceptNodeLoss(config, 1)).toEqual([])
    expect(refusal).toContain('members.json')
    await started()
    expect(readKnownMembers(dir)).toHaveLength(3)
  })

  test('says what to do if nobody refills it', async () => {
    await loseTail(stateOf(2), 3)
    const said: unknown[] = []
    await started(undefined, { ...silentLogger, error: (fields) => said.push(fields) })
    expect(said).toEqual([{ groups: 2, cure: expect.stringContaining('lost-majority.md') }])
  })

  test('does not forget them while meta goes through older states', () => {
    const state = stateOf(3)
    remember(state)
    remember(stateOf(1))
    expect(readKnownMembers(dir)).toHaveLength(3)
    remember({ ...state, members: state.members.slice(0, 1) })
    expect(readKnownMembers(dir)).toHaveLength(1)
  })

  /** Each partition is only on its node in `nodes`, and the others have refilled meta. */
  async function refilled(nodes: readonly number[], applied: number): Promise<void> {
    const seed = seedState({ ...seedOf(3), partitions: nodes.length, replicationFactor: 1 })
    const partitions = seed.table.partitions.map((it, n) => ({ ...it, replicas: [nodes[n]!] }))
    const state = { ...seed, table: { ...seed.table, partitions } }
    remember(state)
    await loseTail(state, applied)
    expect(await acceptNodeLoss(config, 1)).toEqual([])
    await started(async ({ log, store }) => {
      const term = log.fence + 1
      const conf = {
        voters: [1, 2],
        outgoing: [],
        learners: [],
        learnersNext: [],
        autoLeave: false,
      }
      const [hardState, snapshot] = [
        { term, vote: 0, commit: 9 },
        { index: 9, term, conf },
      ]
      await writeSaved(store, { state, applied: 9 })
      await append(log, 0, { hardState, snapshot, entries: [], conf: null })
    })
  }

  test.each([
    [1, [{ group: 1, keptTo: 7 }]],
    [2, []],
  ])('believes a refilled table that has a partition only on node %i', async (node, accepted) => {
    await refilled([node], 7)
    expect(await acceptNodeLoss(config, 1)).toMatchObject(accepted)
  })

  test.each([3, 7])('uses no number of a message to them again (rows at %i)', async (applied) => {
    await refilled([1, 2], applied)
    await acceptNodeLoss(config, 1)
    await started(async ({ log }) => {
      const at = applied + 1
      expect(log.group(1).initialState().hardState.commit).toBe(at)
      const [entry] = log.group(1).entries(at, at + 1, Infinity)
      const rows = rowsIn(entry!.data).map(({ key, value }) => readMailRow(key, value!))
      expect(rows).toEqual([
        { kind: 'counter', target: 2, counter: expect.toSatisfy(hasMailLeapt) },
      ])
    })
  })
})
