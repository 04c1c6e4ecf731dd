import { sometimes } from '../assert.ts'
import { producerIdTime } from '../ids/producer-id.ts'
import { userIdBytes, userIdFromBytes } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { SmallMap } from '../small-map.ts'
import type { Row } from './entity.ts'
import { writeText } from './message-row.ts'
import type { Write } from './outcome.ts'
import { ProducerWindow, pageSlot } from './producer-window.ts'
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
  readonly uid: UserId
  readonly id: string
  readonly window = new ProducerWindow()
  dirty = false

  constructor(uid: UserId, id: string) {
    this.uid = uid
    this.id = id
  }

  /** The key of one of its rows: user, id, slot of the page. */
  key(slot: number): Uint8Array {
    const key = new Uint8Array(userBytes + 3 * this.id.length + 1)
    key.set(userIdBytes(this.uid))
    const end = writeText(key, userBytes, this.id)
    key[end] = slot
    return key.slice(0, end + 1)
  }
}

/**
 * Who has published in a topic, and under which idempotency keys. The ids of producers rise with
 * time: they are snowflakes in base 36, so a longer one is later, and equal lengths compare as
 * text. So one id for each user stands for all that were retired.
 */
export class Producers {
  /** Users who have very many of them only harm themselves. */
  readonly #byUser = new SmallMap<UserId, SmallMap<string, Producer>>()
  /** Null: none was retired yet. */
  #floors: ProducerFloors | null = null
  #count = 0
  #weight = 0
  readonly #dirty: Producer[] = []
  #gone: Uint8Array[] = []

  static open(rows: readonly Row[]): Producers {
    const all = new Producers()
    for (const { key, value } of rows) {
      const uid = key.length === 0 ? null : userIdFromBytes(key.subarray(0, userBytes))
      if (uid === null || key.length === userBytes) {
        all.#floors ??= new ProducerFloors()
        all.#floors.restore(uid, value)
        continue
      }
      const id = decoder.decode(key.subarray(userBytes, key.length - 1))
      const { window } = all.#producer(uid, id)
      all.#weight -= window.weight
      window.restore(value)
      all.#weight += window.weight
    }
    return all
  }

  get size(): number {
    return this.#count
  }

  /** Approximate bytes in memory. */
  get weight(): number {
    return this.#weight
  }

  /**
   * What is known about publish `n`; 'forgotten' if its producer was retired. `alone`: as in
   * PubCommand.
   */
  look(uid: UserId, id: string, n: number, alone?: boolean): Verdict {
    const producer = this.#byUser.get(uid)?.get(id)
    if (producer !== undefined) {
      const verdict = producer.window.look(n)
      return verdict.kind === 'gap' && alone === true ? next : verdict
    }
    if (this.#floors?.covers(uid, id) === true) return forgotten
    return n > 1 && alone !== true ? gap : next
  }

  add(uid: UserId, id: string, n: number, seq: number, hash: number, now: number): void {
    const producer = this.#producer(uid, id)
    const before = producer.window.weight
    producer.window.add(n, seq, hash)
    this.#weight += producer.window.weight - before
    if (!producer.dirty) {
      producer.dirty = true
      this.#dirty.push(producer)
    }
    if (this.#count > maxProducers) this.#retireOne(now)
  }

  /**
   * Forgets a producer of which nothing more can come. Unlike a retired one it raises no floor. The last one leaves an empty floor
   * behind, because owners of all versions take a topic without rows here for one in which no message can come again (repeats.ts).
   */
  end(uid: UserId, id: string): void {
    const producer = this.#byUser.get(uid)?.get(id)
    if (producer === undefined) return
    this.#forget(producer)
    if (this.#count === 0) this.#floors ??= ProducerFloors.empty()
  }

  /** The account is erased, and publishes no more. Its rows would tell who wrote which message, and the hash of what. */
  forgetUser(uid: UserId): void {
    for (const id of this.#byUser.get(uid)?.keys() ?? []) this.end(uid, id)
    this.#floors?.forget(uid)
  }

  takeWrites(to: Write[]): void {
    const table = tables.producer
    for (const key of this.#gone) to.push({ table, key, value: null })
    for (const producer of this.#dirty) {
      producer.dirty = false
      for (const page of producer.window.takeChanged()) {
        to.push({
          table,
          key: producer.key(pageSlot(page.number)),
          value: producer.window.encode(page),
        })
      }
    }
    this.#floors?.takeWrites(to)
    if (this.#gone.length > 0) this.#gone = []
    this.#dirty.length = 0
  }

  #producer(uid: UserId, id: string): Producer {
    let own = this.#byUser.get(uid)
    if (own === undefined) this.#byUser.set(uid, (own = new SmallMap()))
    let producer = own.get(id)
    if (producer === undefined) {
      own.set(id, (producer = new Producer(uid, id)))
      this.#count++
      this.#weight += producer.window.weight
    }
    return producer
  }

  /**
   * Retires the producer unused for longest, of the user who has most. Gives the same result after
   * reopening.
   */
  #retireOne(now: number): void {
    let most = 0
    let oldest: Producer | undefined
    for (const own of this.#byUser.values()) {
      if (own.size < most) continue
      if (own.size > most) oldest = undefined
      most = own.size
      for (const producer of own.values()) {
        if (oldest === undefined || isBefore(producer, oldest)) oldest = producer
      }
    }
    if (oldest === undefined) return
    sometimes(true, 'chat: a producer was retired')
    this.#forget(oldest)
    if (isFromFuture(oldest.id, now)) return
    this.#floors ??= new ProducerFloors()
    this.#floors.raise(oldest.uid, oldest.id)
  }

  #forget(producer: Producer): void {
    const own = this.#byUser.get(producer.uid)
    own?.delete(producer.id)
    if (own?.size === 0) this.#byUser.delete(producer.uid)
    this.#count--
    this.#weight -= producer.window.weight
    for (let slot = 0; slot < producer.window.slots; slot++) this.#gone.push(producer.key(slot))
    if (producer.dirty) this.#dirty.splice(this.#dirty.indexOf(producer), 1)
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
const decoder = new TextDecoder()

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

  /** Retires nobody, but has a row. */
  static empty(): ProducerFloors {
    const floors = new ProducerFloors()
    floors.#commonDirty = true
    return floors
  }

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

  forget(uid: UserId): void {
    if (!this.#byUser.delete(uid)) return
    this.#dirty.add(uid)
    this.#commonDirty = true // a row must stay: see `Producers.end`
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
