import { afterEach, expect, test } from 'vitest'
import { catchUp, followersMs, purgeLog } from '../../src/group/purged-log.ts'
import { PurgeRun } from '../../src/store/purge-run.ts'
import { Cluster } from './cluster.ts'
import { catchUp as caughtUp, writeTo } from './left-behind.ts'

let cluster: Cluster
let run: PurgeRun

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

async function start(options: Parameters<typeof Cluster.start>[0] = {}) {
  cluster = await Cluster.start(options)
  run = new PurgeRun({ clock: cluster.time, timers: cluster.time, check: () => {} })
  await writeTo(cluster, 0, 5)
  const { id: leader } = await cluster.elected()
  return { leader, follower: leader === 1 ? 2 : 1 }
}

/** A log in memory has no files, so it only asks for the cut. */
function purge(id: number): Promise<void> {
  const { log, store } = cluster.node(id)
  const group = cluster.group(id)
  log.purge = (cut) => cut(new Map([[1, group.log.lastIndex()]]))
  return purgeLog({ groups: [group], log, store, nameOf: (node) => `n${node}` }, run)
}

async function propose(id: number, text: string): Promise<number> {
  const group = cluster.group(id)
  group.propose(Buffer.from(text), group.term)
  await cluster.time.advance(200)
  return group.log.lastIndex()
}

test.each([
  ['voter', 3],
  ['learner', 2],
])('a %s that was cut off first applies what it has missed', async (role, voters) => {
  const { leader } = await start()
  const id = leader === 3 ? 2 : 3
  const group = cluster.group(leader)
  if (role === 'learner') {
    group.proposeConfChange({
      transition: 'auto',
      steps: [{ kind: 'add-learner', id }],
      context: new Uint8Array(0),
    })
    await cluster.time.advance(200)
  }
  expect(group.voters).toHaveLength(voters)
  await cluster.time.advance(5_000)
  cluster.isolate(id)
  const index = await propose(leader, 'a deletion')
  const done = catchUp([cluster.group(id)], run)
  await cluster.time.advance(3_000)
  expect(run.waitsFor).toBe('the latest entries of group 1')
  cluster.heal()
  await cluster.time.passWhile(done)
  expect(cluster.machine(id).applied()).toBeGreaterThanOrEqual(index)
})

test('without a leader it fails', async () => {
  const { follower } = await start()
  cluster.isolate(follower)
  const failed = expect(catchUp([cluster.group(follower)], run)).rejects.toThrow('60 s for the')
  await cluster.time.advance(61_000)
  await failed
})

test.each([
  ['a moment', followersMs / 2, 0],
  ['long', 2 * followersMs, 1],
])('the cut waits for a follower that is away for %s', async (_, ms, snapshots) => {
  const { leader, follower } = await start()
  const left = cluster.kill(follower)
  const index = await propose(leader, 'a deletion')
  const done = purge(leader)
  await cluster.time.advance(1_000)
  expect(run.waitsFor).toBe(`n${follower} to get the latest entries`)
  await cluster.time.advance(ms)
  await cluster.boot(follower, left)
  await cluster.time.passWhile(done)
  await caughtUp(cluster, follower)
  expect(cluster.group(leader).log.marker.index).toBe(index)
  expect(cluster.bulksOpened).toBe(snapshots)
})

test.each([1, 3])(
  'GROUP-5: %i nodes whose logs are cut to the end lose power, and have all',
  async (nodes) => {
    await start({ nodes })
    const ids = [...cluster.nodes.keys()]
    const texts = await cluster.machine(1).texts()
    for (const id of ids) {
      await cluster.time.passWhile(purge(id))
      const { log } = cluster.group(id)
      expect(log.marker.index).toBe(log.lastIndex())
      const step = { hardState: null, entries: [], snapshot: null, conf: null }
      await cluster.time.passWhile(
        new Promise<void>((done) => cluster.node(id).log.append(1, step, true, done)),
      )
    }
    const left = ids.map((id) => cluster.kill(id, 'power-loss'))
    for (const [i, id] of ids.entries()) await cluster.boot(id, left[i])
    await cluster.write('later')
    for (const id of ids) expect(await cluster.machine(id).texts()).toEqual([...texts, 'later'])
    expect(cluster.bulksOpened).toBe(0)
  },
)
