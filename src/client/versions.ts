import { replacedSeq } from '../chat/replaced-seq.ts'
import type { DeletedSeqs } from './deletions.ts'
import type { Data } from './protocol.ts'

/** A message as people see it. If it was edited, `content` and `head` are those of its last edit, without `head.replace`. */
export interface ShownMessage extends Data {
  /** Number and time of that edit. Missing: there is none. */
  readonly edited?: { readonly seq: number; readonly ts: string }
}

/** Edits that are kept of one message, for the case that later ones are deleted. Above: the oldest go. */
export const maxKeptEdits = 16
/** Edits that may come before their messages, while those are fetched. Above: no older messages are wanted. */
export const maxEarlyEdits = 10_000

interface Entry {
  readonly original: Data
  /** Those of its author, in order of seq. */
  edits: readonly Data[]
  shown: ShownMessage
}

/** The last messages of a topic, each with its edits (protocol.md 9.3). */
export class Versions {
  readonly #keep: number
  readonly #isInPlace: boolean
  #entries: Entry[] = []
  /** Edits of messages before `first`, by the seq that they name. */
  readonly #early = new Map<number, Data[]>()
  /** All that have ever been among those. */
  #earlyCount = 0
  #first: number | undefined
  #wantsOlder: boolean

  /** `isInPlace`: otherwise an edit is a message like any other. */
  constructor(options: { keep: number; isInPlace: boolean; wantsOlder: boolean }) {
    this.#keep = options.keep
    this.#isInPlace = options.isInPlace
    this.#wantsOlder = options.wantsOlder
  }

  /** A new array. A message that has not changed is the same object as before. */
  get shown(): ShownMessage[] {
    return this.#entries.map(({ shown }) => shown)
  }

  /** The lowest seq that has come, also if that is not shown. */
  get first(): number | undefined {
    return this.#first
  }

  /** History may have messages before `first`, and there is room for them. */
  get wantsOlder(): boolean {
    return this.#wantsOlder
  }

  /** True if no deletion could change what is shown, now or later. */
  get isEmpty(): boolean {
    return this.#entries.length === 0 && this.#early.size === 0
  }

  /** Takes the next message of the topic. */
  add(data: Data): void {
    this.#first ??= data.seq
    if (this.#isEdit(data)) this.#place(data)
    else this.#entries.push(entryOf(data))
    this.#keepBounds()
  }

  /** Takes a page of history, in order of seq. It may overlap with what has come. */
  addOlder(page: readonly Data[]): void {
    const older = page.filter(({ seq }) => seq < (this.#first ?? Infinity))
    this.#first = older[0]?.seq ?? this.#first
    const entries = older.filter((data) => !this.#isEdit(data)).map(entryOf)
    this.#entries.unshift(...entries)
    for (const data of older) if (this.#isEdit(data)) this.#place(data)
    for (const entry of entries) addEdits(entry, this.#early.get(entry.original.seq) ?? [])
    for (const seq of this.#early.keys()) if (!this.#mayCome(seq)) this.#early.delete(seq)
    this.#keepBounds()
  }

  /** No older messages will come, so no edit waits for one. */
  endOlder(): void {
    this.#wantsOlder = false
    this.#early.clear()
  }

  /** A message takes its edits along. Returns true if something else is shown now. */
  remove(isDeleted: DeletedSeqs): boolean {
    const stays = ({ seq }: Data): boolean => !isDeleted(seq)
    for (const [seq, edits] of this.#early) this.#early.set(seq, edits.filter(stays))
    const count = this.#entries.length
    this.#entries = this.#entries.filter(({ original }) => stays(original))
    let hasChanged = this.#entries.length < count
    for (const entry of this.#entries) {
      const { shown } = entry
      setEdits(entry, entry.edits.filter(stays))
      hasChanged ||= entry.shown !== shown
    }
    return hasChanged
  }

  #isEdit({ head }: Data): boolean {
    return this.#isInPlace && Boolean(head?.['replace'])
  }

  /** As in the stock apps, an edit that fits no message is not shown at all. */
  #place(edit: Data): void {
    const seq = replacedSeq(edit.head?.['replace'])
    if (!seq || seq >= edit.seq) return
    const entry = this.#entries.findLast(({ original }) => original.seq === seq)
    if (entry !== undefined) return addEdits(entry, [edit])
    if (!this.#mayCome(seq)) return
    const waiting = this.#early.get(seq)
    if (waiting === undefined) this.#early.set(seq, [edit])
    else waiting.push(edit)
    this.#earlyCount++
  }

  #mayCome(seq: number): boolean {
    return this.#wantsOlder && seq < (this.#first ?? Infinity)
  }

  #keepBounds(): void {
    if (this.#entries.length >= this.#keep || this.#earlyCount > maxEarlyEdits) this.endOlder()
    this.#entries = this.#entries.slice(-this.#keep)
  }
}

function entryOf(original: Data): Entry {
  return { original, edits: [], shown: original }
}

/** Whoever may write can send an edit of any message. Readers of a channel are told no authors: there the server has checked. */
function addEdits(entry: Entry, edits: readonly Data[]): void {
  const own = edits.filter(({ from }) => from === entry.original.from)
  setEdits(entry, [...entry.edits, ...own].sort((a, b) => a.seq - b.seq).slice(-maxKeptEdits))
}

function setEdits(entry: Entry, edits: readonly Data[]): void {
  const last = edits.at(-1)
  if (last !== entry.edits.at(-1))
    entry.shown = last === undefined ? entry.original : withEdit(entry.original, last)
  entry.edits = edits
}

/** Without `replace`: a program that looks for edits by itself would take the message for one. */
function withEdit({ head: _head, ...original }: Data, edit: Data): ShownMessage {
  const { replace: _replace, ...head } = edit.head ?? {}
  const { seq, ts, content } = edit
  const shown = { ...original, content, edited: { seq, ts } }
  return Object.keys(head).length === 0 ? shown : { ...shown, head }
}
