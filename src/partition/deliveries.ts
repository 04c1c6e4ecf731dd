import type { EntityResult } from '../chat/entity.ts'
import { deliveryEventsOf } from '../chat/delivery-event.ts'
import type { DeliveryRecord } from '../chat/delivery-event.ts'
import { fromJsonRow, jsonRow } from '../chat/row-bytes.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Cancel, Clock, Logger, Timers } from '../ports.ts'
import { Courier } from './courier.ts'
import type { DeliveryLog, NumberedRecord, ReceiverProgress } from './courier.ts'
import type { Effect } from './effect.ts'
import { FreshMessages } from './fresh-messages.ts'
import type { PartitionMeters } from './meters.ts'
import type { PartitionRows } from './partition-rows.ts'
import type { EventDelivery, Receiver, ReceiverStatus } from './receiver.ts'
import { deliveryKey, deliveryNumber, entityKey, firstDeliveryKey, progressKey } from './rows.ts'

/** Who gets deliveries, and how long a partition keeps them. */
export interface DeliveryOptions {
  /** None: there are no new deliveries, and those of earlier receivers are kept as for one that is away. */
  readonly receivers: readonly Receiver[]
  /** Bytes of the rows of one partition. Above: the oldest are dropped. */
  readonly keepBytes: number
  /** Older ones are dropped, ms. */
  readonly keepMs: number
}

/**
 * Progress of receivers goes along with any entry after the first time, and gets one of its own after the second, ms.
 * After a crash as much may be sent again.
 */
const progressMs = { along: 100, alone: 500 }
/** Rows that all receivers have are removed when they are so many, or with the next look. */
const removedTogether = 256
/** Old rows that are removed with one entry. */
const removedAtOnce = 512
/** Time between two looks for deliveries that are too old, ms. */
const lookEveryMs = 60_000
/** A row that was removed as too much gives room for some more, so that not each new one removes one. */
const spareShare = 1 / 16

interface StoredRecord extends DeliveryRecord {
  /** The bytes of all rows before it, so that two rows say how much lies between them. */
  readonly offset: number
}

/**
 * The log of events that receivers outside the cluster get, while this node owns the partition. An event stands in the
 * same entry as the change that it tells of, so none is lost and none is invented.
 */
export class Deliveries implements DeliveryLog {
  readonly #deps: DeliveriesDeps
  #couriers: readonly Courier[] = []
  #first = 1
  /** What its row says. */
  #savedFirst = 1
  /** Of the first row that is there. */
  #oldest: { readonly at: number; readonly offset: number } | null = null
  #next = 1
  #offset = 0
  /** Up to here the rows are in the store. */
  #readable = 1
  /** Rows of the open batch. */
  readonly #added: Uint8Array[] = []
  /** While couriers are woken: the rows that have just become readable. Those who keep up need not read the store. */
  #fresh: readonly Uint8Array[] = []
  readonly #messages = new FreshMessages()
  readonly #removals: Effect[] = []
  #isProgressDue = false
  /** Some receiver has no row. The next owner would take it for a new one, which gets nothing of what is there. */
  #isAnyNew = false
  #timer: Cancel | null = null
  #looking: Cancel | null = null
  #isTrimming = false
  #isClosed = false

  constructor(deps: DeliveriesDeps) {
    this.#deps = deps
  }

  get next(): number {
    return this.#readable
  }

  get first(): number {
    return this.#first
  }

  get status(): ReceiverStatus[] {
    return this.#couriers.map((it) => ({ partition: this.#deps.partition, ...it.status }))
  }

