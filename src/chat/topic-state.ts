import { assert } from '../assert.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicKind, TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { O } from './access-mode.ts'
import { columnsWeight } from './columns.ts'
import { DeletionLog, maxDeletions } from './deletion-log.ts'
import { isEditing } from './edits.ts'
import type { Env, Row } from './entity.ts'
import { Erasing, removeMessages } from './erasing.ts'
import type { PresEvent } from './event.ts'
import { dueIn, expiredIn, expiryNotice, keptBy } from './expiry.ts'
import type { Keeping } from './expiry.ts'
import { Members } from './members.ts'
import type { Member } from './member.ts'
import { callWeight } from './media-call.ts'
import type { MediaCall } from './media-call.ts'
import type { StoredMessage } from './message-row.ts'
import { NewMessages } from './new-messages.ts'
import type { Write } from './outcome.ts'
import { Producers } from './producers.ts'
import { TimeMarks } from './retention.ts'
import { RareTables } from './rare-tables.ts'
import { Repeats } from './repeats.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { clipSpans, joinSpans, withoutSpans } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import { tables } from './tables.ts'
import {
  decodeDescription,
  decodeHead,
  emptyDescription,
  emptyHead,
  encodeDescription,
  encodeHead,
  nextClear,
  selfKeys,
} from './topic-rows.ts'
import type { Description, Head } from './topic-rows.ts'

/** Rows of trimmed messages that a `sweep` removes. */
export const maxSwept = 512
/** Rows that a batch with another purpose removes, besides two for each new message. */
export const sweptAlong = 16
/** So many rows of trimmed messages are worth a sweep of their own. */
const worthSweeping = 64

/**
 * The whole state of a conversation, and which of its rows have changed. Rules read it freely, and
 * change it only after they have decided.
 */
export class TopicState {
  readonly name: TopicName
  readonly kind: TopicKind
  readonly head: Head
  readonly members: Members
  readonly deletions: DeletionLog
  readonly producers: Producers
  readonly times: TimeMarks
  #rare: RareTables | null
  #call: MediaCall | null
  #callDirty = false
  readonly repeats: Repeats
  #description: Description
  readonly #erasing: Erasing
  #sweeping = false
  #headDirty = false
  /** When the message before the latest was written, ms. */
  #touchedBefore = 0
  #descriptionDirty = false
  #descriptionBytes = 0
  readonly #messages = new NewMessages()

  /** `before`: the topic's life before this one. What was published then is still known. */
  constructor(name: TopicName, rows: readonly Row[], before?: TopicState) {
    this.name = name
    this.kind = kindOf(name)
    const of = (table: number): Row[] => rows.filter((row) => row.table === table)
    const self = of(tables.self)
    const row = (key: Uint8Array): Row | undefined =>
      self.find((found) => found.key.length === key.length && found.key[0] === key[0])
    const head = row(selfKeys.head)
    const description = row(selfKeys.description)
    this.head = head === undefined ? emptyHead() : decodeHead(head.value)
    this.#description =
      description === undefined ? emptyDescription() : decodeDescription(description.value)
    this.#descriptionBytes = columnsWeight(this.#description, description?.value)
    this.#erasing = new Erasing(row(selfKeys.erasing))
    this.times = TimeMarks.open(row(selfKeys.times))
    this.members = Members.open(of(tables.member))
    this.deletions = DeletionLog.open(of(tables.deletion), this.head.deletions)
    this.producers = before?.producers ?? Producers.open(of(tables.producer))
    this.#rare = RareTables.open(rows, before?.rare.sentKeys)
    const call = row(selfKeys.call)
    this.#call = call === undefined ? null : (fromJsonRow(call.value) as MediaCall)
    this.repeats = Repeats.open(of(tables.messages))
  }

  /** Takes more rows of the tables that grow, which follow those that it has. */
  read(rows: readonly Row[]): void {
    const of = (table: number): Row[] => rows.filter((row) => row.table === table)
    this.members.read(of(tables.member))
    this.deletions.read(of(tables.deletion), this.head.deletions)
    this.rare.attachments.read(of(tables.attachment))
    this.rare.edits.read(of(tables.edit))
    this.rare.reactions.read(rows)
  }

