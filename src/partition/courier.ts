import type { DeliveryRecord } from '../chat/delivery-event.ts'
import type { Counter, Logger } from '../ports.ts'
import type { EventDelivery, Errand, Receiver, ReceiverStatus } from './receiver.ts'

/** Deliveries of one partition that are handed to a receiver at a time. The others wait on the disk. */
export const maxOpen = 256
/** With so many open ones behind another of their topic, further members who leave it wait as {@link Departures}. */
const maxBehind = 16
/** How many open ones operators are shown. */
const maxShown = 16

/** How far a receiver has got. It stands in a row of the partition. */
export interface ReceiverProgress {
  /** The first delivery that was not handed over yet. Some later ones may have passed it. */
  readonly next: number
  /** Earlier ones that it has not accepted, ascending. */
  readonly open: readonly number[]
  /** How many were dropped, and of how many the receiver knows. */
  readonly lost: number
  readonly reported: number
  /** Names the last one that was dropped. Missing: none was, or an owner of an earlier version wrote the row. */
  readonly lastLost?: string | undefined
}

/** Rows of the delivery log. */
export interface DeliveryLog {
  /** The number that the next event will have. */
  readonly next: number
  /** The first that is still there. */
  readonly first: number
  /** Reads those from `from` on, at most `limit`, as far as they are committed. */
  read(from: number, limit: number): Promise<readonly NumberedRecord[]>
  /** The same record with what a receiver needs. */
  deliver(record: NumberedRecord): EventDelivery
  /** An id for something about this log. */
  idOf(number: number, at: number): string
}

export interface NumberedRecord extends DeliveryRecord {
  readonly number: number
}

/**
 * Deliveries that follow each other in the log, and tell that members have left one topic: a deleted group makes thousands.
 * They stay on the disk until their turn, and count as one open delivery, so that other topics pass them.
 */
interface Departures {
  from: number
  /** Behind the last one. */
  to: number
}

class OpenDelivery implements Errand {
  readonly record: NumberedRecord
  readonly #courier: Courier
  tries = 0
  why = ''
  /** A replay will bring it again, behind the events before it. */
  isWithdrawn = false

  constructor(record: NumberedRecord, courier: Courier) {
    this.record = record
    this.#courier = courier
  }

  get isWanted(): boolean {
    const { isClosed, log } = this.#courier
    return !isClosed && !this.isWithdrawn && this.record.number >= log.first
  }

  get isInTheWay(): boolean {
    return this.#courier.isHeldUp
  }

  failed(why: string): void {
    this.tries++
    this.why = why
  }
}

/**
 * Hands the deliveries of one partition to one receiver while this node owns the partition. It reads them from their
 * rows, a few at a time, so a receiver that is away costs hardly any memory.
 */
export class Courier {
  readonly receiver: Receiver
  readonly log: DeliveryLog
  readonly #logger: Logger
  readonly #lostCounter: Counter
  readonly #changed: () => void
  readonly #broken: (error: unknown) => void
  readonly #open = new Map<number, OpenDelivery>()
  /** Those that the owner before had handed over, and that were not accepted. They become open one after the other. */
  #left: number[]
  /** Those that wait behind another one of their topic or user. */
  readonly #behind = new Map<string, (OpenDelivery | Departures)[]>()
  /** Of `#behind`, those that are not empty. */
  readonly #departures = new Set<Departures>()
  #next: number
  #lost: number
  #reported: number
  #lastLost: string | undefined
  /** True from the start: nothing is handed over before `resume`. */
  #isReading = true
  #isTelling = false
  isClosed = false

  /** `saved`: from the row; undefined: the receiver is new, and gets what comes from now on. */
  constructor(deps: {
    readonly receiver: Receiver
    readonly log: DeliveryLog
    readonly saved: ReceiverProgress | undefined
    readonly logger: Logger
    readonly lost: Counter
    /** The progress has changed. */
    readonly changed: () => void
    readonly broken: (error: unknown) => void
  }) {
    this.receiver = deps.receiver
    this.log = deps.log
    this.#logger = deps.logger
    this.#lostCounter = deps.lost
    this.#changed = deps.changed
    this.#broken = deps.broken
    this.#next = deps.saved?.next ?? deps.log.next
    // An owner of 0.3.9 may have left some that its replay has yet to come to.
    this.#left = (deps.saved?.open ?? []).filter((number) => number < this.#next)
    this.#lost = deps.saved?.lost ?? 0
    this.#reported = deps.saved?.reported ?? 0
    this.#lastLost = deps.saved?.lastLost
  }

