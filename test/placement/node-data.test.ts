import { randomBytes } from 'node:crypto'
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import type { NodeConfig } from '../../src/config/config.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { appliedKey } from '../../src/partition/rows.ts'
import { knownMembersFile } from '../../src/placement/known-members.ts'
import { closeNodeData, openNodeData } from '../../src/placement/node-data.ts'
import type { NodeData, NodeDataDeps } from '../../src/placement/node-data.ts'
import {
  isDamage,
  openStoppedLog,
  openStoppedNode,
  openStoppedStore,
} from '../../src/placement/stopped-node.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { forgetStart, maxAsides } from '../../src/store/damage.ts'
import { keepTables, keptName, keptTables, mergedTables } from '../../src/store/kept-tables.ts'
import { groupRange } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { sweepEveryMs, sweepsToKeep } from '../../src/store/scrub.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { StoreBroken } from '../../src/store/store.ts'
import { firstDamaged } from '../../src/store/table-file.ts'
import { realSystem } from '../../src/node/system.ts'
import { until } from '../e2e/cluster.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { makeUnreadable } from '../store/unreadable-file.ts'

let dir = ''
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), 'flotilla-node-data-'))))
afterEach(() => rmSync(dir, { recursive: true }))

const partition = 3
const fatal = (error: unknown): never => {
  throw error
}

/** The data of one node of `count`. */
function open(count = 3, deps: Partial<NodeDataDeps> = {}): Promise<NodeData> {
  const { clock, timers } = realSystem(fatal)
  const nodes = Array.from({ length: count }, () => ({}))
  const config = { self: { data: dir }, joined: null, nodes } as unknown as NodeConfig
  return openNodeData(config, {
    self: 1,
    clock,
    timers,
    logger: silentLogger,
    fatal,
    openLog: (onFatal) =>
      SegmentedLog.open(join(dir, 'log'), { onFatal, metrics: noMetrics, segmentBytes: 65_536 }),
    openStore: (onFatal) => LevelStore.open(join(dir, 'data'), { onFatal, metrics: noMetrics }),
    ...deps,
  })
}

/** Partition 3 has one entry, and its rows stand for `applied`. */
async function write(applied: number): Promise<void> {
  const { log, store } = await open()
  const conf = { voters: [1, 2, 3], outgoing: [], learners: [], learnersNext: [], autoLeave: false }
  const hardState = { term: 1, vote: 0, commit: 1 }
  const snapshot = { index: 1, term: 1, conf }
  await new Promise<void>((done) =>
    log.append(partition, { snapshot, hardState, entries: [], conf: null }, true, done),
  )
  await PartitionRows.writeApplied(partition, store, applied)
  // Beside it LevelDB finds nothing to compress.
  const random = crypto.getRandomValues(new Uint8Array(500))
  await store.write([
    { key: Buffer.concat([groupPrefix(partition), Buffer.of(255)]), value: random },
  ])
  await store.sync()
  await store.close()
  await log.close()
}

const tables = (): string[] =>
  readdirSync(join(dir, 'data')).flatMap((it) => (it.endsWith('.ldb') ? join(dir, 'data', it) : []))
const asides = (): string[] => readdirSync(dir).filter((name) => name.startsWith('damaged-'))

test('a flipped bit in the applied index is damage, and does not keep the node from starting', async () => {
  await write(1)
  const key = Buffer.concat([groupPrefix(partition), appliedKey])
  const path = tables().find((it) => readFileSync(it).includes(key))
  const bytes = readFileSync(path!)
  // Behind the key stand eight bytes of LevelDB, and then the value.
  bytes[bytes.indexOf(key) + key.length + 8 + 3]! ^= 4
  writeFileSync(path!, bytes)
  const { log, store } = await open()
  expect(await PartitionRows.readApplied(partition, store)).toBe(0)
  await store.close()
  await log.close()
  expect(asides()).toHaveLength(1)
  expect(existsSync(join(dir, asides()[0]!, 'data'))).toBe(true)
})

