import type { UserId } from '../ids/user-id.ts'
import type { Json } from './command.ts'
import type { Row } from './entity.ts'
import { clearMark, isObject } from './json-merge.ts'
import type { Write } from './outcome.ts'
import { fromJsonRow, jsonRow, knowRow, numberFromKey, numberKey } from './row-bytes.ts'
import { countIds, isIn } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import { tables } from './tables.ts'

/** Reactions to one message, one for each user. Above: refused. */
export const maxReactions = 1_024
/** Characters of a reaction: an emoji, or the answer to a poll. Longer: refused. */
export const maxReactionLength = 32
/**
 * Bytes of rows that one step looks through for the reactions of a deleted account. For the others the topic sends
 * itself a message.
 */
export const maxLookedBytes = 512 * 1024
/** Bytes of rows in one answer to `{get react}`: some 75,000 reactions. Above: the list ends with the message that passes it. */
export const maxListedBytes = 2 * 1024 * 1024
/** A row that has to be written anew counts so many times. */
const changeCost = 12

/** The answers of a poll in a message, `head.poll`. Members vote by reacting with one of these, whatever else is allowed. */
export const votes = ['1️⃣', '2️⃣', '3️⃣', '4️⃣', '5️⃣', '6️⃣', '7️⃣', '8️⃣', '9️⃣', '🔟']

/** `[value, [user, number]…]`: who reacted with what. The numbers of a topic rise. */
type Reacted = readonly [val: string, ...users: (readonly [UserId, number])[]]

export function isOfReactions({ table }: Row): boolean {
  return table === tables.reaction || table === tables.takenBack
}

/**
 * The reactions to the messages of a topic (protocol.md 13.3). They stay encoded in memory, because most are
 * never asked for again. An old topic has a hundred thousand rows, so nothing here parses all of them.
 */
export class Reactions {
  readonly #byMessage = new Map<number, { readonly row: Uint8Array; readonly last: number }>()
  #dirty: Set<number> | null = null
  /** By message: the number under which a reaction was last taken back. Its rows stand apart, where owners of 0.3.10 do not look. */
  readonly #takenBack = new Map<number, number>()
  #dirtyTakenBack: Set<number> | null = null
  /** The number of the latest reaction. It never falls, also when that one is taken back. */
  #last = 0
  #bytes = 0

  constructor(rows: readonly Row[]) {
    this.read(rows)
  }

  /** Takes stored rows, and passes over those of other tables. */
  read(rows: readonly Row[]): void {
    for (const { table, key, value } of rows.filter(isOfReactions)) {
      const seq = numberFromKey(key)
      if (table === tables.takenBack) this.#takenBack.set(seq, fromJsonRow(value) as number)
      else if (seq === 0) this.#last = fromJsonRow(value) as number
      else this.#put(seq, value)
    }
  }

  /** The number of the latest reaction; 0: there was none. */
  get last(): number {
    return this.#last
  }

  get weight(): number {
    return this.#bytes + this.#byMessage.size * 150 + this.#takenBack.size * 50
  }

