import type { DeliveryRecord } from '../chat/delivery-event.ts'
import type { Counter, Logger } from '../ports.ts'
import { Lines } from './lines.ts'
import type { EventDelivery, Errand, Receiver, ReceiverStatus } from './receiver.ts'

/** Deliveries of one partition that are handed to a receiver at a time. The others wait on the disk. */
export const maxOpen = 256
/** Deliveries that wait in {@link Lines}, about 10 bytes each. That is more than a partition keeps by default. Above: all later ones wait on the disk. */
export const maxInLines = 262_144
/** How many open ones operators are shown. */
const maxShown = 16

/** How far a receiver has got. It stands in a row of the partition. */
export interface ReceiverProgress {
  /** The first delivery that was not handed over yet. Some later ones may have passed it. */
  readonly next: number
  /** Earlier ones that it has not accepted, ascending. */
  readonly open: readonly number[]
  /** Missing: it has accepted nothing from `next` on, or an owner before 0.4.9 wrote the row. Those ignore it, and send more again. */
  readonly passed?: Passed | undefined
  /** How many were dropped, and of how many the receiver knows. */
  readonly lost: number
  readonly reported: number
  /** Names the last one that was dropped. Missing: none was, or an owner of an earlier version wrote the row. */
  readonly lastLost?: string | undefined
}

/** What has passed long lines. Below `upTo` the receiver has accepted everything, except what these topics and users have from their number on. */
interface Passed {
  readonly upTo: number
  readonly firsts: readonly (readonly [entity: string, number: number])[]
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

class OpenDelivery implements Errand {
  readonly record: NumberedRecord
  readonly courier: Courier
  tries = 0
  why = ''
  /** A replay will bring it again, behind the events before it. */
  isWithdrawn = false

  constructor(record: NumberedRecord, courier: Courier) {
    this.record = record
    this.courier = courier
  }

  get isWanted(): boolean {
    const { isClosed, log } = this.courier
    return !isClosed && !this.isWithdrawn && this.record.number >= log.first
  }

  get isInTheWay(): boolean {
    return this.courier.isHeldUp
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
  readonly #lines = new Lines<NumberedRecord>()
  /** What the owner before has said of {@link Passed}. It counts while `#next` is below `#passedUpTo`. */
  readonly #owedFrom: ReadonlyMap<string, number>
  #passedUpTo: number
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
    this.#owedFrom = new Map(deps.saved?.passed?.firsts)
    this.#passedUpTo = Math.min(deps.saved?.passed?.upTo ?? 0, deps.log.next)
    this.#lost = deps.saved?.lost ?? 0
    this.#reported = deps.saved?.reported ?? 0
    this.#lastLost = deps.saved?.lastLost
  }

