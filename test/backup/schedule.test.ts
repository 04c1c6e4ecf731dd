import { expect, test } from 'vitest'
import { backupId, backupTime } from '../../src/backup/manifest.ts'
import { BackupSchedule } from '../../src/backup/schedule.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const hour = 3_600_000

/** Two nodes that see the same place. `leader` takes the backups. */
class Cluster {
  readonly time = new VirtualTime(1_800_000_000_000)
  readonly made: string[] = []
  readonly by: number[] = []
  leader = 1
  isOfAnother = false
  fault: Error | null = null
  /** Comes when the backup is saved. */
  lateFault: Error | null = null
  /** The place cannot be listed once a backup was begun. */
  placeFault: Error | null = null
  /** The place answers when this resolves. */
  silence: Promise<void> | null = null
  isBegun = false
  rotten: string[] = []
  readonly warnings: object[] = []
  readonly nodes = [1, 2].map((node) => this.start(node))

  start(node: number): BackupSchedule {
    return new BackupSchedule({
      everyMs: 24 * hour,
      ids: async () => {
        if (this.silence !== null) await this.silence
        if (this.isBegun && this.placeFault !== null) throw this.placeFault
        return this.made.toSorted()
      },
      isOfAnother: async () => this.isOfAnother,
      isInCharge: () => this.leader === node,
      create: async (onRotten) => {
        if (this.rotten.length > 0) onRotten(this.rotten)
        this.isBegun = true
        if (this.fault !== null) throw this.fault
        this.by.push(node)
        this.isOfAnother = false
        this.made.push(backupId(this.time.now()))
        if (this.lateFault !== null) throw this.lateFault
      },
      clock: this.time,
      timers: this.time,
      metrics: noMetrics,
      logger:
        node === 1
          ? { ...silentLogger, warn: (fields) => void this.warnings.push(fields) }
          : silentLogger,
    })
  }

  async pass(hours: number): Promise<void> {
    await new Promise((go) => setImmediate(go))
    for (let minute = 0; minute < hours * 60; minute++) {
      this.time.advance(60_000)
      for (let i = 0; i < 20; i++) await Promise.resolve()
    }
  }
}

test('a backup each day, whichever node is in charge', async () => {
  const cluster = new Cluster()
  await cluster.pass(25)
  expect(cluster.by).toEqual([1, 1])
  cluster.leader = 2
  await cluster.pass(20)
  expect(cluster.by).toEqual([1, 1])
  await cluster.pass(5)
  expect(cluster.by).toEqual([1, 1, 2])
  const newestAt = backupTime(cluster.made.at(-1)!)
  for (const node of cluster.nodes) expect(node.facts()).toMatchObject({ newestAt, failure: '' })
})

test('a node knows the newest backup as soon as it has started, and takes none yet', async () => {
  const cluster = new Cluster()
  const newestAt = cluster.time.now() - 25 * hour
  cluster.made.push(backupId(newestAt))
  const restarted = cluster.start(cluster.leader)
  await cluster.pass(0)
  expect(restarted.facts()).toMatchObject({ newestAt, failure: '' })
  expect(cluster.by).toEqual([])
})

test('a backup that failed is tried again, and its reason is known until one succeeds', async () => {
  const cluster = new Cluster()
  cluster.fault = new Error('there is no room left')
  await cluster.pass(1)
  const [first] = cluster.nodes
  expect(first!.facts()).toMatchObject({ newestAt: null, failure: 'there is no room left' })
  cluster.fault = null
  await cluster.pass(1)
  expect(first!.facts()).toMatchObject({ newestAt: expect.any(Number), failure: '' })
  expect(cluster.made).toHaveLength(1)
})

test('a backup that had to wait for that of the last leader is no failure once that one is there', async () => {
  const cluster = new Cluster()
  await cluster.pass(24)
  const underWay = backupId(cluster.time.now())
  cluster.leader = 2
  cluster.fault = new Error('another backup is being written')
  await cluster.pass(1)
  expect(cluster.nodes[1]!.facts().failure).toBe('another backup is being written')
  cluster.made.push(underWay)
  await cluster.pass(1)
  expect(cluster.nodes[1]!.facts()).toMatchObject({ newestAt: backupTime(underWay), failure: '' })
})