  get progress(): ReceiverProgress {
    // The row has no room for many departures. The next owner reads on from the first, and sends again what has passed it.
    const unlisted = this.#departing > maxOpen ? [...this.#departures] : []
    const next = Math.min(this.#next, ...unlisted.map(({ from }) => from))
    const open = [...this.#open.keys(), ...this.#left].filter((number) => number < next)
    for (const { from, to } of this.#departures) {
      for (let number = from; number < Math.min(to, next); number++) open.push(number)
    }
    const losses = { lost: this.#lost, reported: this.#reported, lastLost: this.#lastLost }
    return { next, open: open.toSorted((a, b) => a - b), ...losses }
  }

  /** Deliveries wait on the disk, because too many are open. Some of these may just have ended. */
  get isHeldUp(): boolean {
    return !this.isClosed && this.log.next - this.#next > this.#room
  }

  get #room(): number {
    return maxOpen - this.#open.size - this.#departures.size
  }

  /** How many deliveries wait as departures. */
  get #departing(): number {
    return [...this.#departures].reduce((sum, { from, to }) => sum + to - from, 0)
  }

  /** The first delivery that it may still need. */
  get floor(): number {
    const { next, open } = this.progress
    return open[0] ?? next
  }

  get status(): Omit<ReceiverStatus, 'partition'> {
    // A departure becomes open after later ones.
    const all = [...this.#open.values()].toSorted((a, b) => a.record.number - b.record.number)
    const open = all.slice(0, maxShown).map((it) => {
      const { number, at, entity, event } = it.record
      const { tries, why } = it
      return { id: this.log.idOf(number, at), entity, event: event.kind, at, tries, why }
    })
    const behind = this.log.next - Math.max(this.#next, this.log.first)
    const waiting = this.#open.size + this.#left.length + this.#departing + behind
    return { receiver: this.receiver.name, waiting, lost: this.#lost, open }
  }

  /** Begins, with what the owner before has left. */
  async resume(): Promise<void> {
    for (let number = this.#left[0]; number !== undefined; number = this.#left[0]) {
      const [record] = await this.log.read(number, 1)
      if (this.isClosed) return
      if (this.#left[0] !== number) break // a replay has taken over the rest
      this.#left.shift()
      if (record?.number !== number) this.#lose(1, number)
      else if (this.receiver.wants(record.event)) this.#begin(record)
      else this.#changed()
    }
    this.#isReading = false
    this.wake()
  }

  /** There may be more to read, or room for more. */
  wake(): void {
    if (this.isClosed) return
    for (const it of this.#departures) this.#dropBefore(it, this.log.first)
    if (this.#isReading) return
    this.#skipDropped()
    this.#tellLoss()
    const room = this.#room
    if (room <= 0 || this.#next >= this.log.next) return
    const from = this.#next
    this.#isReading = true
    this.log.read(from, room).then(
      (records) => {
        this.#isReading = false
        if (this.isClosed || records.length === 0) return
        if (this.#next !== from) return this.wake() // somebody wants a replay
        for (const record of records) {
          this.#next = record.number + 1
          if (this.receiver.wants(record.event)) this.#begin(record)
        }
        this.#changed()
        this.wake()
      },
      (error: unknown) => this.#broken(error),
    )
  }

  /** Hands over everything from `number` on again. What is open of that is withdrawn: it would pass the earlier ones. */
  replay(number: number): void {
    this.#next = Math.min(this.#next, number)
    this.#left = this.#left.filter((it) => it < number)
    for (const delivery of this.#open.values()) {
      delivery.isWithdrawn = delivery.record.number >= number
      if (delivery.isWithdrawn) this.#open.delete(delivery.record.number)
    }
    for (const it of this.#departures) {
      it.to = Math.min(it.to, number)
      if (it.to <= it.from) this.#departures.delete(it)
    }
    // One that the receiver has got keeps its line waiting until the receiver lets go of it.
    for (const [entity, behind] of this.#behind) {
      const rest = behind.filter((it) =>
        it instanceof OpenDelivery ? !it.isWithdrawn : this.#departures.has(it),
      )
      this.#behind.set(entity, rest)
    }
    this.#changed()
    this.wake()
  }

  /** This node is not the owner any more. */
  close(): void {
    this.isClosed = true
  }

  #skipDropped(): void {
    const { first } = this.log
    if (this.#next >= first) return
    this.#lose(first - this.#next, first - 1)
    this.#next = first
  }

  #dropBefore(departures: Departures, number: number): void {
    const from = Math.min(number, departures.to)
    if (from <= departures.from) return
    this.#lose(from - departures.from, from - 1)
    departures.from = from
    if (from === departures.to) this.#departures.delete(departures)
  }

  /** `number`, `at`: of the last of them. The time is not known if its row has gone. */
  #lose(count: number, number: number, at = 0): void {
    this.#lastLost = `${number}-${at.toString(36)}`
    this.#lost += count
    this.#lostCounter.add(count)
    const { name } = this.receiver
    this.#logger.warn({ receiver: name, count }, 'deliveries were dropped before they were taken')
    this.#changed()
  }

  #begin(record: NumberedRecord): void {
    if (!this.receiver.isOrdered) return this.#hand(this.#opened(record))
    const { number, entity, event } = record
    const behind = this.#behind.get(entity)
    if (behind === undefined) {
      this.#behind.set(entity, [])
      return this.#hand(this.#opened(record))
    }
    if (event.kind !== 'member' || event.what !== 'left')
      return void behind.push(this.#opened(record))
    const last = behind.at(-1)
    if (this.#areWaiting(last) && last.to === number) return void last.to++
    if (behind.length < maxBehind) return void behind.push(this.#opened(record))
    const departures = { from: number, to: number + 1 }
    this.#departures.add(departures)
    behind.push(departures)
  }

  #areWaiting(it: OpenDelivery | Departures | undefined): it is Departures {
    return it !== undefined && !(it instanceof OpenDelivery) && this.#departures.has(it)
  }

  #opened(record: NumberedRecord): OpenDelivery {
    const delivery = new OpenDelivery(record, this)
    this.#open.set(record.number, delivery)
    return delivery
  }

  #hand(delivery: OpenDelivery): void {
    this.receiver.take(this.log.deliver(delivery.record), delivery).then(
      (isTaken) => this.#done(delivery, isTaken),
      (error: unknown) => {
        // A receiver handles its own failures, so this one would come again each time.
        const { number } = delivery.record
        const { name } = this.receiver
        this.#logger.error({ receiver: name, number, error: String(error) }, 'a delivery failed')
        this.#done(delivery, false)
      },
    )
  }

  #done(delivery: OpenDelivery, isTaken: boolean): void {
    if (this.isClosed) return
    const { number, at, entity } = delivery.record
    if (!delivery.isWithdrawn) {
      this.#open.delete(number)
      if (!isTaken) this.#lose(1, number, at)
    }
    this.#handNext(entity)
    this.#changed()
    this.wake()
  }

  #handNext(entity: string): void {
    const behind = this.#behind.get(entity)
    const first = behind?.[0]
    if (this.#areWaiting(first)) return void this.#handDeparture(entity, first).catch(this.#broken)
    const next = behind?.shift()
    if (next === undefined) this.#behind.delete(entity)
    else if (next instanceof OpenDelivery) this.#hand(next)
    else this.#handNext(entity)
  }

  async #handDeparture(entity: string, departures: Departures): Promise<void> {
    const { from } = departures
    const [record] = await this.log.read(from, 1)
    if (this.isClosed) return
    // Meanwhile it may have been dropped, or taken over by a replay.
    if (this.#areWaiting(departures) && departures.from === from) {
      if (record?.number === from) {
        if (++departures.from === departures.to) this.#departures.delete(departures)
        return this.#hand(this.#opened(record))
      }
      this.#dropBefore(departures, from + 1)
    }
    this.#handNext(entity)
    this.wake()
  }

  #tellLoss(): void {
    const count = this.#lost - this.#reported
    if (count === 0 || this.#isTelling) return
    this.#isTelling = true
    const total = this.#lost
    // The total alone may come again for another loss: it is saved late, and a restore begins it anew.
    const last = this.#lastLost === undefined ? '' : `-${this.#lastLost}`
    const id = `${this.log.idOf(0, total)}${last}-lost`
    const errand: Errand = new LossErrand(this)
    this.receiver.lost({ id, count }, errand).then(
      () => {
        this.#isTelling = false
        if (this.isClosed) return
        this.#reported = total
        this.#changed()
        this.wake()
      },
      (error: unknown) => this.#broken(error),
    )
  }
}

class LossErrand implements Errand {
  readonly #courier: { readonly isClosed: boolean }

  constructor(courier: { readonly isClosed: boolean }) {
    this.#courier = courier
  }

  get isWanted(): boolean {
    return !this.#courier.isClosed
  }

  failed(): void {
    // The deliveries behind it fail for the same reason, and say so.
  }
}
