import { assert, sometimes } from '../assert.ts'
import type { Entry, EntryKind, Index, Snapshot } from './entry.ts'
import { payloadBytes } from './log.ts'
import type { Message } from './message.ts'
import { acknowledge, draftMessage, refuseAppend } from './outbox.ts'
import type { Progress } from './progress.ts'
import { committedIndex } from './quorum.ts'
import { sendSnapshot } from './snapshot.ts'
import type { Core, LeaderState } from './state.ts'
import { Compacted, Unavailable } from './storage-view.ts'

const noEntries: readonly Entry[] = []

/**
 * Leaders: appends to their own log. It is sent with the next ready, together with whatever else
 * has come by then.
 */
export function appendOwn(core: Core, kind: EntryKind, data: Uint8Array): Index {
  const index = core.log.lastIndex + 1
  core.log.append({ term: core.term, index, kind, data })
  core.sendDue = true
  return index
}

/** Leaders: sends each member what it may have now. */
export function sendAppends(core: Core, leader: LeaderState): void {
  for (const peer of leader.peers) {
    if (peer.id !== core.id) sendAppendsTo(core, leader, peer)
  }
}

function sendAppendsTo(core: Core, leader: LeaderState, peer: Progress): void {
  const { log } = core
  try {
    while (peer.next <= log.lastIndex && !peer.isPaused) {
      const room = roomFor(core, peer)
      if (room <= 0) break
      const isBare = peer.state === 'probe' && catchesUp(core, peer)
      sendAppend(core, peer, isBare ? noEntries : log.slice(peer.next, log.lastIndex + 1, room))
    }
    if (owesEmptyAppend(core, leader, peer)) sendAppend(core, peer, noEntries)
  } catch (error) {
    if (error instanceof Compacted) sendSnapshot(core, peer)
    else if (error instanceof Unavailable) core.awaitsRead = true
    else throw error
  }
}

/**
 * True if the follower lacks committed entries, and the host bounds those. Its probes carry none: on a narrow link it must hear how
 * far it is behind in all groups before the entries of one fill the line.
 */
function catchesUp({ config, log }: Core, peer: Progress): boolean {
  return peer.next <= log.committed && config.catchUpBytes !== undefined
}

/** Bytes of entries that the next append may have. */
function roomFor(core: Core, peer: Progress): number {
  const { catchUpBytes, linkBytes, maxSizePerMsg } = core.config
  const share = catchesUp(core, peer) ? catchUpBytes?.(peer.id) : undefined
  const window = Math.min(share ?? Infinity, linkBytes?.(peer.id) ?? Infinity)
  // In halves, so that the follower stores one while the other is on its way.
  return peer.inflights.bytes < window ? Math.min(window / 2, maxSizePerMsg) : 0
}

/**
 * True if the follower must say how far it has got, or must learn that entries it has are
 * committed.
 */
function owesEmptyAppend(core: Core, leader: LeaderState, peer: Progress): boolean {
  if (peer.state === 'snapshot') return false
  if (peer.nudge) return true
  if (peer.probeSent) return false
  if (peer.sentCommit >= core.log.committed || peer.sentCommit >= peer.next - 1) return false
  // Members act on a change of members when they know that it is committed, and a leader that leaves
  // waits for that.
  return core.config.promptCommit || leader.isLeaving || peer.sentCommit < leader.pendingConfIndex
}

function sendAppend(core: Core, peer: Progress, entries: readonly Entry[]): void {
  const { log } = core
  const m = draftMessage(core, 'append', peer.id)
  m.index = peer.next - 1
  m.logTerm = log.term(m.index)
  m.commit = log.committed
  m.entries = entries
  core.messages.push(m)
  peer.sent(entries.length, payloadBytes(entries), log.committed)
}

/**
 * Leaders: sends heartbeats. Each carries the commit index only as far as the follower is known to
 * hold the log.
 */
export function sendHeartbeats(core: Core, leader: LeaderState): void {
  const round = leader.readRounds.length > 0 ? core.readRound : 0
  for (const peer of leader.peers) {
    if (peer.id === core.id) continue
    const m = draftMessage(core, 'heartbeat', peer.id)
    m.commit = Math.min(peer.match, core.log.committed)
    m.context = round
    core.messages.push(m)
  }
}

/** Leaders: takes the answer to an append. Returns true if the commit index rose. */
export function onAppendResponse(core: Core, leader: LeaderState, m: Message): boolean {
  const peer = leader.find(m.from)
  if (peer === null) return false
  peer.recentActive = true
  core.sendDue = true
  if (m.reject) {
    onRefusal(core, peer, m)
    return false
  }
  assert(m.index <= core.log.lastIndex, 'RAFT-12', { from: m.from, index: m.index })
  if (m.commit > peer.knownCommit) peer.knownCommit = m.commit
  const isNew = peer.acknowledge(m.index)
  if (!isNew && !(peer.state === 'probe' && peer.match === m.index)) return false
  onProgress(core, peer, m.index)
  return advanceCommit(core, leader)
}

function onProgress(core: Core, peer: Progress, index: Index): void {
  switch (peer.state) {
    case 'probe':
      peer.becomeReplicate()
      return
    case 'snapshot':
      // The follower may have caught up in another way than by the snapshot that is on its way.
      if (peer.match + 1 >= core.log.firstIndex) peer.becomeReplicate()
      // The follower has the snapshot, but the log was cut further meanwhile. It needs the next
      // one.
      else if (peer.match >= peer.pendingSnapshot) peer.becomeProbe()
      return
    case 'replicate':
      peer.inflights.freeTo(index)
      return
  }
}

