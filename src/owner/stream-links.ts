import { isNews } from '../chat/event.ts'
import type { InfoEvent, PresEvent, TopicEvent } from '../chat/event.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Clock, Counter, Metrics } from '../ports.ts'
import { LinkShares, sharedFromBytes, smallWeight, linkWeight } from '../wire/link-fill.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Events, PageMessage, Post } from '../wire/topic-messages.ts'

export type SentEvent = TopicEvent | PageMessage

export interface StreamLinksDeps {
  readonly post: Post
  /** Bytes that were posted to the node and have not left yet. */
  waitingBytes(node: NodeIndex): number
  readonly clock: Clock
  readonly metrics: Metrics
}

/**
 * Sends streams. No commit waits for a node that only reads, and none is needed for a note, so they may come faster than a link
 * takes them. On a crowded link each topic has a share. Above it the node gets only the numbers of messages, and fetches them (P4).
 */
export class StreamLinks {
  readonly #deps: StreamLinksDeps
  readonly #shares = new LinkShares()
  readonly #thinned: Counter

  constructor(deps: StreamLinksDeps) {
    this.#deps = deps
    this.#thinned = deps.metrics.counter(
      'streams_thinned_total',
      'Parts of streams sent without messages and large notes, because too much waited in their link',
    )
  }

  send(to: NodeIndex, message: Events): void {
    const deps = this.#deps
    const waiting = deps.waitingBytes(to)
    const weight = waiting > sharedFromBytes ? linkWeight(message) : 0
    if (weight <= smallWeight || this.#admits(to, message, weight, waiting)) deps.post(to, message)
    else this.#sendThinned(to, message)
  }

  /** A signal takes along the messages that it comes with: it would wait at the proxy until they are fetched. */
  #admits(to: NodeIndex, [, topic, , events]: Events, weight: number, waiting: number): boolean {
    const now = this.#deps.clock.monotonic()
    if (this.#shares.admits(`${to} ${topic}`, weight, waiting, now)) return true
    const signal = events.find(isSignal)
    if (signal === undefined) return false
    return this.#shares.admitsSignal(`${to} signals ${signal.from}`, weight, waiting, now)
  }

  /** Other events keep their place among the messages: one may take away the right to read those behind it. */
  #sendThinned(to: NodeIndex, [kind, topic, term, events]: Events): void {
    this.#thinned.add()
    for (const run of runsOf(events.filter((event) => !isLargeNote(event)))) {
      const last = lastIfOnlyMessages(run)
      if (last !== null) this.#deps.post(to, [topicKinds.passed, topic, term, last])
      const rest = last === null ? run : lastNewsOfAuthors(run)
      if (rest.length > 0) this.#deps.post(to, [kind, topic, term, rest])
    }
  }
}

/** The number of the last message, if the events are about nothing but messages. */
export function lastIfOnlyMessages(events: readonly SentEvent[]): number | null {
  if (!events.every(isAboutMessage)) return null
  return events.findLast(isMessage)?.[0] ?? null
}

/** A node where people only watch fetches only the last message. But apps take each as read by its author, and count from there. */
function lastNewsOfAuthors(events: readonly SentEvent[]): PresEvent[] {
  const news = events.flatMap((event) => (!isMessage(event) && isNews(event) ? [event] : []))
  const lasts = new Map(news.map((event) => [event.act, event]))
  return news.filter((event) => lasts.get(event.act) === event)
}

/** Cuts the events wherever those about messages begin or end. */
function runsOf(events: readonly SentEvent[]): SentEvent[][] {
  const runs: SentEvent[][] = []
  for (const event of events) {
    const run = runs.at(-1)
    if (run !== undefined && isAboutMessage(run[0]!) === isAboutMessage(event)) run.push(event)
    else runs.push([event])
  }
  return runs
}

export function isMessage(event: SentEvent): event is PageMessage {
  return Array.isArray(event)
}

function isAboutMessage(event: SentEvent): boolean {
  return isMessage(event) || isNews(event)
}

function isSignal(event: SentEvent): event is InfoEvent {
  return !isMessage(event) && event.kind === 'info' && event.what === 'call'
}

function isLargeNote(event: SentEvent): boolean {
  return !isMessage(event) && event.kind === 'info' && linkWeight(event) > smallWeight
}
