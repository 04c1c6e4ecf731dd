import { failedCall } from '../admin/trace.ts'
import type { HopNote } from '../admin/trace.ts'
import type { SpanPort, SpanSlot, TracedPublish } from '../edge/outgoing-publish.ts'
import type { ErrorCode } from '../errors.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { Clock } from '../ports.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { TopicMessage } from '../wire/topic-messages.ts'

/** A topic is traced for so long after the last question about it, ms. */
const keepMs = 10_000
/** Notes that are kept. Above: later messages are not traced until the topic has been given up. */
const maxNotes = 20_000
/** A publish knows its arrival in whole ms. If it left sooner after that than this, the time of leaving is the better one, ms. */
const roundingMs = 2

/**
 * Notes when the publishes of one topic pass this node. It looks at the messages between edges and owners, so it
 * costs nothing while nobody asks.
 */
export class TopicTrace implements SpanSlot, SpanPort {
  /** True while a topic is traced. Ask before you call `posted` or `received`. */
  isOn = false
  /** This trace while it is on, otherwise `#others`. */
  spans: SpanPort | null
  readonly #others: SpanPort | null
  readonly #self: NodeIndex
  readonly #clock: Clock
  #topic: TopicName | null = null
  #askedAt = 0
  /** What to add to the steady clock, which has fractions of ms, to get the time. */
  #offset = 0
  #notes: HopNote[] = []
  /** Publishes on their way, as `edge:call`. */
  readonly #calls = new Set<string>()
  /** Where in the notes each attempt of this node was forwarded, by its number. */
  readonly #forwarded = new Map<number, number>()

  /** `others`: hears how each publish ends, whether or not a topic is traced. */
  constructor(self: NodeIndex, clock: Clock, others: SpanPort | null = null) {
    this.spans = others
    this.#others = others
    this.#self = self
    this.#clock = clock
  }

  /** Traces the topic from now on, and returns what was noted since the first question. */
  notes(topic: TopicName): readonly HopNote[] {
    if (this.#topic !== topic) {
      this.#end()
      this.#topic = topic
      this.#offset = this.#clock.now() - this.#clock.monotonic()
    }
    this.#askedAt = this.#clock.monotonic()
    this.isOn = true
    this.spans = this
    return this.#notes
  }

  /** This node sends a message to another one, or to itself. */
  posted(to: NodeIndex, m: TopicMessage): void {
    if (this.#isForgotten) return this.#end()
    if (m[0] === topicKinds.publish && m[2] === this.#topic)
      this.#open(this.#self, m[1], 'forwarded')
    else if (m[0] === topicKinds.accepted) this.#close(to, m[1], 'committed', m[2])
  }

  received(from: NodeIndex, m: TopicMessage): void {
    if (this.#isForgotten) return this.#end()
    if (m[0] === topicKinds.publish && m[2] === this.#topic) this.#open(from, m[1], 'arrived')
    else if (m[0] === topicKinds.accepted) this.#close(this.#self, m[1], 'acknowledged', m[2])
    else if (m[0] === topicKinds.events && m[1] === this.#topic) {
      for (const event of m[3]) {
        if (Array.isArray(event)) this.#note('delivered', 0, 0, event[0] as number)
      }
    }
  }

  /** The messages show only the last attempt of a publish: not how long it has waited before, and not that it has failed. */
  ended(publish: TracedPublish, result: number | ErrorCode): void {
    this.#others?.ended(publish, result)
    if (publish.topic !== this.#topic) return
    if (typeof result !== 'number') return this.#note('forwarded', this.#self, failedCall, 0)
    const sent = this.#forwarded.get(publish.call)
    this.#forwarded.delete(publish.call)
    const note = sent === undefined ? undefined : this.#notes[sent]
    if (sent === undefined || note === undefined || publish.at === 0) return
    if (note.at - publish.at >= roundingMs) this.#notes[sent] = { ...note, at: publish.at }
  }

  /** True if nobody has asked for a while. */
  get #isForgotten(): boolean {
    return this.#clock.monotonic() - this.#askedAt > keepMs
  }

  #open(edge: NodeIndex, call: number, hop: HopNote['hop']): void {
    if (this.#notes.length >= maxNotes) return
    if (hop === 'forwarded') this.#forwarded.set(call, this.#notes.length)
    this.#calls.add(`${edge}:${call}`)
    this.#note(hop, edge, call, 0)
  }

  #close(edge: NodeIndex, call: number, hop: HopNote['hop'], seq: number): void {
    const key = `${edge}:${call}`
    if (!this.#calls.has(key)) return
    if (edge !== this.#self || hop === 'acknowledged') this.#calls.delete(key)
    this.#note(hop, edge, call, seq)
  }

  #note(hop: HopNote['hop'], edge: NodeIndex, call: number, seq: number): void {
    if (this.#notes.length >= maxNotes) return
    this.#notes.push({ hop, edge, call, seq, at: this.#clock.monotonic() + this.#offset })
  }

  #end(): void {
    this.isOn = false
    this.spans = this.#others
    this.#topic = null
    this.#notes = []
    this.#calls.clear()
    this.#forwarded.clear()
  }
}