  get progress(): ReceiverProgress {
    const losses = { lost: this.#lost, reported: this.#reported, lastLost: this.#lastLost }
    const handed = [...this.#open.keys(), ...this.#left]
    // Whose the left ones are is not known yet. But until they have begun, nothing else is read, so the lines are short.
    const areShort = this.#lines.waiting <= maxOpen || this.#left.length > 0
    if (areShort && this.#next >= this.#passedUpTo)
      return { next: this.#next, open: ascending([...handed, ...this.#lines.numbers]), ...losses }
    const next = Math.min(this.#next, ...this.#lines.firsts.values())
    const open = ascending(handed.filter((number) => number < next))
    return { next, open, passed: this.#passed, ...losses }
  }

  get #passed(): Passed {
    const unread = this.#next < this.#passedUpTo ? [...this.#owedFrom] : []
    // Of several numbers for one topic or user the last counts, and it is the lowest.
    const firsts = new Map([
      ...unread.map(([entity, number]) => [entity, Math.max(number, this.#next)] as const),
      ...this.#lines.firsts,
      ...this.#open.values().map(({ record }) => [record.entity, record.number] as const),
    ])
    return { upTo: Math.max(this.#next, this.#passedUpTo), firsts: [...firsts] }
  }

  /** Deliveries wait on the disk, because too many are open. Some of these may just have ended. */
  get isHeldUp(): boolean {
    return !this.isClosed && this.log.next - this.#next > this.#room
  }

  /** How many deliveries may be read: each may be handed over, or join a line. */
  get #room(): number {
    const taken = Math.max(this.#open.size, this.#lines.count)
    return Math.min(maxOpen - taken, maxInLines - this.#lines.waiting)
  }

  /** The first delivery that it may still need. */
  get floor(): number {
    const { next, open } = this.progress
    return open[0] ?? next
  }

  get status(): Omit<ReceiverStatus, 'partition'> {
    // One that has waited in a line becomes open after later ones.
    const all = [...this.#open.values()].toSorted((a, b) => a.record.number - b.record.number)
    const open = all.slice(0, maxShown).map((it) => {
      const { number, at, entity, event } = it.record
      const { tries, why } = it
      return { id: this.log.idOf(number, at), entity, event: event.kind, at, tries, why }
    })
    const behind = this.log.next - Math.max(this.#next, this.log.first)
    const waiting = this.#open.size + this.#left.length + this.#lines.waiting + behind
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
    const dropped = this.#lines.dropBefore(this.log.first)
    if (dropped.count > 0) this.#lose(dropped.count, dropped.last)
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
        const { waiting } = this.#lines
        for (const record of records) {
          this.#next = record.number + 1
          if (this.receiver.wants(record.event) && !this.#hasPassed(record)) this.#begin(record)
        }
        // If all have joined lines, the row still says what is owed. It is long while a receiver is away.
        if (this.#lines.waiting - waiting < records.length) this.#changed()
        this.wake()
      },
      (error: unknown) => this.#broken(error),
    )
  }

  /** Hands over everything from `number` on again. What is open of that is withdrawn: it would pass the earlier ones. */
  replay(number: number): void {
    this.#next = Math.min(this.#next, number)
    this.#passedUpTo = Math.min(this.#passedUpTo, number)
    this.#left = this.#left.filter((it) => it < number)
    for (const delivery of this.#open.values()) {
      delivery.isWithdrawn = delivery.record.number >= number
      if (delivery.isWithdrawn) this.#open.delete(delivery.record.number)
    }
    // One that the receiver has got keeps its line waiting until the receiver lets go of it.
    this.#lines.dropFrom(number)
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

  /** The receiver has accepted it from the owner before. */
  #hasPassed({ number, entity }: NumberedRecord): boolean {
    return number < this.#passedUpTo && number < (this.#owedFrom.get(entity) ?? Infinity)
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
    if (!this.receiver.isOrdered || !this.#lines.join(record.entity, record)) this.#hand(record)
  }

  #hand(record: NumberedRecord): void {
    const delivery = new OpenDelivery(record, this)
    this.#open.set(record.number, delivery)
    this.receiver.take(this.log.deliver(record), delivery).then(
      (isTaken) => this.#done(delivery, isTaken),
      (error: unknown) => {
        // A receiver handles its own failures, so this one would come again each time.
        const { number } = record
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
    const first = this.#lines.firstOf(entity)
    if (typeof first === 'number') return void this.#readNext(entity, first).catch(this.#broken)
    this.#lines.shift(entity)
    if (first !== undefined) this.#hand(first)
  }

  async #readNext(entity: string, number: number): Promise<void> {
    const [record] = await this.log.read(number, 1)
    if (this.isClosed) return
    // Meanwhile it may have been dropped, or taken over by a replay.
    if (this.#lines.firstOf(entity) === number) {
      this.#lines.shift(entity)
      if (record?.number === number) return this.#hand(record)
      this.#lose(1, number)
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

function ascending(numbers: readonly number[]): number[] {
  return numbers.toSorted((a, b) => a - b)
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
