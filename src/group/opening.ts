import type { GroupId } from '../ids/group-id.ts'
import type { ConfState } from '../raft/entry.ts'
import { none } from '../raft/entry.ts'
import type { Log } from '../store/log.ts'
import { isBehindFence } from './lost-tail.ts'
import type { StateMachine } from './state-machine.ts'

/** What is on disk does not allow to open the group. */
export class GroupDamaged extends Error {
  override readonly name = 'GroupDamaged'
  /** The message without its cure. */
  readonly found: string

  constructor(id: GroupId, what: string) {
    super(
      `group ${id}: ${what}. Log and store are not of one node at one time: one was put back by itself, or the disk has lost writes. ` +
        'Check the disk, remove this node from the cluster and let a new one join with an empty data folder (docs/operating/dead-machine.md). ' +
        'If it is the only node, put back a copy of both',
    )
    this.found = `group ${id}: ${what}`
  }
}

/**
 * The group is being removed from this node. `GroupHost.removing` says when it may be opened again.
 */
export class GroupLeaving extends Error {
  override readonly name = 'GroupLeaving'

  constructor(id: GroupId) {
    super(`group ${id} is being removed from this node; it can be opened when that is done`)
  }
}

/**
 * Stores what a group must have on disk before Raft begins. Nobody has to wait for it, because
 * everything that the group promises later is stored behind it.
 */
export function prepareLog(log: Log, id: GroupId, bootstrap: ConfState | null): void {
  const here = log.group(id)
  if (isBehindFence(here, log.fence)) return fenceOff(log, id)
  if (!here.isUnknown || bootstrap === null) return
  // The log of every member begins in the same way, as if a snapshot had brought entry 1 of term 1.
  const snapshot = { index: 1, term: 1, conf: bootstrap }
  const hardState = { term: 1, vote: none, commit: 1 }
  log.append(id, { snapshot, hardState, entries: [], conf: null }, true, () => {})
}

/**
 * Promises that may be forgotten belong to terms up to the fence, so the group begins above it
 * (GROUP-10).
 */
function fenceOff(log: Log, id: GroupId): void {
  const { hardState } = log.group(id).initialState()
  if (hardState.term > log.fence) return
  const fenced = { term: log.fence + 1, vote: none, commit: hardState.commit }
  log.append(id, { snapshot: null, hardState: fenced, entries: [], conf: null }, true, () => {})
}

/** Throws GroupDamaged unless the rows of the machine and the log belong together. */
export function checkFits(log: Log, id: GroupId, machine: Pick<StateMachine, 'applied'>): void {
  const here = log.group(id)
  const applied = machine.applied()
  const { index } = here.marker
  if (applied < index && !here.isFromStart) {
    throw new GroupDamaged(id, `the log starts behind ${index}, the store ends at ${applied}`)
  }
  const { commit } = here.initialState().hardState
  // After a loss, only entries that are known to be committed are certainly those that were
  // applied.
  const end = isBehindFence(here, log.fence) ? Math.max(commit, index) : here.lastIndex()
  if (applied > end) {
    throw new GroupDamaged(id, `the store is at ${applied}, the log ends at ${end}`)
  }
}
