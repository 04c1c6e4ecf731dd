import { assert } from '../assert.ts'
import { userIdBytes, userIdFromBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { AccessMode } from './access-mode.ts'
import { J, O, effective, fullMode } from './access-mode.ts'
import type { OwnColumns } from './columns.ts'
import type { Json } from './command.ts'
import { RowReader, RowWriter, fromJsonRow, jsonRow } from './row-bytes.ts'

/**
 * A member's place in a topic. The row stays when they leave, so that what they were given (such as
 * a ban) still holds when they return. Times are ms since 1970, 0 for never.
 */
export class Member {
  readonly uid: UserId
  want: AccessMode = 0
  given: AccessMode = 0
  /** What an admin has taken away, and none has given back. Unlike `given` it outlasts a time as a reader. */
  taken: AccessMode = 0
  /** Reads a channel, by its `chn` name. */
  reader = false
  /** Has joined without all others being told, or has another name, and has not written since (large-group.ts). */
  isUnknown = false
  /** Another user has added them, and they have neither opened the group since nor written in it. */
  isOnlyInvited = false
  read = 0
  recv = 0
  /** The member's own last message, if others that came before it were still unread. */
  wrote = 0
  /** The number of the member's last soft deletion. */
  clear = 0
  created = 0
  /** When rights or own columns last changed. */
  updated = 0
  /** When a note last changed the read or received mark. */
  marked = 0
  /** When the member left; 0 while subscribed. */
  left = 0
  /** Of a reader who was a member before: what was on record when they had left. */
  former: Member | null = null
  own: OwnColumns = {}
  /** The memory that the member's own columns take, as last written. */
  ownBytes = 0
  dirty = false
  ownDirty = false

  constructor(uid: UserId) {
    this.uid = uid
  }

  /** `uid` as a key: 8 bytes, big-endian. Made each time: to keep it would take more memory than all the rest. */
  get key(): Uint8Array {
    return userIdBytes(this.uid)
  }

  get subscribed(): boolean {
    return this.left === 0
  }

  /** What admins of the topic see and change. That somebody reads the channel must not show in it. */
  get record(): Member {
    return this.former ?? this
  }

  /** The rights in effect. */
  get mode(): AccessMode {
    return this.left === 0 ? effective(this.want, this.given) : 0
  }

  /** An admin has removed this member, who cannot return without being invited. */
  get banned(): boolean {
    return (this.given & J) === 0
  }

  /** Banned, or without some other right by the will of an admin. Such a row is never forgotten. */
  get isRestricted(): boolean {
    return this.banned || this.taken !== 0
  }

  /** Was a member until their account was deleted: they have neither left nor been removed. */
  get wentWithAccount(): boolean {
    return this.left > 0 && this.created === 0
  }

  /** The most that somebody who has left can get without an admin, in whatever way they come back. */
  get ceiling(): AccessMode {
    return this.reader && !this.banned ? fullMode & ~this.taken : this.given
  }

  /**
   * An admin sets `given`. A ban is on record there, and takes nothing else away. It may have wiped out what was there, so
   * who lifts it takes what they leave out of `usual`.
   */
  give(given: AccessMode, usual: AccessMode): void {
    const before = this.banned ? this.given | usual : this.given
    const had = this.reader || (given & J) === 0 ? 0 : before & ~O
    this.taken = (this.taken | had) & ~given
    this.given = given
  }

  /** A former member begins to read the channel. */
  setRecordAside(): void {
    this.former = Object.assign(new Member(this.uid), recordOf(this))
  }

  /** Of a reader who has left: if they were a member before, they are a former member again. */
  takeRecordBack(): void {
    if (this.former === null) return
    Object.assign(this, recordOf(this.former), { reader: false, former: null })
  }
}

function recordOf({ want, given, taken, created, left }: Member): Partial<Member> {
  return { want, given, taken, created, left }
}

/** The key of the row with the member's own columns: the member's key and one more byte. */
export function ownKey(key: Uint8Array): Uint8Array {
  const longer = new Uint8Array(key.length + 1)
  longer.set(key)
  longer[key.length] = 1
  return longer
}

/** Of the first byte. Earlier versions take it for a reader's only if it is 1. */
const readerBit = 1
const unknownBit = 2
const invitedBit = 4

/** `wrote`, `taken` and `former` stand last, and only if they say something: rows of earlier versions end before them. */
export function encodeMember(member: Member, seq: number): Uint8Array {
  assert(member.read <= member.recv, 'CHAT-2', { read: member.read, recv: member.recv })
  assert(member.recv <= seq, 'CHAT-2', { recv: member.recv, seq })
  const row = new RowWriter()
    .byte(
      (member.reader ? readerBit : 0) |
        (member.isUnknown ? unknownBit : 0) |
        (member.isOnlyInvited ? invitedBit : 0),
    )
    .byte(member.want)
    .byte(member.given)
    .varint(member.read)
    .varint(member.recv)
    .varint(member.clear)
    .varint(member.created)
    .varint(member.updated)
    .varint(member.marked)
    .varint(member.left)
  const wrote = member.wrote > member.read ? member.wrote : 0
  const { taken, former } = member
  if (wrote > 0 || taken !== 0 || former !== null) row.varint(wrote)
  if (taken !== 0 || former !== null) row.byte(taken)
  if (former !== null) {
    row.byte(former.want).byte(former.given).byte(former.taken)
    row.varint(former.created).varint(former.left)
  }
  return row.done()
}

export function decodeMember(key: Uint8Array, value: Uint8Array): Member {
  const row = new RowReader(value)
  const member = new Member(userIdFromBytes(key))
  const bits = row.byte()
  member.reader = (bits & readerBit) !== 0
  member.isUnknown = (bits & unknownBit) !== 0
  member.isOnlyInvited = (bits & invitedBit) !== 0
  member.want = row.byte()
  member.given = row.byte()
  member.read = row.varint()
  member.recv = row.varint()
  member.clear = row.varint()
  member.created = row.varint()
  member.updated = row.varint()
  member.marked = row.varint()
  member.left = row.varint()
  if (!row.atEnd) member.wrote = row.varint()
  if (!row.atEnd) member.taken = row.byte()
  if (row.atEnd) return member
  const former = (member.former = new Member(member.uid))
  former.want = row.byte()
  former.given = row.byte()
  former.taken = row.byte()
  former.created = row.varint()
  former.left = row.varint()
  return member
}

/** `private` was the first such column, and is stored under `v`. Null if there are none. */
export function encodeOwn({ private: v, ...rest }: OwnColumns): Uint8Array | null {
  const row = { v, ...rest }
  return Object.values(row).every((value) => value === undefined) ? null : jsonRow(row)
}

export function decodeOwn(value: Uint8Array): OwnColumns {
  const { v, ...rest } = fromJsonRow(value) as OwnColumns & { v?: Json }
  return v === undefined ? rest : { private: v, ...rest }
}
