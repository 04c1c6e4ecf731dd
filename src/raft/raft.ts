import { assert } from '../assert.ts'
import type { RaftConfig } from './config.ts'
import { checkConfig } from './config.ts'
import type { ConfChange } from './confchange.ts'
import type { ConfState, Entry, Index, RaftId } from './entry.ts'
import { none } from './entry.ts'
import {
  becomeFollower,
  campaign,
  takeOver,
  onVoteRequest,
  onVoteResponse,
  refuseVote,
  sticksToLeader,
  suspect,
  waitAnew,
} from './election.ts'
import { checkInvariants } from './invariants.ts'
import type { ConfChangeProposeResult, ProposeResult } from './membership.ts'
import {
  applyConfChange,
  leaveIfDue,
  leaveJointIfDue,
  propose,
  proposeConfChange,
} from './membership.ts'
import type { Message } from './message.ts'
import { refuseAppend } from './outbox.ts'
import type { ReadIndexResult } from './read-index.ts'
import {
  askRead,
  onReadConfirmed,
  onReadIndex,
  onReadIndexResponse,
  startReadRound,
} from './read-index.ts'
import type { ReadState, Ready } from './ready.ts'
import {
  onAppend,
  onAppendResponse,
  onHeartbeat,
  onHeartbeatResponse,
  releaseUncommitted,
  sendAppends,
  askForCompletion,
  onSnapshotStored,
  onStored,
} from './replication.ts'
import { onSnapshot } from './snapshot.ts'
import { Core, hardStateOf } from './state.ts'
import type { LeaderState } from './state.ts'
import type { RaftStatus } from './status.ts'
import { statusOf } from './status.ts'
import type { StorageView } from './storage-view.ts'
import { Unavailable } from './storage-view.ts'
import { tickFollower, tickLeader } from './tick.ts'
import { abortTransfer, continueTransfer, forwardTransfer, startTransfer } from './transfer.ts'

const noMessages: readonly Message[] = []
const noEntries: readonly Entry[] = []
const noReads: readonly ReadState[] = []

/** These belong to no term: any leader may grant them. */
const termless: ReadonlySet<Message['kind']> = new Set([
  'propose',
  'read-index',
  'transfer-leader',
  'forget-leader',
])

/**
 * One member of one Raft group. Inputs come in through the methods; `ready()` returns what follows
 * from them. Nothing here waits or reads a clock, so equal inputs and random numbers give equal
 * outputs. It behaves like etcd/raft with asynchronous storage; docs/internals/raft.md lists the
 * differences.
 */
export class Raft {
  readonly #core: Core

  constructor(config: RaftConfig, storage: StorageView) {
    checkConfig(config)
    this.#core = new Core(config, storage)
  }

  /** A unit of time has passed. After a stall call it once, not once for each missed tick. */
  tick(): void {
    const core = this.#core
    this.#retryReads()
    if (core.leader === null) tickFollower(core)
    else tickLeader(core, core.leader)
  }

  /** Takes a message of another member, or an `afterStore` of this one once it is on disk. */
  step(m: Message): void {
    this.#retryReads()
    const { term } = this.#core
    if (m.term > term) this.#stepNewer(m)
    else if (m.term < term && !termless.has(m.kind)) this.#stepOlder(m)
    else this.#stepCurrent(m)
  }

