import type { GroupId } from '../ids/group-id.ts'
import type { Clock } from '../ports.ts'
import { none } from '../raft/entry.ts'
import type { RaftId } from '../raft/entry.ts'
import type { Store } from '../store/store.ts'
import type { Group } from './group.ts'
import type { GroupOptions } from './group-options.ts'
import type { PeerPort } from './peer-port.ts'

/** Committed entries of all groups that are on their way to one node, bytes. Above: they wait for its answers. */
const maxBytes = 2 * 1024 * 1024
/** Each group may send so much, however many there are, bytes. */
const minBytes = 16 * 1024
/** Appends fill a link up to here, bytes. Above: each group has only `minBytes` or one entry on its way. */
const maxLinkBytes = 24 * 1024 * 1024
/** One entry of each group may still be more than a link takes. No append above `minBytes` fills it beyond this, bytes. */
const fullLinkBytes = 56 * 1024 * 1024
/** A group that has not asked for one such time, or two, has left its share to the others, ms. */
const periodMs = 250
/** A node that lacks more committed entries in all its groups together is behind. A busy store lags by half as many. */
const maxLagEntries = 4_096
/** What each group may be applying while the store is behind, bytes. It is enough for all but the busiest. */
const minApplyingBytes = 256 * 1024

/** The groups that have asked about one node. */
interface Askers {
  readonly groups: Set<GroupId>
  /** How many did in the period before. */
  readonly before: number
  readonly period: number
}

/**
 * Divides one window among the groups in which a node catches up. With a full window of its own each would send
 * all that the node has missed at once: that holds up both nodes, and may be more than their link takes.
 */
export class CatchUpWindow {
  readonly #clock: Clock
  readonly #askers = new Map<RaftId, Askers>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Bytes of `group` that may be on their way to `node`. */
  share(group: GroupId, node: RaftId): number {
    const period = Math.floor(this.#clock.monotonic() / periodMs)
    let askers = this.#askers.get(node)
    if (askers?.period !== period) {
      const before = askers?.period === period - 1 ? askers.groups.size : 0
      this.#askers.set(node, (askers = { groups: new Set(), before, period }))
    }
    const count = Math.max(askers.groups.add(group).size, askers.before)
    return Math.max(minBytes, maxBytes / count)
  }
}

/** Bytes of one group that may be on their way to `node` now. The whole windows of four groups would overflow the link (P10). */
export function linkWindow(peers: PeerPort, node: RaftId): number {
  return Math.max(minBytes, maxLinkBytes - (peers.waitingBytes?.(node) ?? 0))
}

/**
 * False if an append with so many bytes of entries must be dropped. Raft sends them again once the follower has refused a later
 * one, and by then the link has carried what waits now.
 */
export function fitsLink(peers: PeerPort, node: RaftId, bytes: number): boolean {
  return bytes <= minBytes || bytes + (peers.waitingBytes?.(node) ?? 0) <= fullLinkBytes
}

/** True while this node has so much to get or to apply, or so slow a disk, that the clients of a group would wait if it became the leader. */
export function isBehind(groups: Iterable<Group>): boolean {
  let lag = 0
  for (const group of groups) {
    if (group.diskWatch.isSlow) return true
    if (group.lead === none) continue
    if (group.leaderCommit.lacksMissed) return true
    lag += Math.max(0, group.leaderCommit.index - group.appliedIndex)
  }
  return lag > maxLagEntries
}

/**
 * Bytes of committed entries that one group may be applying now. A log takes entries faster than a store that merges its tables, and
 * with a full window for each group a node that catches up would hold gigabytes. What is not handed out waits on the disk.
 */
export function applyWindow(store: Store, { maxApplyingBytes }: GroupOptions): number {
  const isSlow = (store.waitingBytes ?? 0) >= maxApplyingBytes
  return isSlow ? Math.min(minApplyingBytes, maxApplyingBytes) : maxApplyingBytes
}
