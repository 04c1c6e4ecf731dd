import { afterEach, expect, test } from 'vitest'
import { afterStallMs, maxStallMs } from '../../src/group/snapshot-source.ts'
import { groupRange } from '../../src/store/keys.ts'
import { Cluster } from './cluster.ts'
import { catchUp, leaveBehind, writeTo } from './left-behind.ts'

let cluster: Cluster

async function start(options: { snapshotBytesPerSecond?: number } = {}): Promise<void> {
  cluster = await Cluster.start({ group: { compactEvery: 10, ...options } })
}

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

/** Starts a node that was left behind. Resolves when all rows of its snapshot are there; they are never put in place. */
async function untilExchange(meanwhile = async () => {}): Promise<number> {
  const { id, left } = await leaveBehind(cluster)
  await meanwhile()
  const { store } = await cluster.boot(id, left)
  const remove = store.deleteRange.bind(store)
  let isReached = false
  store.deleteRange = (range) => {
    isReached ||= Buffer.compare(range.gte, groupRange(1).gte) === 0
    return isReached ? new Promise(() => {}) : remove(range)
  }
  await cluster.time.until(() => isReached, 'the exchange begins', 40_000)
  return id
}

test('a node that was stopped while it put the rows of a snapshot in place does not get them again', async () => {
  await start()
  const id = await untilExchange()
  const left = cluster.kill(id)
  await writeTo(cluster, 70, 75)
  await cluster.time.advance(60_000)
  const before = cluster.bulksOpened
  await cluster.boot(id, left)
  await catchUp(cluster, id)
  expect(cluster.bulksOpened).toBe(before)
})

/** The views that any node opens from now on, and has not closed. */
function openViews(): Set<unknown> {
  const open = new Set<unknown>()
  for (const { store } of cluster.up) {
    const snapshot = store.snapshot.bind(store)
    store.snapshot = () => {
      const view = snapshot()
      const close = view.close.bind(view)
      open.add(view)
      view.close = () => (open.delete(view), close())
      return view
    }
  }
  return open
}

test('a leader keeps no view of its store while the follower puts the rows in place', async () => {
  await start()
  const views = openViews()
  await untilExchange()
  expect(cluster.bulksOpened).toBe(1)
  expect(views.size).toBe(0)
})

test.each([0, 20])(
  'a follower that hangs while it puts %i MiB in place keeps the log of its leader only for a time',
  async (mebibytes) => {
    await start()
    const id = await untilExchange(async () => {
      for (let n = 0; n < 32 * mebibytes; n++) await cluster.write('x'.repeat(32 * 1024))
    })
    const leader = cluster.group((await cluster.elected()).id)
    const heldAfter = async (seconds: number): Promise<number> => {
      for (let n = 0; n < seconds; n++) {
        expect(leader.propose(Buffer.from(`second ${n}`), leader.term).error).toBeUndefined()
        await cluster.time.advance(1_000)
      }
      return leader.log.lastIndex() - leader.log.firstIndex()
    }
    expect(await heldAfter(maxStallMs / 1_000 + mebibytes - 1)).toBeGreaterThan(290 + mebibytes)
    expect(await heldAfter(120)).toBeLessThan(30)
    await cluster.boot(id, cluster.kill(id))
    await cluster.time.advance(2 * afterStallMs)
    await catchUp(cluster, id)
  },
)

test('no view is kept for ever while a follower takes nothing; that one is refilled when it goes on', async () => {
  await start()
  const { id, left } = await leaveBehind(cluster)
  const views = openViews()
  cluster.stuckTo = id
  await cluster.boot(id, left)
  await cluster.time.until(() => cluster.bulksOpened === 1, 'the snapshot hangs')
  await cluster.time.advance(maxStallMs - 1_000)
  expect([cluster.bulksOpened, views.size]).toEqual([1, 1])
  cluster.stuckTo = null
  cluster.breakBulkAfter = 0 // as a follower does that still hangs in the first
  await cluster.time.advance(1_000 + 3.5 * afterStallMs)
  expect([cluster.bulksOpened, views.size]).toEqual([4, 0])
  cluster.breakBulkAfter = Infinity
  await cluster.time.advance(afterStallMs)
  await catchUp(cluster, id)
  expect([cluster.bulksOpened, views.size]).toEqual([5, 0])
})

test('the log tells how far a long snapshot is, while it arrives and while it is put in place', async () => {
  await start({ snapshotBytesPerSecond: 40_000 })
  for (let n = 0; n < 40; n++) await cluster.write('x'.repeat(25_000)) // 25 s at that rate
  await untilExchange()
  await cluster.time.advance(10_000)
  const told = cluster.infos.filter((it) => 'bytes' in it)
  const arriving = { text: 'a snapshot is arriving', group: 1 }
  const moving = { text: 'the rows of a snapshot are being put in place', movedBytes: 0 }
  expect(told).toMatchObject([arriving, arriving, moving])
  expect(told[2]?.['bytes']).toBeGreaterThan(1_000_000)
})

test('a snapshot that follows a broken one does not step over the removed rows of that', async () => {
  await start({ snapshotBytesPerSecond: 256 * 1024 })
  const { id, left } = await leaveBehind(cluster)
  for (let n = 0; n < 40; n++) await cluster.write('x'.repeat(25_000))
  const { store } = await cluster.boot(id, left)
  const remove = store.deleteRange.bind(store)
  const found: number[] = []
  store.deleteRange = async (range) => {
    found.push((await store.range(range)).length)
    await remove(range)
  }
  await cluster.time.advance(2_500)
  const leader = (await cluster.elected()).id
  cluster.group(leader).transferLeader(6 - leader - id)
  await catchUp(cluster, id)
  expect(found).toHaveLength(3) // the broken snapshot, the old rows, the whole snapshot
  expect(found).not.toContain(0)
})

test('a leader whose snapshots hang does not keep out those of another', async () => {
  const groups = [1, 2, 3, 4, 5]
  cluster = await Cluster.start({ groups, group: { compactEvery: 10 } })
  const left = cluster.kill(3)
  for (const group of groups) {
    const wanted = group === 5 ? 2 : 1
    const { id } = await cluster.elected(group)
    if (id !== wanted) cluster.group(id, group).transferLeader(wanted)
    await cluster.time.until(() => cluster.leader(group)?.id === wanted, 'it leads')
    for (let n = 0; n < 70; n++) await cluster.write(`message ${n}`, group)
  }
  await cluster.time.advance(2_000)
  cluster.silentFrom = 1
  const node = await cluster.boot(3, left, [1, 2, 3, 4])
  await cluster.time.until(() => cluster.bulksOpened === 4, 'all streams of node 1 hang')
  const fifth = await cluster.open(node, 5)
  await cluster.time.until(() => fifth.appliedIndex > 70, 'the snapshot of node 2 has arrived')
})
