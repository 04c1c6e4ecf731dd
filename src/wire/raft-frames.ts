import { assert } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import { maxPartitions } from '../ids/group-id.ts'
import { poolBytes } from '../limits.ts'
import type { ConfState, Entry, EntryKind, Snapshot, RaftId } from '../raft/entry.ts'
import type { Message, MessageKind } from '../raft/message.ts'
import type { PeerMessage } from './peer-frames.ts'
import { peerKinds } from './peer-kinds.ts'
import { isCount, isCounts } from './peer-frames.ts'

/** A Raft message and the group it belongs to. */
export interface GroupMessage {
  readonly group: GroupId
  readonly message: Message
}

/**
 * Writes one Raft message of one group as a flat array. Empty fields at the end are left out:
 *
 *     [raft, group, kind, from, to, term, index, logTerm, commit, context, reject, rejectHint,
 *      entries, snapshot]
 *
 * entries: [first index, step, term, kind, data, term, kind, data, …]. Indexes rise by `step`: 0
 * for proposals that have no index yet, else 1. snapshot: [index, term, data, voters, outgoing,
 * learners, learnersNext, autoLeave]. Data travels as it is.
 */
export function encodeRaft(group: GroupId, m: Message): PeerMessage {
  const wire: [number, ...unknown[]] = [
    peerKinds.raft,
    group,
    kindNumbers[m.kind],
    m.from,
    m.to,
    m.term,
    m.index,
    m.logTerm,
    m.commit,
    m.context,
  ]
  const more = m.snapshot !== null || m.entries.length > 0
  if (more || m.reject || m.rejectHint !== 0) wire.push(m.reject ? 1 : 0, m.rejectHint)
  if (more) wire.push(encodeEntries(m.entries))
  if (m.snapshot !== null) wire.push(encodeSnapshot(m.snapshot))
  return wire
}

/**
 * Reads what encodeRaft wrote. Null if the shape is wrong. The bytes of entries and snapshots are
 * views of the frame if they are a large part of it. Otherwise they are copies: a view would keep a
 * much larger frame in memory.
 */
export function decodeRaft(wire: PeerMessage): GroupMessage | null {
  if (wire[0] !== peerKinds.raft || wire.length < 10 || wire.length > 14) return null
  if (!isCounts(wire, 1, Math.min(wire.length, 12))) return null
  const kind = kindNames[wire[2] as number]
  const group = wire[1] as number
  if (kind === undefined || group > maxPartitions) return null
  const reject = wire.length > 10 ? (wire[10] as number) : 0
  const entries = wire.length > 12 ? decodeEntries(wire[12]) : noEntries
  const snapshot = wire.length > 13 ? decodeSnapshot(wire[13]) : null
  if (entries === null || (wire.length > 13 && snapshot === null)) return null
  const message: Message = {
    kind,
    from: wire[3] as number,
    to: wire[4] as number,
    term: wire[5] as number,
    logTerm: wire[7] as number,
    index: wire[6] as number,
    commit: wire[8] as number,
    entries,
    snapshot,
    reject: reject === 1,
    rejectHint: wire.length > 11 ? (wire[11] as number) : 0,
    context: wire[9] as number,
  }
  return { group, message }
}

function encodeEntries(entries: readonly Entry[]): readonly unknown[] {
  const first = entries[0]?.index ?? 0
  const step = entries.length > 1 && entries[1]?.index === first ? 0 : 1
  const wire: unknown[] = [first, step]
  let expected = first
  for (const entry of entries) {
    assert(entry.index === expected, 'WIRE-2', { index: entry.index, expected })
    expected += step
    wire.push(entry.term, entryKindNumbers[entry.kind], entry.data)
  }
  return wire
}

function decodeEntries(wire: unknown): readonly Entry[] | null {
  if (!Array.isArray(wire) || wire.length < 2 || (wire.length - 2) % 3 !== 0) return null
  const [first, step] = wire as readonly unknown[]
  if (!isCount(first) || (step !== 0 && step !== 1)) return null
  const keep = keeper(wire)
  const entries: Entry[] = []
  let index = first
  for (let at = 2; at < wire.length; at += 3) {
    const term: unknown = wire[at]
    const kind = entryKindNames[wire[at + 1] as number]
    const data: unknown = wire[at + 2]
    if (!isCount(term) || kind === undefined || !(data instanceof Uint8Array)) return null
    entries.push({ term, index, kind, data: keep(data) })
    index += step
  }
  return entries
}

function encodeSnapshot({ meta, data }: Snapshot): readonly unknown[] {
  const { voters, outgoing, learners, learnersNext, autoLeave } = meta.conf
  return [meta.index, meta.term, data, voters, outgoing, learners, learnersNext, autoLeave]
}

function decodeSnapshot(wire: unknown): Snapshot | null {
  if (!Array.isArray(wire) || wire.length !== 8) return null
  const [index, term, data, voters, outgoing, learners, learnersNext, autoLeave] =
    wire as readonly unknown[]
  if (!isCount(index) || !isCount(term) || !(data instanceof Uint8Array)) return null
  if (!isIds(voters) || !isIds(outgoing) || !isIds(learners) || !isIds(learnersNext)) return null
  if (typeof autoLeave !== 'boolean') return null
  const conf: ConfState = { voters, outgoing, learners, learnersNext, autoLeave }
  return { meta: { index, term, conf }, data: keeper(wire)(data) }
}

