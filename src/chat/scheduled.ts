import type { FileId } from '../ids/file-id.ts'
import { userIdBytes, userIdFromBytes } from '../ids/user-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { ErrorCode } from '../errors.ts'
import type { SessionId } from './command.ts'
import type { Row } from './entity.ts'
import type { Write } from './outcome.ts'
import type { CtrlPart } from './replies.ts'
import { fromJsonRow, jsonRow, numberFromKey, numberKey } from './row-bytes.ts'
import type { IdempotencyKey } from './sent-keys.ts'
import { tables } from './tables.ts'

/** Messages of one user that wait in a topic. Above: refused. */
export const maxScheduled = 100
/** Bytes of all messages of one user that wait in a topic. Above: refused. */
export const maxScheduledBytes = 512 * 1024
/** The same for the whole topic, which has them in memory. Above: refused. */
export const maxTopicBytes = 4 * 1024 * 1024
/** How long a message may wait, days. Longer: refused. */
export const maxWaitDays = 366
/** For how long an author can see that a message was not sent, ms. */
export const unsentKeptMs = 30 * 86_400_000
/** What a message takes in memory besides its row, bytes. */
const overheadBytes = 300

/** What the cluster asks of a conversation about scheduled messages. A part of the requests to entities. */
export type ScheduleRequest =
  /** Keeps a message until its time. → CtrlPart: the answer for its author */
  | ({ readonly kind: 'schedule'; readonly uid: UserId } & NewScheduled & OfSession)
  /** Was that done before? → CtrlPart: the answer for a repetition | null */
  | { readonly kind: 'scheduled-before'; readonly idempotencyKey: IdempotencyKey }
  /** → ScheduledAnswer, or 'more' if they have more than `maxBytes`. Owners up to 0.3.34 give them all the same. */
  | ({ readonly kind: 'scheduled'; readonly uid: UserId; readonly maxBytes?: number } & OfSession)
  /** Deletes one, or all of this user. `admin`: who does it for them, for the audit log. → boolean: there was one */
  | ({
      readonly kind: 'unschedule'
      readonly uid: UserId
      readonly id?: string
      readonly admin?: string
      /** With it a repetition gets the first answer. Owners up to 0.4.10 ignore it. */
      readonly call?: IdempotencyKey
    } & OfSession)
  /** Sends some whose time has come. → SentScheduled */
  | { readonly kind: 'send-scheduled' }

/** If the owner knows that this login was revoked, it refuses as `denied`. Owners up to 0.4.3 answer with a CtrlPart of 403, those up to 0.3.34 do not look. */
export interface OfSession {
  readonly sentBy?: { readonly uid: UserId; readonly serial: number; readonly sid: SessionId }
}

/** Those of a user, the next one first. */
export type ScheduledAnswer = readonly ScheduledMessage[] | CtrlPart | null

export type ScheduleResponse = ScheduledAnswer | SentScheduled

export interface NewScheduled {
  /** When it is to be sent, ms. */
  readonly at: number
  /** JSON text, as in PubCommand. */
  readonly head: string | null
  readonly content: string
  readonly files?: readonly FileId[] | undefined
  /** The same call again finds the first one, also when the message was sent or deleted meanwhile. */
  readonly idempotencyKey: IdempotencyKey
}

/** How many were sent, how many could not be, and how many unsent ones were removed. All 0: none was due. */
export interface SentScheduled {
  readonly sent: number
  readonly unsent: number
  readonly expired: number
}

/** A message that waits, as its author sees it. */
export interface ScheduledMessage {
  readonly id: string
  /** When it is sent, ms. */
  readonly at: number
  readonly head: string | null
  readonly content: string
  /** Why it was not sent. Missing: its time has not come. */
  readonly unsent?: ErrorCode
}

/** A row: what waits, and of whom. */
interface Waiting {
  readonly uid: UserId
  readonly id: string
  /** When something happens to it: it is sent, or an unsent one is removed, ms. */
  readonly due: number
  readonly row: Uint8Array
}

