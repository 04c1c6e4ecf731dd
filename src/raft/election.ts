import { assert, sometimes } from '../assert.ts'
import type { CampaignCause } from './config.ts'
import type { Index, RaftId, Term } from './entry.ts'
import { none } from './entry.ts'
import type { Message } from './message.ts'
import type { MessageDraft } from './outbox.ts'
import { draftMessage } from './outbox.ts'
import { voteResult } from './quorum.ts'
import { appendOwn } from './replication.ts'
import type { Core } from './state.ts'
import { LeaderState, drawElectionTimeout, trace, trackMembers } from './state.ts'
import { Unavailable } from './storage-view.ts'

/**
 * How a member campaigns:
 *
 * - `pre`: it asks whether it could win, and changes nothing anywhere (thesis 9.6);
 * - `real`: it raises the term and asks for votes (paper 5.2);
 * - `transfer`: like `real`, and voters vote although they have just heard their leader (thesis 3.10).
 */
export type Campaign = 'pre' | 'real' | 'transfer'

const noData = new Uint8Array(0)

/** Context of a vote request that follows a transfer. */
const afterTransfer = 1

/** How many quick campaigns may follow a broken connection: about half an election timeout. */
const hastyCampaigns = 3

/** Followers: probably nobody leads. If that is wrong, the pre-votes that follow do no harm. */
export function suspect(core: Core): void {
  if (core.leaderSuspect) return
  core.leaderSuspect = true
  if (!core.config.preVote) return
  core.suspectTicks = 2 + core.config.random.below(2)
  core.hasteLeft = hastyCampaigns
}

/** This member has heard a leader, or voted for one. It waits a whole election timeout from now. */
export function waitAnew(core: Core): void {
  core.electionElapsed = 0
  core.leaderSuspect = false
  core.suspectTicks = 0
  if (core.hasteLeft === 0) return
  core.hasteLeft = 0
  drawElectionTimeout(core)
}

/** Campaigns, if this member may. */
export function campaign(core: Core, kind: Campaign, cause: CampaignCause): void {
  if (core.role === 'leader') return
  // It tries again at the next tick. Until then it does not take its silent leader for a fresh one.
  if (!mayCampaign(core)) return
  core.suspectTicks = 0
  core.electionElapsed = 0
  core.cause = cause
  if (core.hasteLeft > 0) core.hasteLeft--
  drawElectionTimeout(core)
  if (kind === 'pre') standPre(core)
  else standReal(core, kind)
}

/**
 * The leader passed the leadership to this member, which campaigns at once, or as soon as it has
 * applied the changes of members that it knows of. Heartbeats go on meanwhile. Only a log that
 * grows shows that the leader has given up.
 */
export function takeOver(core: Core): void {
  core.takesOverAt = hasUnappliedConfChange(core) ? core.log.lastIndex : null
  if (core.takesOverAt === null) campaign(core, 'transfer', 'transfer')
}

function mayCampaign(core: Core): boolean {
  if (!core.isVoter) {
    trace(core, { kind: 'campaign-held', reason: 'not-a-voter' })
    return false
  }
  if (hasUnappliedConfChange(core)) {
    sometimes(true, 'raft: a campaign waits for a conf change to be applied')
    trace(core, { kind: 'campaign-held', reason: 'unapplied-conf-change' })
    return false
  }
  return true
}

/**
 * True if a change of members, by an entry or a snapshot, is not applied yet. A quorum of the old
 * members would prove nothing.
 */
function hasUnappliedConfChange(core: Core): boolean {
  const { log } = core
  if (log.unstable.snapshot !== null) return true
  let next: Index = log.applied + 1
  try {
    while (next <= log.committed) {
      const page = log.slice(next, log.committed + 1, core.config.maxCommittedSizePerReady)
      if (page.some((entry) => entry.kind === 'conf-change')) return true
      next += page.length
    }
  } catch (error) {
    if (error instanceof Unavailable) return true
    throw error
  }
  return false
}

function standPre(core: Core): void {
  core.role = 'pre-candidate'
  core.lead = none
  core.votes = new Map()
  traceRole(core)
  requestVotes(core, 'pre-vote', core.term + 1, 0)
  // A pre-vote promises nothing, so the own answer need not wait for the disk.
  if (countVote(core, core.id, true) === 'won') standReal(core, 'real')
}

function standReal(core: Core, kind: Campaign): void {
  reset(core, core.term + 1)
  core.role = 'candidate'
  core.vote = core.id
  core.termsVoted++
  core.votes = new Map()
  traceRole(core)
  requestVotes(core, 'vote', core.term, kind === 'transfer' ? afterTransfer : 0)
  // The member's own vote counts once it is on disk, like any other.
  core.afterStore.push(draftMessage(core, 'vote-response', core.id))
}

