import { sometimes } from '../assert.ts'
import { userIdFromBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { SmallMap } from '../small-map.ts'
import { O } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import { applyChange, columnsWeight, emptied, ownColumns } from './columns.ts'
import type { ColumnChange } from './columns.ts'
import type { Row } from './entity.ts'
import { FirstToLeave } from './first-to-leave.ts'
import { Member, decodeMember, decodeOwn, encodeMember, encodeOwn, ownKey } from './member.ts'
import type { Write } from './outcome.ts'
import { tables } from './tables.ts'

/** Rows of former members that are kept, restricted ones not counted. Above: the one who left first is forgotten. */
export const maxGone = 1_024

/** Memory for the own columns of all members, bytes. A topic is read as a whole, so it must fit into any node. Above: only small ones grow. */
const maxOwnBytes = 16 * 1024 * 1024
const smallOwnBytes = 2 * 1024

const keyBytes = 8

type Mark = 'read' | 'recv'

/** Everybody who is or was subscribed to a topic. */
export class Members {
  readonly #byUser = new SmallMap<UserId, Member>()
  readonly #dirty: Member[] = []
  #removed: Member[] = []
  #subscribers = 0
  #readers = 0
  /** Former members who are not restricted. */
  #gone = 0
  /** Null until too many have left. */
  #firstGone: FirstToLeave<UserId, Member> | null = null
  #ownBytes = 0
  /** All members, who joined last first. Null until somebody asks. */
  #newest: Member[] | null = null
  /** For each mark the two members for whom it is highest, the highest first. Null until somebody asks. */
  #furthest: Record<Mark, Member[]> | null = null

  static open(rows: readonly Row[]): Members {
    const members = new Members()
    members.read(rows)
    return members
  }

  /** Takes stored rows. A member's own columns must not come in an earlier call than the member. */
  read(rows: readonly Row[]): void {
    for (const row of rows) {
      if (row.key.length === keyBytes) this.#insert(decodeMember(row.key, row.value))
    }
    for (const row of rows) {
      if (row.key.length === keyBytes) continue
      const member = this.#byUser.get(userIdFromBytes(row.key.subarray(0, keyBytes)))
      if (member === undefined) continue
      member.own = decodeOwn(row.value)
      member.ownBytes = columnsWeight(member.own, row.value)
      this.#ownBytes += member.ownBytes
    }
  }

  get(uid: UserId): Member | undefined {
    return this.#byUser.get(uid)
  }

  /** The member, if subscribed. */
  subscribed(uid: UserId): Member | undefined {
    const member = this.#byUser.get(uid)
    return member !== undefined && member.left === 0 ? member : undefined
  }

  /** Subscribers and former members. */
  all(): IterableIterator<Member> {
    return this.#byUser.values()
  }

  /** All members, who joined last first by their records. With `from` only those behind that one. */
  newest(from?: { readonly uid: UserId; readonly created: number }): Iterable<Member> {
    this.#newest ??= [...this.#byUser.values()].sort((a, b) => byArrival(a.record, b.record))
    if (from === undefined) return this.#newest
    const at = this.#newest.findIndex(({ record }) => byArrival(record, from) > 0)
    return at < 0 ? [] : this.#newest.slice(at)
  }

  /** Nobody is on record, not even as a former member. */
  get isEmpty(): boolean {
    return this.#byUser.size === 0
  }

  /** The number of subscribers, including readers of a channel. */
  get count(): number {
    return this.#subscribers
  }

  /** The number of subscribers without readers of a channel. */
  get fullCount(): number {
    return this.#subscribers - this.#readers
  }

  /** Approximate bytes in memory. */
  get weight(): number {
    return this.#byUser.size * 450 + this.#ownBytes
  }

  /** False if the change makes the member's own columns grow, and the topic has no room for that. */
  hasRoomFor(member: Member, change: ColumnChange): boolean {
    if (this.#ownBytes < maxOwnBytes) return true
    const own = { ...member.own }
    if (!applyChange(own, change, ownColumns)) return true
    return columnsWeight(own, encodeOwn(own)) <= Math.max(member.ownBytes, smallOwnBytes)
  }

  /** True if at least two members have read or received everything up to `seq`. */
  haveTwoAt(what: Mark, seq: number): boolean {
    this.#furthest ??= this.#findFurthest()
    return (this.#furthest[what][1]?.[what] ?? 0) >= seq
  }

  /** True for the two members who have read furthest, and the two who have received most. */
  isFurthest(member: Member): boolean {
    const { read, recv } = (this.#furthest ??= this.#findFurthest())
    return read.includes(member) || recv.includes(member)
  }

  /** The marks of a member have risen. */
  rose(member: Member): void {
    if (this.#furthest === null || member.reader) return
    for (const what of marks) putFurthest(this.#furthest[what], what, member)
  }

  #findFurthest(): Record<Mark, Member[]> {
    const furthest: Record<Mark, Member[]> = { read: [], recv: [] }
    for (const member of this.#byUser.values()) {
      if (member.left > 0 || member.reader) continue
      for (const what of marks) putFurthest(furthest[what], what, member)
    }
    return furthest
  }

  #forgetMarks(member: Member): void {
    if (marks.some((what) => this.#furthest?.[what].includes(member))) this.#furthest = null
  }

  /** Subscribes a user, perhaps again. The caller then sets the rights. */
  enter(uid: UserId, now: number, reader: boolean): Member {
    let member = this.#byUser.get(uid)
    if (member !== undefined) {
      this.#leaveOrder(member)
      this.#forgetMarks(member)
      this.#count(member, -1)
    }
    if (member === undefined) {
      member = new Member(uid)
      this.#byUser.set(uid, member)
    } else if (member.left > 0) {
      if (!reader) member.takeRecordBack()
      else if (!member.reader) member.setRecordAside()
      member.read = 0
      member.recv = 0
      member.wrote = 0
      member.clear = 0
      member.marked = 0
    }
    member.left = 0
    member.created = now
    member.updated = now
    member.reader = reader
    member.isOnlyInvited = false
    this.#enterOrder(member)
    this.#count(member, 1)
    this.rose(member)
    this.touch(member)
    return member
  }

  /** Ends a subscription. The rights stay on record, the member's own columns are emptied. */
  leave(member: Member, now: number): void {
    this.#forgetMarks(member)
    this.#count(member, -1)
    member.left = now
    this.#count(member, 1)
    member.updated = now
    member.clear = 0
    if (Object.keys(member.own).length > 0) {
      member.own = emptied(member.own)
      member.ownDirty = true
    }
    this.touch(member)
    if (this.#gone > maxGone) this.#forgetOne(now)
  }

  /** The member's account is deleted. The rights stay on record, and when they went, but nothing of what they have read. */
  keepRights(member: Member, now: number): void {
    if (member.subscribed) {
      member.given &= ~O
      member.created = 0 // see `wentWithAccount`
      this.#newest = null
      this.leave(member, now)
    }
    member.read = 0
    member.recv = 0
    member.wrote = 0
    member.marked = 0
    member.own = {}
    this.touchOwn(member)
  }

  /** Changes what is on record for somebody who has left. `usual`: as in {@link Member.give}. */
  giveFormer(member: Member, given: AccessMode, usual: AccessMode = 0): void {
    if (!member.subscribed) member.takeRecordBack()
    this.#count(member, -1)
    member.record.give(given, usual)
    // An owner of 0.3.10 knows only the reader.
    member.taken = (member.taken & ~given) | member.record.taken
    this.#count(member, 1)
    this.#firstGone = null // it must not find somebody who is restricted
    this.touch(member)
  }

  /** Forgets the member's row, too. */
  remove(member: Member): void {
    this.#forgetMarks(member)
    this.#count(member, -1)
    this.#byUser.delete(member.uid)
    this.#leaveOrder(member)
    this.#ownBytes -= member.ownBytes
    this.#removed.push(member)
  }

  touch(member: Member): void {
    if (member.dirty) return
    member.dirty = true
    this.#dirty.push(member)
  }

  touchOwn(member: Member): void {
    member.ownDirty = true
    this.touch(member)
  }

  takeWrites(to: Write[], seq: number): void {
    const table = tables.member
    const removed = this.#removed
    if (removed.length > 0) this.#removed = []
    for (const member of removed) {
      const back = this.#byUser.get(member.uid)
      if (back !== undefined) {
        this.touchOwn(back) // in the same batch, new rows replace the old ones
        continue
      }
      to.push({ table, key: member.key, value: null })
      to.push({ table, key: ownKey(member.key), value: null })
    }
    for (const member of this.#dirty) {
      member.dirty = false
      if (this.#byUser.get(member.uid) !== member) continue
      to.push({ table, key: member.key, value: encodeMember(member, seq) })
      if (!member.ownDirty) continue
      member.ownDirty = false
      const value = encodeOwn(member.own)
      this.#ownBytes -= member.ownBytes
      member.ownBytes = columnsWeight(member.own, value)
      this.#ownBytes += member.ownBytes
      to.push({ table, key: ownKey(member.key), value })
    }
    this.#dirty.length = 0
  }

  /** Removes all others. */
  keepOnly(isKept: (member: Member) => boolean): void {
    this.#newest = null // or each would be searched for in it
    for (const member of this.all()) if (!isKept(member)) this.remove(member)
  }

  #insert(member: Member): void {
    this.#byUser.set(member.uid, member)
    this.#count(member, 1)
  }

  #enterOrder(member: Member): void {
    const first = this.#newest?.[0]
    if (first === undefined || byArrival(member.record, first.record) < 0)
      this.#newest?.unshift(member)
    else this.#newest = null // the clock was set back, or a former member reads
  }

  #leaveOrder(member: Member): void {
    const at = this.#newest?.indexOf(member) ?? -1
    if (at >= 0) this.#newest?.splice(at, 1)
  }

  #count(member: Member, by: 1 | -1): void {
    if (goneSince(member) > 0) this.#gone += by
    if (!member.subscribed) return
    this.#subscribers += by
    if (member.reader) this.#readers += by
  }

  #forgetOne(now: number): void {
    this.#firstGone ??= new FirstToLeave(this.#byUser, goneSince)
    const first = this.#firstGone.find(now)
    const member = first === undefined ? undefined : this.#byUser.get(first)
    sometimes(member !== undefined, 'chat: somebody who left was forgotten')
    if (member === undefined) return
    if (!member.subscribed) return this.remove(member)
    // They read on, as somebody who never was a member.
    member.former = null
    member.taken = 0
    this.#gone--
    this.#newest = null
    this.touch(member)
  }
}

/** When somebody left whose record may be forgotten; 0 for all others. */
function goneSince({ record }: Member): number {
  return record.isRestricted ? 0 : record.left
}

const marks = ['read', 'recv'] as const

function putFurthest(furthest: Member[], what: Mark, member: Member): void {
  const [first, second] = furthest
  if (first === undefined || member === first || member[what] > first[what]) {
    if (first !== undefined && first !== member) furthest[1] = first
    furthest[0] = member
  } else if (second === undefined || member[what] > second[what]) furthest[1] = member
}

type Arrival = Pick<Member, 'uid' | 'created'>

function byArrival(a: Arrival, b: Arrival): number {
  return b.created - a.created || (a.uid < b.uid ? -1 : a.uid > b.uid ? 1 : 0)
}
