import { expect, test } from 'vitest'
import type { StateMachine } from '../../src/group/state-machine.ts'
import type { MemoryLog } from '../../src/store/memory-log.ts'
import { Cluster } from './cluster.ts'
import { leaveBehind } from './left-behind.ts'

test('a leader whose followers never get its entry says why, and another one leads', async () => {
  const cluster = await Cluster.start()
  await cluster.write('first')
  const { id } = await cluster.elected()
  const group = cluster.group(id)
  // As a link does with what is larger than it carries: heartbeats pass, this does not.
  cluster.isLost = (from, _to, m) => from === id && m.kind === 'append' && m.entries.length > 0
  const { term } = group
  const proposed = group.propose(Buffer.from('never'), term)
  expect(proposed.error).toBeUndefined()
  await cluster.time.until(() => group.stuck !== null, 'the leader notices')
  expect(group.stuck).toMatch(/^entry \d+ waits for node \d \(answers\), node \d \(answers\)$/)
  expect(cluster.node(id).host.statuses()[0]?.stuck).toBe(group.stuck)
  await cluster.time.until(() => cluster.leader()?.id !== id, 'another one leads')
  await cluster.write('second')
  expect(group.stuck).toBeNull()
  expect(await cluster.machine(id).texts()).toEqual(['first', 'second'])
  expect(cluster.fatal).toEqual([])
  cluster.stop()
})

test('the reason names voters that are leaving, as long as their half must agree', async () => {
  const cluster = await Cluster.start()
  await cluster.write('first')
  const { id } = await cluster.elected()
  const group = cluster.group(id)
  const steps = group
    .status()
    .config.voters.flatMap((it) => (it === id ? [] : [{ kind: 'remove', id: it } as const]))
  group.proposeConfChange({ transition: 'joint-explicit', steps, context: new Uint8Array(0) })
  await cluster.time.until(() => group.status().config.outgoing.length > 0, 'both halves vote')
  cluster.isLost = (from, _to, m) => from === id && m.kind === 'append' && m.entries.length > 0
  group.propose(Buffer.from('never'), group.term)
  await cluster.time.until(() => group.stuck !== null, 'the leader notices')
  expect(group.stuck).toMatch(/waits for node \d \(answers\), node \d \(answers\)$/)
  cluster.stop()
})

test('while nobody else could lead, the leader stays and goes on as soon as it can', async () => {
  const cluster = await Cluster.start()
  await cluster.write('first')
  const { id } = await cluster.elected()
  const group = cluster.group(id)
  const { term } = group
  group.propose(Buffer.from('second'), term)
  cluster.isLost = (_from, _to, m) =>
    (m.kind === 'append' && m.entries.length > 0) || m.kind === 'vote' || m.kind === 'timeout-now'
  await cluster.time.until(() => group.stuck !== null, 'the leader notices')
  await cluster.time.advance(10_000)
  expect(group.isLeader).toBe(true)
  cluster.isLost = () => false
  await cluster.time.until(() => group.stuck === null, 'it commits')
  expect(group.term).toBe(term)
  expect(await cluster.machine(id).texts()).toEqual(['first', 'second'])
  cluster.stop()
})

interface Refill {
  readonly bytesPerSecond?: number
  readonly chunks?: number
  readonly firstHangs?: boolean
  /** How long it takes to put the rows in place. */
  readonly exchangeMs?: number
}

/** Of five voters two are dead, and a third needs a snapshot. Returns how many were begun until the next commit. */
async function snapshotsUntilCommit(refill: Refill): Promise<number> {
  const { bytesPerSecond = 2 ** 26, chunks = 8, firstHangs = false, exchangeMs = 0 } = refill
  const group = { compactEvery: 10, snapshotBytesPerSecond: bytesPerSecond }
  const cluster = await Cluster.start({ nodes: 5, group })
  const { id, left } = await leaveBehind(cluster)
  for (let n = 0; n < chunks; n++) await cluster.write('x'.repeat(256 * 1024))
  const leader = await cluster.elected()
  for (const other of cluster.up.filter((node) => node !== leader).slice(1)) cluster.kill(other.id)
  if (firstHangs) cluster.stuckTo = id
  await cluster.boot(id, left)
  const machine: StateMachine = cluster.machine(id)
  machine.restoring = () => new Promise((resolve) => cluster.time.after(exchangeMs, resolve))
  await cluster.time.until(() => cluster.bulksOpened === 1, 'the snapshot begins')
  cluster.stuckTo = null
  const led = cluster.group(leader.id)
  const { commit } = led.log
  led.propose(Buffer.from('two of five are dead'), led.term)
  await cluster.time.until(() => led.log.commit > commit, 'the group commits', 200_000)
  cluster.stop()
  return cluster.bulksOpened
}

