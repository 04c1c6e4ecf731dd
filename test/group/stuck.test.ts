import { expect, test } from 'vitest'
import type { MemoryLog } from '../../src/store/memory-log.ts'
import { Cluster } from './cluster.ts'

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
