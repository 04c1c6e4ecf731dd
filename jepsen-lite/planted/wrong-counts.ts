import { majority } from '../../src/majority.ts'
import type { ConfChange } from '../../src/raft/confchange.ts'
import type { Index } from '../../src/raft/entry.ts'
import type { Progress } from '../../src/raft/progress.ts'
import type { VoteResult } from '../../src/raft/quorum.ts'
import type { Core, LeaderState } from '../../src/raft/state.ts'
import { newProgress } from '../../src/raft/state.ts'

/*
 * How mutants of the core count members and votes: wrong on purpose. Only patches call this
 * (core-patches.ts).
 */

/** Grants of an election, repeated ones included; each election has a map of votes of its own. */
const grants = new WeakMap<object, number>()

/** K9: a member that grants its vote twice is two members. */
export function countedByMessage(core: Core, granted: boolean): VoteResult {
  const sum = (grants.get(core.votes) ?? 0) + (granted ? 1 : 0)
  grants.set(core.votes, sum)
  return sum >= majority(core.conf.voters.length) ? 'won' : 'pending'
}

/** K13, K22: whoever the leader sends to counts, member or not, against the majority of the voters. */
export function indexIgnoringMembership(core: Core, leader: LeaderState): Index {
  const matches = leader.peers.filter((peer) => !peer.isLearner).map((peer) => peer.match)
  matches.sort((a, b) => b - a)
  return matches[majority(core.conf.voters.length) - 1] as Index
}

/** K13: the leader sends to new voters as soon as they are proposed. */
export function countBeforeAdopted(core: Core, leader: LeaderState, change: ConfChange): void {
  for (const { kind, id } of change.steps) {
    if (kind === 'add-voter' && leader.find(id) === null)
      leader.peers.push(newProgress(core, id, core.log.lastIndex))
  }
}

/** K22: the leader goes on sending to members that were removed. */
export function keepCounting(leader: LeaderState, before: readonly Progress[]): void {
  for (const peer of before) if (leader.find(peer.id) === null) leader.peers.push(peer)
}
