import { BrokenInvariant, sometimes } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Logger, Timers } from '../ports.ts'
import type { Index, RaftId, Term } from '../raft/entry.ts'
import type { GroupLog } from '../store/group-log.ts'
import type { Log } from '../store/log.ts'
import type { Store } from '../store/store.ts'
import { forgetGroup, groupsWithRows } from './removal.ts'

/*
 * A node whose log has lost acknowledged records (`lostTail` of the log) has forgotten promises:
 * votes, and entries that it said it holds. All of them belong to terms up to the fence. The node
 * takes no part in the votes of a group until that group has committed an entry of a later term
 * here. docs/internals/group.md, "A lost tail", says why this is enough.
 */

/** A node that has stopped its groups waits so long for its log to note a loss, ms. */
const noteLossMs = 2_000

export interface StopDeps {
  readonly log: Log
  readonly logger: Logger
  readonly timers: Timers
  readonly onFatal: (error: Error) => void
}

/**
 * Ends the node after a group has failed. RAFT-6 means that a leader counts on entries which the log lacks. If the log of that
 * group `isAsOpened`, the disk has lost them and left no trace. That is noted first, so that the next start is refilled and does
 * not fail in the same way. A log that has grown since had all that the leader counted on: then the leader is wrong, and
 * followers that believed it would mute a majority for good.
 */
export function stopNode(error: Error, isAsOpened: boolean, deps: StopDeps): void {
  if (isAsOpened && error instanceof BrokenInvariant && error.id === 'RAFT-6') {
    // No bug of ours, so it must not read like one: people and the fault harness search logs for broken invariants.
    const { index, lastIndex } = error.seen
    const says = `a leader counts on entry ${String(index)} of this node's log, which ends at ${String(lastIndex)}: the disk has lost what it had synced`
    stopAfterLoss(new Error(says), 0, deps)
    return
  }
  deps.logger.error({ error: String(error) }, 'a group failed: this node stops')
  deps.onFatal(error)
}

/** Notes a loss that others have shown, and ends the node. What was lost may be of terms up to `term`, whatever the log says. */
export function stopAfterLoss(error: Error, term: Term, deps: StopDeps): void {
  const { log, logger, timers, onFatal } = deps
  logger.error(
    { cure: 'check the disk, and start the node again: the others refill it' },
    'the disk has lost entries that this node had acknowledged',
  )
  const late = new Promise<void>((resolve) => timers.after(noteLossMs, resolve))
  Promise.race([log.noteLoss(term), late]).then(() => onFatal(error), onFatal)
}

/**
 * True if the group must not vote: this node may have forgotten what it promised, and no later term
 * has made up for it.
 */
export function isBehindFence(log: GroupLog, fence: Term): boolean {
  if (fence === 0) return false
  return log.proven.term <= fence
}

/**
 * True if the group must not vote, for the reason above, or because this node had given up the
 * group and is not back where it was. Until then its log goes through old states, in which it would
 * vote for a node that lacks what this one has acknowledged.
 */
export function mayForget(log: GroupLog, fence: Term): boolean {
  return log.owed !== null || isBehindFence(log, fence)
}

/** This node has lost what no other node has. */
export class TailLost extends Error {
  override readonly name = 'TailLost'

  constructor(group: GroupId) {
    super(
      `group ${group}: the end of this node's log is gone, acknowledged records with it, and no other ` +
        'node has a copy. Put back a complete copy of the data folder; or accept that those records ' +
        'are lost (flotilla accept-loss), and start again',
    )
  }
}

/**
 * True if the group may have lost records, and no other node can refill it. The log alone cannot tell, because its lost
 * end may have added voters. `isOwn`: something else shows that no other node has the group.
 */
export function lacksRefill(
  id: GroupId,
  deps: { readonly log: Log; readonly self: RaftId; readonly isOwn: (id: GroupId) => boolean },
): boolean {
  const { log, self } = deps
  const here = log.group(id)
  if (!isBehindFence(here, log.fence) || !deps.isOwn(id)) return false
  if (here.conf === null) return true
  const { voters, outgoing } = here.conf.conf
  return voters.length === 1 && voters[0] === self && outgoing.length === 0
}

/**
 * After a loss, the rows of a group may stand at an entry that its log no longer reaches, or that
 * the log now has in an older version. They came of committed entries, so they stay, and those
 * entries are applied once more when the log has them again (`opensAhead` of the machine). Other
 * nodes may have the same loss, so these may be the last rows.
 *
 * A group is forgotten, and its leader sends a snapshot, only if that cannot be done: it has no log,
 * its rows end before its log begins, or its entries must not be applied twice. Call this after
 * finishInstalls, and before any machine reads its rows.
 *
 * Throws TailLost, and changes nothing, if a group `lacksRefill`.
 */
export async function repairUnproven(deps: {
  readonly log: Log
  readonly store: Store
  readonly self: RaftId
  readonly isOwn: (id: GroupId) => boolean
  /** Those that this node has, even if log and store say nothing of them. */
  readonly groups: readonly GroupId[]
  /** The index that the rows of a group stand for. */
  readonly applied: (id: GroupId) => Promise<Index>
  /** Sets that index back, and leaves the rows. False: the group's entries must not be applied twice. */
  readonly rewind: (id: GroupId, index: Index) => Promise<boolean>
  readonly logger: Logger
}): Promise<void> {
  const { log, store, logger } = deps
  if (log.fence === 0) return
  const found = new Set([...log.groups(), ...(await groupsWithRows(store))])
  for (const id of [...deps.groups, ...found]) if (lacksRefill(id, deps)) throw new TailLost(id)
  const hasMembers = (id: GroupId): boolean => log.group(id).conf !== null
  const lonely = [...found].filter((id) => lacksRefill(id, { ...deps, isOwn: hasMembers }))
  if (lonely.length > 0) {
    logger.error(
      { groups: lonely.length, cure: 'if no refill comes: docs/operating/lost-majority.md' },
      'the log names no other voter of some groups: they wait for a refill that may never come',
    )
  }
  let isRewound = false
  for (const id of found) {
    const here = log.group(id)
    if (!isBehindFence(here, log.fence)) continue
    const applied = await deps.applied(id)
    const { index: proven } = here.proven
    const isJoined = !here.isNew && (applied >= here.marker.index || here.isFromStart)
    if (isJoined && applied <= proven) continue
    // Not just to `proven`: the records of later changes of members than the last known one may be lost.
    if (isJoined && (await deps.rewind(id, Math.min(proven, here.snapshotFrom)))) {
      sometimes(true, 'group: rows that a shortened log does not prove were kept')
      isRewound = true
      continue
    }
    sometimes(true, 'group: rows that a shortened log does not prove were dropped')
    logger.error({ group: id, applied, proven }, 'rows without their log: waiting for a snapshot')
    await forgetGroup(log, store, id)
  }
  if (isRewound) await store.sync()
}