test('a leader stays while no majority can do without a long snapshot: the next would begin it anew', async () => {
  expect(await snapshotsUntilCommit({ bytesPerSecond: 12 * 1024 })).toBe(1) // nearly three minutes
})

test('but not for ever if that snapshot hangs: the one of the next leader may arrive', async () => {
  expect(await snapshotsUntilCommit({ firstHangs: true })).toBe(2)
})

test('it waits longer for a larger one, whose rows take longer to be put in place', async () => {
  expect(await snapshotsUntilCommit({ chunks: 80, exchangeMs: 80_000 })).toBe(1)
})

test('a voter that has just come back gets time to catch up: to give way would begin the snapshot anew', async () => {
  const group = { compactEvery: 10, snapshotBytesPerSecond: 1_024 }
  const cluster = await Cluster.start({ group })
  const { id, left } = await leaveBehind(cluster)
  await cluster.write('x'.repeat(256 * 1024)) // four minutes at that rate
  const { id: leader } = await cluster.elected()
  await cluster.boot(id, left)
  await cluster.time.until(() => cluster.bulksOpened === 1, 'the snapshot begins')
  const [other, led] = [6 - leader - id, cluster.group(leader)]
  for (let awayMs = 1_000; awayMs < 8_000; awayMs += 1_000) {
    const rest = cluster.kill(other)
    led.propose(Buffer.from('meanwhile'), led.term)
    await cluster.time.advance(awayMs)
    cluster.isLost = (_from, _to, m) => m.entries.length > 0
    await cluster.boot(other, rest)
    await cluster.time.advance(1_500)
    cluster.isLost = () => false
    await cluster.time.until(() => led.log.commit === led.log.lastIndex(), 'the group commits')
    expect(led.isLeader, `after ${awayMs} ms`).toBe(true)
  }
  expect(cluster.bulksOpened).toBe(1)
  cluster.stop()
})

test('it also gives way if the others need not wait for the snapshot', async () => {
  const cluster = await Cluster.start({ group: { compactEvery: 10 } })
  const { id, left } = await leaveBehind(cluster)
  const { id: leader } = await cluster.elected()
  cluster.stuckTo = id
  await cluster.boot(id, left)
  await cluster.time.until(() => cluster.bulksOpened === 1, 'the snapshot hangs')
  cluster.isLost = (from, _to, m) => from === leader && m.entries.length > 0
  const group = cluster.group(leader)
  group.propose(Buffer.from('held'), group.term)
  await cluster.time.until(() => !group.isLeader, 'it gives way', 6_000)
  cluster.stop()
})

test.each(['its disk hangs', 'its entries are lost'])(
  'a leader gives way if %s, in whichever tick that begins',
  async (fault) => {
    for (let phase = 0; phase < 12; phase++) {
      const cluster = await Cluster.start()
      await cluster.write('first')
      const { id, log } = await cluster.elected()
      for (let n = 0; n < 12 + phase; n++) {
        await cluster.write('more')
        await cluster.time.advance(45)
      }
      if (fault === 'its disk hangs') (log as MemoryLog).stall(true)
      else cluster.isLost = (from, _to, m) => from === id && m.entries.length > 0
      const group = cluster.group(id)
      group.propose(Buffer.from('held'), group.term)
      await cluster.time.until(() => !group.isLeader, `it gives way in phase ${phase}`, 6_000)
      cluster.stop()
    }
  },
)
