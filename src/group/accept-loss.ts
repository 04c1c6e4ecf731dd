import type { GroupId } from '../ids/group-id.ts'
import type { ConfState, Index, RaftId } from '../raft/entry.ts'
import { none } from '../raft/entry.ts'
import type { Log, Step } from '../store/log.ts'
import { isBehindFence, lacksRefill } from './lost-tail.ts'

/** A group that goes on with what was left of it. */
export interface AcceptedLoss {
  readonly group: GroupId
  /** Everything up to here is kept. Anything that came after it is gone for good. */
  readonly keptTo: Index
  /** Rows up to there may be missing, and the log cannot make up for it. */
  readonly isDoubtful: boolean
}

/**
 * For the operator of a node that is the only voter of its groups and has lost the end of its log
 * (TailLost). What is left then counts as everything there was. Acknowledged messages may be gone,
 * and their numbers are given out again. That breaks P1 and P2, which is why no node does it by
 * itself. The node must not run meanwhile. Groups that others may refill stay as they are.
 *
 * `groups`: every group that the node should have, because the log may have forgotten some.
 * `isOwn`: see lacksRefill. Everything is on disk when it resolves.
 */
export async function acceptLoss(deps: {
  readonly log: Log
  readonly self: RaftId
  readonly groups: readonly GroupId[]
  readonly isOwn: (id: GroupId) => boolean
  /** The newest entry that the rows of a group came of, also if a start has set their applied index back. */
  readonly rows: (id: GroupId) => Promise<{ readonly index: Index; readonly isDoubtful: boolean }>
  /** Makes `index` their applied index, on disk. */
  readonly keep: (id: GroupId, index: Index) => Promise<void>
  /** The payload of the entry with which a group goes on. It may be empty. */
  readonly firstEntry: (id: GroupId) => Promise<Uint8Array>
}): Promise<AcceptedLoss[]> {
  const { log, self } = deps
  const accepted: AcceptedLoss[] = []
  for (const group of new Set([...log.groups(), ...deps.groups])) {
    if (!lacksRefill(group, deps)) continue
    const here = log.group(group)
    const conf = here.conf?.conf ?? aloneWith(self)
    const { index, isDoubtful } = await deps.rows(group)
    const isAhead = index > here.lastIndex()
    const keptTo = Math.max(index, here.lastIndex())
    accepted.push({ group, keptTo, isDoubtful: isAhead && isDoubtful })
    if (isAhead) await deps.keep(group, index)
    const step = stepOf(log, group, conf, index, await deps.firstEntry(group))
    await new Promise<void>((resolve) => log.append(group, step, true, resolve))
  }
  const isWhole = log.groups().every((id) => !isBehindFence(log.group(id), log.fence))
  if (isWhole) await log.refilled()
  return accepted
}

/** Leaves the group with a committed entry of a term above the fence. */
function stepOf(log: Log, group: GroupId, conf: ConfState, applied: Index, data: Uint8Array): Step {
  const here = log.group(group)
  const term = Math.max(log.fence + 1, here.initialState().hardState.term)
  const last = here.lastIndex()
  const goOn = (index: Index, snapshot: Step['snapshot']): Step => {
    const entries = [{ index, term, kind: 'normal' as const, data }]
    return { hardState: { term, vote: none, commit: index }, snapshot, entries, conf: null }
  }
  // The rows are ahead of the log, so the log goes on behind them. Its entries would undo newer rows.
  if (applied > last) return goOn(applied + 1, { index: applied, term, conf })
  // A group that has nothing at all begins as GroupHost.open would begin it.
  return here.isNew ? goOn(2, { index: 1, term: 1, conf }) : goOn(last + 1, null)
}

function aloneWith(self: RaftId): ConfState {
  return { voters: [self], outgoing: [], learners: [], learnersNext: [], autoLeave: false }
}
