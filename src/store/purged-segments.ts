import type { GroupId } from '../ids/group-id.ts'
import type { Index } from '../raft/entry.ts'
import type { CutGroups } from './log.ts'
import type { LogSlot } from './log-slot.ts'
import type { Reclaim } from './reclaim.ts'
import type { SegmentChain } from './segment-chain.ts'

export interface PurgedLog {
  readonly chain: SegmentChain
  readonly reclaim: Reclaim
  readonly slots: ReadonlyMap<GroupId, LogSlot>
  /** Writes a frame, and resolves when all that was queued before is on disk. */
  written(): Promise<void>
}

/** As `Log.purge`. Each step is one that the log also takes by itself, so a crash leaves nothing new to recovery. */
export async function purgeSegments(log: PurgedLog, cut: CutGroups): Promise<void> {
  const { chain, reclaim, slots } = log
  await log.written()
  // First, because an entry that is not cut may be written again, into the new segment.
  await cut(lastEntries(slots, chain.current.number))
  await reclaim.settled()
  await log.written()
  chain.endSegment()
  await log.written()
  const first = chain.current.number
  // Twice only if somebody still reads a segment.
  while (chain.oldest.number < first) {
    await cut(lastEntries(slots, first - 1))
    await log.written()
    await reclaim.settled()
  }
  await reclaim.settled() // a segment leaves the chain before its file goes
}

/** The groups that have entries in `segment` or an older one, each with the last of these. */
export function lastEntries(
  slots: ReadonlyMap<GroupId, LogSlot>,
  segment: number,
): Map<GroupId, Index> {
  const last = new Map<GroupId, Index>()
  for (const { id, positions } of slots.values()) {
    const found = positions.pinned(segment)
    if (found !== null) last.set(id, found.to)
  }
  return last
}
