import { expect, test } from 'vitest'
import { leaveJointChange } from '../../src/raft/confchange.ts'
import { Group } from './world/group.ts'
import { seeded } from './world/random.ts'

test('a voter that leaves counts until the joint configuration is left', () => {
  const group = Group.of(3, seeded(1), {})
  const leader = group.raft(1)
  leader.campaign()
  group.settle()
  expect(leader.voters).toEqual([1, 2, 3])
  leader.proposeConfChange({
    transition: 'joint-explicit',
    steps: [{ kind: 'remove', id: 3 }],
    context: new Uint8Array(),
  })
  group.settle()
  expect(leader.voters).toEqual([1, 2, 3])
  leader.proposeConfChange(leaveJointChange)
  group.settle()
  expect(leader.voters).toEqual([1, 2])
})
