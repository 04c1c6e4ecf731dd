import { expect, test } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { Backups } from '../../src/backup/backups.ts'
import type { BackupsDeps } from '../../src/backup/backups.ts'
import type { CutRequest } from '../../src/backup/cut-messages.ts'
import { OpenTopic } from '../../src/backup/open-topic.ts'
import { BackupPace } from '../../src/backup/pace.ts'
import { partBytes } from '../../src/backup/part-size.ts'
import { restoreBackup } from '../../src/backup/restore.ts'
import { tables } from '../../src/chat/tables.ts'
import type { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { EmptyCluster } from '../../src/cli/cluster/backup-client.ts'
import { ClusterInUse } from '../../src/cli/cluster/running-cluster.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { silentLogger } from '../../src/ports.ts'
import { anna, people, pub, team } from '../chat/world.ts'
import { VirtualTime } from '../group/virtual-time.ts'

const partitions = [1, 2, 3, 4]

/** One line that all parts share, in virtual time. */
class Line {
  /** For each part, how long a message would have waited behind it, ms. */
  readonly waits: number[] = []
  readonly sizes: number[] = []
  readonly time = new VirtualTime()
  #freeAt = 0

  mbit: number
  readonly #delayMs: () => number

  constructor(mbit: number, delayMs = () => 40) {
    this.mbit = mbit
    this.#delayMs = delayMs
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.after(ms, resolve))
  }

  async carry(bytes: number): Promise<void> {
    const now = this.time.monotonic()
    this.#freeAt = Math.max(this.#freeAt, now) + bytes / (this.mbit * 125)
    this.waits.push(this.#freeAt - now)
    this.sizes.push(bytes)
    await this.pause(this.#freeAt - now + this.#delayMs())
  }

  /** The part of the time in which it carried something while `work` ran. */
  async use(work: Promise<unknown>): Promise<number> {
    const ended = work.then(() => this.time.monotonic())
    const [tookMs] = await Promise.all([ended, this.time.advance(3_600_000)])
    const bytes = this.sizes.reduce((sum, it) => sum + it, 0)
    return bytes / (this.mbit * 125) / tookMs
  }
}

/** Reads so many pages of each partition from some nodes, which take `readMs` for a full one. */
async function backUp(
  line: Line,
  pages: number,
  { readMs = 0, isOld = false, nodes = 1 } = {},
): Promise<void> {
  const page = new Uint8Array(partBytes.most)
  const rows = async (_cut: string, _partition: number, _after: null, bytes: number) => {
    await line.pause((readMs * bytes) / partBytes.most)
    return [page.subarray(0, bytes), null]
  }
  const backups: Backups = new Backups({
    partitions: partitions.length,
    cuts: { rows },
    restorer: { unfinished: () => null },
    members: () => Array.from({ length: nodes }, (_, n) => n),
    nameOf: String,
    ask: async (to: number, request: CutRequest) => {
      if (request[0] !== 'rows')
        return partitions.filter((it) => it % nodes === to).map((it) => [it, 1])
      const answer = await backups.serve(request)
      await line.carry(request[4])
      return isOld ? (answer as unknown[]).slice(0, 2) : answer
    },
    clock: line.time,
    logger: silentLogger,
  } as unknown as BackupsDeps)
  const { id } = await backups.cut()
  const read = async (partition: number): Promise<void> => {
    for (let n = 0; n < pages; n++) await backups.rows(id, partition, null)
  }
  await Promise.all(partitions.map(read))
}

test.each([1, 4, 10, 100])(
  'a backup fills a line of %i Mbit/s, and keeps its queue short',
  async (mbit) => {
    const line = new Line(mbit)
    expect(await line.use(backUp(line, 200))).toBeGreaterThan(0.9)
    expect(Math.max(...line.waits)).toBeLessThan(mbit === 1 ? 800 : 350)
  },
)

test.each([
  ['a fast line', 1, 0, false],
  ['a long one', 600, 0, false],
  ['a node that pauses for its people', 1, 1_000, false],
  ['one of 0.3.45, which does not say so', 1, 1_000, true],
])('pages soon have their full size with %s', async (_, delayMs, readMs, isOld) => {
  const line = new Line(1_000, () => delayMs)
  await line.use(backUp(line, 10, { readMs, isOld }))
  expect(line.sizes.slice(-8)).toEqual(Array(8).fill(partBytes.most))
})

test.each([
  [2, 2],
  [2, 10],
  [4, 2],
  [4, 10],
])('%i nodes that share a line of %i Mbit/s do not outbid each other', async (nodes, mbit) => {
  const line = new Line(mbit)
  await line.use(backUp(line, 1_000, { nodes }))
  expect(Math.max(...line.waits)).toBeLessThan(700)
})

test('pages grow again when the nodes stay late', async () => {
  const random = new Prng(1)
  const line: Line = new Line(1_000, () => (line.sizes.length < 40 ? 1 : 400 + random.below(50)))
  await line.use(backUp(line, 40))
  expect(Math.min(...line.sizes.slice(40))).toBe(partBytes.least)
  expect(line.sizes.at(-1)).toBeGreaterThan(partBytes.most / 2)
})

test('pages shrink when their line becomes narrow', async () => {
  const line: Line = new Line(1_000, () => ((line.mbit = line.sizes.length < 40 ? 1_000 : 4), 40))
  await line.use(backUp(line, 100))
  expect(Math.max(...line.waits.slice(60))).toBeLessThan(500)
})

test.each([
  [2, 1_500],
  [1_000, 100],
])('a restore over %i Mbit/s holds up heartbeats for less than %i ms', async (mbit, mostMs) => {
  const line = new Line(mbit)
  const part = async (_method: string, _path: string, { body }: { body?: Uint8Array }) => {
    await line.carry(body?.length ?? 0)
    return { body: { partitions: partitions.length, isComplete: false } }
  }
  const value = new Uint8Array(2_000)
  const key = (n: number) => rowKey(entityKey(`tag:${n}`), tables.self, new Uint8Array(0))
  const chunk = encodeEffects(Array.from({ length: 2_000 }, (_, n) => ({ key: key(n), value })))
  const restoring = restoreBackup(
    { id: 'b', at: 0, files: [], partitions: partitions.map(() => ['chunk']) } as never,
    { get: async () => chunk } as never,
    new EmptyCluster({ part } as unknown as AdminClient, () => line.time.monotonic()),
    { places: { of: (old: number) => old, mail: () => new Map() }, now: 0 },
    { progress: () => {} },
  )
  await line.use(restoring)
  expect(Math.max(...line.waits)).toBeLessThan(mostMs)
  expect(Math.max(...line.sizes) >= partBytes.most).toBe(mbit > 100)
})

test.each([
  [2, 700],
  [1_000, 100],
])(
  'a topic that comes back over %i Mbit/s holds up others for less than %i ms',
  async (mbit, mostMs) => {
    const line = new Line(mbit)
    const part = async (_method: string, _path: string, { body }: { body: Uint8Array }) => {
      await line.carry(body.length)
      return { body: { value: 1 } }
    }
    const to = new ClusterInUse({ part } as unknown as AdminClient, {} as never, () =>
      line.time.monotonic(),
    )
    const w = people()
    w.run(anna, team, { kind: 'sub', create: 'grp' })
    for (let n = 0; n < 400; n++) w.run(anna, team, pub('x'.repeat(5_000)))
    const topic = new OpenTopic(team, {
      to,
      isWanted: async () => true,
      failed: (_, error) => Promise.reject(error),
      files: async () => {},
      sent: () => {},
    })
    const bring = async (): Promise<void> => {
      for (const row of [...w.rows.get(team)!.values()].toSorted((a, b) => a.table - b.table))
        await topic.take(
          { ...row, entity: entityKey(team) },
          {
            key: rowKey(entityKey(team), row.table, row.key),
            value: row.value,
          },
        )
      await topic.end()
    }
    await line.use(bring())
    expect(Math.max(...line.waits)).toBeLessThan(mostMs)
    expect(Math.max(...line.sizes) >= partBytes.most / 2).toBe(mbit > 100)
  },
)

test.each([
  ['nothing else to do', 0, partBytes.most, 0],
  ['much else to do', 0.9, partBytes.most, 390],
  ['much else to do, and a small page', 0.9, partBytes.most / 8, 125],
])('how long a node with %s pauses after a page', async (_, busy, bytes, pauseMs) => {
  const line = new Line(1_000)
  const { time } = line
  const loopTimes = () => ({ active: busy * time.monotonic(), idle: (1 - busy) * time.monotonic() })
  const pace = new BackupPace(time, time, loopTimes)
  await time.advance(1_000)
  const read = async (): Promise<number> => (await line.pause(10), time.monotonic())
  const pages = Promise.all([pace.take(bytes, read), pace.take(bytes, read)])
  await time.advance(10_000)
  const [first, second] = await pages
  expect(second - first).toBeCloseTo(10 + pauseMs)
})
