import { Cursor, type SeqSpan } from './cursor.ts'
import type { DeletedSeqs } from './deletions.ts'
import { guarded } from './guarded.ts'
import type { CallOutcome } from './outcome.ts'
import type { Data, Info, Meta, Pres } from './protocol.ts'

/** What the reader of a topic hears. Every handler is optional. One that throws makes an uncaught error, and holds up nothing. */
export interface TopicHandlers {
  /** Every message once and in order of seq, across reconnects and failovers. */
  data?(data: Data): void
  pres?(pres: Pres): void
  info?(info: Info): void
  meta?(meta: Meta): void
  /** Attached, for the first time or again. */
  attached?(outcome: CallOutcome): void
  /** The user has other rights in the topic. `pres` does not tell of a change that this client has made. */
  rights?(): void
  /**
   * The subscription is over and will not come back: the user left, blocked the topic or was
   * removed, the topic was deleted, or the server refused. 303: a reader of a channel is a member now, and `params.topic` names the group.
   */
  ended?(why: CallOutcome): void
}

export interface SubscribeOptions extends TopicHandlers {
  /** The first wanted seq. Default: everything from the moment of attaching. */
  readonly since?: number | undefined
  /** The `set` of the first `{sub}`. For a new group: its public description. */
  readonly set?: object
}

/**
 * One topic that this client reads. It outlives connections: after a reconnect it attaches again
 * and goes on where its cursor stands.
 */
export class Subscription {
  /** The server's name for the topic. A new group has it after the first attach. */
  topic: string
  /** The name of an open group, such as `live://1000`. Whoever attaches by `topic` instead becomes a member. */
  readonly visited: string | null
  isAttached = false
  /** The node does not count the session as attached. It may, although `isAttached` is false: an attach also serves to make sure. */
  isOut = false
  /** A request to attach is under way. */
  isAttaching = false
  /** True once it was attached. Only then does a reconnect attach it again. */
  wasAttached = false
  /** The server goes on from a cursor, and stands still while the user may not read. */
  isResumed = false
  /** Deliveries go on after a handler has thrown, so a fetch may be due. */
  wentOn?: () => void
  readonly handlers: SubscribeOptions
  readonly #cursor: Cursor<Data>
  /** The span that is being fetched. Live messages inside it count as part of the answer. */
  #fetching: SeqSpan | null = null

  constructor(topic: string, options: SubscribeOptions) {
    this.topic = topic
    this.visited = topic.includes('://') ? topic : null
    this.handlers = options
    this.#cursor = new Cursor<Data>(options.since ?? null, (data) => this.#deliver(data))
  }

  /** The last seq that was delivered, or skipped as deleted; 0 if there is none. */
  get lastSeq(): number {
    return this.#cursor.last
  }

  /** Where a server with cursors should go on; null while nothing is known. */
  get place(): number | null {
    return this.#cursor.place
  }

  /** The server now sends everything above `asked`, the place that it was told. The topic's latest message was `seq`. */
  resumed(seq: number, asked: number): void {
    this.#cursor.resumed(seq, asked)
  }

  /** The messages low to hi - 1 will not come. */
  deleted(low: number, hi: number): void {
    this.#cursor.deleted(low, hi)
  }

  /** Messages that still wait for their turn are not delivered if they were deleted. */
  forget(isDeleted: DeletedSeqs): void {
    this.#cursor.forget(isDeleted)
  }

  /** Takes the topic's seq, as `{meta desc}` gave it after an attach. */
  learnSeq(seq: number): void {
    this.#cursor.attached(seq)
  }

  arrived(data: Data): void {
    this.#cursor.arrived(data.seq, data)
  }

  /** The connection is gone, or the server detached this session. */
  putOut(): void {
    this.detached()
    this.isOut = this.wasAttached
  }

  /** Nothing is fetched until it is attached again. */
  detached(): void {
    this.isAttached = false
    this.isAttaching = false
    this.#fetching = null
  }

  /** It is over. `lastSeq` stays, so that another one can go on behind it. */
  dropped(): void {
    this.detached()
    this.#cursor.stop()
  }

  /** The next span to fetch; null if nothing is missing or a fetch is under way. */
  nextFetch(): SeqSpan | null {
    if (!this.isAttached || this.#fetching !== null) return null
    this.#fetching = this.#cursor.missing()
    return this.#fetching
  }

  /**
   * The fetch ended. `isWhole`: history gave all that it has of the span. The end of an older fetch
   * is ignored: then this returns false.
   */
  fetched(span: SeqSpan, isWhole: boolean): boolean {
    if (this.#fetching !== span) return false
    this.#fetching = null
    if (isWhole) this.#cursor.fetched(span)
    return true
  }

  /** The error of a handler comes before the next message. A program that it ends has then noted no later seq, and begins again with this one. */
  #deliver(data: Data): void {
    if (guarded(() => this.handlers.data?.(data))) return
    this.#cursor.pause()
    queueMicrotask(() => {
      this.#cursor.goOn()
      this.wentOn?.()
    })
  }
}
