import { sometimes } from '../assert.ts'
import { producerIdTime } from '../ids/producer-id.ts'
import { userIdBytes, userIdFromBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Row } from './entity.ts'
import type { Write } from './outcome.ts'
import { ProducerWindow, pageSlot, pageSlots } from './producer-window.ts'
import type { Verdict } from './producer-window.ts'
import { tables } from './tables.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'

/**
 * Producers with a window in one topic. Above: the user who has most of them loses the one unused
 * for longest. Its publishes are refused from then on, and never stored twice.
 */
export const maxProducers = 1_024
/** Length of a producer's id, in UTF-16 units. Empty or longer: malformed. */
export const maxProducerLength = 64
const userBytes = 8

class Producer {
  readonly id: string
  /** The row's key without the page: user, id. */
  readonly key: Uint8Array
  readonly window = new ProducerWindow()
  dirty = false

  constructor(id: string, key: Uint8Array) {
    this.id = id
    this.key = key
  }
}

/** The producers of one user. Users who have very many of them only harm themselves. */
class Publisher {
  readonly uid: UserId
  readonly key: Uint8Array
  readonly producers = new Map<string, Producer>()

  constructor(uid: UserId, key: Uint8Array) {
    this.uid = uid
    this.key = key
  }
}

/**
 * Who has published in a topic, and under which idempotency keys. The ids of producers rise with
 * time: they are snowflakes in base 36, so a longer one is later, and equal lengths compare as
 * text. So one id for each user stands for all that were retired.
 */
export class Producers {
  readonly #publishers = new Map<UserId, Publisher>()
  readonly #floors = new ProducerFloors()
  #count = 0
  #dirty: Producer[] = []
  #gone: Uint8Array[] = []

  static open(rows: readonly Row[]): Producers {
    const all = new Producers()
    for (const { key, value } of rows) {
      const uid = key.length === 0 ? null : userIdFromBytes(key.subarray(0, userBytes))
      if (uid === null || key.length === userBytes) {
        all.#floors.restore(uid, value)
        continue
      }
      const id = decoder.decode(key.subarray(userBytes, key.length - 1))
      all.#producer(all.#publisher(uid), id).window.restore(value)
    }
    return all
  }

  get size(): number {
    return this.#count
  }

