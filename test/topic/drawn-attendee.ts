import type { Command } from '../../src/chat/command.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { maxHoldMs } from '../../src/edge/held-news.ts'
import { App } from './drawn-links.ts'

/** A whole list of members, and the moments in the story between which it was made. */
export interface Roll {
  readonly uids: readonly string[]
  readonly from: number
  readonly to: number
}

/** Has one group open. It fetches the members, which come in pages, and then follows who is online. */
export class Attendee extends App {
  readonly topic: TopicName
  readonly asChan: boolean
  /** Null: its list has failed, came late or is of an earlier stay, so that it may have undone news (protocol.md 6.2). */
  online: Set<string> | null = null
  /** All users whom any frame has named. */
  readonly named = new Set<string>()
  readonly rolls: Roll[] = []
  /** The code of the latest answer to a publish. */
  told = 0
  /** The members by its last whole list and the changes that it has fetched since, and when it has asked for that list. */
  known: { readonly uids: Set<string>; readonly at: number } | null = null
  #enteredAt = 0
  readonly #moment: () => number
  readonly #lists = new Map<Command | undefined, { at: number; from: number; rows: any[] }>()

  constructor(
    { topic, asChan, moment }: { topic: TopicName; asChan: boolean; moment: () => number },
    ...login: ConstructorParameters<typeof App>
  ) {
    super(...login)
    this.topic = topic
    this.asChan = asChan
    this.#moment = moment
    if (this.isRefused) this.gone()
  }

  get isThere(): boolean {
    return this.isIn(this.topic)
  }

  do(command: Command): boolean {
    return this.request(this.topic, command, this.asChan)
  }

  /** `more`: fields of the `{sub}`. */
  open(more = {}): void {
    const query = { what: ['sub'] } as const
    const command: Command = this.isThere
      ? { kind: 'get', query }
      : { kind: 'sub', get: query, ...more }
    this.#lists.set(command, { at: this.now, from: this.#moment(), rows: [] })
    if (!this.do(command)) return
    this.online = null
    if (command.kind === 'sub') this.#enteredAt = this.now
  }

  /** `skewMs`: the clocks of owners may be so much behind. */
  askForChanges(skewMs: number): void {
    if (this.known === null) return
    const command = {
      kind: 'get',
      query: { what: ['sub'], sub: { ims: this.known.at - skewMs } },
    } as const
    this.do(command)
  }

  protected override take(frame: any, asked: Command | undefined): void {
    const { meta, pres, ctrl } = frame
    for (const [uid] of JSON.stringify(frame).matchAll(/usr[\w-]{11}/g)) this.named.add(uid)
    if (asked === undefined && ctrl?.id !== undefined) this.told = ctrl.code
    if (pres?.what === 'on') this.online?.add(pres.src)
    if (pres?.what === 'off') this.online?.delete(pres.src)
    if (meta?.sub === undefined) return
    if (!this.#lists.has(asked)) return this.#change(meta.sub)
    const { at, from, rows } = this.#lists.get(asked)!
    rows.push(...meta.sub)
    if (meta.more === true) return
    const uids = rows.map(({ user }) => user)
    // Who is not attached gets only their own row, and their node may hear of the eviction later.
    const isWhole = this.isThere && uids.length > 1
    if (isWhole) this.rolls.push({ uids, from, to: this.#moment() })
    this.known = isWhole ? { uids: new Set(uids), at } : null
    const online = new Set<string>(rows.filter((row) => row.online).map(({ user }) => user))
    this.online = this.now - at < maxHoldMs && at >= this.#enteredAt ? online : null
  }

  #change(rows: readonly any[]): void {
    for (const { user, deleted } of rows)
      this.known?.uids[deleted === undefined ? 'add' : 'delete'](user)
  }
}