test('a flipped bit is found although LevelDB has merged its table right after the start', async () => {
  const keyOf = (n: number): Buffer => Buffer.concat([groupPrefix(partition), Buffer.of(255, n)])
  await write(1)
  const first = await open()
  const value = Buffer.concat([randomBytes(5_000), Buffer.from('pay 100'), randomBytes(5_000)])
  await first.store.write([{ key: keyOf(2), value }])
  await closeNodeData(first)
  await forgetStart(join(dir, 'data'))
  const path = tables().find((it) => readFileSync(it).includes('pay 100'))!
  const bytes = readFileSync(path)
  bytes.write('9', bytes.indexOf('pay 100') + 4)
  writeFileSync(path, bytes)

  const second = await open(3, { timers: new VirtualTime(), fatal: () => {} })
  await second.store.write([1, 3].map((n) => ({ key: keyOf(n), value: Buffer.of(n) })))
  await second.store.reclaim?.(groupRange(partition), Infinity)
  await closeNodeData(second)
  expect(await firstDamaged('/', tables())).toBe(null)
  expect(tables().some((it) => readFileSync(it).includes('pay 900'))).toBe(true)
  // As if the node had been killed before it noticed.
  rmSync(join(dir, 'data', 'DAMAGED'))
  await forgetStart(join(dir, 'data'))

  const third = await open()
  expect(await third.store.get(keyOf(2))).toBeUndefined()
  await closeNodeData(third)
  expect(asides()).toHaveLength(1)
})

test('the only node tells of damage, and ends for it only when others have a copy of each group', async () => {
  await write(1)
  const time = new VirtualTime()
  const [told, ends]: [string[], unknown[]] = [[], []]
  const logger = { ...silentLogger, error: (_: object, says: string) => void told.push(says) }
  const openAlone = () => open(1, { timers: time, logger, fatal: (it) => void ends.push(it) })
  let data = await openAlone()
  const setVoters = (index: number, voters: number[]) =>
    new Promise<void>((done) => {
      const conf = { voters, outgoing: [], learners: [], learnersNext: [], autoLeave: false }
      const hardState = { term: 1, vote: 0, commit: index }
      const snapshot = { index, term: 1, conf }
      data.log.append(partition, { snapshot, hardState, entries: [], conf: null }, true, done)
    })
  const aMinutePasses = async (): Promise<void> => {
    for (let n = 0; n <= sweepsToKeep; n++) {
      time.advance(sweepEveryMs)
      await data.store.verify?.(groupRange(partition + 1)) // waits for the sweep, and reads no table
    }
  }
  const key = Buffer.concat([groupPrefix(partition), Buffer.of(255)])
  const value = Buffer.from((await data.store.get(key))!)
  const path = tables().find((it) => readFileSync(it).includes(value))!
  const bytes = readFileSync(path)
  bytes[bytes.indexOf(value)]! ^= 1
  writeFileSync(path, bytes, { flag: 'r+' })

  await until('a round finds it', () => (time.advance(1_000), told.length > 0))
  expect(told[0]).toContain('some rows may be wrong')
  expect(data.store.damage).toMatch(/ldb: the checksum of the block at 0 is wrong/)
  const view = data.store.snapshot()
  await view.iterate(groupRange(partition), 1_000, async () => true) // backups go on
  await view.close()
  const { damage } = data.store
  await closeNodeData(data)

  told.length = 0
  data = await openAlone()
  expect([data.store.damage, told.length]).toEqual([damage, 1])
  await setVoters(2, [1])
  const members = [1, 2].map((index) => ({ index, name: `n${index}`, peer: 'host:1' }))
  writeFileSync(join(dir, knownMembersFile), JSON.stringify(members))
  await data.store.verify?.(groupRange(partition))
  await aMinutePasses()
  expect(await keptTables(join(dir, 'data'))).toEqual([])
  expect(ends).toEqual([])
  expect(existsSync(join(dir, 'data', 'DAMAGED'))).toBe(false)
  await setVoters(3, [1, 2])
  await expect(data.store.verify?.(groupRange(partition))).rejects.toThrow(StoreBroken)
  expect(ends).toHaveLength(1)
  await closeNodeData(data)
})

/** Opens the data, and has `work` done before the start reads its first rows. */
function openWith(
  work: (store: LevelStore) => Promise<unknown>,
  metrics = noMetrics,
): Promise<NodeData> {
  const openStore: NodeDataDeps['openStore'] = async (onFatal) => {
    const store = await LevelStore.open(join(dir, 'data'), { onFatal, metrics })
    const range = vi.spyOn(store, 'range')
    range.mockImplementationOnce((query) => work(store).then(() => store.range(query)))
    return store
  }
  return open(3, { openStore, timers: new VirtualTime() })
}

test('a start that removes rows gets their space back at once: it may need that to finish a snapshot', async () => {
  await write(1)
  let held: string[] | null = null
  const data = await openWith(async (store) => {
    const key = Buffer.concat([groupPrefix(partition), Buffer.of(255)])
    await store.write([{ key, value: null }])
    await store.reclaim(groupRange(partition), Infinity)
    held = await mergedTables(join(dir, 'data'))
  })
  await closeNodeData(data)
  expect(held).toEqual([])
})

