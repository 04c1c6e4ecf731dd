import { becomeFollower, campaign, checkQuorum, requestVotesAgain } from './election.ts'
import { none } from './entry.ts'
import { leaveJointIfDue } from './membership.ts'
import { sendHeartbeats } from './replication.ts'
import type { Core, LeaderState } from './state.ts'
import { abortTransfer } from './transfer.ts'

/** The wait for votes is doubled so often at most. Disks that need longer could answer no request in time. */
const maxDoublings = 3

/** A unit of time for followers and candidates. */
export function tickFollower(core: Core): void {
  core.electionElapsed++
  const isSuspectDue = core.suspectTicks > 0 && --core.suspectTicks === 0
  if (!core.isVoter) return
  if (awaitsVotes(core)) {
    const isAskingDue = core.electionElapsed % core.config.electionTick === 0
    if (core.role === 'candidate' && isAskingDue) requestVotesAgain(core)
    return
  }
  if (!isSuspectDue && core.electionElapsed < core.electionTimeout) return
  const isLinkLost = isSuspectDue || core.hasteLeft > 0
  campaign(core, core.config.preVote ? 'pre' : 'real', isLinkLost ? 'lost-link' : 'timeout')
}

/**
 * Votes take two syncs and a round trip, which can be longer than a hasty timeout. So a candidate
 * hurries only once somebody has refused it. On slow disks they take longer than any timeout, and
 * each election would end the one before it. So after each that brought no leader, the candidate
 * and its voters wait twice as long. Only pre-votes show that there is a majority to wait for.
 */
function awaitsVotes(core: Core): boolean {
  const { role, vote, termsVoted, config } = core
  const doublings = config.preVote && termsVoted > 1 ? Math.min(termsVoted - 1, maxDoublings) : 0
  if (core.electionElapsed >= config.electionTick << doublings) return false
  if (role === 'candidate') return [...core.votes.values()].every((granted) => granted)
  const isForAnother = role === 'follower' && vote !== none && vote !== core.id
  return isForAnother && doublings > 0 && !core.leaderSuspect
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