  /** Makes them, if the topic has none yet. */
  get rare(): RareTables {
    return (this.#rare ??= new RareTables([]))
  }

  /** For those who only look. */
  get rareIfAny(): RareTables | null {
    return this.#rare
  }

  /** The number of the latest reaction; 0: there was none. */
  get lastReaction(): number {
    return this.#rare?.reactions.last ?? 0
  }

  get description(): Description {
    return this.#description
  }

  /** The call that is ringing, or is talked, between the users of this topic. */
  get call(): MediaCall | null {
    return this.#call
  }

  setCall(call: MediaCall | null): void {
    this.#callDirty ||= call !== this.#call
    this.#call = call
  }

  get live(): boolean {
    return this.head.state === 'live'
  }

  get owner(): Member | undefined {
    const { owner } = this.description
    return owner === '' ? undefined : this.members.get(owner)
  }

  /** Nobody may write, because the account of one of the two users, or of the owner, is suspended. */
  get readOnly(): boolean {
    const { suspended, owner } = this.description
    if (suspended.length === 0) return false
    return this.kind === 'p2p' || (owner !== '' && suspended.includes(owner))
  }

  /** The topic exists from now on. */
  open(now: number): void {
    this.head.state = 'live'
    this.head.touched = now
    this.description.created = now
    this.description.updated = now
    this.touchHead()
    this.touchDescription()
  }

  touchHead(): void {
    this.#headDirty = true
  }

  touchDescription(): void {
    this.#descriptionDirty = true
  }

  /** Stores the next message and returns its seq. */
  append(message: StoredMessage): number {
    const seq = this.head.seq + 1
    assert(Number.isSafeInteger(seq), 'CHAT-1', { seq })
    this.head.seq = seq
    this.#touchedBefore = this.head.touched
    this.head.touched = message.ts
    this.#headDirty = true
    this.#messages.add(seq, message)
    return seq
  }

  /** Keeps the books on a message that was stored, and trims what is not kept any more. Returns what `trim` does. */
  written(seq: number, head: string | null, now: number, env: Keeping): PresEvent | null {
    if (head !== null && isEditing(head)) this.rare.edits.add(seq, head)
    this.times.wrote(seq, now, this.#touchedBefore, env.limits)
    return this.trim(now, env)
  }

  /** Subscribes a user, perhaps again. Messages that are no longer kept do not count as unread. */
  enter(uid: UserId, now: number, reader: boolean): Member {
    const member = this.members.enter(uid, now, reader)
    const { seq } = this.head
    if (seq > 0 && this.countHidden('', 1, seq + 1) === seq) {
      member.read = seq
      member.recv = seq
      this.members.rose(member)
    }
    return member
  }

  /** What `uid` must not see in [low, high): deleted or trimmed messages. */
  hiddenFrom(uid: UserId | '', low: number, high: number): Span[] {
    const deleted = this.deletions.hiddenFrom(uid, low, high)
    const trimmed = clipSpans([[1, this.head.kept]], low, high)
    return trimmed.length === 0 ? deleted : joinSpans([...trimmed, ...deleted])
  }

  /** As `hiddenFrom`, and what members or the operator wanted to be gone by now, even if nothing has removed it yet. */
  goneFor(uid: UserId | '', low: number, high: number, env: Env): Span[] {
    const hidden = this.hiddenFrom(uid, low, high)
    const due = clipSpans(dueIn(this, env), low, high)
    return due.length === 0 ? hidden : joinSpans([...hidden, ...due])
  }

  /** How many messages `uid` must not see in [low, high). */
  countHidden(uid: UserId | '', low: number, high: number): number {
    const from = Math.min(high, Math.max(low, this.head.kept))
    return from - low + this.deletions.countHidden(uid, from, high)
  }

  /** The transactions in [since, before) that concern `uid`. A trim counts as one. */
  deletedSince(uid: UserId, since: number, before: number): { clear: number; spans: Span[] } {
    const { trim, kept } = this.head
    const { clear, spans, isCut } = this.deletions.since(uid, since, before, kept)
    if (trim === 0 || trim < since || trim >= before) return { clear, spans }
    return { clear: isCut ? clear : Math.max(clear, trim), spans: joinSpans([[1, kept], ...spans]) }
  }

  /** Hides what the limits no longer keep, as one delete transaction for everybody. Returns the notice of what has expired, if any. */
  trim(now: number, env: Keeping): PresEvent | null {
    const { head } = this
    const notice = env.isTimeInDoubt === true ? null : this.#expire(now)
    const kept = keptBy(this, now, env)
    if (kept === head.kept) return notice
    assert(kept > head.kept && kept <= head.seq + 1, 'CHAT-9', { kept, head })
    head.kept = kept
    head.trim = nextClear(head, now)
    this.#headDirty = true
    this.deletions.dropBelow(kept)
    this.#rare?.attachments.release([[1, kept]])
    return notice
  }

  /**
   * Hides what members wanted to be gone by now. One delete transaction for everybody says all of it: it takes the place of
   * the one before.
   */
  #expire(now: number): PresEvent | null {
    const { head, times } = this
    const over = times.expired(head, now)
    if (over === null) return null
    const spans = expiredIn(this, now)
    const before = times.expiredBy
    times.went(over[1], spans.length === 0 ? before : nextClear(head, now))
    if (spans.length === 0) return null
    this.#headDirty = true
    this.deletions.grow(before, { id: head.clear, uid: '', spans })
    this.eraseRows(spans, true)
    return expiryNotice(head.clear, spans)
  }

  /** A deleted group whose members have not all been removed yet. They count for nothing. */
  get hasHiddenMembers(): boolean {
    return !this.live && this.kind === 'grp' && !this.members.isEmpty
  }

  /** Rows of deleted messages or hidden members are still stored, or many of trimmed messages. */
  get needsSweep(): boolean {
    if (this.hasHiddenMembers) return true
    return !this.#erasing.isEmpty || this.head.kept - this.head.swept >= worthSweeping
  }

  /** Numbers the next delete transaction and hides `spans` from `uid`; '' means everybody. Backups know no `now`. */
  hide(uid: UserId | '', spans: readonly Span[], now = this.head.cleared): number {
    const id = uid === '' ? nextClear(this.head, now) : ++this.head.deletions
    this.#headDirty = true
    if (this.deletions.size >= maxDeletions) this.deletions.fold(this.times.expiredBy)
    this.deletions.add({ id, uid, spans })
    if (uid === '') this.eraseRows(spans)
    return id
  }

  /** The topic is deleted. Everything in it is gone but its numbers, and the rights of members who are `kept`. */
  close(kept: (member: Member) => boolean): void {
    const { head } = this
    head.state = 'gone'
    const id = ++head.deletions
    head.clear = id
    this.#headDirty = true
    const all: Span[] = head.seq === 0 ? [] : [[1, head.seq + 1]]
    this.deletions.replaceBy({ id, uid: '', spans: all })
    this.eraseRows(all)
    this.members.keepOnly(kept)
    this.#description = emptyDescription()
    this.#descriptionDirty = true
    this.times.keepFor(0, head.seq + 1, 0)
    const { scheduled, attachments } = this.rare
    for (const { files = [] } of scheduled.takeAll()) attachments.hold(files, -1)
  }

  /** Sweeps will remove the rows of these messages, which are hidden from everybody. */
  eraseRows(spans: readonly Span[], isSlow = false): void {
    // Rows of trimmed messages are removed separately.
    const { kept, seq } = this.head
    const there = withoutSpans(clipSpans(spans, kept, seq + 1), this.times.gaps)
    this.#erasing.add(there, isSlow)
    this.#rare?.attachments.release(there)
  }

  /** Rows of deleted or trimmed messages, or of hidden members, are still there. */
  get hasHiddenRows(): boolean {
    return !this.#erasing.isEmpty || this.head.swept < this.head.kept || this.hasHiddenMembers
  }

  /** Removes more rows of deleted messages. Returns false if none were left. */
  erase(): boolean {
    this.#sweeping = true
    return this.#erasing.goOn()
  }

  /** `mayRemove` false: rows of hidden messages stay, for later batches. */
  takeWrites(mayRemove = true): Write[] {
    const writes: Write[] = []
    const table = tables.self
    const along = sweptAlong + 2 * this.#messages.count
    const most = this.#sweeping ? maxSwept : this.#headDirty ? along : 0
    const swept = this.#sweep(mayRemove ? most : 0)
    this.#sweeping = false
    if (this.#headDirty) {
      writes.push({ table, key: selfKeys.head, value: encodeHead(this.head) })
      this.#headDirty = false
    }
    if (this.#descriptionDirty) {
      this.#checkOwner()
      const value = encodeDescription(this.description)
      writes.push({ table, key: selfKeys.description, value })
      this.#descriptionBytes = columnsWeight(this.description, value)
      this.#descriptionDirty = false
    }
    if (this.times.dirty) {
      writes.push({ table, key: selfKeys.times, value: this.times.encode() })
      this.times.dirty = false
    }
    if (this.#callDirty) {
      writes.push({ table, key: selfKeys.call, value: this.#call && jsonRow(this.#call) })
      this.#callDirty = false
    }
    this.members.takeWrites(writes, this.head.seq)
    this.deletions.takeWrites(writes)
    this.producers.takeWrites(writes)
    this.#messages.takeWrites(writes)
    removeMessages(writes, swept) // behind the new ones, some of which may be among them
    const erased = mayRemove ? this.#erasing.takeWrites(writes, along) : []
    this.#rare?.forget(joinSpans([swept, ...erased]))
    this.#rare?.takeWrites(writes)
    return writes
  }

  /** Approximate bytes in memory, as measured with thousands of topics, members and producers. */
  weight(): number {
    return (
      2_000 +
      this.#descriptionBytes +
      callWeight(this.#call) +
      this.members.weight +
      this.deletions.weight +
      this.producers.weight +
      this.repeats.size * 120 +
      (this.#rare?.weight ?? 0)
    )
  }

  /** The trimmed messages whose rows are removed now, at most `most`. */
  #sweep(most: number): Span {
    const { kept } = this.head
    const gap = this.times.gaps.find(
      ([low, high]) => low <= this.head.swept && this.head.swept < high,
    )
    const swept = gap === undefined ? this.head.swept : Math.min(kept, gap[1])
    const end = Math.min(kept, swept + most)
    assert(swept >= 1 && swept <= kept, 'CHAT-9', { swept, kept })
    if (end > this.head.swept) this.#headDirty = true
    this.head.swept = end
    return [swept, end]
  }

  #checkOwner(): void {
    if (!this.live || this.kind === 'p2p' || this.kind === 'sys') return
    const { owner } = this.description
    const member = this.owner
    assert(member !== undefined && member.subscribed, 'CHAT-3', { owner })
    assert((member.want & member.given & O) !== 0, 'CHAT-3', { owner, mode: member.mode })
  }
}
