import { realClientDeps, type ClientDeps } from './client-deps.ts'
import type { FlotillaClient } from './client.ts'
import { deletedBy, type DeletedSeqs } from './deletions.ts'
import { guarded } from './guarded.ts'
import { isFinal, type CallOutcome } from './outcome.ts'
import type { Data } from './protocol.ts'
import { longTimeoutMs } from './requests.ts'
import type { Subscription } from './subscription.ts'
import { Versions, type ShownMessage } from './versions.ts'

/** What a component shows of a topic. Each change makes a new one. */
export interface ShownMessages {
  /** In order of seq, without those that were deleted. An edit stands in the place of its message. */
  readonly messages: readonly ShownMessage[]
  /** The seq of the newest message or edit that has come: the one to mark as read. Missing: none has. */
  readonly lastSeq?: number
  /** Why no more will come: the user may not read the topic, or was removed from it. */
  readonly ended: CallOutcome | null
}

/** How many messages are kept, unless the caller says otherwise. */
const usuallyKept = 500
/** Pause before the client attaches or asks again after a failure that may pass, ms. */
const retryMs = 500
/** Pages in a row whose messages may all be deleted on their way. Above: the list asks for no older ones. */
const maxEmptyPages = 4

/**
 * The messages of a topic for user interfaces: `useSyncExternalStore(list.subscribe, list.current, list.current)` in React.
 * It reads the topic while somebody is subscribed, and goes on where it was when somebody comes back.
 */
export class MessageList {
  readonly #client: FlotillaClient
  readonly #topic: string
  readonly #versions: Versions
  readonly #deps: ClientDeps
  readonly #listeners = new Set<() => void>()
  #since: number | undefined
  #shown: ShownMessages = { messages: [], ended: null }
  /** Counts attaches, so that what an earlier one says is not heard. */
  #turn = 0
  /** Counts the times that it began to ask for deletions. Only the last one goes on. */
  #deletedTurn = 0
  #subscription: Subscription | null = null
  /** Of the last page of history. Unlike the end of the subscription, it may pass. */
  #refusal: CallOutcome | null = null

