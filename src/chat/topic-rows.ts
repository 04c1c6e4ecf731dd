import type { FileId } from '../ids/file-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { TopicColumns } from './columns.ts'
import type { Defaults } from './rights.ts'
import { RowReader, RowWriter, fromJsonRow, jsonRow } from './row-bytes.ts'
import type { Span } from './seq-ranges.ts'

/**
 * Keys of the `self` table. What changes with every message is stored apart from what may be large.
 */
export const selfKeys = {
  head: new Uint8Array(0),
  description: Uint8Array.of(1),
  // 2 is taken: versions up to 0.2.0 note there when messages were written.
  erasing: Uint8Array.of(3),
  times: Uint8Array.of(4),
  call: Uint8Array.of(5),
} as const

/** `none`: never created. `gone`: deleted. If it is created again, its numbers continue. */
export type TopicStage = 'none' | 'live' | 'gone'
const states: readonly TopicStage[] = ['none', 'live', 'gone']

/** What changes with every message. */
export interface Head {
  state: TopicStage
  /** The last message. It never falls, not even when the topic is deleted. */
  seq: number
  /** Time of the last message, or of the creation if there is none yet, ms. */
  touched: number
  /** The number of delete transactions so far, soft and hard. */
  deletions: number
  /** The last delete transaction for everybody. */
  clear: number
  /** Its time, ms. 0: unknown, because an owner up to 0.3.7 has written the row. */
  cleared: number
  /**
   * Messages below this were trimmed, because there were too many or they were too old. 1: none
   * were.
   */
  kept: number
  /** The rows of messages below this are removed. Those from here up to `kept` still have to be. */
  swept: number
  /** The number of the last trim among the delete transactions; 0: none. */
  trim: number
  /** The last message that was imported (imported.ts); 0: none was. */
  imported: number
}

export function emptyHead(): Head {
  return {
    state: 'none',
    seq: 0,
    touched: 0,
    deletions: 0,
    clear: 0,
    cleared: 0,
    kept: 1,
    swept: 1,
    trim: 0,
    imported: 0,
  }
}

/** Numbers the next delete transaction for everybody. */
export function nextClear(head: Head, now: number): number {
  head.clear = ++head.deletions
  head.cleared = now
  return head.clear
}

/** What belongs to trims, imports and deletions stands last, and only in topics that had one. */
export function encodeHead(head: Head): Uint8Array {
  const row = new RowWriter()
    .byte(states.indexOf(head.state))
    .varint(head.seq)
    .varint(head.touched)
    .varint(head.deletions)
    .varint(head.clear)
  const hasMore = head.imported > 0 || head.cleared > 0
  if (head.kept > 1 || hasMore) row.varint(head.kept).varint(head.swept).varint(head.trim)
  if (hasMore) row.varint(head.imported).varint(head.cleared)
  return row.done()
}

export function decodeHead(value: Uint8Array): Head {
  const row = new RowReader(value)
  const state = states[row.byte()] ?? 'gone'
  const seq = row.varint()
  const touched = row.varint()
  const deletions = row.varint()
  const clear = row.varint()
  if (row.atEnd) return { ...emptyHead(), state, seq, touched, deletions, clear }
  const kept = row.varint()
  return {
    state,
    seq,
    touched,
    deletions,
    clear,
    kept,
    swept: row.varint(),
    trim: row.varint(),
    imported: row.atEnd ? 0 : row.varint(),
    cleared: row.atEnd ? 0 : row.varint(),
  }
}

/** The last message of a topic, by its head row. 0 unless the topic is live. */
export function lastOfLive(head: Uint8Array): number {
  const row = new RowReader(head)
  return states[row.byte()] === 'live' ? row.varint() : 0
}

/** What people set. */
export interface Description extends TopicColumns {
  created: number
  updated: number
  channel: boolean
  /** People may visit it without being members (open-group.ts). Missing: they may not. */
  open?: boolean
  /** For groups and saved messages; '' for others. */
  owner: UserId | ''
  defaults: Defaults
  tags: readonly string[]
  /**
   * Members whose account is suspended. A p2p topic with one is read-only, and so is a group whose
   * owner is one.
   */
  suspended: readonly UserId[]
  /** Files that its owner listed beside the description. */
  files?: readonly FileId[]
  /** The epoch of its claims of unique tags. Missing: 0, none was given up yet. */
  epoch?: number
}

export function emptyDescription(): Description {
  return {
    created: 0,
    updated: 0,
    channel: false,
    owner: '',
    defaults: { auth: 0, anon: 0 },
    tags: [],
    suspended: [],
  }
}

export function encodeDescription(description: Description): Uint8Array {
  return jsonRow(description)
}

export function decodeDescription(value: Uint8Array): Description {
  return fromJsonRow(value) as Description
}

export function encodeErasing(spans: readonly Span[]): Uint8Array {
  return jsonRow({ spans })
}

export function decodeErasing(value: Uint8Array): Span[] {
  return (fromJsonRow(value) as { spans: Span[] }).spans
}
