import type { Random } from '../../../src/ports.ts'
import type { ConfChange, ConfChangeStep } from '../../../src/raft/confchange.ts'
import { changed, isJoint, isVoter } from '../../../src/raft/confchange.ts'
import type { ConfState, RaftId } from '../../../src/raft/entry.ts'
import type { Weights } from './chaos.ts'
import { chaos, randomChange, swarm } from './chaos.ts'
import { Group, confOf, text } from './group.ts'
import { seeded } from './random.ts'

/*
 * Members that die for good in the middle of a change of members. Who will die is drawn first, and
 * only such voters are proposed of which a majority survives. So the rest must be able to go on,
 * whichever of the changes each of them has heard of.
 */

const ids = [1, 2, 3, 4, 5]
const electionTick = 6
const after = text('after')
const fates = [
  { doomed: [1], conf: confOf([1, 2, 3], { learners: [4] }) },
  { doomed: [1], conf: confOf([1, 2, 3], { learners: [4, 5] }) },
  { doomed: [1], conf: confOf([1, 2, 3, 4]) },
  { doomed: [1, 2], conf: confOf(ids) },
  // These first voters do not survive both deaths: see `mayAllDie`.
  { doomed: [1, 4], conf: confOf([1, 2, 3, 4]) },
  { doomed: [1, 3], conf: confOf([1, 2, 3], { learners: [4, 5] }) },
]

/** Plays a seed up to a little after the deaths. Member 1 leads at first, and always dies. */
export function bereaved(seed: number): Group {
  const random = seeded(seed)
  const group = new Group(random)
  const { doomed, conf } = pick(fates, random)
  const config = {
    electionTick,
    maxInflightMsgs: 1 + random.below(8),
    maxSizePerMsg: 1 + random.below(60),
    promptCommit: random.below(2) > 0,
  }
  for (const id of ids) group.add(id, conf, config)
  group.raft(1).campaign()
  group.settle()
  const weights: Weights = { ...swarm(random), change: 0, read: 0 }
  for (let changes = pick([1, 1, 2, 3], random); changes > 0; changes--) {
    if (random.below(4) === 0) chaos(group, random, random.below(100), weights)
    proposeSurvivable(group, random, doomed)
    spread(group, random, doomed)
  }
  for (const id of mayAllDie(group, doomed) ? doomed : [1]) group.kill(id)
  if (random.below(4) > 0) group.network = []
  if (random.below(4) === 0) chaos(group, random, random.below(100), weights)
  return group
}

/** True if a voter that survives has applied members that can do without the doomed. It must tell the others. */
function mayAllDie(group: Group, doomed: readonly RaftId[]): boolean {
  return group.members.some(({ id, conf }) => {
    const halves = isJoint(conf) ? [conf.voters, conf.outgoing] : [conf.voters]
    return !doomed.includes(id) && isVoter(conf, id) && halves.every((it) => survives(it, doomed))
  })
}

function survives(voters: readonly RaftId[], doomed: readonly RaftId[]): boolean {
  return voters.filter((id) => !doomed.includes(id)).length * 2 > voters.length
}

function proposeSurvivable(group: Group, random: Random, doomed: readonly RaftId[]): void {
  const leader = group.leader()
  for (let tries = 0; leader !== undefined && tries < 20; tries++) {
    const change = random.below(4) === 0 ? randomChange(group, random) : move(leader.conf, random)
    const { conf } = changed(leader.conf, change)
    if (conf === undefined || !survives(conf.voters, doomed)) continue
    leader.raft.proposeConfChange(change)
    return
  }
}

/** What placement orders: a learner is promoted, a voter goes, or both. */
function move({ voters, learners }: ConfState, random: Random): ConfChange {
  const remove: ConfChangeStep = { kind: 'remove', id: pick(voters, random) }
  const context = new Uint8Array(0)
  if (learners.length === 0) return { transition: 'auto', steps: [remove], context }
  const promote: ConfChangeStep = { kind: 'add-voter', id: pick(learners, random) }
  return { transition: 'auto', steps: pick([[promote], [promote, remove]], random), context }
}

/**
 * The leader goes on for some hops. Each member gets entries up to one of them, and heartbeats up to
 * another. So some have the longer log, and others know more of what is committed. Often this ends
 * as soon as the survivors disagree about the members.
 */
function spread(group: Group, random: Random, doomed: readonly RaftId[]): void {
  const hops = 3 + random.below(8)
  // A change and its commit take two hops, and so does the end of a joint phase after them.
  const turn = pick([0, 0, 0, 2], random)
  const ears = ids.map(() => {
    const ahead = { append: turn + 2, heartbeat: turn + 2 }
    const told = { append: turn + 1, heartbeat: hops }
    const any = { append: random.below(hops + 1), heartbeat: random.below(hops + 1) }
    return pick([ahead, told, told, any], random)
  })
  const survivors = group.members.filter(({ id }) => !doomed.includes(id))
  for (let hop = 0; hop < hops; hop++) {
    const leader = group.leader()
    if (leader !== undefined && hop > 0) {
      if (random.below(4) > 0) leader.raft.propose(text('v'))
      group.tick(leader)
    }
    for (const member of group.members) group.work(member)
    const views = new Set(survivors.map(({ conf }) => JSON.stringify(conf)))
    if (views.size > 1 && random.below(2) === 0) return
    for (const m of group.network.splice(0)) {
      const isLost =
        (m.kind === 'append' || m.kind === 'heartbeat') && hop >= ears[m.to - 1]![m.kind]
      if (!isLost) group.deliver(m)
    }
  }
}

/** All faults end, but the dead stay dead. True if all living voters then apply a new entry. */
export function goesOn(group: Group): boolean {
  for (const member of group.members) {
    for (const id of ids) member.raft.reportSnapshot(id, false)
    member.disk.coldTo = 0
    group.store(member)
    group.apply(member)
  }
  group.heal()
  for (let i = 0; i < 50 * electionTick; i++) {
    // Those that were removed go on, too: they may not know it.
    for (const member of group.members) group.tick(member)
    group.leader()?.raft.propose(after)
    group.settle()
    if (isAtRest(group)) return true
  }
  return false
}

function isAtRest(group: Group): boolean {
  const conf = group.leader()?.conf
  const entry = group.checker.committed.find(({ data }) => Buffer.compare(data, after) === 0)
  if (conf === undefined || conf.autoLeave || entry === undefined) return false
  return group.members.every(({ id, applied }) => !isVoter(conf, id) || applied >= entry.index)
}

function pick<T>(from: readonly T[], random: Random): T {
  return from[random.below(from.length)] as T
}