function isIds(value: unknown): value is readonly number[] {
  return Array.isArray(value) && isCounts(value, 0, value.length)
}

/**
 * Decides how to keep the byte fields of `wire`: as views while they are a fair part of the memory
 * behind them, else as parts of one copy.
 */
function keeper(wire: readonly unknown[]): (data: Uint8Array) => Uint8Array {
  let held = 0
  let pinned = 0
  for (const value of wire) {
    if (!(value instanceof Uint8Array)) continue
    held += value.length
    pinned = Math.max(pinned, value.buffer.byteLength)
  }
  if (pinned <= Math.max(held * maxPinnedTimes, pooledBytes)) return (data) => data
  const copy = Buffer.allocUnsafeSlow(held)
  let filled = 0
  return (data) => {
    copy.set(data, filled)
    filled += data.length
    return copy.subarray(filled - data.length, filled)
  }
}

/** A view may keep this many times its own size in memory, or one block of Node's pool, as the leader's entry does. */
const maxPinnedTimes = 4
/** Node adds room to align the block. */
const pooledBytes = poolBytes + 64

const noEntries: readonly Entry[] = []

/** The numbers of the message kinds, in the order of raft/message.ts. A test compares the two. */
export const kindNumbers: Readonly<Record<MessageKind, number>> = {
  append: 0,
  'append-response': 1,
  heartbeat: 2,
  'heartbeat-response': 3,
  'pre-vote': 4,
  'pre-vote-response': 5,
  vote: 6,
  'vote-response': 7,
  snapshot: 8,
  'timeout-now': 9,
  'read-index': 10,
  'read-index-response': 11,
  propose: 12,
  'transfer-leader': 13,
  'storage-append-response': 14,
  'forget-leader': 15,
}
const kindNames = Object.keys(kindNumbers) as readonly MessageKind[]

const entryKindNumbers: Readonly<Record<EntryKind, number>> = { normal: 0, 'conf-change': 1 }
const entryKindNames: readonly EntryKind[] = ['normal', 'conf-change']

/**
 * Writes the heartbeats of many groups from one node to another as one message, or the answers to
 * them:
 *
 *     [kind, from, to, group, term, index, commit, context, group, term, …]
 *
 * A node leads hundreds of groups. One such message per tick replaces hundreds.
 */
export function encodeHeartbeats(beats: readonly GroupMessage[]): PeerMessage {
  const first = beats[0]?.message
  assert(first !== undefined, 'WIRE-3', {})
  const kind = first.kind
  const wire: [number, ...number[]] = [
    kind === 'heartbeat' ? peerKinds.heartbeats : peerKinds.heartbeatResponses,
    first.from,
    first.to,
  ]
  for (const { group, message: m } of beats) {
    const alike = m.kind === kind && m.from === first.from && m.to === first.to
    assert(alike && isPlainHeartbeat(m), 'WIRE-3', { group, kind: m.kind, from: m.from, to: m.to })
    wire.push(group, m.term, m.index, m.commit, m.context)
  }
  return wire
}

/**
 * True if the message fits into encodeHeartbeats. Heartbeats that reject something, or carry more,
 * travel alone.
 */
export function isPlainHeartbeat(m: Message): boolean {
  return (
    (m.kind === 'heartbeat' || m.kind === 'heartbeat-response') &&
    !m.reject &&
    m.rejectHint === 0 &&
    m.logTerm === 0 &&
    m.entries.length === 0 &&
    m.snapshot === null
  )
}

/** Reads what encodeHeartbeats wrote, in order. Null if the shape is wrong. */
export function decodeHeartbeats(wire: PeerMessage): readonly GroupMessage[] | null {
  const isBeat = wire[0] === peerKinds.heartbeats
  if (!isBeat && wire[0] !== peerKinds.heartbeatResponses) return null
  if (wire.length < headerFields || (wire.length - headerFields) % fieldsEach !== 0) return null
  if (!isCounts(wire, 1, wire.length)) return null
  const kind = isBeat ? 'heartbeat' : 'heartbeat-response'
  const numbers = wire as readonly number[]
  const beats: GroupMessage[] = []
  for (let at = headerFields; at < wire.length; at += fieldsEach) {
    const group = numbers[at] as number
    if (group > maxPartitions) return null
    beats.push({
      group,
      message: {
        kind,
        from: numbers[1] as RaftId,
        to: numbers[2] as RaftId,
        term: numbers[at + 1] as number,
        logTerm: 0,
        index: numbers[at + 2] as number,
        commit: numbers[at + 3] as number,
        entries: [],
        snapshot: null,
        reject: false,
        rejectHint: 0,
        context: numbers[at + 4] as number,
      },
    })
  }
  return beats
}

const headerFields = 3
const fieldsEach = 5