test('damage that the scrub finds during a start is set aside by that start, and raises no alert', async () => {
  await write(1)
  const metrics = new MetricRegistry({})
  const data = await openWith(async (store) => {
    if (asides().length > 0) return
    for (const path of tables()) appendFileSync(path, 'behind the footer')
    await store.verify(groupRange(partition)).catch((error: unknown) => error)
  }, metrics)
  await closeNodeData(data)
  expect(asides()).not.toEqual([])
  expect(metrics.value('store_damaged')).toBe(0)
})

test('the only node keeps no tables from a run in which it had others', async () => {
  await write(1)
  await keepTables(join(dir, 'data'))
  const alone = await open(1)
  const kept = await keptTables(join(dir, 'data'))
  await closeNodeData(alone)
  expect(kept).toEqual([])
})

test('a merged table that the disk fails to read is told of, and lets the node start', async () => {
  await write(1)
  const path = join(dir, 'data', keptName(999))
  mkdirSync(join(path, '..'))
  writeFileSync(path, '')
  makeUnreadable(path)
  const warnings: object[] = []
  const logger = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) }
  await closeNodeData(await open(3, { logger }))
  expect([asides(), warnings]).toEqual([[], [{ error: 'Error: EIO' }]])
})

test.each([
  ['the only node', () => open(1)],
  ['a command', () => openStoppedNode(dir)],
])('%s leaves a store without CURRENT as it is, and names the cure', async (_, opening) => {
  await write(1)
  const current = join(dir, 'data', 'CURRENT')
  const line = readFileSync(current, 'utf8')
  rmSync(current)
  const before = readdirSync(join(dir, 'data'))
  await expect(opening()).rejects.toThrow(new RegExp(`${line.trim()}.*lost-majority`))
  expect(readdirSync(join(dir, 'data'))).toEqual(before)
  writeFileSync(current, line)
  const mended = await open(1)
  expect(await PartitionRows.readApplied(partition, mended.store)).toBe(1)
  await closeNodeData(mended)
})

test.each(['data', 'log'])('a command does not make a missing %s anew', async (name) => {
  await write(1)
  rmSync(join(dir, name), { recursive: true })
  await expect(openStoppedNode(dir)).rejects.toThrow('lost-majority')
  expect(existsSync(join(dir, name))).toBe(false)
})

test('a log whose folder cannot be entered is not taken for damaged', async () => {
  // Rights do not stop root. A link to itself stops everybody.
  symlinkSync('log', join(dir, 'log'))
  const error = await openStoppedLog(dir).catch((it: unknown) => it)
  expect(isDamage(error)).toBe(false)
  expect(error).toMatchObject({ code: 'ELOOP' })
})

function damageLog(): void {
  const segment = readdirSync(join(dir, 'log')).find((name) => name.endsWith('.seg'))
  writeFileSync(join(dir, 'log', segment!), Buffer.alloc(4_096, 1))
}

test('a damaged log is set aside also if the store is gone', async () => {
  await write(1)
  damageLog()
  rmSync(join(dir, 'data'), { recursive: true })
  await closeNodeData(await open())
  expect(asides()).toHaveLength(1)
})

test('rows that have lost all of their log are set aside, and not removed', async () => {
  await write(1)
  for (const name of readdirSync(join(dir, 'log')))
    if (name.endsWith('.seg')) rmSync(join(dir, 'log', name))
  await closeNodeData(await open())
  expect(asides()).toHaveLength(1)
  const aside = await openStoppedStore(join(dir, asides()[0]!))
  expect(await PartitionRows.readApplied(partition, aside)).toBe(1)
  await aside.close()
})

test('a node that is damaged again and again before a refill stops, and removes nothing', async () => {
  await write(1)
  damageLog()
  await closeNodeData(await open())
  for (let n = 1; n < maxAsides; n++) mkdirSync(join(dir, `damaged-${n}`))
  await closeNodeData(await open())
  rmSync(join(dir, 'data', 'CURRENT'))
  await expect(open()).rejects.toThrow('another disk')
  expect(asides()).toHaveLength(maxAsides)
  rmSync(join(dir, 'damaged-1'), { recursive: true })
  await closeNodeData(await open())
})

test('what was set aside stays until the node has been refilled', async () => {
  await write(1)
  damageLog()
  await closeNodeData(await open())
  mkdirSync(join(dir, 'damaged-0'))
  damageLog()
  const waiting = await open()
  expect(asides()).toHaveLength(3)
  await waiting.log.refilled()
  await closeNodeData(waiting)
  damageLog()
  await closeNodeData(await open())
  expect(asides()).toHaveLength(2)
})
