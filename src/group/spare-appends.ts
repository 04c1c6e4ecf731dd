import { sometimes } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Cancel, Clock, Counter, Metrics, Timers } from '../ports.ts'
import type { RaftId } from '../raft/entry.ts'
import { payloadBytes } from '../raft/log.ts'
import { message } from '../raft/message.ts'
import type { Message } from '../raft/message.ts'
import { fitsLink } from './catch-up.ts'
import type { PeerPort } from './peer-port.ts'

/** An append for a node that no quorum needs begins to wait if that node got its last one within this time, ms. */
const gapMs = 4
/** Those that wait leave after this time, ms, unless their group has gone on committing without them. */
const waitMs = 5
/** Even then they leave with the first append that comes so long after the last that left, ms. */
const maxGapMs = 20
/** Bytes of entries that wait for one node. Above: they leave at once. */
const maxWaitingBytes = 128 * 1024

interface Follower {
  /** In the order in which they were made. */
  waiting: { readonly group: GroupId; append: Message }[]
  bytes: number
  /** When it got its last append, monotonic ms. */
  sentAt: number
  /** The group of those that wait has committed more since the timer was set. */
  hasCommitted: boolean
  cancel: Cancel | null
}

export interface SpareAppendsDeps {
  readonly peers: PeerPort
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
}

/**
 * Sends appends. Those for a spare follower, one without which the last entries were committed, wait for each other while
 * they come fast: that follower then syncs once for many. To Raft this is a slow link, so nothing that must hold
 * depends on it. Each time they leave, the followers race again, and whoever answers first is the one that is needed.
 */
export class SpareAppends {
  readonly #deps: SpareAppendsDeps
  readonly #followers = new Map<RaftId, Follower>()
  readonly #waited: Counter
  readonly #unsent: Counter

  constructor(deps: SpareAppendsDeps) {
    this.#deps = deps
    this.#waited = deps.metrics.counter(
      'group_appends_waited_total',
      'Appends that waited for later ones, because the quorum did not need their follower',
    )
    this.#unsent = deps.metrics.counter(
      'group_appends_link_full_total',
      'Large appends that are sent again later, because too much waited in their link',
    )
  }

  post(group: GroupId, append: Message, isSpare: boolean): void {
    const { to } = append
    const bytes = payloadBytes(append.entries)
    if (!fitsLink(this.#deps.peers, to, bytes)) return this.#unsent.add()
    const follower = this.#follower(to)
    const last = follower.waiting.at(-1)
    if (last?.group === group && follows(append, last.append)) {
      follower.hasCommitted ||= append.commit > last.append.commit
      last.append = joined(last.append, append)
    } else follower.waiting.push({ group, append })
    follower.bytes += bytes
    const now = this.#deps.clock.monotonic()
    const isSoon =
      now - follower.sentAt <
      (last !== undefined && follower.waiting.length === 1 ? maxGapMs : gapMs)
    if (!isSpare || !isSoon || follower.bytes > maxWaitingBytes)
      return this.#send(to, follower, now)
    this.#waited.add()
    if (follower.cancel === null) this.#wait(to, follower)
  }

  /** Drops what waits. */
  close(): void {
    for (const { cancel } of this.#followers.values()) cancel?.()
    this.#followers.clear()
  }

  #wait(to: RaftId, follower: Follower): void {
    follower.hasCommitted = false
    follower.cancel = this.#deps.timers.after(waitMs, () => {
      if (follower.hasCommitted && follower.waiting.length === 1) return this.#wait(to, follower)
      sometimes(true, 'group: appends for a spare follower left by themselves')
      this.#send(to, follower, this.#deps.clock.monotonic())
    })
  }

  #follower(node: RaftId): Follower {
    let follower = this.#followers.get(node)
    if (follower === undefined) {
      follower = { waiting: [], bytes: 0, sentAt: -Infinity, hasCommitted: false, cancel: null }
      this.#followers.set(node, follower)
    }
    return follower
  }

  #send(to: RaftId, follower: Follower, now: number): void {
    const { waiting } = follower
    follower.cancel?.()
    follower.cancel = null
    follower.waiting = []
    follower.bytes = 0
    follower.sentAt = now
    for (const { group, append } of waiting) this.#deps.peers.post(to, group, append)
  }
}

/** True if `next` is of the same leader, and begins where `first` ends. */
function follows(next: Message, first: Message): boolean {
  return next.term === first.term && next.index === first.index + first.entries.length
}

/** The append that the leader would have sent in place of both. */
function joined(first: Message, next: Message): Message {
  const { from, to, term, index, logTerm } = first
  const entries = first.entries.concat(next.entries)
  return message('append', { from, to, term, index, logTerm, commit: next.commit, entries })
}