  /**
   * What is known about publish `n`; 'forgotten' if its producer was retired. `alone`: as in
   * PubCommand.
   */
  look(uid: UserId, id: string, n: number, alone?: boolean): Verdict {
    const producer = this.#publishers.get(uid)?.producers.get(id)
    if (producer !== undefined) {
      const verdict = producer.window.look(n)
      return verdict.kind === 'gap' && alone === true ? next : verdict
    }
    if (this.#floors.covers(uid, id)) return forgotten
    return alone === false && n > 1 ? gap : next
  }

  add(uid: UserId, id: string, n: number, seq: number, hash: number, now: number): void {
    const publisher = this.#publisher(uid)
    const producer = this.#producer(publisher, id)
    producer.window.add(n, seq, hash)
    if (!producer.dirty) {
      producer.dirty = true
      this.#dirty.push(producer)
    }
    if (this.#count > maxProducers) this.#retireOne(now)
  }

  takeWrites(to: Write[]): void {
    const table = tables.producer
    for (const key of this.#gone) to.push({ table, key, value: null })
    for (const producer of this.#dirty) {
      producer.dirty = false
      for (const page of producer.window.pages) {
        if (!page.dirty) continue
        page.dirty = false
        to.push({
          table,
          key: rowKey(producer.key, pageSlot(page.number)),
          value: producer.window.encode(page),
        })
      }
    }
    this.#floors.takeWrites(to)
    if (this.#gone.length > 0) this.#gone = []
    if (this.#dirty.length > 0) this.#dirty = []
  }

  #publisher(uid: UserId): Publisher {
    let publisher = this.#publishers.get(uid)
    if (publisher === undefined) {
      publisher = new Publisher(uid, userIdBytes(uid))
      this.#publishers.set(uid, publisher)
    }
    return publisher
  }

  #producer(publisher: Publisher, id: string): Producer {
    let producer = publisher.producers.get(id)
    if (producer === undefined) {
      producer = new Producer(id, join(publisher.key, encoder.encode(id)))
      publisher.producers.set(id, producer)
      this.#count++
    }
    return producer
  }

  /**
   * Retires the producer unused for longest, of the user who has most. Gives the same result after
   * reopening.
   */
  #retireOne(now: number): void {
    let from: Publisher | undefined
    let oldest: Producer | undefined
    for (const publisher of this.#publishers.values()) {
      const most = from?.producers.size ?? 0
      if (publisher.producers.size < most) continue
      if (publisher.producers.size > most) oldest = undefined
      for (const producer of publisher.producers.values()) {
        if (oldest !== undefined && !isBefore(producer, oldest)) continue
        oldest = producer
        from = publisher
      }
    }
    if (from === undefined || oldest === undefined) return
    sometimes(true, 'chat: a producer was retired')
    this.#forget(from, oldest)
    if (!isFromFuture(oldest.id, now)) this.#floors.raise(from.uid, oldest.id)
  }

  #forget(publisher: Publisher, producer: Producer): void {
    publisher.producers.delete(producer.id)
    if (publisher.producers.size === 0) this.#publishers.delete(publisher.uid)
    this.#count--
    for (let slot = 0; slot < pageSlots; slot++) this.#gone.push(rowKey(producer.key, slot))
    this.#dirty = this.#dirty.filter((other) => other !== producer)
  }
}

/**
 * True if `a` was used before `b`. Changes of members and the like have no seq of their own. Among those of the
 * same seq the first made is the oldest: if a later one was retired, calls under way would be taken for retired, too.
 */
function isBefore(a: Producer, b: Producer): boolean {
  const [seq, other] = [a.window.lastSeq, b.window.lastSeq]
  return seq === other ? isLater(b.id, a.id) : seq < other
}

/**
 * How far a producer's id may be ahead of the clock, ms. Clients make ids too, and their clocks may
 * be wrong.
 */
const maxAheadMs = 300_000

/**
 * True if the id was made while the clock of a node or client was ahead. As a floor it would retire
 * producers that do not exist yet.
 */
function isFromFuture(id: string, now: number): boolean {
  return (producerIdTime(id) ?? 0) > now + maxAheadMs
}

/** True if a client may use this id now. */
export function isProducerId(id: string, now: number): boolean {
  return producerIdTime(id) !== null && !isFromFuture(id, now)
}

const next: Verdict = { kind: 'next' }
const forgotten: Verdict = { kind: 'forgotten' }
const gap: Verdict = { kind: 'gap' }
const encoder = new TextEncoder()
const decoder = new TextDecoder()

function rowKey(key: Uint8Array, slot: number): Uint8Array {
  return join(key, Uint8Array.of(slot))
}

function join(a: Uint8Array, b: Uint8Array): Uint8Array {
  const joined = new Uint8Array(a.length + b.length)
  joined.set(a)
  joined.set(b, a.length)
  return joined
}

/**
 * Users who have a floor of their own. Above: the oldest floors are merged to one that holds for
 * everybody.
 */
export const maxFloors = 16_384
const floorsJoined = 1_024

/**
 * The highest id of a retired producer, by user. Unknown ids up to it were retired, too. One id is
 * enough, because ids rise with time.
 */
export class ProducerFloors {
  readonly #byUser = new Map<UserId, string>()
  readonly #dirty = new Set<UserId>()
  /** Holds for everybody. */
  #common = ''
  #commonDirty = false

  /** `uid` null: the floor for everybody. */
  restore(uid: UserId | null, value: Uint8Array): void {
    const { floor } = fromJsonRow(value) as { floor: string }
    if (uid === null) this.#common = floor
    else this.#byUser.set(uid, floor)
  }

  /** True if an unknown producer was retired, or may have been. */
  covers(uid: UserId, id: string): boolean {
    return !isLater(id, this.#byUser.get(uid) ?? '') || !isLater(id, this.#common)
  }

  raise(uid: UserId, id: string): void {
    if (!isLater(id, this.#byUser.get(uid) ?? '')) return
    this.#byUser.set(uid, id)
    this.#dirty.add(uid)
    if (this.#byUser.size > maxFloors) this.#join()
  }

  takeWrites(to: Write[]): void {
    const table = tables.producer
    for (const uid of this.#dirty) {
      const floor = this.#byUser.get(uid)
      const value = floor === undefined ? null : jsonRow({ floor })
      to.push({ table, key: userIdBytes(uid), value })
    }
    if (this.#dirty.size > 0) this.#dirty.clear()
    if (!this.#commonDirty) return
    this.#commonDirty = false
    to.push({ table, key: new Uint8Array(0), value: jsonRow({ floor: this.#common }) })
  }

  #join(): void {
    const oldest = [...this.#byUser].sort(([, a], [, b]) => (isLater(a, b) ? 1 : -1))
    for (const [uid, floor] of oldest.slice(0, floorsJoined)) {
      if (isLater(floor, this.#common)) this.#common = floor
      this.#byUser.delete(uid)
      this.#dirty.add(uid)
    }
    this.#commonDirty = true
  }
}

/** True if producer `a` was made after `b`. '' is before all others. */
function isLater(a: string, b: string): boolean {
  return a.length === b.length ? a > b : a.length > b.length
}
