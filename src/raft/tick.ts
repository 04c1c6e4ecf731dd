import { becomeFollower, campaign, checkQuorum } from './election.ts'
import { none } from './entry.ts'
import { leaveJointIfDue } from './membership.ts'
import { sendHeartbeats } from './replication.ts'
import type { Core, LeaderState } from './state.ts'
import { abortTransfer } from './transfer.ts'

/** A unit of time for followers and candidates. */
export function tickFollower(core: Core): void {
  core.electionElapsed++
  const isSuspectDue = core.suspectTicks > 0 && --core.suspectTicks === 0
  if (!core.isVoter) return
  if (!isSuspectDue && core.electionElapsed < core.electionTimeout) return
  if (awaitsVotes(core)) return
  const isLinkLost = isSuspectDue || core.hasteLeft > 0
  campaign(core, core.config.preVote ? 'pre' : 'real', isLinkLost ? 'lost-link' : 'timeout')
}

/**
 * Votes take two syncs and a round trip, which can be longer than a hasty timeout. So a candidate
 * hurries only once somebody has refused it.
 */
function awaitsVotes({ role, electionElapsed, config, votes }: Core): boolean {
  if (role !== 'candidate' || electionElapsed >= config.electionTick) return false
  return [...votes.values()].every((granted) => granted)
}

/** A unit of time for the leader. */
export function tickLeader(core: Core, leader: LeaderState): void {
  core.electionElapsed++
  leader.heartbeatElapsed++
  if (core.electionElapsed >= core.config.electionTick) {
    core.electionElapsed = 0
    abortTransfer(core, leader)
    if (core.config.checkQuorum) checkQuorum(core, leader)
    if (core.leader === leader && leader.isLeaving) becomeFollower(core, core.term, none)
    if (core.leader === null) return
  }
  leaveJointIfDue(core)
  if (leader.heartbeatElapsed < core.config.heartbeatTick) return
  leader.heartbeatElapsed = 0
  core.sendDue = true
  sendHeartbeats(core, leader)
}