function onRefusal(core: Core, peer: Progress, m: Message): void {
  // The follower names the term at its hint. Skip all entries here that are of a later term.
  const hint = m.logTerm > 0 ? core.log.findConflict(m.rejectHint, m.logTerm).index : m.rejectHint
  if (!peer.refuse(m.index, hint)) {
    sometimes(true, 'raft: a stale refusal was dropped')
    return
  }
  if (peer.state === 'replicate') peer.becomeProbe()
  peer.nudge = true
}

/**
 * Leaders: takes the answer to a heartbeat. An append follows, an empty one if the window is full or
 * a probe is on its way, and the answer to that shows what was lost. No entries are sent beyond that:
 * a member whose disk hangs answers heartbeats, too.
 */
export function onHeartbeatResponse(core: Core, leader: LeaderState, peer: Progress): void {
  peer.recentActive = true
  sometimes(peer.inflights.isFull, 'raft: a heartbeat response found a full window')
  if (peer.match < core.log.lastIndex || peer.state === 'probe') peer.nudge = true
  core.sendDue = true
}

/** Leaders: their own disk holds everything up to here. Returns true if the commit index rose. */
export function onOwnStored(core: Core, leader: LeaderState, upTo: Index): boolean {
  const { own } = leader
  if (own === null || !own.acknowledge(upTo)) return false
  return advanceCommit(core, leader)
}

/** Leaders: commits what a quorum holds. Returns true if the commit index rose. */
export function advanceCommit(core: Core, leader: LeaderState): boolean {
  const index = quorumIndex(core, leader)
  if (index <= core.log.committed) return false
  // Entries of older terms are committed only together with one of this term (paper 5.4.2, figure
  // 8).
  if (index < leader.termStart) return false
  core.log.commitTo(index)
  for (const peer of leader.peers) peer.isSpare = peer.match < index
  core.sendDue = true
  return true
}

function quorumIndex(core: Core, leader: LeaderState): Index {
  const { voters, outgoing } = core.conf
  return committedIndex(voters, outgoing, leader.matches)
}

/** Followers: takes the entries if they follow what this log holds, and answers. */
export function onAppend(core: Core, m: Message): void {
  const { log } = core
  if (m.index < log.committed) {
    acknowledge(core, m.from, log.committed)
    return
  }
  try {
    if (log.matches(m.index, m.logTerm)) accept(core, m)
    else refuse(core, m)
  } catch (error) {
    // The disk must be read to compare. Treat the message as lost: it will come again.
    if (!(error instanceof Unavailable)) throw error
    sometimes(true, 'raft: an append waits for the disk to be read')
  }
}

function accept(core: Core, m: Message): void {
  const { log } = core
  const { entries } = m
  const first = log.firstNew(entries)
  if (first < entries.length) {
    const from = (entries[first] as Entry).index
    if (from <= log.lastIndex) log.truncate(from)
    for (let i = first; i < entries.length; i++) log.append(entries[i] as Entry)
  }
  const verified = m.index + entries.length
  log.commitTo(Math.min(m.commit, verified))
  acknowledge(core, m.from, verified)
}

function refuse(core: Core, m: Message): void {
  const { log } = core
  const hint = log.findConflict(Math.min(m.index, log.lastIndex), m.logTerm)
  refuseAppend(core, m.from, m.index, hint)
}

/**
 * Followers: answers a heartbeat. The answer need not wait for the disk, because it says nothing
 * about the log.
 */
export function onHeartbeat(core: Core, m: Message): void {
  core.log.commitTo(m.commit)
  const answer = draftMessage(core, 'heartbeat-response', m.from)
  answer.context = m.context
  core.messages.push(answer)
}

/** Leaders: entries that were handed out as committed make room for new proposals. */
export function releaseUncommitted(leader: LeaderState, committed: readonly Entry[]): void {
  for (const { index, data } of committed) {
    if (index >= leader.termStart) leader.uncommittedBytes -= data.length
  }
}

/**
 * Adds a message to this node itself that says how far the log reaches once this ready is on disk.
 * It carries the term. Between two writes of the same entry another term may have overwritten it,
 * and then the answer to the first write proves nothing. A new term always has something to store,
 * so an answer that is dropped for its term is followed by one that counts.
 */
export function askForCompletion(core: Core, snapshot: Snapshot | null): void {
  const m = draftMessage(core, 'storage-append-response', core.id)
  m.index = core.log.lastIndex
  m.logTerm = core.log.lastTerm
  m.snapshot = snapshot
  core.afterStore.push(m)
}

/** The disk is done, and the term is still the one in which this was asked. */
export function onStored(core: Core, m: Message): void {
  onSnapshotStored(core, m)
  core.log.unstable.stableTo(m.index, m.logTerm)
  if (core.leader !== null) onOwnStored(core, core.leader, core.log.stable)
}

/**
 * The disk is done with a snapshot. The term does not matter: a snapshot that was installed stays
 * installed.
 */
export function onSnapshotStored(core: Core, m: Message): void {
  if (m.snapshot !== null) core.log.snapshotStored(m.snapshot.meta.index)
}
