import { assert } from '../assert.ts'
import type { CampaignCause, RaftConfig, RaftEvent } from './config.ts'
import { isVoter, members, restore } from './confchange.ts'
import type { ConfState, HardState, Index, RaftId, Term } from './entry.ts'
import { none } from './entry.ts'
import { Inflights, Progress } from './progress.ts'
import { RaftLog } from './log.ts'
import type { Message } from './message.ts'
import type { ReadState, Role } from './ready.ts'
import type { StorageView } from './storage-view.ts'

/** A read that waits at the leader. `from`: the member that asked, perhaps the leader itself. */
export interface ReadRequest {
  readonly from: RaftId
  readonly context: number
}

/** Reads that one round of heartbeats confirms. */
export interface ReadRound {
  readonly round: number
  readonly index: Index
  readonly requests: readonly ReadRequest[]
}

/**
 * What only a leader has. It is made anew for each term, so that nothing of an older term can
 * count.
 */
export class LeaderState {
  /**
   * In the order of ids. The leader itself is in it while it is a member. There are so few that
   * searching is faster than a map.
   */
  peers: Progress[] = []
  /** The leader's own progress. Null once it is no longer a member. */
  own: Progress | null = null
  /** Index of the empty entry that began the term. From there on all entries are this leader's. */
  readonly termStart: Index
  /** Changes of members are refused until this index is applied. */
  pendingConfIndex: Index
  /** The member that is to lead next. `none`: nobody. */
  transferee: RaftId = none
  /** Payload bytes proposed and not yet handed out as committed. */
  uncommittedBytes = 0
  heartbeatElapsed = 0
  /**
   * True once the leader is no longer a voter. It steps down as soon as the others can go on
   * without it.
   */
  isLeaving = false
  /**
   * Reads that have no round yet. Those that come before the first commit of the term wait here.
   */
  waitingReads: ReadRequest[] = []
  /** Rounds that are not confirmed yet, oldest first. */
  readRounds: ReadRound[] = []
  pendingReadCount = 0
  readonly matches = { get: (id: RaftId): Index | undefined => this.find(id)?.match }
  readonly knownCommits = { get: (id: RaftId): Index | undefined => this.find(id)?.knownCommit }
  readonly readAcks = { get: (id: RaftId): number | undefined => this.find(id)?.readAcked }
  readonly actives = { get: (id: RaftId): boolean | undefined => this.find(id)?.recentActive }

  constructor(termStart: Index) {
    this.termStart = termStart
    this.pendingConfIndex = termStart
  }

  find(id: RaftId): Progress | null {
    for (const peer of this.peers) if (peer.id === id) return peer
    return null
  }
}

/**
 * The state of one member of one group, as plain data. The other files of this room say how it may
 * change.
 */
export class Core {
  readonly id: RaftId
  readonly config: RaftConfig
  readonly storage: StorageView
  readonly log: RaftLog

  term: Term
  vote: RaftId
  lead: RaftId = none
  role: Role = 'follower'
  conf: ConfState
  /** True if this member votes, in either half of `conf`. */
  isVoter: boolean

  /**
   * Ticks since the leader was heard (follower), since the last check of the quorum (leader), or
   * since the campaign began (candidate).
   */
  electionElapsed = 0
  /** A random number in [electionTick, 2 × electionTick), a new one for each campaign. */
  electionTimeout = 0
  /** The connection to the leader broke, so the leader no longer counts as fresh. */
  leaderSuspect = false
  /** Ticks until a follower that lost its connection to the leader campaigns. 0: it does not. */
  suspectTicks = 0

  /**
   * How many more campaigns may follow quickly if this one fails. The leader is probably gone, and
   * others campaigned at the same moment.
   */
  hasteLeft = 0
  /** In how many terms it has voted, for itself or for another, since it last knew a leader. */
  termsVoted = 0

  /** Why the newest campaign began. Only `trace` uses it. */
  cause: CampaignCause = 'timeout'

  /** Where its log ended when it was told to take over, while it has a change of members to apply first. */
  takesOverAt: Index | null = null

  leader: LeaderState | null = null
  /** Candidates: who voted how. Only voters count. */
  votes = new Map<RaftId, boolean>()
  /**
   * Never used again, not even in another term, so that a late answer can only belong to an older
   * round.
   */
  readRound = 0

  /** Appends, heartbeats or reads may be due with the next ready. */
  sendDue = false
  /** Something could not be read without waiting. It is tried again at the next tick or step. */
  awaitsRead = false
  applyAwaitsRead = false
  messages: Message[] = []
  afterStore: Message[] = []
  /** The position of the acknowledgement to the leader in `afterStore`. -1: there is none. */
  ackSlot = -1
  reads: ReadState[] = []

  /** As the last ready had it. */
  seenTerm: Term
  seenVote: RaftId
  seenCommit: Index
  seenRole: Role = 'follower'
  seenLead: RaftId = none

  constructor(config: RaftConfig, storage: StorageView) {
    const { hardState, conf } = storage.initialState(config.applied)
    const normal = restore(conf)
    assert(normal !== null, 'RAFT-10', { conf })
    this.id = config.id
    this.config = config
    this.storage = storage
    this.log = new RaftLog(storage, hardState.commit, config.applied, config)
    this.term = hardState.term
    this.vote = hardState.vote
    this.conf = normal
    this.isVoter = isVoter(normal, this.id)
    this.seenTerm = this.term
    this.seenVote = this.vote
    this.seenCommit = hardState.commit
    assert(this.term >= this.log.lastTerm, 'RAFT-9', { term: this.term, last: this.log.lastTerm })
    drawElectionTimeout(this)
  }
}

export function drawElectionTimeout(core: Core): void {
  const { electionTick, random } = core.config
  if (core.hasteLeft > 0 && core.lead === none) {
    core.electionTimeout = 2 + random.below(Math.max(1, electionTick >> 1))
    return
  }
  core.electionTimeout = electionTick + random.below(electionTick)
}

export function trace(core: Core, event: RaftEvent): void {
  core.config.trace?.(event)
}

/**
 * From now on the members are those of `conf`. membership.ts updates what the leader knows about
 * them.
 */
export function adoptConf(core: Core, conf: ConfState): void {
  core.conf = conf
  core.isVoter = isVoter(conf, core.id)
  trace(core, { kind: 'conf', conf })
}

/** Begins to track each member that is not tracked yet. `next`: the first index to send to them. */
export function trackMembers(core: Core, leader: LeaderState, next: Index): void {
  const ids = members(core.conf)
  leader.peers = ids.map((id) => leader.find(id) ?? newProgress(core, id, next))
  for (const peer of leader.peers) peer.isLearner = core.conf.learners.includes(peer.id)
  leader.own = leader.find(core.id)
}

export function newProgress(core: Core, id: RaftId, next: Index): Progress {
  const { maxInflightMsgs, maxInflightBytes } = core.config
  const window = new Inflights(maxInflightMsgs, maxInflightBytes)
  return new Progress(id, next, false, window)
}

export function hardStateOf(core: Core): HardState {
  return { term: core.term, vote: core.vote, commit: core.log.committed }
}
