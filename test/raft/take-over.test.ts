import { expect, test } from 'vitest'
import type { ConfChangeStep } from '../../src/raft/confchange.ts'
import { Group, confOf, text } from './world/group.ts'
import { usualConfig } from './world/member.ts'
import { seeded } from './world/random.ts'

/*
 * Member 2 is told to take over while it still applies a change of members. Nobody takes
 * proposals until it does, so it must not forget that.
 */

/** Member 1 leads, and has just proposed the step. */
function changed(step: ConfChangeStep): Group {
  const group = new Group(seeded(1))
  for (const id of [1, 2, 3, 4]) group.add(id, confOf([1, 2, 3], { learners: [4] }))
  group.raft(1).campaign()
  group.settle()
  group.raft(1).proposeConfChange({ transition: 'auto', steps: [step], context: new Uint8Array(0) })
  return group
}

/** All is done, but member 2 applies nothing. */
function settleButApply(group: Group): void {
  const slow = group.member(2)
  do {
    for (const m of group.network.splice(0)) group.deliver(m)
    for (const member of group.members) if (member !== slow) group.work(member)
    while (group.take(slow)) group.store(slow)
  } while (group.network.length > 0)
}

function leaderAfterApply(group: Group): number | undefined {
  group.apply(group.member(2))
  group.settle()
  return group.leader()?.id
}

function transferred(): Group {
  const group = changed({ kind: 'add-voter', id: 4 })
  settleButApply(group)
  group.raft(1).transferLeader(2)
  settleButApply(group)
  return group
}

test('a heartbeat does not call a transfer off', () => {
  const group = transferred()
  group.tick(group.member(1), usualConfig.heartbeatTick)
  settleButApply(group)
  expect(leaderAfterApply(group)).toBe(2)
})

test('nor does the last heartbeat of a removed leader, which arrives behind its farewell', () => {
  const group = changed({ kind: 'remove', id: 1 })
  group.tick(group.member(1), usualConfig.heartbeatTick)
  group.work(group.member(1))
  const late = group.network.filter(({ kind }) => kind === 'heartbeat')
  group.network = group.network.filter((m) => !late.includes(m))
  settleButApply(group)
  expect(group.leader()).toBeUndefined()
  group.network = late
  settleButApply(group)
  expect(leaderAfterApply(group)).toBe(2)
})

test('a leader that has given up and takes proposals again stays', () => {
  const group = transferred()
  for (let i = 0; i < usualConfig.electionTick; i++) {
    group.tick(group.member(1))
    settleButApply(group)
  }
  expect(group.raft(1).propose(text('again')).error).toBeUndefined()
  settleButApply(group)
  expect(leaderAfterApply(group)).toBe(1)
})