  /** Campaigns now, without waiting for the election timeout. */
  campaign(): void {
    const { config, leaderSuspect } = this.#core
    campaign(this.#core, config.preVote ? 'pre' : 'real', leaderSuspect ? 'lost-link' : 'asked')
  }

  /** Appends `data`; returns its index and term. If another term commits there, it is lost. */
  propose(data: Uint8Array): ProposeResult {
    return propose(this.#core, data)
  }

  /** Proposes a change of members, one at a time. confchange.ts explains the errors. */
  proposeConfChange(change: ConfChange): ConfChangeProposeResult {
    return proposeConfChange(this.#core, change)
  }

  /**
   * Call it when you apply a `conf-change` entry, before `appliedTo`. Returns the new members. A
   * snapshot voids entries handed out before it: after `step`, take the ready first.
   */
  applyConfChange(change: ConfChange): ConfState {
    return applyConfChange(this.#core, change)
  }

  /** Passes the leadership to another voter, or gives up after an election timeout. */
  transferLeader(to: RaftId): void {
    const core = this.#core
    if (core.leader === null) forwardTransfer(core, to)
    else startTransfer(core, core.leader, to)
  }

  /** Followers: forgets the leader without campaigning, and may vote for another one at once. */
  forgetLeader(): void {
    if (this.#core.role === 'follower') this.#core.lead = none
  }

  /**
   * Asks for the index at which a linearizable read may be answered: `Ready.reads` brings it with
   * the same `context`. Never use a context twice, not even after a restart. If the leader changes
   * no answer comes: give up when you see a new term.
   */
  readIndex(context: number): ReadIndexResult {
    return askRead(this.#core, context)
  }

  /** The connection to `id` broke, or dropped a message: what was on its way may be lost. */
  reportUnreachable(id: RaftId): void {
    const peer = this.#core.leader?.find(id) ?? null
    if (peer === null || id === this.#core.id) return
    if (peer.state === 'replicate') peer.becomeProbe()
  }

  /** The sending of a snapshot to `id` ended. Until then the leader sends nothing else there. */
  reportSnapshot(id: RaftId, ok: boolean): void {
    const peer = this.#core.leader?.find(id) ?? null
    if (peer === null || peer.state !== 'snapshot') return
    if (!ok) peer.pendingSnapshot = 0
    peer.becomeProbe()
    // The member answers when it has installed it. If the answer is lost, a heartbeat asks.
    peer.probeSent = true
  }

  /**
   * The connection to `id` may have broken. A leader probes again, and passes nothing on to it. A
   * follower that loses its leader votes for others, and campaigns after two or three ticks, unless
   * it is asked to sooner. So does one without a leader, unless it has voted for another than `id`.
   */
  linkLost(id: RaftId): void {
    const core = this.#core
    this.reportUnreachable(id)
    if (core.leader?.transferee === id) abortTransfer(core, core.leader)
    const awaited = core.lead === none ? core.vote : core.lead
    if (core.role === 'follower' && (awaited === id || awaited === none)) suspect(core)
  }

  /** True if `ready()` would return something. */
  hasReady(): boolean {
    const core = this.#core
    this.#send()
    if (core.messages.length > 0 || core.afterStore.length > 0 || core.reads.length > 0) return true
    if (core.log.unstable.hasNext) return true
    if (core.log.hasCommitted && !core.applyAwaitsRead) return true
    if (core.log.committed !== core.seenCommit || core.term !== core.seenTerm) return true
    return core.vote !== core.seenVote || core.role !== core.seenRole || core.lead !== core.seenLead
  }

  /** Takes everything that is outstanding, even if the disk is not done with the previous one. */
  ready(): Ready {
    const core = this.#core
    const { log } = core
    this.#send()
    const committed = this.#takeCommitted()
    const entries = log.unstable.takeEntries()
    const snapshot = log.unstable.takeSnapshot()
    const isNewVote = core.term !== core.seenTerm || core.vote !== core.seenVote
    const mustSync = isNewVote || entries.length > 0 || snapshot !== null
    const hardState = isNewVote || log.committed !== core.seenCommit ? hardStateOf(core) : null
    if (mustSync) askForCompletion(core, snapshot)
    const ready: Ready = {
      role: core.role,
      lead: core.lead,
      term: core.term,
      hardState,
      entries,
      snapshot,
      mustSync,
      messages: core.messages.length > 0 ? core.messages : noMessages,
      afterStore: core.afterStore.length > 0 ? core.afterStore : noMessages,
      committed,
      reads: core.reads.length > 0 ? core.reads : noReads,
    }
    this.#forgetTaken()
    return ready
  }

  /** Call this when everything up to `index` is applied. */
  appliedTo(index: Index): void {
    const core = this.#core
    core.log.appliedTo(index)
    leaveJointIfDue(core)
    if (core.takesOverAt === core.log.lastIndex && core.role === 'follower') takeOver(core)
  }

  /** For hosts that store and apply `rd` before they take the next one: reports both as done. */
  advance(rd: Ready): void {
    const { id } = this.#core
    for (const m of rd.afterStore) if (m.to === id) this.step(m)
    const last = rd.committed[rd.committed.length - 1]
    if (last !== undefined) this.appliedTo(last.index)
  }

  /** Leaders: true if the last entries were committed without that member. */
  isSpare(id: RaftId): boolean {
    return this.#core.leader?.find(id)?.isSpare === true
  }

  get voters(): readonly RaftId[] {
    const { voters, outgoing } = this.#core.conf
    return outgoing.length === 0 ? voters : [...new Set([...voters, ...outgoing])]
  }

  status(): RaftStatus {
    return statusOf(this.#core)
  }

  /** Throws if any invariant is broken. Tests call it after every step. */
  check(): void {
    checkInvariants(this.#core)
  }

  #stepNewer(m: Message): void {
    const core = this.#core
    if (m.kind === 'vote' || m.kind === 'pre-vote') {
      if (sticksToLeader(core, m)) return
    }
    // A pre-vote, and a granted answer to it, are about a term that nobody has entered yet.
    const isHypothetical = m.kind === 'pre-vote' || (m.kind === 'pre-vote-response' && !m.reject)
    if (!isHypothetical) {
      const { role, electionElapsed, leader } = core
      becomeFollower(core, m.term, isFromLeader(m) ? m.from : none)
      // Only a granted vote restarts the timer: a refused one must not delay this member's own
      // campaign.
      if (m.kind === 'vote' && role !== 'leader') core.electionElapsed = electionElapsed
      // A leader that had not handed over may have entries for which its rival cannot win.
      if (leader?.transferee === none && !isFromLeader(m)) suspect(core)
    }
    this.#stepCurrent(m)
  }

  /** Answer a member with an old term, or it would stay behind: all refuse its own requests. */
  #stepOlder(m: Message): void {
    const core = this.#core
    if (isFromLeader(m)) refuseAppend(core, m.from, m.index, { index: 0, term: 0 })
    else if (m.kind === 'pre-vote' || m.kind === 'vote') refuseVote(core, m)
    else if (m.kind === 'storage-append-response') onSnapshotStored(core, m)
  }

  #stepCurrent(m: Message): void {
    const core = this.#core
    switch (m.kind) {
      case 'append':
      case 'heartbeat':
      case 'snapshot':
        this.#onLeader(m)
        return
      case 'vote':
      case 'pre-vote':
        onVoteRequest(core, m)
        return
      case 'vote-response':
      case 'pre-vote-response':
        onVoteResponse(core, m)
        return
      case 'storage-append-response':
        onStored(core, m)
        return
      case 'timeout-now':
        if (core.role === 'follower') takeOver(core)
        return
      case 'read-index-response':
        onReadIndexResponse(core, m)
        return
      case 'transfer-leader':
        if (core.leader !== null) startTransfer(core, core.leader, m.context)
        return
      case 'forget-leader':
        this.forgetLeader()
        return
      case 'append-response':
      case 'heartbeat-response':
      case 'read-index':
        if (core.leader !== null) this.#onFollower(core.leader, m)
        return
      case 'propose': // the caller must evaluate at the leader, so proposals are not forwarded
    }
  }

  #onLeader(m: Message): void {
    const core = this.#core
    assert(core.role !== 'leader', 'RAFT-15', { term: core.term, other: m.from })
    assert(core.lead === none || core.lead === m.from, 'RAFT-15', {
      lead: core.lead,
      other: m.from,
    })
    if (core.role !== 'follower') becomeFollower(core, m.term, m.from)
    core.lead = m.from
    waitAnew(core)
    core.termsVoted = 0
    if (m.kind === 'append') onAppend(core, m)
    else if (m.kind === 'heartbeat') onHeartbeat(core, m)
    else onSnapshot(core, m)
  }

  #onFollower(leader: LeaderState, m: Message): void {
    const core = this.#core
    if (m.kind === 'read-index') {
      onReadIndex(core, leader, m)
      return
    }
    if (m.kind === 'append-response') {
      onAppendResponse(core, leader, m)
      if (leader.transferee === m.from) continueTransfer(core, leader)
      leaveIfDue(core, leader)
      return
    }
    const peer = leader.find(m.from)
    if (peer === null) return
    onHeartbeatResponse(core, leader, peer)
    onReadConfirmed(core, leader, peer, m.context)
  }

  #takeCommitted(): readonly Entry[] {
    const core = this.#core
    if (core.applyAwaitsRead) return noEntries
    try {
      const committed = core.log.takeCommitted()
      if (core.leader !== null && committed.length > 0) releaseUncommitted(core.leader, committed)
      return committed
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error
      core.applyAwaitsRead = true
      return noEntries
    }
  }

  #forgetTaken(): void {
    const core = this.#core
    if (core.messages.length > 0) core.messages = []
    if (core.afterStore.length > 0) core.afterStore = []
    if (core.reads.length > 0) core.reads = []
    core.ackSlot = -1
    core.seenTerm = core.term
    core.seenVote = core.vote
    core.seenCommit = core.log.committed
    core.seenRole = core.role
    core.seenLead = core.lead
  }

  /** Sends what was put off so that several steps share one message. */
  #send(): void {
    const core = this.#core
    if (!core.sendDue || core.leader === null) return
    core.sendDue = false
    startReadRound(core, core.leader)
    sendAppends(core, core.leader)
  }

  #retryReads(): void {
    const core = this.#core
    core.applyAwaitsRead = false
    if (!core.awaitsRead) return
    core.awaitsRead = false
    core.sendDue = true
  }
}

function isFromLeader(m: Message): boolean {
  return m.kind === 'append' || m.kind === 'heartbeat' || m.kind === 'snapshot'
}