/** Candidates: asks those who have not answered. They may have been away, and a long wait must not be in vain. */
export function requestVotesAgain(core: Core): void {
  requestVotes(core, 'vote', core.term, 0)
}

function requestVotes(core: Core, kind: 'pre-vote' | 'vote', term: Term, context: number): void {
  const { voters, outgoing } = core.conf
  for (const to of new Set([...voters, ...outgoing])) {
    if (to === core.id || core.votes.has(to)) continue
    const m = draftMessage(core, kind, to)
    m.term = term
    m.index = core.log.lastIndex
    m.logTerm = core.log.lastTerm
    m.commit = core.log.committed
    m.rejectHint = core.log.termOrNone(m.commit)
    m.context = context
    // A vote request names the log of the candidate and uses up its vote. Neither may be smaller
    // after a crash, or an old vote could elect a log that the voter never saw. So the request
    // waits for the disk.
    if (kind === 'vote') core.afterStore.push(m)
    else core.messages.push(m)
  }
}

/** Answers a vote request. Only a real vote that is granted promises anything. */
export function onVoteRequest(core: Core, m: Message): void {
  const isPre = m.kind === 'pre-vote'
  const isFree = core.vote === none && core.lead === none
  const mayVote = core.vote === m.from || isFree || (isPre && m.term > core.term)
  const granted = mayVote && isUpToDate(core, m)
  if (!granted) learnFromRefused(core, m)
  const answer = draftMessage(core, isPre ? 'pre-vote-response' : 'vote-response', m.from)
  if (!granted) refuse(core, answer)
  // A granted pre-vote carries the term that was asked about. A refusal carries the term that made
  // this member refuse.
  if (granted) answer.term = m.term
  if (isPre) {
    core.messages.push(answer)
    if (!granted && core.leaderSuspect && core.hasteLeft > 0) hurry(core)
    if (granted && givesWay(core, m)) becomeFollower(core, core.term, none)
    return
  }
  trace(core, { kind: 'vote', term: m.term, to: m.from, granted })
  if (granted && core.vote === none) {
    // Only a granted vote starts the timer anew, and only once. A candidate that cannot win must not
    // keep others from trying.
    waitAnew(core)
    core.termsVoted++
    core.vote = m.from
  }
  core.afterStore.push(answer)
}

/**
 * This member and another have lost the leader, and the other one lacks entries: nobody needs its
 * head start. Of three voters only this one can win now. Among more, all who refuse would campaign
 * at the same moment and split the votes, so each waits for its next tick.
 */
function hurry(core: Core): void {
  core.suspectTicks = 1
  const { voters, outgoing } = core.conf
  const hasNoRival = voters.length <= 3 && outgoing.length === 0
  if (hasNoRival && core.role === 'follower') campaign(core, 'pre', 'lost-link')
}

/**
 * Members that ask for pre-votes at the same moment grant them to each other, and would all stand
 * and split the votes. So only the one with the newest log goes on, and of equals the lowest id.
 */
function givesWay(core: Core, m: Message): boolean {
  if (core.role !== 'pre-candidate') return false
  return m.from < core.id || m.index !== core.log.lastIndex || m.logTerm !== core.log.lastTerm
}

function isUpToDate(core: Core, m: Message): boolean {
  return core.log.isUpToDate(m.index, m.logTerm)
}

/** Refuses a request of an older term, so that the candidate learns of the newer one. */
export function refuseVote(core: Core, m: Message): void {
  const answer = draftMessage(
    core,
    m.kind === 'pre-vote' ? 'pre-vote-response' : 'vote-response',
    m.from,
  )
  refuse(core, answer)
  core.messages.push(answer)
}

/**
 * A refusal says what is committed, because that may be all that the candidate lacks. It may ask
 * members that have applied their own removal and have entries that it does not have; they would
 * refuse it for ever.
 */
function refuse(core: Core, answer: MessageDraft): void {
  answer.reject = true
  answer.commit = core.log.committed
  answer.logTerm = core.log.termOrNone(core.log.committed)
}

/**
 * Takes over the term and the commit index of a candidate that is refused. This member may be the
 * only one that can win, and not know of the change of members that lets it. The term comes first: a
 * leader of an earlier one may lack what is committed, and the candidate drops an answer of an
 * earlier one.
 */
function learnFromRefused(core: Core, m: Message): void {
  const term = m.kind === 'pre-vote' ? m.term - 1 : m.term
  const { electionElapsed } = core
  if (term > core.term) becomeFollower(core, term, none)
  if (core.role === 'leader') return
  const isStale = !learnCommit(core, m.commit, m.rejectHint)
  if (isStale && core.role !== 'follower') becomeFollower(core, core.term, none)
  // A candidate that cannot win must not delay this member's own campaign.
  core.electionElapsed = electionElapsed
}

