import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { Backups } from '../../src/backup/backups.ts'
import { CutCheck } from '../../src/backup/check.ts'
import type { CutRequest } from '../../src/backup/cut-messages.ts'
import { NodeCuts } from '../../src/backup/node-cuts.ts'
import { Restorer } from '../../src/backup/restorer.ts'
import { rowsIn } from '../../src/backup/row-facts.ts'
import type { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { ClusterCut } from '../../src/cli/cluster/backup-client.ts'
import type { StoredFiles } from '../../src/files/stored-files.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { RestoreMarks } from '../../src/partition/restore-marks.ts'
import { silentLogger } from '../../src/ports.ts'
import type { StoreSnapshot } from '../../src/store/store.ts'
import { account, Client, partitions, World } from '../topic/world.ts'
import { allRows } from './cut-worlds.ts'

const uid = userIdFromBigInt(77n)

/** A world of three nodes, each with some partitions, that can take cuts. Nodes answer when they like. */
async function worldWith(random: Prng, gate: 'holds' | 'only pretends') {
  const world = new World(3)
  await world.start(1)
  for (const group of world.groups.slice(1)) group.elect(1 + (group.id % 3))
  await account(world, 1, uid, 'anna')
  const members = world.nodes.map((node) => node.index)
  const serving = new Map<NodeIndex, Backups>()
  const disks = members.map(() => ({ isFull: false }))
  for (const node of world.nodes) {
    const owned = () =>
      Array.from({ length: partitions }, (_, i) => node.partition(i + 1)).filter((it) => it.isOwner)
    const pretending = { hold: () => undefined, release: () => true, isHeld: true }
    const backups = new Backups({
      partitions,
      cuts: new NodeCuts({
        store: node.store,
        space: disks[node.index - 1]!,
        gate: gate === 'holds' ? node.topics.gate : pretending,
        owned,
        timers: world.time,
        logger: silentLogger,
      }),
      restorer: new Restorer({
        store: node.store,
        held: () => [],
        find: () => undefined,
        full: () => null,
        marks: new RestoreMarks(silentLogger),
        timers: world.time,
      }),
      files: {} as StoredFiles,
      members: () => members,
      nameOf: String,
      ask: (to, request: CutRequest) =>
        new Promise((resolve) => {
          const fail = (error: Error): void => resolve({ failed: error.message })
          const serve = (): void => void serving.get(to)!.serve(request).then(resolve, fail)
          world.time.after(random.below(request[0] === 'take' ? 200 : 20), serve)
        }),
      clock: world.time,
      logger: silentLogger,
    })
    serving.set(node.index, backups)
  }
  return { world, disks, backups: serving.get(1)! }
}

/** What is wrong with a cut that is taken while somebody makes a group every few ms. */
async function faultsOf(seed: number, gate: 'holds' | 'only pretends'): Promise<readonly string[]> {
  const { world, backups } = await worldWith(new Prng(seed), gate)
  const anna = new Client(world, 2, uid, 'anna')
  let made = 0
  const maker = world.time.every(10, () => {
    made++
    anna.send(grpTopic(9, made), { kind: 'sub', create: 'grp' } as never, `new${made}`)
  })
  await world.settle(100)
  const taking = backups.cut()
  await world.settle(1_000)
  maker()
  const { id } = await taking
  const check = new CutCheck()
  for (let partition = 1; partition <= partitions; partition++) {
    const reading = allRows(backups, id, partition)
    await world.settle(200)
    for (const row of await reading) check.take(partition, row)
  }
  expect(made).toBeGreaterThan(100)
  return check.faults()
}

describe('a cut of three nodes that answer at different times', () => {
  const seeds = Array.from({ length: 8 }, (_, seed) => seed)

  test('is of one moment', async () => {
    for (const seed of seeds) expect(await faultsOf(seed, 'holds'), `seed ${seed}`).toEqual([])
  })

  test('is not, if messages are not held back: the check would see it', async () => {
    const faults = []
    for (const seed of seeds) faults.push(...(await faultsOf(seed, 'only pretends')))
    expect(faults.length).toBeGreaterThan(0)
  })
})

test('a node keeps its view while the partitions of others are read, and no longer', async () => {
  const { world, backups } = await worldWith(new Prng(1), 'holds')
  await world.settle(100)
  const taking = backups.cut()
  await world.settle(1_000)
  const { id } = await taking
  const read = async (partition: number): Promise<string> => {
    const reading = backups.rows(id, partition, null).then(() => 'read', String)
    await world.settle(50)
    return reading
  }
  for (let n = 0; n < 30; n++) {
    expect(await read(1)).toBe('read')
    world.time.advance(10_000)
  }
  expect([await read(2), await read(3)]).toEqual(['read', 'read'])
  world.time.advance(121_000)
  expect(await read(2)).toContain('Start the backup again')
})

test('a run that asks again gets the same cut while the nodes have it, and nobody else does', async () => {
  const { world, backups } = await worldWith(new Prng(1), 'holds')
  await world.settle(100)
  const idFor = async (run?: string): Promise<string> => {
    const taking = backups.cut(run)
    await world.settle(1_000)
    return (await taking).id
  }
  const first = await idFor('a')
  expect(new Set([first, await idFor('b'), await idFor(), await idFor()]).size).toBe(4)
  for (let n = 0; n < 2; n++) {
    world.time.advance(100_000)
    expect(await idFor('a')).toBe(first)
  }
  world.time.advance(121_000)
  const second = await idFor('a')
  expect(second).not.toBe(first)
  expect(await idFor('a')).toBe(second)
})

describe('a view and the disk', () => {
  /** Node 2 owns partition 1, and node 3 partition 2. */
  async function cutOf(isFull: boolean) {
    const { world, disks, backups } = await worldWith(new Prng(1), 'holds')
    const disk = Object.assign(disks[1]!, { isFull })
    const snapshot = vi.spyOn(world.nodes[1]!.store, 'snapshot')
    await world.settle(100)
    const taking = backups.cut()
    await world.settle(1_000)
    const { id } = await taking
    const read = async (partition: number): Promise<string> => {
      await world.settle(500)
      const reading = backups.rows(id, partition, null).then(() => 'read', String)
      await world.settle(50)
      return reading
    }
    return {
      disk,
      read,
      close: vi.spyOn(snapshot.mock.results[0]!.value as StoreSnapshot, 'close'),
    }
  }

  test('it ends for good when the disk of its node becomes full, and says why', async () => {
    const { disk, read, close } = await cutOf(false)
    expect(await read(1)).toBe('read')
    expect(close).not.toHaveBeenCalled()
    disk.isFull = true
    expect(await read(1)).toContain('node 2: its disk has become full')
    expect(close).toHaveBeenCalledOnce()
    disk.isFull = false
    expect(await read(1)).toContain('node 2: its disk has become full')
    expect(await read(2)).toBe('read')
  })

  test('it lasts on a disk that was full before, until that fills up anew', async () => {
    const { disk, read } = await cutOf(true)
    expect(await read(1)).toBe('read')
    disk.isFull = false
    expect(await read(1)).toBe('read')
    disk.isFull = true
    expect(await read(1)).toContain('its disk has become full')
  })
})

test('a command keeps its cut while it lists a large place for minutes, but not for ever', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const { world, backups } = await worldWith(new Prng(1), 'holds')
  await world.settle(100)
  const taking = backups.cut()
  await world.settle(1_000)
  const made = await taking
  const pages: Uint8Array[] = []
  const part = async (method: string, path: string) => {
    if (method !== 'GET') return { body: made }
    const [, partition, after] = /partitions\/(\d+)(?:\?after=(.*))?/.exec(path)!
    const from = after === undefined ? null : Buffer.from(after, 'base64url')
    const [bytes] = await backups.rows(made.id, Number(partition), from)
    pages.push(bytes)
    return { bytes, next: null }
  }
  const cut = await ClusterCut.take({ part } as unknown as AdminClient)
  for (let s = 0; s < 180; s += 10) {
    vi.advanceTimersByTime(10_000)
    await world.settle(10_000)
  }
  expect(pages.flatMap((page) => rowsIn(page))).toEqual([])
  const reading = Promise.allSettled([1, 2, 3].map((partition) => cut.rows(partition).next()))
  await world.settle(50)
  expect((await reading).filter(({ status }) => status === 'rejected')).toEqual([])
  pages.length = 0
  vi.advanceTimersByTime(3_600_000)
  await world.settle(50)
  expect(pages).toHaveLength(90)
  await cut.end()
  expect(vi.getTimerCount()).toBe(0)
})
