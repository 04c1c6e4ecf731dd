import { Packr } from 'msgpackr'
import { assert } from '../assert.ts'
import type { OutboxMessage, OutboxItem } from '../chat/outcome.ts'
import type { GroupId } from '../ids/group-id.ts'
import { limits } from '../limits.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { Cancel, Timers } from '../ports.ts'
import type { Effect } from './effect.ts'
import type { Receipt } from './evaluation.ts'
import { counterValue, outboxCounterKey, outboxItemKey } from './rows.ts'

/**
 * Sends messages to the owner of `target`. `done(upTo)`: all up to that counter are committed
 * there. Null: no answer came, so send again.
 */
export type SendOutbox = (
  target: GroupId,
  messages: readonly OutboxMessage[],
  done: (upTo: number | null) => void,
) => void

/**
 * Messages under way to one partition. Further ones wait in the queue, which is part of the
 * replicated state.
 */
const maxMessagesInFlight = 256
/** With so many messages waiting the outbox is long, and rules refuse what would add many more. */
export const longOutbox = 16_384
/** Pause before a delivery without an answer is repeated, ms. */
const retryMs = 50
/** The next owner has mostly delivered what was left after so long, ms. */
const nextOwnerMs = 300

interface Waiting {
  readonly message: OutboxMessage
  /** Size of its row, which is about what the message takes on the way. */
  readonly bytes: number
}

interface Lane {
  /** The last counter that was used. */
  last: number
  /** Messages up to this counter are committed and may be sent. Later ones wait for their entry. */
  committed: number
  readonly queue: Waiting[]
  busy: boolean
  /** `wake` is called when the message with this counter has arrived. */
  readonly waiting: { counter: number; wake: () => void }[]
}

/** An object of a client may have the key `toJSON`, and more keys than 16 bits count. */
const packr = new Packr({ useRecords: false, useToJSON: false, variableMapSize: true })

/** The value of an outbox row. */
export function encodeOutboxItem(item: OutboxItem): Uint8Array {
  return packr.pack(item)
}

export function decodeOutboxItem(value: Uint8Array): OutboxItem {
  return packr.unpack(value) as OutboxItem
}

/**
 * Messages from this partition to entities of other partitions. They are part of the replicated
 * state, and each arrives in order and exactly once: the receiver keeps the last counter of each
 * source. The outbox runs at the owner. A new owner reads it from the rows and goes on.
 */
export class Outbox {
  readonly #lanes = new Map<GroupId, Lane>()
  readonly #timers: Timers
  readonly #carry: SendOutbox
  readonly #partitions: number
  readonly #countWaiting: (more: number) => void
  /** Removals of rows whose messages have arrived. The next batch takes them. */
  #arrived: Effect[] = []
  #messages = 0
  #retry: Cancel | null = null
  #closed = false
  readonly #batchDue: () => void

  constructor(deps: {
    timers: Timers
    carry: SendOutbox
    partitions: number
    /** Hears how many more messages wait here; below 0: fewer. */
    waiting: (more: number) => void
    /**
     * Makes a batch, if none is open, so that the rows of messages that have arrived are removed.
     */
    batchDue: () => void
  }) {
    this.#timers = deps.timers
    this.#carry = deps.carry
    this.#partitions = deps.partitions
    this.#countWaiting = deps.waiting
    this.#batchDue = deps.batchDue
  }

  /** Takes a row that was read at the start. Rows come in the order of their counters. */
  restoreCounter(target: GroupId, last: number): void {
    const lane = this.#lane(target)
    lane.last = last
    lane.committed = last
  }

  restoreItem(target: GroupId, counter: number, value: Uint8Array): void {
    const lane = this.#lane(target)
    const before = lane.queue.at(-1)?.message.counter ?? 0
    assert(before < counter, 'PARTITION-3', { target, counter })
    const message = { counter, item: decodeOutboxItem(value) }
    lane.queue.push({ message, bytes: value.length })
    this.#count(1)
  }

