import { assert } from '../assert.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Row } from './entity.ts'
import type { Write } from './outcome.ts'
import { fromJsonRow, jsonRow, numberFromKey, numberKey } from './row-bytes.ts'
import {
  addSpans,
  firstEndingAbove,
  highestOutside,
  isIn,
  joinSpans,
  nextEndingAbove,
  spansWithin,
  withoutSpans,
} from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import { tables } from './tables.ts'

/** Spans of the oldest transactions that one answer lists, and a few more. Above: the client must ask again. */
const maxListed = 8_192
/** Spans of the newest that it lists in any case, and a few more: a client most likely shows those messages. */
const maxNewest = 1_024
/** An answer looks at no more than so many spans for each that it may list, however well they join. */
const lookedPerListed = 8
/** Delete transactions that a topic keeps. Above: old ones are folded into each other. */
export const maxDeletions = 100_000
/** Spans of all of them. Above: only deletions of a single span are taken. */
export const maxDeletedSpans = 200_000
/** Above: only moderators and administrators delete, for everybody. */
export const maxSpansOfMembers = 300_000
/** Above: only administrators delete, and moderators all from the first message on. Anybody can be the moderator of a group. */
export const maxSpansOfModerators = 400_000

/** Spans of a transaction that is written again and again with more. Above: it stays as it is, and another one begins. */
export const maxGrowingSpans = 1_024

/** Transactions that one fold saves, and spans of a transaction that it makes. */
const maxFolded = 1_024

/** Transactions that are forgotten each time the topic is trimmed. */
const maxDropped = 64

const none: Span[] = []

/** One delete transaction. `uid` is empty if it is for everybody. */
export interface Deletion {
  readonly id: number
  readonly uid: UserId | ''
  readonly spans: readonly Span[]
}

/** An answer to what was deleted since a number. */
export interface Deleted {
  /** No transaction up to this number is left out, so a client may go on behind it. */
  readonly clear: number
  readonly spans: Span[]
  /** Transactions behind `clear` may be left out. */
  readonly isCut: boolean
}

/** What was deleted in a topic, by transaction. Says what a reader must not see. */
export class DeletionLog {
  /** Ascending by id. */
  #entries: Deletion[] = []
  /**
   * The union of the spans, by user; '' for everybody. Users who deleted nothing are not in it, and most topics need none.
   * It grows with each page of rows and each transaction: to sort all spans at once would hold up the node.
   */
  #hidden: Map<UserId | '', Span[]> | null = null
  /** For each span that is hidden from everybody: how many messages are in it and in those before it. Null until it is needed. */
  #through: number[] | null = null
  #fresh: Deletion[] = []
  #gone: number[] = []
  #spans = 0

  static open(rows: readonly Row[], last = Infinity): DeletionLog {
    const log = new DeletionLog()
    log.read(rows, last)
    log.#entries.sort((a, b) => a.id - b.id)
    return log
  }

  /**
   * Takes stored rows that follow those before, ascending. Nothing has been asked yet. `last`: the topic's last transaction. A row
   * above it is the gap of a restore that was broken off and repeated with a smaller leap, and is removed.
   */
  read(rows: readonly Row[], last: number): void {
    const page = new Map<UserId | '', (readonly Span[])[]>()
    for (const { key, value } of rows) {
      const id = numberFromKey(key)
      if (id > last) {
        this.#gone.push(id)
        continue
      }
      const { uid, spans } = fromJsonRow(value) as Omit<Deletion, 'id'>
      this.#entries.push({ id, uid, spans })
      this.#spans += spans.length
      if (page.get(uid)?.push(spans) === undefined) page.set(uid, [spans])
    }
    for (const [uid, lists] of page) this.#hide(uid, joinSpans(lists.flat()))
  }

  get size(): number {
    return this.#entries.length
  }

  /** The spans of all transactions, counted. */
  get spans(): number {
    return this.#spans
  }

  /** Approximate bytes in memory. */
  get weight(): number {
    return this.#entries.length * 120 + this.#spans * 60
  }

  add(deletion: Deletion): void {
    const last = this.#entries[this.#entries.length - 1]
    assert(last === undefined || deletion.id > last.id, 'CHAT-8', {
      last: last?.id,
      id: deletion.id,
    })
    this.#entries.push(deletion)
    this.#spans += deletion.spans.length
    this.#fresh.push(deletion)
    this.#hide(deletion.uid, deletion.spans)
  }

