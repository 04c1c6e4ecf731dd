import type { Command, SeqRange } from '../../src/chat/command.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { App } from './drawn-links.ts'

/** Knows no `aux.keep`, as stock apps: it asks for the messages, deletions and reactions behind the last that it knows. */
export class Keeper extends App {
  readonly shown = new Set<number>()
  /** As `{get react}` has told them, and as they came with messages. */
  readonly listed = new Map<number, string>()
  readonly brought = new Map<number, string>()
  aux: any
  isInDoubt = false
  /** It comes as a reader of the channel, until it is told that it is a member. */
  asChan = false
  /** The names of the topic under which it has learnt, as such, who has written. */
  readonly #authorsIn = new Set<string>()
  answered = (_asked: Command, _code: number): void => {}
  /** With the message that each replaces. */
  readonly #edits = new Map<number, number>()
  #last = 0
  /** While the page of an `enter` is under way: the last message before it. Later ones may have come, and leave a hole. */
  #beforePage: number | undefined
  #clear = 0
  #mrrid = 0

  /** It is the next session of the same app. */
  follow(before: Keeper): this {
    for (const seq of before.shown) this.shown.add(seq)
    this.isInDoubt = before.isInDoubt
    this.#last = before.#beforePage ?? before.#last
    this.#clear = before.#clear
    return this
  }

  enter(topic: TopicName): void {
    const data = { since: this.#last + 1, limit: 1_000 }
    const since = { data, del: { since: this.#clear + 1 }, withReactions: true }
    this.request(topic, { kind: 'sub', get: { what: ['data', 'del'], ...since } })
  }

  askAgain(topic: TopicName): void {
    const since = { del: { since: this.#clear + 1 }, react: { since: this.#mrrid + 1 } }
    this.request(topic, { kind: 'get', query: { what: ['del', 'aux', 'react'], ...since } })
  }

  override request(topic: TopicName, command: Command): boolean {
    return super.request(topic, command, this.asChan)
  }

  sendKept(): void {
    for (const [, frame] of this.kept.splice(0)) this.take(frame, undefined)
  }

  /** It has learnt as a reader who has written. After a gap, the messages of a new member may come before that news. */
  get knowsAuthor(): boolean {
    return this.#authorsIn.has('chn') || (this.asChan && this.#authorsIn.size > 0)
  }

  override ease(): void {
    this.sendKept()
    super.ease()
  }

  protected override take({ data, pres, meta, ctrl }: any, asked: Command | undefined): void {
    if (data !== undefined) {
      this.shown.add(data.seq)
      if (this.asChan && data.from !== undefined) this.#authorsIn.add(data.topic.slice(0, 3))
      if (data.head !== undefined) this.#edits.set(data.seq, Number(data.head.replace.slice(1)))
      this.brought.set(data.seq, reactionsText(data.react))
      this.#last = Math.max(this.#last, data.seq)
    }
    if (pres?.what === 'acs' && pres.topic.startsWith('grp') && pres.dacs?.given?.includes('W'))
      this.asChan = false
    const deleted = pres?.what === 'del' ? pres : meta?.del
    if (deleted !== undefined) this.#delete(deleted.delseq, deleted.clear)
    for (const { seq, mrrid = 0, reacts } of meta?.react ?? []) {
      this.listed.set(seq, reactionsText(reacts))
      this.#mrrid = Math.max(this.#mrrid, mrrid, ...reacts.map((it: any) => it.mrrid))
    }
    this.aux = meta?.aux ?? this.aux
    if (asked === undefined || ctrl === undefined) return
    if (asked.kind === 'del' && asked.delseq !== undefined && ctrl.code === 200)
      this.#delete(this.#withEdits(asked.delseq[0]!.low), ctrl.params.del)
    if (asked.kind === 'sub' && ctrl.code === 200)
      this.#beforePage = (asked.get?.data?.since ?? 1) - 1
    if (asked.kind === 'sub' && ctrl.params?.what === 'data') this.#beforePage = undefined
    if (asked.kind === 'sub' && ctrl.code >= 500) this.isInDoubt = true
    if (asked.kind === 'sub' && ctrl.code === 303) this.asChan = false
    this.answered(asked, ctrl.code)
  }

  #withEdits(low: number): SeqRange[] {
    const edits = [...this.#edits].filter(([, edited]) => edited === low)
    return [{ low }, ...edits.flatMap(([seq]) => this.#withEdits(seq))]
  }

  #delete(ranges: readonly SeqRange[], clear: number): void {
    for (const { low, hi = low + 1 } of ranges)
      for (let seq = low; seq < hi; seq++) this.shown.delete(seq)
    this.#clear = Math.max(this.#clear, clear)
  }
}

function reactionsText(reacts: readonly { val: string; users?: string[] }[] = []): string {
  const each = reacts.flatMap(({ val, users = [] }) => users.map((uid) => uid + val))
  return each.sort().join()
}