  /** Reads what earlier owners left, and lets the receivers begin. */
  async begin(): Promise<void> {
    const { options, timers } = this.#deps
    if (options.receivers.length > 0) return this.#resume()
    // Most likely there are no rows, so no failover waits for this.
    this.#looking = timers.after(lookEveryMs, () => {
      this.#resume().catch((error: unknown) => this.#deps.broken(error))
    })
  }

  async #resume(): Promise<void> {
    const { options, timers, logger } = this.#deps
    const { lost } = this.#deps.meters
    const broken = (error: unknown): void => this.#deps.broken(error)
    const { saved, savedFirst, from, oldest, latest } = await readEnds(this.#deps.rows)
    if (this.#isClosed) return
    this.#savedFirst = savedFirst
    const known = [...saved.values()].map(({ next, passed }) => passed?.upTo ?? next)
    this.#next = Math.max(from, ...known, latest === undefined ? 1 : deliveryNumber(latest[0]) + 1)
    this.#first = oldest === undefined ? this.#next : deliveryNumber(oldest[0])
    this.#oldest = oldest === undefined ? null : recordOf(oldest[1])
    this.#offset = latest === undefined ? 0 : recordOf(latest[1]).offset + latest[1].length
    this.#readable = this.#next
    if (options.receivers.length > 0 || oldest !== undefined)
      this.#looking = timers.every(lookEveryMs, () => this.#trim())
    // This node may lack its settings by mistake, so the progress of receivers stays.
    if (options.receivers.length === 0) return
    const changed = (): void => this.#progressLater()
    this.#couriers = options.receivers.map((receiver) => {
      const progress = saved.get(receiver.key)
      return new Courier({ receiver, log: this, saved: progress, changed, broken, logger, lost })
    })
    this.#isAnyNew = this.#couriers.some(({ receiver }) => !saved.has(receiver.key))
    for (const key of saved.keys()) {
      if (options.receivers.some((receiver) => receiver.key === key)) continue
      this.#removals.push({ key: progressKey(key), value: null })
    }
    for (const courier of this.#couriers) {
      const begin = (): void => void courier.resume().catch(broken)
      const { settleMs } = courier.receiver
      if (settleMs === 0) begin()
      else timers.after(settleMs, begin)
    }
  }

  /** Adds what receivers want to hear of a result to the open batch. `now`: ms. */
  add(
    name: string,
    result: Pick<EntityResult, 'events' | 'outbox'>,
    to: Effect[],
    now: number,
  ): void {
    if (this.#couriers.length === 0) return
    const messages = result.events.values().filter((it) => it.kind === 'data')
    for (const event of deliveryEventsOf(name, result)) {
      const message = event.kind === 'message' ? messages.next().value : undefined
      if (!this.#couriers.some(({ receiver }) => receiver.wants(event))) continue
      if (message !== undefined) this.#messages.add(this.#next, message)
      const stored = { entity: name, at: now, event, offset: this.#offset }
      const value = jsonRow(stored)
      to.push({ key: deliveryKey(this.#next++), value })
      this.#added.push(value)
      this.#oldest ??= stored
      this.#offset += value.length
      this.#isProgressDue ||= this.#isAnyNew
    }
  }

  /** Adds what has changed since the last batch: progress of receivers, and rows that nobody needs. */
  takeRows(to: Effect[]): void {
    if (this.#isProgressDue) {
      this.#isProgressDue = false
      this.#isAnyNew = false
      this.#timer?.()
      this.#timer = null
      for (const { receiver, progress } of this.#couriers) {
        to.push({ key: progressKey(receiver.key), value: jsonRow(progress) })
      }
      this.#messages.forget(this.#firstUnread)
    }
    if (this.#first !== this.#savedFirst)
      to.push({ key: firstDeliveryKey, value: jsonRow(this.#first) })
    this.#savedFirst = this.#first
    for (const effect of this.#removals.splice(0)) to.push(effect)
  }

  /** The batch that took the rows was proposed at `index`. */
  proposed(index: number, effects: readonly Effect[]): void {
    this.#messages.proposed(effects)
    const upTo = this.#next
    if (this.#added.length === 0) return
    const added = this.#added.splice(0)
    this.#deps.rows.whenApplied(index, () => {
      if (upTo <= this.#readable) return
      this.#readable = upTo
      this.#fresh = added
      for (const courier of this.#couriers) courier.wake()
      this.#fresh = []
      if (this.#isTooMuch) this.#trim()
    })
  }

  /** Sends everything since then again, to receivers that keep an order. Returns how many events that are. */
  async replay(sinceMs: number): Promise<number> {
    let low = this.#first
    let high = this.#readable
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      const [record] = await this.read(middle, 1)
      if (record !== undefined && record.at < sinceMs) low = middle + 1
      else high = middle
    }
    const again = this.#couriers.filter(({ receiver }) => receiver.isOrdered)
    for (const courier of again) courier.replay(low)
    return again.length === 0 ? 0 : this.#readable - low
  }

  /** This node is not the owner any more. */
  close(): void {
    this.#isClosed = true
    this.#timer?.()
    this.#looking?.()
    this.#messages.forget()
    for (const courier of this.#couriers) courier.close()
  }

  // --- for couriers ---

  async read(from: number, limit: number): Promise<readonly NumberedRecord[]> {
    if (from + this.#fresh.length === this.#readable)
      return this.#fresh.slice(0, limit).map((row, n) => ({ ...recordOf(row), number: from + n }))
    const upTo = deliveryKey(this.#readable)
    const found = await this.#deps.rows.between(deliveryKey(from), upTo, { limit })
    return found.map(([key, value]) => ({ ...recordOf(value), number: deliveryNumber(key) }))
  }

  deliver(record: NumberedRecord): EventDelivery {
    const { entity, at, event, number } = record
    return {
      id: this.idOf(number, at),
      entity,
      at,
      event,
      message: async () => {
        if (event.kind !== 'message') return null
        const fresh = this.#messages.get(number)
        if (fresh !== undefined) return fresh
        this.#deps.meters.reread.add()
        const { seq } = event
        const only = { limit: 1 }
        const page = await this.#deps.rows.ascending(entityKey(entity), seq, seq + 1, only)
        return page.messages[0]?.message ?? null
      },
    }
  }

  /** A restored cluster counts from 1 again, and the time tells its ids apart. */
  idOf(number: number, at: number): string {
    return `${this.#deps.partition}-${number}-${at.toString(36)}`
  }

  // --- rows that are no longer needed ---

  get #isTooMuch(): boolean {
    return (
      this.#oldest !== null && this.#offset - this.#oldest.offset > this.#deps.options.keepBytes
    )
  }

  /** All below this were taken, and nobody may want them again. */
  get #floor(): number {
    const floors = this.#couriers.map((it) => (it.receiver.isOrdered ? 0 : it.floor))
    return floors.length === 0 ? 0 : Math.min(...floors)
  }

  /** The first whose message a receiver has yet to read. One that keeps no order reads it when it gets the delivery. */
  get #firstUnread(): number {
    return Math.min(
      ...this.#couriers.map((it) => (it.receiver.isOrdered ? it.floor : it.progress.next)),
    )
  }

  #progressLater(): void {
    if (this.#isClosed) return
    const { timers } = this.#deps
    this.#timer ??= timers.after(progressMs.along, () => {
      this.#isProgressDue = true
      this.#timer = timers.after(progressMs.alone - progressMs.along, () => {
        this.#timer = null
        this.#deps.batchDue()
      })
      if (this.#floor - this.#first >= removedTogether) this.#trim()
    })
  }

  #trim(): void {
    if (this.#isTrimming || this.#isClosed || this.#first === this.#readable) return
    this.#isTrimming = true
    this.#removeOldest().then(
      (isMore) => {
        this.#isTrimming = false
        if (isMore) this.#trim()
      },
      (error: unknown) => this.#deps.broken(error),
    )
  }

  /** Returns true if there may be more to remove. */
  async #removeOldest(): Promise<boolean> {
    const { options, rows, clock } = this.#deps
    const upTo = deliveryKey(this.#readable)
    const page = await rows.between(deliveryKey(this.#first), upTo, { limit: removedAtOnce })
    if (this.#isClosed) return false
    const floor = this.#floor
    const tooOld = clock.isInDoubt === true ? -Infinity : clock.now() - options.keepMs
    const spare = this.#isTooMuch ? options.keepBytes * spareShare : 0
    const keptFrom = this.#offset - options.keepBytes + spare
    let removed = 0
    for (const [key, value] of page) {
      const { at, offset } = recordOf(value)
      this.#oldest = { at, offset }
      this.#first = deliveryNumber(key)
      if (this.#first >= floor && at > tooOld && offset >= keptFrom) break
      this.#removals.push({ key: Uint8Array.from(key), value: null })
      this.#first++
      removed++
    }
    if (removed === 0) return false
    if (this.#first >= this.#next) this.#oldest = null
    this.#isProgressDue = true
    this.#deps.batchDue()
    for (const courier of this.#couriers) courier.wake()
    return removed === removedAtOnce
  }
}

export interface DeliveriesDeps {
  readonly partition: GroupId
  readonly rows: PartitionRows
  readonly options: DeliveryOptions
  readonly timers: Timers
  readonly clock: Clock
  readonly logger: Logger
  readonly meters: Pick<PartitionMeters, 'lost' | 'reread'>
  /** Makes a batch, if none is open, so that `takeRows` is called. */
  batchDue(): void
  broken(error: unknown): void
}

/** For one term of an owner. Null: the partition keeps none. */
export function deliveriesOf(
  deps: Pick<DeliveriesDeps, 'timers' | 'clock' | 'logger'> & {
    readonly id: GroupId
    readonly deliveries?: DeliveryOptions | null
  },
  own: Pick<DeliveriesDeps, 'rows' | 'meters' | 'batchDue' | 'broken'>,
): Deliveries | null {
  const { id: partition, deliveries: options = null, timers, clock, logger } = deps
  if (options === null) return null
  return new Deliveries({
    ...own,
    partition,
    options,
    timers,
    clock,
    logger: logger.child({ partition }),
  })
}

/** The progress of receivers, and the first and last row of the log. No read comes to the rows that were removed before `from`. */
async function readEnds(rows: PartitionRows) {
  const saved = new Map<number, ReceiverProgress>()
  for (const [key, value] of await rows.between(progressKey(0), firstDeliveryKey, { limit: 255 })) {
    saved.set(key[1] ?? 0, fromJsonRow(value) as ReceiverProgress)
  }
  const [first] = await rows.between(firstDeliveryKey, deliveryKey(0), { limit: 1 })
  const savedFirst = first === undefined ? 1 : (fromJsonRow(first[1]) as number)
  // An owner of 0.3.4 leaves that row as it is, and counts from 1 again if it finds no other.
  const from = [...saved.values()].some(({ next }) => next < savedFirst) ? 1 : savedFirst
  const all = [deliveryKey(from), deliveryKey(Number.MAX_SAFE_INTEGER)] as const
  const [oldest] = await rows.between(...all, { limit: 1 })
  const [latest] =
    oldest === undefined ? [] : await rows.between(...all, { limit: 1, reverse: true })
  return { saved, savedFirst, from, oldest, latest }
}

function recordOf(value: Uint8Array): StoredRecord {
  return fromJsonRow(value) as StoredRecord
}