  /**
   * Adds messages to the open batch, as rows in `effects`. Each is sent when its entry has
   * committed.
   */
  add(items: readonly OutboxItem[], effects: Effect[]): Receipt[] {
    const receipts: Receipt[] = []
    const targets = new Set<GroupId>()
    // The counter of the last partition ends the read of the others (stored-mail.ts), so it is written even if it is 0.
    if (!this.#lanes.has(this.#partitions)) targets.add(this.#partitions)
    for (const item of items) {
      const target = partitionOf(item.to, this.#partitions)
      const lane = this.#lane(target)
      const counter = ++lane.last
      const value = encodeOutboxItem(item)
      lane.queue.push({ message: { counter, item }, bytes: value.length })
      this.#count(1)
      effects.push({ key: outboxItemKey(target, counter), value })
      receipts.push({ target, counter })
      targets.add(target)
    }
    for (const target of targets) {
      effects.push({ key: outboxCounterKey(target), value: counterValue(this.#lane(target).last) })
    }
    return receipts
  }

  /** Moves the outstanding removals into the open batch. */
  takeArrived(effects: Effect[]): void {
    for (const effect of this.#arrived) effects.push(effect)
    this.#arrived = []
  }

  get isLong(): boolean {
    return this.#messages >= longOutbox
  }

  /** True while the deletion of this account is on its way to a topic. */
  hasDeletionOf(uid: string): boolean {
    const isDeletion = ({ message }: Waiting): boolean => {
      const { fact } = message.item
      return fact.kind === 'user-state' && fact.uid === uid && fact.state === 'del'
    }
    return [...this.#lanes.values()].some(({ queue }) => queue.some(isDeletion))
  }

  /** The entry with these messages has committed, so they may be sent. */
  committed(receipts: readonly Receipt[]): void {
    for (const { target, counter } of receipts) {
      const lane = this.#lane(target)
      lane.committed = Math.max(lane.committed, counter)
    }
    for (const { target } of receipts) this.#sendLane(target)
  }

  sendAll(): void {
    for (const target of this.#lanes.keys()) this.#sendLane(target)
  }

  /** Calls `then` when the message is committed at its target, at once if it already is. */
  whenDelivered(receipt: Receipt, then: () => void): void {
    const lane = this.#lanes.get(receipt.target)
    const first = lane?.queue[0]
    const hasLeft = first === undefined || first.message.counter > receipt.counter
    if (lane === undefined || hasLeft) then()
    else lane.waiting.push({ counter: receipt.counter, wake: then })
  }

  /** This node is not the owner any more: send nothing. It will hear of no arrival, so callers wait only for `nextOwnerMs`. */
  close(): void {
    this.#count(-this.#messages)
    this.#closed = true
    this.#retry?.()
    for (const lane of this.#lanes.values()) {
      for (const { wake } of lane.waiting.splice(0)) this.#timers.after(nextOwnerMs, wake)
    }
  }

  /** Rows may still be read into an outbox that is closed. */
  #count(more: number): void {
    if (this.#closed) return
    this.#messages += more
    this.#countWaiting(more)
  }

  #sendLane(target: GroupId): void {
    const lane = this.#lanes.get(target)
    if (this.#closed || lane === undefined || lane.busy) return
    const messages = nextOf(lane)
    if (messages.length === 0) return
    lane.busy = true
    this.#carry(target, messages, (upTo) => {
      lane.busy = false
      if (this.#closed) return
      if (upTo === null) {
        this.#retry ??= this.#timers.after(retryMs, () => {
          this.#retry = null
          this.sendAll()
        })
        return
      }
      this.#arrive(target, lane, upTo)
      this.#sendLane(target)
    })
  }

  #arrive(target: GroupId, lane: Lane, upTo: number): void {
    let n = 0
    for (const { message } of lane.queue) {
      const { counter } = message
      if (counter > upTo) break
      this.#arrived.push({ key: outboxItemKey(target, counter), value: null })
      n++
    }
    lane.queue.splice(0, n)
    this.#count(-n)
    for (let i = lane.waiting.length - 1; i >= 0; i--) {
      const waiter = lane.waiting[i]
      if (waiter !== undefined && waiter.counter <= upTo) {
        lane.waiting.splice(i, 1)
        waiter.wake()
      }
    }
    if (n > 0) this.#batchDue()
  }

  #lane(target: GroupId): Lane {
    let lane = this.#lanes.get(target)
    if (lane === undefined) {
      lane = { last: 0, committed: 0, queue: [], busy: false, waiting: [] }
      this.#lanes.set(target, lane)
    }
    return lane
  }
}

/** The messages to send next: committed ones, within the bounds on number and size. */
function nextOf({ queue, committed }: Lane): OutboxMessage[] {
  const next: OutboxMessage[] = []
  let sum = 0
  for (const { message, bytes } of queue) {
    sum += bytes
    const isFull = next.length > 0 && sum > limits.maxDeliveryBytes
    if (message.counter > committed || next.length === maxMessagesInFlight || isFull) break
    next.push(message)
  }
  return next
}