  /**
   * `since`: the first wanted seq; default: that of the last `keep`. `keep`: above that, the oldest are left out.
   * `edits`: with 'separate' each edit is a message of its own, whoever has sent it.
   */
  constructor(
    client: FlotillaClient,
    topic: string,
    options: {
      readonly since?: number
      readonly keep?: number
      readonly edits?: 'in-place' | 'separate'
      readonly deps?: ClientDeps
    } = {},
  ) {
    this.#client = client
    this.#topic = topic
    this.#since = options.since
    this.#versions = new Versions({
      keep: options.keep ?? usuallyKept,
      isInPlace: options.edits !== 'separate',
      wantsOlder: options.since === undefined,
    })
    this.#deps = options.deps ?? realClientDeps
  }

  readonly current = (): ShownMessages => this.#shown

  /** Calls `changed` after each change. Returns how to end that. */
  readonly subscribe = (changed: () => void): (() => void) => {
    // The same function may come twice.
    const listener = (): void => void guarded(changed)
    this.#listeners.add(listener)
    if (this.#listeners.size === 1) void this.#read(++this.#turn)
    return () => {
      if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return
      this.#turn++
      if (this.#subscription) this.#client.stop(this.#subscription)
      this.#subscription = null
    }
  }

  async #read(turn: number): Promise<void> {
    while (turn === this.#turn) {
      const { outcome, subscription } = await this.#client.subscribe(this.#topic, {
        since: this.#since,
        data: (data) => turn === this.#turn && this.#add(turn, data),
        pres: (pres) => this.#remove(deletedBy({ pres })),
        meta: (meta) => this.#remove(deletedBy({ meta })),
        attached: () => this.#catchUp(turn),
        rights: () => this.#catchUp(turn),
        ended: (why) => turn === this.#turn && this.#end(why),
      })
      if (turn !== this.#turn) {
        if (subscription) this.#client.stop(subscription)
        return
      }
      this.#subscription = subscription
      // Not after each reconnect: a user who may not read is attached, too.
      if (subscription?.isAttached && this.#shown.ended) this.#change({ ended: null })
      if (outcome.kind === 'ok') return this.#readOlder(turn, (subscription?.lastSeq ?? 0) + 1)
      if (isFinal(outcome)) return this.#change({ ended: outcome })
      await this.#pause()
    }
  }

  /** A page that is under way will be refused, and that must not take the place of the reason. */
  #end(why: CallOutcome): void {
    this.#turn++
    this.#change({ ended: why })
  }

  /** Who is away or may not read hears of no deletions, and gets no history. */
  #catchUp(turn: number): void {
    void this.#readDeleted(turn)
    if (this.#isRefused) void this.#readOlder(turn, this.#since!)
  }

  get #isRefused(): boolean {
    return this.#refusal !== null && this.#shown.ended === this.#refusal
  }

  /** Some may have been deleted while there was no connection. An answer may list only a part, up to its `clear`. */
  async #readDeleted(turn: number): Promise<void> {
    if (turn !== this.#turn) return
    const own = ++this.#deletedTurn
    let since = 0
    while (turn === this.#turn && own === this.#deletedTurn && !this.#versions.isEmpty) {
      const query = { what: 'del', del: { since } }
      const { outcome, metas } = await this.#client.get(this.#topic, query)
      if (isFinal(outcome)) return // the subscription says whether that is the end
      if (outcome.kind !== 'ok') await this.#pause()
      else {
        const clear = metas[0]?.del?.clear
        if (clear === undefined || clear < since) return
        since = clear + 1
      }
    }
  }

  /** Goes back by pages. Seqs do not say how far: deletions leave gaps, and a restore one of a million. */
  async #readOlder(turn: number, next: number): Promise<void> {
    const live = (this.#since ??= next)
    let emptyPages = 0
    const versions = this.#versions
    while (turn === this.#turn && versions.wantsOlder) {
      const asked = this.#deletedTurn
      const { outcome, messages } = await this.#client.history(
        this.#topic,
        { before: versions.first ?? live, limit: 100 },
        { timeoutMs: longTimeoutMs },
      )
      // If the list has got full meanwhile, it has dropped the edits that waited for this page.
      if (turn !== this.#turn || !versions.wantsOlder) return
      // It may be of before the latest attach or change of rights.
      if (isFinal(outcome) && asked === this.#deletedTurn)
        return this.#change({ ended: (this.#refusal = outcome) })
      if (outcome.kind !== 'ok') {
        await this.#pause()
        continue
      }
      if (this.#isRefused) this.#change({ ended: null })
      if (messages.length > 0) {
        emptyPages = 0
        versions.addOlder(messages)
        const lastSeq = this.#shown.lastSeq ?? messages.at(-1)!.seq
        this.#change({ messages: versions.shown, lastSeq })
        // An empty list has not asked, and the page may be older than the time in which it heard nothing.
        if (asked !== this.#deletedTurn) void this.#readDeleted(turn)
      } else if (++emptyPages > (outcome.code === 208 ? maxEmptyPages : 0)) versions.endOlder()
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#deps.timers.after(retryMs, resolve))
  }

  #add(turn: number, data: Data): void {
    const wasRefused = this.#shown.ended !== null
    this.#since = data.seq + 1
    this.#versions.add(data)
    this.#change({ messages: this.#versions.shown, lastSeq: data.seq, ended: null })
    if (wasRefused) void this.#readOlder(turn, data.seq)
  }

  #remove(isDeleted: DeletedSeqs | undefined): void {
    if (isDeleted !== undefined && this.#versions.remove(isDeleted))
      this.#change({ messages: this.#versions.shown })
  }

  #change(part: Partial<ShownMessages>): void {
    this.#shown = { ...this.#shown, ...part }
    for (const changed of this.#listeners) changed()
  }
}