/** What stands in the row, besides the key. */
interface Stored {
  readonly at: number
  readonly head: string | null
  readonly content: string
  readonly files?: readonly FileId[] | undefined
  /** Of the call. */
  readonly request: number
  readonly unsent?: ErrorCode
}

export type DueMessage = Stored & Pick<Waiting, 'uid' | 'id'>

/**
 * Messages of a topic that wait for their time. They stay encoded in memory. Their keys begin with that time, and the
 * partition keeps a list of the same keys over all topics (partition/rows.ts), so it need not look into topics where nothing is due.
 */
export class Scheduled {
  readonly #byId = new Map<string, Waiting>()
  #changed: Map<string, Write> | null = null
  #bytes = 0
  /** When the next one is due, ms. Null: not known at the moment. */
  #next: number | null = null

  constructor(rows: readonly Row[]) {
    for (const { key, value } of rows) this.#put({ ...partsOf(key), row: value })
  }

  get weight(): number {
    return this.#bytes
  }

  /** When something is due, ms. Infinity: nothing waits. */
  get next(): number {
    this.#next ??= Math.min(Infinity, ...this.#all().map(({ due }) => due))
    return this.#next
  }

  /** The call that has scheduled the message, as `IdempotencyKey.request`. Undefined: there is no such message. */
  requestOf(id: string): number | undefined {
    const found = this.#byId.get(id)
    return found === undefined ? undefined : read(found).request
  }

  /** How many messages of the user there are, and how many bytes they take. */
  sizeOf(uid: UserId): { readonly count: number; readonly bytes: number } {
    const own = this.#all().filter((it) => it.uid === uid)
    return { count: own.length, bytes: own.reduce((sum, { row }) => sum + row.length, 0) }
  }

  /** Those of the user, the next one first. */
  of(uid: UserId): ScheduledMessage[] {
    const own = this.#all().filter((it) => it.uid === uid)
    return own.sort(inOrder).map((it): ScheduledMessage => {
      const { at, head, content, unsent } = read(it)
      return { id: it.id, at, head, content, ...(unsent === undefined ? {} : { unsent }) }
    })
  }

  /** All of them, with their authors. */
  everyone(): (ScheduledMessage & { readonly from: UserId })[] {
    return this.authors().flatMap((from) => this.of(from).map((it) => ({ ...it, from })))
  }