test('the log has the reason of a failed backup, also if the place cannot be listed afterwards', async () => {
  const cluster = new Cluster()
  cluster.fault = new Error('there is no room left')
  cluster.placeFault = new Error('the place is gone')
  await cluster.pass(1 / 60)
  const error = 'there is no room left (and afterwards: the place is gone)'
  expect(cluster.warnings).toEqual([{ error }])
  expect(cluster.nodes[0]!.facts().failure).toBe(error)
})

test('a place that does not answer is named once, until it does', async () => {
  const cluster = new Cluster()
  await cluster.pass(1)
  let answer = (): void => {}
  cluster.silence = new Promise((resolve) => (answer = resolve))
  await cluster.pass(1)
  const error = expect.stringContaining('does not answer')
  for (const node of cluster.nodes) expect(node.facts().failure).toEqual(error)
  expect(cluster.warnings).toEqual([{ error }])
  answer()
  await cluster.pass(0)
  for (const node of cluster.nodes) expect(node.facts().failure).toBe('')
})

test('a backup that is dated in the future is named, and keeps no other from being due', async () => {
  const cluster = new Cluster()
  const future = backupId(cluster.time.now() + 365 * 24 * hour)
  cluster.made.push(future)
  await cluster.pass(25)
  expect(cluster.by).toEqual([1, 1])
  expect(cluster.nodes[1]!.facts().failure).toContain(future)
})

test('the backup of another cluster is none of this one, and the next is not due before its time', async () => {
  const cluster = new Cluster()
  cluster.made.push(backupId(cluster.time.now()))
  cluster.isOfAnother = true
  await cluster.pass(23)
  expect(cluster.by).toEqual([])
  const failure = expect.stringMatching(/another cluster.* has its cluster file and secret/)
  for (const node of cluster.nodes) expect(node.facts()).toMatchObject({ newestAt: null, failure })
  await cluster.pass(2)
  expect(cluster.nodes[1]!.facts()).toMatchObject({ newestAt: expect.any(Number), failure: '' })
})

test('another cluster that is always first keeps this one from no backup', async () => {
  const cluster = new Cluster()
  for (let n = 0; n < 5; n++) {
    cluster.made.push(backupId(cluster.time.now()))
    cluster.isOfAnother = true
    await cluster.pass(11)
  }
  expect(cluster.by).toEqual([1, 1])
})

test('a backup that is saved with a fault counts, also if another cluster makes one before the next look', async () => {
  const cluster = new Cluster()
  cluster.made.push(backupId(cluster.time.now() - 24 * hour))
  cluster.lateFault = new Error('it lacks a file')
  for (let minute = 0; minute < 5; minute++) {
    cluster.isOfAnother = true
    await cluster.pass(1 / 60)
    cluster.made.push(backupId(cluster.time.now() + 1))
  }
  expect(cluster.by).toEqual([1])
  expect(cluster.nodes[0]!.facts().failure).toBe('it lacks a file')
})

test('a place that has lost its backups is not begun anew, until somebody takes one there', async () => {
  const cluster = new Cluster()
  await cluster.pass(1)
  cluster.made.length = 0
  await cluster.pass(25)
  expect(cluster.made).toEqual([])
  expect(cluster.nodes[0]!.facts().failure).toContain('Is it mounted?')
  cluster.made.push(backupId(cluster.time.now()))
  await cluster.pass(1)
  expect(cluster.nodes[0]!.facts().failure).toBe('')
})

test('the id of a backup says its time', () => {
  expect(backupId(1_800_000_000_123)).toBe('2027-01-15T08-00-00.123Z')
  expect(backupTime(backupId(1_800_000_000_123))).toBe(1_800_000_000_123)
})

test.for([1, 2])(
  'the fault of a backup that was saved is known until node %i takes a good one',
  async (next) => {
    const cluster = new Cluster()
    cluster.lateFault = new Error('it lacks a file')
    await cluster.pass(23)
    expect(cluster.made).toHaveLength(1)
    expect(cluster.nodes[0]!.facts().failure).toBe('it lacks a file')
    cluster.lateFault = null
    cluster.leader = next
    await cluster.pass(2)
    expect(cluster.nodes[0]!.facts().failure).toBe('')
  },
)

test('a backup that has mended parts is no failure, but the log tells of them', async () => {
  const cluster = new Cluster()
  cluster.rotten = ['chunks/aa/aa1', 'chunks/bb/bb2']
  await cluster.pass(1)
  expect(cluster.warnings).toMatchObject([{ parts: 2, first: 'chunks/aa/aa1' }])
  expect(cluster.nodes[0]!.facts().failure).toBe('')
})