/**
 * Another member knows the entry (index, term) as committed. Returns false if that may have changed
 * the members, so that votes no longer count.
 */
function learnCommit(core: Core, index: Index, term: Term): boolean {
  const { log } = core
  if (index <= log.committed || term === 0 || log.termOrNone(index) !== term) return true
  sometimes(true, 'raft: a member learned in an election what is committed')
  log.commitTo(index)
  return !hasUnappliedConfChange(core)
}

/**
 * True if this follower has just heard its leader. Then it does not help to depose it (paper 6).
 */
export function sticksToLeader(core: Core, m: Message): boolean {
  if (!core.config.checkQuorum || m.context === afterTransfer) return false
  // A leader that asks for votes itself has stepped down.
  if (core.lead === none || core.lead === m.from || core.leaderSuspect) return false
  return core.electionElapsed < core.config.electionTick
}

/** Candidates: counts an answer, if it belongs to the current campaign. */
export function onVoteResponse(core: Core, m: Message): void {
  if (core.role === 'pre-candidate') {
    if (m.kind !== 'pre-vote-response') return
    if (!m.reject && m.term !== core.term + 1) return
  } else if (core.role !== 'candidate' || m.kind !== 'vote-response') return
  const result = countVote(core, m.from, !m.reject)
  const isStale = m.reject && !learnCommit(core, m.commit, m.logTerm)
  if (result === 'pending' && !isStale) return
  if (result === 'lost' || isStale) becomeFollower(core, core.term, none)
  else if (core.role === 'pre-candidate') standReal(core, 'real')
  else becomeLeader(core)
}

function countVote(core: Core, from: RaftId, granted: boolean): 'won' | 'lost' | 'pending' {
  if (!core.votes.has(from)) core.votes.set(from, granted)
  const { voters, outgoing } = core.conf
  return voteResult(voters, outgoing, core.votes)
}

export function becomeFollower(core: Core, term: Term, lead: RaftId): void {
  const { leader } = core
  sometimes(
    leader !== null && core.log.lastIndex > core.log.committed,
    'raft: a leader stepped down with entries not committed',
  )
  sometimes(
    leader !== null && leader.pendingReadCount > 0,
    'raft: a leader stepped down with reads pending',
  )
  reset(core, term)
  core.role = 'follower'
  core.lead = lead
  traceRole(core)
}

function becomeLeader(core: Core): void {
  assert(core.role === 'candidate', 'RAFT-13', { role: core.role })
  const { votes, electionElapsed, config } = core
  core.hasteLeft = core.termsVoted = 0
  reset(core, core.term)
  core.role = 'leader'
  core.lead = core.id
  const start = core.log.lastIndex + 1
  const leader = new LeaderState(start)
  core.leader = leader
  trackMembers(core, leader, start)
  const { own } = leader
  assert(own !== null, 'RAFT-17', { id: core.id })
  own.becomeReplicate()
  own.recentActive = true
  own.acknowledge(core.log.stable)
  // If the votes were slow, the first answers may come after the first check of the quorum. So the votes count for it.
  if (electionElapsed > config.electionTick / 2)
    for (const peer of leader.peers) peer.recentActive ||= votes.get(peer.id) === true
  // A leader cannot commit entries of older terms by themselves. This empty entry commits them with
  // it (paper 5.4.2, 8).
  appendOwn(core, 'normal', noData)
  traceRole(core)
}

/** Clears what belongs to the old role. The vote stays for as long as the term does. */
function reset(core: Core, term: Term): void {
  assert(term >= core.term, 'RAFT-14', { term, own: core.term })
  if (term !== core.term) core.vote = none
  core.term = term
  core.lead = none
  core.leader = null
  core.votes = new Map()
  core.electionElapsed = 0
  core.leaderSuspect = false
  core.suspectTicks = 0
  core.takesOverAt = null
  core.sendDue = false
  drawElectionTimeout(core)
}

/** Leaders: steps down if no quorum has been heard since the last check (thesis 6.2). */
export function checkQuorum(core: Core, leader: LeaderState): void {
  const { voters, outgoing } = core.conf
  const result = voteResult(voters, outgoing, leader.actives)
  for (const peer of leader.peers) peer.recentActive = peer.id === core.id
  if (result === 'won') return
  trace(core, { kind: 'quorum-lost', term: core.term })
  becomeFollower(core, core.term, none)
}

function traceRole(core: Core): void {
  const { role, term, lead, cause } = core
  trace(core, { kind: 'role', role, term, lead, cause })
}
