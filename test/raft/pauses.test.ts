import { expect, test } from 'vitest'
import type { RaftId } from '../../src/raft/entry.ts'
import { Group, text } from './world/group.ts'
import { seeded } from './world/random.ts'

/* How soon a group takes proposals again. An election timeout is 12 to 23 ticks. */

const seeds = [1, 2, 3, 4, 5]

/** Member 1 leads. */
function led(seed: number, count = 3): Group {
  const group = Group.of(count, seeded(seed), { electionTick: 12 })
  group.raft(1).campaign()
  group.settle()
  return group
}

function die(group: Group, id: RaftId): void {
  group.kill(id)
  for (const { raft } of group.members) raft.linkLost(id)
}

function deliverAll(group: Group): void {
  for (const m of group.network.splice(0)) group.deliver(m)
}

function ticksToProposal(group: Group): number {
  for (let ticks = 0; ticks < 100; ticks++) {
    group.settle()
    if (group.members.some(({ raft }) => raft.propose(text('a')).error === undefined)) return ticks
    for (const member of group.members) group.tick(member)
  }
  return Infinity
}

/** Member 2 has been told to take over, and its disk has not stored its own vote yet. */
function transferring(seed: number): Group {
  const group = led(seed)
  group.raft(1).transferLeader(2)
  group.work(group.member(1))
  deliverAll(group)
  group.take(group.member(2))
  return group
}

test('a leader goes on at once if the next one dies before it stands', () => {
  const group = transferring(1)
  die(group, 2)
  expect(ticksToProposal(group)).toBe(0)
})

test.each(seeds)('the next leader dies when only the old one knows its term, seed %i', (seed) => {
  const group = transferring(seed)
  group.raft(1).readIndex(1)
  for (const id of [1, 2]) {
    group.take(group.member(id))
    deliverAll(group)
  }
  expect([group.leader(), group.raft(3).status().lead]).toEqual([undefined, 1])
  die(group, 2)
  expect(ticksToProposal(group)).toBeLessThanOrEqual(3)
})

test.each(seeds)('the next leader dies when all have voted for it, seed %i', (seed) => {
  const group = transferring(seed)
  group.store(group.member(2))
  deliverAll(group)
  die(group, 2)
  expect(ticksToProposal(group)).toBeLessThanOrEqual(11)
})

test.each(seeds)('nobody cuts off an election that slow disks make long, seed %i', (seed) => {
  const group = led(seed)
  die(group, 1)
  group.raft(2).campaign()
  for (const id of [2, 3, 2]) {
    group.work(group.member(id))
    deliverAll(group)
  }
  group.take(group.member(3)) // its vote waits for the disk
  for (const member of group.members) group.tick(member, 11)
  group.store(group.member(3))
  group.settle()
  expect(group.leader()?.raft.status()).toMatchObject({ id: 2, term: 2 })
})

test.each([3, 5])(
  'of %i voters all that are left ask at once, and do not split the votes',
  (count) => {
    const group = led(1, count)
    die(group, 1)
    for (const { raft } of group.members) raft.campaign()
    group.settle()
    expect(group.leader()?.raft.status()).toMatchObject({ id: 2, term: 2 })
    expect(group.members.map(({ raft }) => raft.status().vote)).toEqual(group.members.map(() => 2))
  },
)

test('one with a newer log does not give way to a lower id', () => {
  const group = led(1, 5)
  for (const id of [2, 4, 5]) group.cut.add(`1→${id}`)
  group.raft(1).propose(text('only 3 has it'))
  group.settle()
  die(group, 1)
  for (const id of [2, 3]) group.raft(id).campaign()
  group.settle()
  expect(group.leader()?.id).toBe(3)
})

test.each(seeds)('a leader whose rival cannot win soon leads again, seed %i', (seed) => {
  const group = transferring(seed)
  group.raft(1).linkLost(2) // only for a moment
  expect(group.raft(1).propose(text('2 lacks it')).error).toBeUndefined()
  group.work(group.member(1))
  deliverAll(group)
  group.settle()
  expect(group.leader()).toBeUndefined()
  expect(ticksToProposal(group)).toBeLessThanOrEqual(3)
})