  #hide(uid: UserId | '', spans: readonly Span[]): void {
    this.#hidden ??= new Map()
    const known = this.#hidden.get(uid) ?? []
    addSpans(known, spans)
    this.#hidden.set(uid, known)
    if (uid === '') this.#through = null
  }

  /** Adds a transaction that also says what the earlier one `id` did, and takes its place. */
  grow(id: number, deletion: Deletion): void {
    const at = this.#entries.findLastIndex((entry) => entry.id === id)
    const earlier = this.#entries[at]
    if (earlier === undefined || earlier.spans.length >= maxGrowingSpans) return this.add(deletion)
    this.#entries.splice(at, 1)
    this.#drop(earlier)
    this.add({ ...deletion, spans: joinSpans([...earlier.spans, ...deletion.spans]) })
  }

  /**
   * Makes room: the oldest transactions become part of later ones of the same user, or for everybody. So whoever asks for what
   * came since a number misses nothing, and at most hears again what they knew. The transaction `apart` stays as it is.
   */
  fold(apart: number): void {
    const runs: Deletion[][] = []
    const open = new Map<UserId | '', { readonly run: Deletion[]; spans: number }>()
    let saved = 0
    for (const entry of this.#entries) {
      if (saved === maxFolded) break
      if (entry.id === apart) continue
      const { uid, spans } = entry
      const last = open.get(uid)
      if (last === undefined || last.spans + spans.length > maxFolded) {
        open.set(uid, { run: [entry], spans: spans.length })
        continue
      }
      if (last.run.push(entry) === 2) runs.push(last.run)
      last.spans += spans.length
      saved++
    }
    const joined = new Map(runs.map((run) => [run.at(-1)!, this.#join(run)]))
    const folded = new Set(runs.flatMap((run) => run.slice(0, -1)))
    this.#entries = this.#entries.filter((it) => !folded.has(it)).map((it) => joined.get(it) ?? it)
  }

  /** One transaction that says what all of `run` did, with the number of the last. */
  #join(run: readonly Deletion[]): Deletion {
    const joined = { ...run.at(-1)!, spans: joinSpans(run.flatMap(({ spans }) => spans)) }
    for (const entry of run) this.#drop(entry)
    this.#gone.pop() // the row of the last is written again
    this.#fresh.push(joined)
    this.#spans += joined.spans.length
    return joined
  }

  /** Forgets what a user has deleted for themselves. */
  forget(uid: UserId): void {
    const kept = this.#entries.filter((entry) => entry.uid !== uid)
    if (kept.length === this.#entries.length) return
    for (const entry of this.#entries) if (entry.uid === uid) this.#drop(entry)
    this.#entries = kept
    this.#hidden?.delete(uid)
  }

  /**
   * Forgets transactions that only concern messages below `seq`: the oldest first, a bounded
   * number. From then on it need not know that anything below `seq` is hidden.
   */
  dropBelow(seq: number): void {
    let count = 0
    for (const { spans } of this.#entries) {
      const last = spans[spans.length - 1]
      if (count === maxDropped || (last !== undefined && last[1] > seq)) break
      count++
    }
    if (count === 0) return
    for (const entry of this.#entries.splice(0, count)) this.#drop(entry)
    for (const [uid, spans] of this.#hidden ?? []) {
      spans.splice(0, firstEndingAbove(spans, seq))
      if (spans.length === 0) this.#hidden?.delete(uid)
    }
    this.#through = null
  }

  clear(): void {
    for (const entry of this.#entries) this.#drop(entry)
    this.#entries = []
    this.#hidden = null
    this.#through = null
  }

  /** Replaces everything by one deletion for everybody. */
  replaceBy(deletion: Deletion): void {
    this.clear()
    this.add(deletion)
  }

  /** The highest `limit` numbers of `spans` that `uid` may see. */
  newestShown(uid: UserId, spans: readonly Span[], limit: number): Span[] {
    return highestOutside(spans, this.listsOf(uid), limit)
  }

  /** What is hidden from everybody, and what from `uid` alone. These are no copies: they change with the next deletion. */
  listsOf(uid: UserId | ''): (readonly Span[])[] {
    return uid === '' ? [this.#union('')] : [this.#union(''), this.#union(uid)]
  }

  /** Those of `spans` that `uid` may see. It does not look at what was deleted between them. */
  shownOf(uid: UserId | '', spans: readonly Span[]): Span[] {
    const shown = withoutSpans(spans, this.#union(''))
    return uid === '' ? shown : withoutSpans(shown, this.#union(uid))
  }

  isHidden(uid: UserId, seq: number): boolean {
    return isIn(this.#union(''), seq) || isIn(this.#union(uid), seq)
  }

  /** What `uid` must not see in [low, high). It copies all of that, so rules ask it only about a few messages. */
  hiddenFrom(uid: UserId | '', low: number, high: number): Span[] {
    const all = spansWithin(this.#union(''), low, high)
    if (uid === '') return all
    const own = spansWithin(this.#union(uid), low, high)
    return own.length === 0 ? all : joinSpans([...all, ...own])
  }

  /** How many messages `uid` must not see in [low, high). Quick, because it is asked for each member. */
  countHidden(uid: UserId | '', low: number, high: number): number {
    if (low >= high) return 0
    const all = this.#union('')
    let at = 0
    /** How many messages below `seq` are hidden from everybody. `seq` must not fall. */
    const below = (seq: number): number => {
      at = nextEndingAbove(all, seq, at)
      return this.#countBefore(at) + Math.max(0, seq - (all[at]?.[0] ?? seq))
    }
    let count = -below(low)
    // A member may have a hundred thousand spans among what is unread, so this makes no objects.
    const own = uid === '' ? none : this.#union(uid)
    for (let i = firstEndingAbove(own, low); i < own.length && own[i]![0] < high; i++) {
      const from = Math.max(own[i]![0], low)
      const to = Math.min(own[i]![1], high)
      count += to - from + below(from) - below(to)
    }
    return count + below(high)
  }

  /** How many messages are in the first `spans` spans that are hidden from everybody. */
  #countBefore(spans: number): number {
    if (spans === 0) return 0
    if (this.#through === null) {
      let count = 0
      this.#through = this.#union('').map((span) => (count += span[1] - span[0]))
    }
    return this.#through[spans - 1]!
  }

  /**
   * The union of the transactions in [since, before) that concern `uid`. Stock clients ask once, so it says all if it can: if
   * the spans are too many, each stands for the whole stretch of hidden messages around it. Messages below `kept` are one stretch.
   */
  since(uid: UserId, since: number, before: number, kept = 1): Deleted {
    const exact = this.#list(uid, since, before, (span) => span)
    if (!exact.isCut) return exact
    const trimmed: Span = [1, kept]
    const [all, own] = [this.#union(''), this.#union(uid)]
    return this.#list(uid, since, before, (span, whose) => {
      const stretches = whose === '' ? all : own
      return span[1] <= kept ? trimmed : (stretches[firstEndingAbove(stretches, span[0])] ?? span)
    })
  }

  /** The oldest and the newest of these transactions. Spans for which `listed` gives the same object count once. */
  #list(
    uid: UserId,
    since: number,
    before: number,
    listed: (span: Span, whose: UserId | '') => Span,
  ): Deleted {
    const entries = this.#entries
    let [low, high] = [firstFrom(entries, since), firstFrom(entries, before)]
    const isOpenEnded = high === entries.length
    const spans = new Set<Span>()
    let looked = 0
    const size = (): number => Math.max(spans.size, looked / lookedPerListed)
    /** Returns its number; 0: it does not concern the user. */
    const take = (entry: Deletion): number => {
      if (entry.uid !== '' && entry.uid !== uid) return 0
      for (const span of entry.spans) spans.add(listed(span, entry.uid))
      looked += entry.spans.length
      return entry.id
    }
    let clear = 0
    while (low < high && size() < maxListed) clear = Math.max(clear, take(entries[low++]!))
    let last = clear
    const most = size() + maxNewest
    while (low < high && size() < most) last = Math.max(last, take(entries[--high]!))
    if (low >= high) return { clear: last, spans: joinSpans([...spans]), isCut: false }
    // Deletions of neighbours join, so all that was ever deleted may be shorter than what was asked for.
    const [all, own] = [this.#union(''), this.#union(uid)]
    return isOpenEnded && all.length + own.length <= maxListed
      ? { clear: last, spans: joinSpans(all.concat(own)), isCut: false }
      : { clear, spans: joinSpans([...spans]), isCut: true }
  }

  takeWrites(to: Write[]): void {
    if (this.#gone.length === 0 && this.#fresh.length === 0) return
    const table = tables.deletion
    for (const id of this.#gone) to.push({ table, key: numberKey(id), value: null })
    for (const { id, uid, spans } of this.#fresh) {
      to.push({ table, key: numberKey(id), value: jsonRow({ uid, spans }) })
    }
    this.#gone = []
    this.#fresh = []
  }

  #drop(entry: Deletion): void {
    this.#spans -= entry.spans.length
    const fresh = this.#fresh.indexOf(entry)
    if (fresh >= 0) this.#fresh.splice(fresh, 1)
    this.#gone.push(entry.id) // a fresh one has a row, too, if others were folded into it
  }

  #union(uid: UserId | ''): Span[] {
    return this.#hidden?.get(uid) ?? none
  }
}

/** The index of the first transaction whose number is at least `id`, by a binary search, because there may be many. */
function firstFrom(deletions: readonly Deletion[], id: number): number {
  let [from, to] = [0, deletions.length]
  while (from < to) {
    const middle = (from + to) >> 1
    if (deletions[middle]!.id < id) from = middle + 1
    else to = middle
  }
  return from
}
