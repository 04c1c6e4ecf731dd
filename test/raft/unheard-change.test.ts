import { expect, test } from 'vitest'
import type { ConfChangeStep } from '../../src/raft/confchange.ts'
import type { ConfState, RaftId } from '../../src/raft/entry.ts'
import { message } from '../../src/raft/message.ts'
import { Group, confOf, text } from './world/group.ts'
import { seeded } from './world/random.ts'

/*
 * A change of members is committed, and its leader is gone before all have heard that. Those that
 * have heard it and those that have not must still elect one of them.
 */

function ledByFirst(conf: ConfState): Group {
  const group = new Group(seeded(1))
  for (const id of [...conf.voters, ...conf.learners]) group.add(id, conf)
  group.raft(1).campaign()
  group.settle()
  return group
}

function change(group: Group, steps: readonly ConfChangeStep[]): void {
  group.raft(1).proposeConfChange({ transition: 'auto', steps, context: new Uint8Array(0) })
  group.work(group.member(1))
}

function deliverAll(group: Group): void {
  for (const m of group.network.splice(0)) group.deliver(m)
  for (const member of group.members) group.work(member)
}

/** `id` gets an entry behind the change, and no more. The others only hear that the change is committed. */
function leaveAhead(group: Group, id: RaftId): void {
  const changes = group.network.splice(0)
  group.raft(1).propose(text('tail'))
  group.work(group.member(1))
  group.network = [...changes, ...group.network.filter((m) => m.to === id)]
  deliverAll(group)
  deliverAll(group)
  group.network = []
  group.tick(group.member(1))
  group.work(group.member(1))
  group.network = group.network.filter((m) => m.to !== id && m.kind === 'heartbeat')
  deliverAll(group)
  group.isolate(1)
}

/** `id` enters a later term, as when it campaigns and nobody gets its requests. */
function raiseTerm(group: Group, id: RaftId): void {
  group.deliver(message('heartbeat-response', { from: 1, to: id, term: 5 }))
}

function wait(group: Group): void {
  for (let i = 0; i < 200; i++) {
    for (const member of group.members) group.tick(member)
    group.settle()
  }
}

const swap = [
  { kind: 'add-voter', id: 4 },
  { kind: 'remove', id: 3 },
] as const

test('a learner with the longest log hears from a candidate that it is a voter', () => {
  const group = ledByFirst(confOf([1, 2, 3], { learners: [4] }))
  change(group, swap)
  leaveAhead(group, 4)
  expect(group.member(2).conf.voters).toEqual([1, 2, 4])
  expect(group.member(4).conf.voters).toEqual([1, 2, 3])
  wait(group)
  expect(group.leader()?.id).toBe(4)
})

test('a voter with the longest log hears from a candidate that it needs fewer votes', () => {
  const group = ledByFirst(confOf([1, 2, 3, 4]))
  group.isolate(4)
  change(group, [{ kind: 'remove', id: 4 }])
  leaveAhead(group, 3)
  wait(group)
  expect(group.leader()?.id).toBe(3)
})

test('a candidate hears of the change from a member of an earlier term that refuses it', () => {
  const group = ledByFirst(confOf([1, 2]))
  change(group, [{ kind: 'remove', id: 1 }])
  deliverAll(group)
  group.cut.add('1→2')
  group.raft(1).propose(text('tail'))
  group.settle()
  group.restart(group.member(1))
  group.heal()
  raiseTerm(group, 2)
  wait(group)
  expect(group.leader()?.id).toBe(2)
})

test('a member that hears of a commit of a later term no longer follows its old leader', () => {
  const group = ledByFirst(confOf([1, 2, 3]))
  group.raft(1).propose(text('a'))
  group.raft(1).propose(text('b'))
  group.work(group.member(1))
  deliverAll(group)
  group.raft(2).linkLost(1)
  const known = { index: 2, logTerm: 1, commit: 2, rejectHint: 1 }
  group.raft(2).step(message('pre-vote', { from: 3, to: 2, term: 4, ...known }))
  expect(group.raft(2).status()).toMatchObject({ term: 3, commit: 2, lead: 0 })
})