  authors(): UserId[] {
    return [...new Set(this.#all().map(({ uid }) => uid))]
  }

  /** Messages of a user are sent in the order of their times; those for the same time in the order of the calls, 1 ms apart. */
  add(uid: UserId, { idempotencyKey, ...message }: NewScheduled): void {
    const { key: id, request } = idempotencyKey
    const { at } = message
    const near = this.#all()
      .filter((it) => it.uid === uid && it.due >= at && it.due < at + 2 * maxScheduled)
      .sort(inOrder)
    const before = near.findLastIndex((it) => read(it).at <= at)
    let due = (near[before]?.due ?? at - 1) + 1
    this.#write({ uid, id, due, row: jsonRow({ ...message, request }) })
    for (const later of near.slice(before + 1)) {
      if (later.due > due) break
      this.#remove(later)
      this.#write({ ...later, due: ++due })
    }
  }

  /** It was not sent. Its author can see why for a while. */
  keepUnsent({ uid, id, ...message }: DueMessage, unsent: ErrorCode, now: number): void {
    this.#write({ uid, id, due: now + unsentKeptMs, row: jsonRow({ ...message, unsent }) })
  }

  /** Removes those of the user, or only `id`, and returns them. */
  take(uid: UserId, id?: string): DueMessage[] {
    return this.#take((it) => it.uid === uid && (id === undefined || it.id === id), Infinity)
  }

  /** Removes at most `most` that are due, the oldest first, and returns them. */
  takeDue(now: number, most: number): DueMessage[] {
    return this.next > now ? [] : this.#take(({ due }) => due <= now, most)
  }

  /**
   * They are those of a backup. What `isDone`, by its id, was sent or deleted since, and goes. Of the others whose time is over
   * nobody knows whether they were, or are still wanted: their authors see them as not sent.
   */
  comeBack(isDone: (id: string) => boolean, now: number): void {
    this.#take(({ id }) => isDone(id), Infinity)
    for (const it of this.takeDue(now, Infinity)) {
      if (it.unsent === undefined) this.keepUnsent(it, 'topic-not-found', now)
    }
  }

  takeAll(): DueMessage[] {
    return this.#take(() => true, Infinity)
  }

  /** Every file that a message lists, once for each message. */
  files(): FileId[] {
    return this.#all().flatMap((it) => read(it).files ?? [])
  }

  takeWrites(writes: Write[]): void {
    if (this.#changed === null) return
    writes.push(...this.#changed.values())
    this.#changed = null
  }

  #all(): Waiting[] {
    return [...this.#byId.values()]
  }

  #take(isWanted: (it: Waiting) => boolean, most: number): DueMessage[] {
    const taken = this.#all().filter(isWanted).sort(inOrder).slice(0, most)
    for (const it of taken) this.#remove(it)
    return taken.map((it) => ({ ...read(it), uid: it.uid, id: it.id }))
  }

  #remove(it: Waiting): void {
    this.#byId.delete(it.id)
    this.#bytes -= it.row.length + overheadBytes
    this.#next = null
    this.#note(it, null)
  }

  #write(it: Waiting): void {
    this.#put(it)
    this.#note(it, it.row)
  }

  #put(it: Waiting): void {
    this.#byId.set(it.id, it)
    this.#bytes += it.row.length + overheadBytes
    if (this.#next !== null) this.#next = Math.min(this.#next, it.due)
  }

  #note(it: Waiting, value: Uint8Array | null): void {
    this.#changed ??= new Map()
    this.#changed.set(`${it.due} ${it.id}`, { table: tables.scheduled, key: keyOf(it), value })
  }
}

function inOrder(a: Waiting, b: Waiting): number {
  return a.due - b.due || (a.id < b.id ? -1 : 1)
}

function read({ row }: Waiting): Stored {
  return fromJsonRow(row) as Stored
}

/** Time, user, id: 8 bytes each, big-endian. */
function keyOf({ due, uid, id }: Waiting): Uint8Array {
  const key = new Uint8Array(24)
  key.set(numberKey(due))
  key.set(userIdBytes(uid), 8)
  for (let at = 0; at < 8; at++) key[16 + at] = Number.parseInt(id.slice(2 * at, 2 * at + 2), 16)
  return key
}

function partsOf(key: Uint8Array): Pick<Waiting, 'due' | 'uid' | 'id'> {
  const id = [...key.subarray(16, 24)].map((byte) => byte.toString(16).padStart(2, '0')).join('')
  return { due: numberFromKey(key), uid: authorIn(key), id }
}

/** Whose message a row of the table holds, by its key. */
export function authorIn(key: Uint8Array): UserId {
  return userIdFromBytes(key.subarray(8, 16))
}

/** A message that waits for its time, as a line of an export. Times in ms. */
export interface SeenScheduled {
  readonly kind: 'scheduled'
  readonly topic: TopicName
  readonly from: UserId
  readonly at: number
  readonly head: unknown
  readonly content: unknown
  /** Why it was not sent. Missing: its time has not come. */
  readonly unsent?: string
}

export interface SeenScheduledPage {
  readonly messages: readonly SeenScheduled[]
  /** The `after` of the next page. Null: there is none. */
  readonly next: string | null
}

export function seenScheduled(
  topic: TopicName,
  { id: _id, head, content, ...rest }: ScheduledMessage & { readonly from: UserId },
): SeenScheduled {
  const shown = head === null ? null : (JSON.parse(head) as unknown)
  return { kind: 'scheduled', topic, ...rest, head: shown, content: JSON.parse(content) }
}
