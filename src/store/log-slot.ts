import type { GroupId } from '../ids/group-id.ts'
import type { Index } from '../raft/entry.ts'
import { GroupLog } from './group-log.ts'
import type { GroupState, Memory } from './group-log.ts'
import { PositionIndex } from './position-index.ts'

/** One group in a segmented log: its log, and where its entries are on disk. */
export interface LogSlot {
  readonly id: GroupId
  readonly log: GroupLog
  readonly positions: PositionIndex
  /**
   * For each record that replaces entries and is not on disk yet, in their order: the first index
   * that it replaces. From there on `positions` still point to the old entries.
   */
  readonly replacing: Index[]
}

/** `memory`: what was kept when the group was removed from this node. */
export function newSlot(id: GroupId, memory?: Memory): LogSlot {
  const log = new GroupLog()
  if (memory !== undefined) log.remember(memory)
  return { id, log, positions: new PositionIndex(), replacing: [] }
}

export interface MemoryBound {
  /**
   * Bytes of entries of all groups together. Above: the largest groups drop their oldest entries
   * from memory.
   */
  readonly maxBytes: number
  /** Each group may keep this many bytes in any case. */
  readonly floorBytes: number
}

/**
 * Drops old entries from memory until nine tenths of the bound are left. It drops only what is on
 * disk, because the rest could not be read back. Returns the bytes that are left.
 */
export function boundMemory(slots: Iterable<LogSlot>, held: number, bound: MemoryBound): number {
  if (held <= bound.maxBytes) return held
  const target = bound.maxBytes * 0.9
  const bySize = [...slots].sort((a, b) => b.log.bytes - a.log.bytes)
  let left = 0
  for (const { log } of bySize) left += log.bytes
  for (const slot of bySize) {
    left -= evict(slot, Math.min(left - target, slot.log.bytes - bound.floorBytes), Infinity)
  }
  return left
}

/** Drops about `bytes` of the oldest entries from memory, as far as they are on disk and not behind `upTo`. Returns the bytes. */
export function evict(slot: LogSlot, bytes: number, upTo: Index): number {
  const { log } = slot
  const before = log.bytes
  if (bytes > 0) log.evict(log.evictionPoint(bytes, Math.min(upTo, lastOnDisk(slot))))
  return before - log.bytes
}

/** Up to here the disk has the same entries as the log. */
function lastOnDisk({ positions, replacing }: LogSlot): Index {
  return replacing.reduce((last, from) => Math.min(last, from - 1), positions.last)
}

export function statesOf(slots: Iterable<LogSlot>): Map<GroupId, GroupState> {
  const states = new Map<GroupId, GroupState>()
  for (const { id, log } of slots) if (!log.isUnknown) states.set(id, log.state)
  return states
}
