import { type InfoEvent, isNews } from '../chat/event.ts'
import { jsonSize } from '../chat/json-memory.ts'
import type { MemoryShare } from '../limits.ts'
import { writeKeptNumbers } from '../wire/exact-numbers.ts'
import { isDeletion } from './backlog.ts'
import type { Streamed } from './backlog.ts'

/** Events up to this size are bounded by their number alone, bytes. */
const smallBytes = 1_024

/** So much of large events may wait in each topic although the node has no room, bytes. So other topics cost no call its offer. */
const ownBytes = 64 * 1024

/** Events that the number of a message overtakes to join an earlier one. Above: it waits by itself. */
const maxOvertaken = 1_024

/** A range of a deletion in memory, bytes. */
const rangeBytes = 48

/** A note may wait for many sessions, and is weighed once. */
const noteBytes = new WeakMap<Streamed, number>()

/** About the memory of a large message, note, deletion or invitation to a call, bytes. 0 for all other events. */
export function largeBytes(event: Streamed): number {
  let bytes = 0
  const message = event.kind === 'invite' ? event.message : event.kind === 'data' ? event : null
  if (message !== null) bytes = message.content.length + (message.head?.length ?? 0)
  else if (event.kind === 'info') bytes = (event.event?.length ?? 0) + payloadBytes(event)
  else if (isDeletion(event)) bytes = (event.delseq?.length ?? 0) * rangeBytes
  return bytes > smallBytes ? bytes : 0
}

function payloadBytes(note: InfoEvent): number {
  const { payload } = note
  if (payload === undefined) return 0
  const bytes =
    noteBytes.get(note) ?? writeKeptNumbers(payload).length + jsonSize(payload).extraBytes
  noteBytes.set(note, bytes)
  return bytes
}

/**
 * The large events in all backlogs of a node have one bound. Above it only the number of a large message waits, so the message is
 * fetched in its place (P4). So it is with the number of a large deletion, but watchers do not hear of that. A large note or
 * invitation is dropped.
 */
export class LargeEvents {
  readonly #memory: MemoryShare
  /** What is counted for each proxy that has large events. */
  readonly #bytes = new Map<object, number>()

  constructor(memory: MemoryShare) {
    this.#memory = memory
  }

  /** Adds the event to the backlog of `proxy`, or what there is room for. */
  add(proxy: object, backlog: Streamed[], event: Streamed): void {
    const bytes = largeBytes(event)
    const withIt = (this.#bytes.get(proxy) ?? 0) + bytes
    if (!this.#memory.isFull || (bytes > 0 && withIt <= ownBytes)) {
      backlog.push(event)
      if (bytes > 0) this.#count(proxy, withIt)
      return
    }
    if (bytes > 0) return addInPlaceOf(backlog, event)
    // Watchers get the news when the messages are fetched.
    const last = backlog.at(-1)
    const isCovered = last?.kind === 'passed' && isNews(event) && (event.seq ?? 0) <= last.seq
    if (!isCovered) backlog.push(event)
  }

  /** Call it when events have left the backlog of `proxy`. */
  recount(proxy: object, backlog: readonly Streamed[] | null): void {
    if (!this.#bytes.has(proxy)) return
    this.#count(proxy, backlog?.reduce((sum, event) => sum + largeBytes(event), 0) ?? 0)
  }

  #count(proxy: object, bytes: number): void {
    this.#memory.add(bytes - (this.#bytes.get(proxy) ?? 0))
    if (bytes === 0) this.#bytes.delete(proxy)
    else this.#bytes.set(proxy, bytes)
  }
}

function addInPlaceOf(backlog: Streamed[], event: Streamed): void {
  if (event.kind === 'data') return addNumber(backlog, event.seq)
  if (!isDeletion(event) || event.to !== 'attached') return
  const { clear: last = 0, since = last, onlyUser } = event
  backlog.push({ kind: 'unlisted', since, last, onlyUser })
}

/** Each number costs a call, and a topic that brings more than one in that time would never catch up. So numbers are joined. */
function addNumber(backlog: Streamed[], seq: number): void {
  const least = Math.max(0, backlog.length - maxOvertaken)
  let at = backlog.length - 1
  while (at > least && mayBeOvertaken(backlog[at]!)) at--
  const earlier = backlog[at]
  if (earlier?.kind === 'passed') backlog[at] = { kind: 'passed', seq: Math.max(earlier.seq, seq) }
  else backlog.push({ kind: 'passed', seq })
}

/** True for what comes with most messages: marks, news, and small messages, which the same call brings in their order. */
function mayBeOvertaken(event: Streamed): boolean {
  if (event.kind === 'data') return largeBytes(event) === 0
  if (event.kind !== 'info' && event.kind !== 'pres') return false
  return event.what === 'read' || event.what === 'recv' || isNews(event)
}
