import { assert } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Index, RaftId } from '../raft/entry.ts'
import type { Log } from '../store/log.ts'
import { PurgeFailed, refuseDamage } from '../store/purge-run.ts'
import type { PurgeRun } from '../store/purge-run.ts'
import type { Store } from '../store/store.ts'
import type { Group } from './group.ts'

/** For a leader, and for what it has committed to be applied here, ms. Above: the purge fails. */
const catchUpMs = 60_000
/** For followers that lack entries which are to be cut, ms. Above: they get snapshots. */
export const followersMs = 10_000
const allRows = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff, 0xff, 0xff) }
const catchUpCure = 'flotilla doctor says what helps. Then purge again'

/** Resolves when the groups have applied here all that was committed at the call. */
export function catchUp(groups: readonly Group[], run: PurgeRun): Promise<void> {
  const behind = new Set(groups)
  const unasked = [...groups]
  return run.need(catchUpMs, catchUpCure, () => {
    for (const group of unasked.splice(0))
      group.readIndex((index) => void (index === null ? unasked.push(group) : behind.delete(group)))
    return toApply([...behind])
  })
}

export interface PurgedGroups {
  /** All that have a log on this node. */
  readonly groups: readonly Group[]
  readonly log: Log
  readonly store: Store
  readonly nameOf: (node: RaftId) => string
}

/** Takes all entries that the log has now off the disk, when they are applied. */
export async function purgeLog(deps: PurgedGroups, run: PurgeRun): Promise<void> {
  if (hasEveryEntry(deps.log)) await refuseDamage(deps.store, allRows)
  await deps.log.purge?.((last) => cut(deps, last, run))
}

/** Such a log can make a damaged store anew, and may be all that can. */
function hasEveryEntry(log: Log): boolean {
  const logs = log.groups().map((id) => log.group(id))
  return logs.every(({ isFromStart, marker }) => isFromStart || marker.index === 0)
}

async function cut(
  { groups, log, store, nameOf }: PurgedGroups,
  last: ReadonlyMap<GroupId, Index>,
  run: PurgeRun,
): Promise<void> {
  const due = groups.filter(({ id }) => last.has(id))
  if (due.length < last.size)
    throw new PurgeFailed('its log has a group that is not open. Purge again when it is ready')
  if (due.length === 0) return
  // A new leader may have replaced entries by fewer.
  const endOf = (group: Group): Index => Math.min(last.get(group.id)!, group.log.lastIndex())
  await run.need(catchUpMs, catchUpCure, () =>
    toApply(due.filter((group) => appliedIn(group) < endOf(group))),
  )
  const cuts = due.map((group) => ({ group, upTo: Math.min(endOf(group), appliedIn(group)) }))
  await run.wait(followersMs, () => {
    const late = new Set(cuts.flatMap(({ group, upTo }) => lacking(group, upTo)))
    return late.size === 0 ? null : `${[...late].map(nameOf).join(', ')} to get the latest entries`
  })
  await store.sync()
  run.check()
  for (const { group, upTo } of cuts) {
    if (upTo < group.log.firstIndex()) continue // a snapshot has come meanwhile
    const applied = group.machine.applied()
    assert(upTo <= applied, 'GROUP-5', { group: group.id, upTo, applied })
    log.compact(group.id, upTo)
  }
}

/** The rows are ahead of Raft if the term of their snapshot ended while they were put in place. */
function appliedIn(group: Group): Index {
  return Math.min(group.appliedIndex, group.status().applied)
}

/** The followers that do not have entry `index`. Only a leader knows any. */
function lacking(group: Group, index: Index): RaftId[] {
  const peers = Object.entries(group.status().progress)
  return peers.filter(([, { match }]) => match < index).map(([node]) => Number(node))
}

function toApply(behind: readonly Group[]): string | null {
  if (behind.length === 0) return null
  const more = behind.length === 1 ? '' : ` and ${behind.length - 1} more`
  return `the latest entries of group ${behind[0]!.id}${more}`
}