  /**
   * A user reacts, instead of how they reacted before; null takes that back. False: there are too many
   * reactions to this message. `gaps`: what restores have left out of the topic. Clients may have seen as many reactions in a lost
   * cluster, so the number of this one is higher.
   */
  set(seq: number, uid: UserId, val: string | null, gaps: readonly Span[] = []): boolean {
    const before = this.#reacted(seq)
    const others = without(before, uid, val)
    const count = others.reduce((sum, [, ...users]) => sum + users.length, 0)
    if (val !== null && count >= maxReactions) return false
    this.#last = Math.max(this.#last, countIds(gaps)) + 1
    const mine = [uid, this.#last] as const
    const now = others.map((it): Reacted => (it[0] === val ? [...it, mine] : it))
    if (val !== null && !others.some(([of]) => of === val)) now.push([val, mine])
    this.#write(seq, now)
    this.#dirty?.add(0)
    if (val === null && hasReacted(before, uid)) this.#noteTakenBack(seq, this.#last)
    return true
  }

  /**
   * As clients get them: `[{mrrid, val, count, users}]`. `only`: in channels nobody learns who reacted, except
   * how they did themselves.
   */
  of(seq: number, only?: UserId): Json[] {
    return this.#reacted(seq).map(([val, ...reacted]) => {
      const users = reacted.map(([uid]) => uid)
      const shown = only === undefined ? users : users.filter((uid) => uid === only)
      const mrrid = Math.max(...reacted.map(([, number]) => number))
      return { mrrid, val, count: users.length, ...(shown.length === 0 ? {} : { users: shown }) }
    })
  }

  /** The next reaction gets a number above this one, which clients may have seen. */
  skipTo(number: number): void {
    if (number <= this.#last) return
    this.#last = number
    this.#dirty ??= new Set()
    this.#dirty.add(0)
  }

  /** Who has reacted to the message. */
  users(seq: number): Set<UserId> {
    return new Set(this.#reacted(seq).flatMap(([, ...reacted]) => reacted.map(([uid]) => uid)))
  }

  /** The number under which a reaction to the message was taken back. Undefined: none was, or a later one is there. */
  takenBackAt(seq: number): number | undefined {
    const number = this.#takenBack.get(seq) ?? 0
    return number > (this.#byMessage.get(seq)?.last ?? 0) ? number : undefined
  }

  has(seq: number): boolean {
    return this.#byMessage.has(seq)
  }

  /** Bytes of the row of a message. */
  sizeOf(seq: number): number {
    return this.#byMessage.get(seq)?.row.length ?? 0
  }

  /** The messages in `spans` that have reactions, the newest first. Most callers want only the first few. */
  in(spans: readonly Span[]): Iterable<number> {
    return keysIn(this.#byMessage, spans)
  }

  /**
   * Of the messages whose latest reaction is in [since, before): the `most` with the newest that are wanted, the newest first.
   * Who gives a `since` knows earlier reactions, so there one that was taken back counts, too.
   */
  between(
    since: number,
    before: number,
    most = Infinity,
    isWanted = (_seq: number) => true,
  ): number[] {
    const each = (take: (seq: number, last: number) => void): void => {
      this.#byMessage.forEach(({ last }, seq) => {
        if (since <= 0 || (this.#takenBack.get(seq) ?? 0) <= last) take(seq, last)
      })
      if (since <= 0) return
      this.#takenBack.forEach((last, seq) => {
        if (this.takenBackAt(seq) !== undefined) take(seq, last)
      })
    }
    // Bare numbers are sorted ten times as fast as anything else, so they decide which messages come.
    const numbers = new Float64Array(this.#byMessage.size + this.#takenBack.size)
    let count = 0
    each((seq, last) => {
      if (last >= since && last < before && isWanted(seq)) numbers[count++] = last
    })
    const least = count > most ? numbers.subarray(0, count).sort()[count - most]! : since
    const found: { seq: number; last: number }[] = []
    each((seq, last) => {
      if (last >= least && last < before && isWanted(seq)) found.push({ seq, last })
    })
    return found.sort((a, b) => b.last - a.last).map(({ seq }) => seq)
  }

  /** The rows of the messages in `spans` are removed. Until then, rules hide their reactions with them. */
  forget(spans: readonly Span[]): void {
    for (const seq of this.in(spans)) this.#write(seq, [])
    for (const seq of keysIn(this.#takenBack, spans)) this.#noteTakenBack(seq, null)
  }

  /**
   * The user's account is gone: removes its reactions to messages under `below`, the newest first. Returns `below` for the
   * next step; null: none is needed.
   */
  forgetUser(uid: UserId, below = Infinity): number | null {
    const name = new TextEncoder().encode(uid)
    let left = maxLookedBytes
    for (const seq of this.in([[1, below]])) {
      if (left <= 0) return seq + 1
      const { row } = this.#byMessage.get(seq)!
      left -= row.length
      if (!holds(row, name)) continue // so most rows need not be parsed
      left -= changeCost * row.length
      const reacted = this.#reacted(seq)
      if (!hasReacted(reacted, uid)) continue
      this.#write(seq, without(reacted, uid))
      this.skipTo(this.#last + 1)
      this.#noteTakenBack(seq, this.#last)
    }
    return null
  }

  takeWrites(writes: Write[]): void {
    if (this.#dirty === null && this.#dirtyTakenBack === null) return
    for (const seq of this.#dirty ?? []) {
      const value = seq === 0 ? jsonRow(this.#last) : (this.#byMessage.get(seq)?.row ?? null)
      writes.push({ table: tables.reaction, key: numberKey(seq), value })
    }
    for (const seq of this.#dirtyTakenBack ?? []) {
      const number = this.#takenBack.get(seq)
      const value = number === undefined ? null : jsonRow(number)
      writes.push({ table: tables.takenBack, key: numberKey(seq), value })
    }
    this.#dirty = null
    this.#dirtyTakenBack = null
  }

  #noteTakenBack(seq: number, number: number | null): void {
    if (number === null) this.#takenBack.delete(seq)
    else this.#takenBack.set(seq, number)
    this.#dirtyTakenBack ??= new Set()
    this.#dirtyTakenBack.add(seq)
  }

  #reacted(seq: number): readonly Reacted[] {
    const known = this.#byMessage.get(seq)
    return known === undefined ? [] : (fromJsonRow(known.row) as Reacted[])
  }

  #write(seq: number, reacted: readonly Reacted[]): void {
    this.#bytes -= this.#byMessage.get(seq)?.row.length ?? 0
    this.#dirty ??= new Set()
    this.#dirty.add(seq)
    if (reacted.length > 0) this.#put(seq, jsonRow(reacted))
    else this.#byMessage.delete(seq)
  }

  #put(seq: number, row: Uint8Array): void {
    this.#byMessage.set(seq, { row, last: highestNumber(row) })
    this.#bytes += row.length
  }
}

/** The keys that lie in `spans`, the highest first. */
function* keysIn(map: ReadonlyMap<number, unknown>, spans: readonly Span[]): Iterable<number> {
  if (countIds(spans) > map.size) {
    const all = new Float64Array(map.size)
    let count = 0
    for (const seq of map.keys()) if (isIn(spans, seq)) all[count++] = seq
    return yield* all.subarray(0, count).sort().reverse()
  }
  for (const [low, high] of spans.toReversed())
    for (let seq = high - 1; seq >= low; seq--) if (map.has(seq)) yield seq
}

function hasReacted(reacted: readonly Reacted[], uid: UserId): boolean {
  return reacted.some(([, ...users]) => users.some(([user]) => user === uid))
}

function holds(row: Uint8Array, part: Uint8Array): boolean {
  const first = part[0] as number
  for (let at = row.indexOf(first); at >= 0; at = row.indexOf(first, at + 1)) {
    if (part.every((byte, i) => row[at + i] === byte)) return true
  }
  return false
}

const [quote, backslash, zero, nine] = [0x22, 0x5c, 0x30, 0x39]

/** The number of the latest reaction in a row: no other numbers stand outside of its strings. */
function highestNumber(row: Uint8Array): number {
  knowRow(row)
  let highest = 0
  let number = 0
  for (let at = 1; at < row.length; at++) {
    const byte = row[at] as number
    number = byte >= zero && byte <= nine ? number * 10 + (byte - zero) : 0
    if (number > highest) highest = number
    if (byte !== quote) continue
    for (at++; at < row.length && row[at] !== quote; at++) if (row[at] === backslash) at++
  }
  return highest
}

/** What others reacted. `val` keeps its place, because the user is about to react with that. */
function without(reacted: readonly Reacted[], uid: UserId, val: string | null = null): Reacted[] {
  return reacted
    .map(([of, ...users]): Reacted => [of, ...users.filter(([user]) => user !== uid)])
    .filter(([of, ...users]) => users.length > 0 || of === val)
}

/**
 * What members may react with: `aux.react`, where admins list emojis or the answers to a poll, or else what is
 * allowed everywhere. Apps write the list itself, or put it under `vals`.
 */
export function allowedReactions(
  aux: Json | undefined,
  everywhere: readonly string[],
): readonly Json[] {
  const react = isObject(aux) ? aux['react'] : undefined
  const own = isObject(react) ? react['vals'] : react
  return Array.isArray(own) ? (own as Json[]).filter((val) => val !== clearMark) : everywhere
}
