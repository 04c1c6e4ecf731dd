import { MessageList } from '../../src/client/client.ts'
import type { Data, FlotillaClient } from '../../src/client/client.ts'
import type { ClientDeps } from '../../src/client/client-deps.ts'
import { maxKeptEdits } from '../../src/client/versions.ts'

export interface PaneOptions {
  readonly keep: number
  readonly edits: 'in-place' | 'separate'
  readonly since?: number
}

/** A topic as its user finds it when all is quiet. */
export interface Found {
  /** Whom each message that was ever stored edits, by seq. 0: none. */
  readonly edited: ReadonlyMap<number, number>
  /** What a new session got some seconds ago, and what one gets now. Messages may have expired in between. */
  readonly before: readonly Data[]
  readonly now: readonly Data[]
}

/** A part of a screen that shows a `MessageList`, or has shown it. It knows what docs/integrating.md promises of that. */
export class Pane {
  readonly list: MessageList
  readonly options: PaneOptions
  /** How often its user had been put out when it was last shown. -1: he was out. */
  outs = -1
  /** Messages that were known to be gone when the list was made. They have never taken a place in it. */
  readonly #gone: ReadonlySet<number>
  #hide: (() => void) | null = null

  constructor(
    client: FlotillaClient,
    topic: string,
    options: PaneOptions & { readonly deps: ClientDeps },
    gone: ReadonlySet<number>,
  ) {
    this.list = new MessageList(client, topic, options)
    this.options = options
    this.#gone = gone
  }

  get isShown(): boolean {
    return this.#hide !== null
  }

  show(outs: number): void {
    this.hide()
    this.outs = outs
    this.#hide = this.list.subscribe(() => {})
  }

  hide(): void {
    this.#hide?.()
    this.#hide = null
  }

  /** For a list that is shown, has not ended, and whose user may read. */
  wrongs({ edited, before, now }: Found): string[] {
    const { keep, since = 1 } = this.options
    const { messages, lastSeq = 0 } = this.list.current()
    const seqs = messages.map(({ seq }) => seq)
    const [mayShow, mustShow] = [this.#versions(before), this.#versions(now)]
    const found: string[] = []
    if (seqs.length > keep || seqs.some((seq, at) => seq <= seqs[at - 1]!))
      found.push(`shows ${seqs.join()}`)
    const kept = seqs.filter((seq) => !mayShow.has(seq))
    if (kept.length > 0) found.push(`still shows ${kept.join()}`)
    // A message that was left out does not come back when later ones are deleted.
    const rivals = [...edited].filter(([seq, of]) => !this.#gone.has(seq) && !this.#isEdit(of))
    const first = Math.min(rivals.at(-keep)?.[0] ?? 1, ...seqs)
    const lacked = [...mustShow.keys()].filter((seq) => seq >= first && !seqs.includes(seq))
    if (lacked.length > 0) found.push(`lacks ${lacked.join()}`)
    for (const { seq, content, edited: edit } of messages) {
      const last = mustShow.get(seq)
      const isWithinBound = [...edited.values()].filter((of) => of === seq).length <= maxKeptEdits
      const isSo = last?.seq === (edit?.seq ?? seq) && last.content === content
      if (last !== undefined && isWithinBound && !isSo)
        found.push(`shows ${seq} as ${edit?.seq ?? seq}, not ${last.seq}`)
    }
    const newest = now.at(-1)?.seq ?? 0
    if (newest >= since && lastSeq < newest) found.push(`would mark ${lastSeq}, not ${newest}`)
    return found
  }

  #isEdit(of: number): boolean {
    return of > 0 && this.options.edits === 'in-place'
  }

  /** The last version of each message, by the seq of its first. */
  #versions(history: readonly Data[]): Map<number, Data> {
    const versions = new Map<number, Data>()
    for (const data of history.filter(({ seq }) => seq >= (this.options.since ?? 1))) {
      const { replace = ':0' } = (data.head ?? {}) as { replace?: string }
      const of = Number(replace.slice(1))
      if (!this.#isEdit(of)) versions.set(data.seq, data)
      else if (versions.has(of) && versions.get(of)!.from === data.from) versions.set(of, data)
    }
    return versions
  }
}
