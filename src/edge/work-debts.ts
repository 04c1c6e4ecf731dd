import type { Command } from '../chat/command.ts'
import type { Cancel, Clock, Counter, Gauge, Metrics, Timers } from '../ports.ts'
import { Attention } from './attention.ts'
import { DebtorsShare } from './debtors-share.ts'
import { lruCache } from './lru-cache.ts'
import type { Strain } from './pressure.ts'

/**
 * What requests cost all nodes together, ms of one core. These are estimates, so that the same
 * requests always cost the same, however busy the machine is.
 */
export const work = {
  /** Any request, also one that is refused. */
  request: 0.1,
  /** A small message that is stored. */
  publish: 0.4,
  /** A session that gets a message. */
  delivery: 3e-3,
  /** A question to a topic, a user, a tag or a name. */
  question: 0.08,
  /** A topic of a user on `me`: its owner hears that they come and go, or that others see something else of them. */
  watch: 0.1,
  /** Its name, when the user's list is read. */
  listed: 1e-3,
  /** A commit that serves one request. Changes are all over the partitions, so they seldom share one as messages do. */
  commit: 1,
  /** A new account: the commits of its login name, of itself and of its tags. */
  signUp: 4,
  /** The hash of a password. Only floods pay for it (session/password-queue.ts). */
  password: 50,
  /** A message to another topic or user that a request causes. */
  outboxMessage: 0.2,
  /** A byte of a description, a list or history, from its owner to the client. */
  byteOut: 15e-6,
  /** A message that is looked through for words. */
  searched: 7e-3,
  /** A byte of it. Texts with accents take most. */
  searchedByte: 60e-6,
  /** A connection that is accepted, and closed. */
  connection: 0.2,
  /** Its handshake of TLS. */
  handshake: 3,
  /** A plain HTTP request. */
  httpRequest: 0.2,
  /** A request of a stranger at the addresses for the API, for administration or for gRPC. */
  strangerRequest: 0.5,
  /** A frame of HTTP/2 that brings bytes to a call, or one of another protocol that has waited. */
  frame: 2e-3,
  /** A byte of HTTP/2 that no call gets: pings, settings, headers, whatever is skipped. */
  frameByte: 100e-6,
  /** The text of all metrics. */
  metrics: 5,
  /** A byte of a file: kept on several nodes, or sent. */
  fileByteIn: 10e-6,
  fileByteOut: 2e-6,
  /** A part of a form, with its headers. */
  formPart: 0.5,
  /** A byte of a large request. */
  byteIn: 65e-6,
} as const

/** Requests up to so many bytes are not charged by size. */
const smallRequestBytes = 4_096

/** What it costs to read a request of so many bytes, ms. */
export function requestWork(bytes: number): number {
  return work.request + (bytes > smallRequestBytes ? bytes * work.byteIn : 0)
}

/**
 * What the changes of a command cost, ms. A `set` or `del` is taken for one commit. Outbox messages take two more, where they arrive and
 * where they are removed; several partitions write those together.
 */
export function changeWork(kind: Command['kind'], outboxMessages: number): number {
  if (outboxMessages > 0) return 3 * work.commit + outboxMessages * work.outboxMessage
  return kind === 'set' || kind === 'del' ? work.commit : 0
}

/** Texts up to so many bytes cannot take much longer than their price says. */
const untimedBytes = 256
/** What a longer one is charged for its time at most, ms: for each byte, and in all. If it took longer, the node stood still. */
const mostPerByteMs = 1e-3
const mostPerTextMs = 1_000

/** Work that a user may cause at once, ms. Above: the user is in debt. */
const allowanceMs = 50
/** Work that a user may cause without getting into debt, ms a second: a hundred small messages, and a little more. */
const freePerS = 60
/** A debtor is new for so long, ms. So is a user again who has not been heavy for as long. */
const newMs = 10_000
/** New debtors get at least this part of what is paid, as the new flows of RFC 8290 go first. */
const newPart = 0.75
/** How often debts are counted while there are any, ms. */
const payEveryMs = 5
/** Time above this since the last count does not count, ms: the node or its machine has too much to do. */
const latestMs = 2 * payEveryMs
/** Users whose latest work is remembered. Above: the one not seen for longest begins anew. */
const maxRemembered = 16_384
/** Waiters that have gone are taken out of a line when it has doubled, and is at least so long. */
const leastTidied = 64

interface Debt {
  /** Work that was done for the user and is not paid yet, ms. */
  ms: number
  /** When `ms` was right, monotonic ms. */
  at: number
  /** When the user last had caused too much, monotonic ms. */
  heavyAt: number
  /** Until when the user is a new debtor, monotonic ms. */
  newUntil: number
}

interface Waiter {
  readonly goOn: () => void
  readonly isGone: (() => boolean) | undefined
}

interface Debtor extends Debt {
  waiting: Waiter[]
  /** The length at which `waiting` is tidied next. */
  tidyAt: number
}

/** Says whether users wait for the work of others: both must be so (pressure.ts). */
export interface Waits {
  readonly all: Strain
  /** Somebody who has caused little work so far has sent something, at monotonic ms. */
  light(payer: string, now: number): void
  /** This user has caused much work, at monotonic ms. */
  heavy(payer: string, now: number): void
}

/**
 * Charges users for the work that their requests cause, so that heavy requests of some do not hold
 * up the others (P10). Whoever causes little never waits. Who causes much pays only while others wait for
 * it: then all who are in debt share a part of the node's time, and this part shrinks until nobody has to
 * wait for them any more. New debtors get most of it: somebody who opens an app is done in a moment, and a flood goes on.
 */
export class WorkDebts {
  /** All that anybody was charged so far, ms. */
  chargedMs = 0
  readonly #pressure: Waits
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #waits: Counter
  readonly #count: Gauge
  readonly #shareGauge: Gauge
  readonly #share: DebtorsShare
  readonly #debts = lruCache<string, Debt>(maxRemembered)
  readonly #debtors = new Map<string, Debtor>()
  readonly #attention: Attention
  #paying: Cancel | null = null
  #paidAt = 0

  constructor(deps: { clock: Clock; timers: Timers; metrics: Metrics; pressure: Waits }) {
    this.#pressure = deps.pressure
    this.#clock = deps.clock
    this.#timers = deps.timers
    this.#waits = deps.metrics.counter(
      'work_waits_total',
      'Pieces of work that waited because their user had caused too much',
    )
    this.#count = deps.metrics.gauge(
      'work_debtors',
      'Users and addresses whose requests wait because they have caused too much work',
    )
    this.#shareGauge = deps.metrics.gauge(
      'work_debtors_share',
      'What the node works for these users together, as a share of one core; 4: they do not wait. It starts at 0.1',
    )
    this.#share = new DebtorsShare(deps.clock.monotonic())
    this.#attention = new Attention(deps.timers, () => this.#look())
  }

  close(): void {
    this.#attention.close()
    this.#paying?.()
  }

  /** True if the user must wait before anything more is begun. Called for every request. */
  isInDebt(payer: string): boolean {
    return this.#debtors.size > 0 && this.#debtors.has(payer)
  }

  /** How many pieces of work wait until the user has paid. */
  waitingOf(payer: string): number {
    return this.#debtors.get(payer)?.waiting.length ?? 0
  }

  /**
   * The user has caused work, ms. `payer` '': a program of the operator, which pays nothing.
   * `isWaitedFor` false: nobody waits for an answer, so heavy users need not give way to this one.
   */
  charge(payer: string, ms: number, isWaitedFor = true): void {
    if (ms === 0 || payer === '') return
    this.chargedMs += ms
    const debtor = this.#debtors.size === 0 ? undefined : this.#debtors.get(payer)
    if (debtor !== undefined) {
      debtor.ms += ms
      return
    }
    const now = this.#clock.monotonic()
    let debt = this.#debts.get(payer)
    if (debt === undefined) {
      debt = { ms: 0, at: now, heavyAt: -Infinity, newUntil: -Infinity }
      this.#debts.set(payer, debt)
    }
    debt.ms = Math.max(0, debt.ms - ((now - debt.at) * freePerS) / 1_000) + ms
    debt.at = now
    if (isWaitedFor && debt.ms <= allowanceMs / 2) this.#pressure.light(payer, now)
    if (debt.ms <= allowanceMs) return
    if (now - debt.heavyAt > newMs) debt.newUntil = now + newMs
    debt.heavyAt = now
    this.#heavy(payer, now)
    this.#attention.rouse()
    if (this.#share.isUnlimited) debt.ms = allowanceMs
    else this.#begin(payer, debt)
  }

  /** For `chargeTime`: a clock that is put back by all that is charged, ms. It is not read for a text known to be short. */
  stopwatch(bytes = Infinity): number {
    return bytes <= untimedBytes ? 0 : this.#clock.monotonic() - this.chargedMs
  }

  /**
   * Charges the time that a text of so many bytes has taken since `began`, less what was charged meanwhile and `paidMs`.
   * Prices go by size, but a text of many small values or of odd letters takes thirty times as long as others.
   */
  chargeTime(payer: string, began: number, bytes: number, paidMs = 0): void {
    if (bytes <= untimedBytes) return
    const ms = Math.min(this.stopwatch() - began - paidMs, bytes * mostPerByteMs, mostPerTextMs)
    if (ms > 0) this.charge(payer, ms, false)
  }

  /** Takes up to `ms` off a debt, because somebody else pays them. Returns how much that was. */
  relieve(payer: string, ms: number): number {
    const debtor = this.#debtors.get(payer)
    if (debtor === undefined) return 0
    const relief = Math.min(ms, debtor.ms)
    debtor.ms -= relief
    return relief
  }

  /**
   * Calls `then` when the user may cause more work: at once, or when the debt is paid. Once `isGone` is true, the wait may be
   * dropped. Give it for a connection: no bound counts those that have closed, and this would keep them in memory.
   */
  whenPaid(payer: string, then: () => void, isGone?: () => boolean): void {
    const debtor = this.#debtors.get(payer)
    if (debtor === undefined) return then()
    this.#waits.add()
    if (debtor.waiting.length >= debtor.tidyAt) {
      debtor.waiting = debtor.waiting.filter(isThere)
      debtor.tidyAt = Math.max(leastTidied, 2 * debtor.waiting.length)
    }
    debtor.waiting.push({ goOn: then, isGone })
  }

  /** Resolves when the user may cause more work; perhaps never, once `isGone` is true. */
  paid(payer: string, isGone?: () => boolean): Promise<void> | undefined {
    if (!this.isInDebt(payer)) return undefined
    return new Promise((resolve) => this.whenPaid(payer, resolve, isGone))
  }

  #begin(payer: string, { ms, at, heavyAt, newUntil }: Debt): void {
    this.#debts.delete(payer)
    this.#debtors.set(payer, { ms, at, heavyAt, newUntil, waiting: [], tidyAt: leastTidied })
    this.#count.set(this.#debtors.size)
    if (this.#paying !== null) return
    this.#paidAt = at
    this.#paying = this.#timers.every(payEveryMs, () => this.#pay())
  }

  #pay(): void {
    const now = this.#clock.monotonic()
    const elapsed = Math.min(now - this.#paidAt, latestMs)
    const isFree = this.#share.isUnlimited
    const paidMs = (elapsed * this.#share.msPerS) / 1_000
    const parts = this.#parts(now)
    this.#paidAt = now
    const free: (readonly [payer: string, debtor: Debtor])[] = []
    for (const [payer, debtor] of this.#debtors) {
      const { newUntil } = debtor
      if (isFree) debtor.ms = allowanceMs
      else debtor.ms -= paidMs * (now < newUntil ? parts.ofNew : parts.ofOld)
      if (debtor.ms > allowanceMs) continue
      this.#debtors.delete(payer)
      this.#debts.set(payer, { ms: debtor.ms, at: now, heavyAt: now, newUntil })
      free.push([payer, debtor])
    }
    this.#count.set(this.#debtors.size)
    if (this.#debtors.size === 0) {
      this.#paying?.()
      this.#paying = null
    }
    for (const [payer, debtor] of free) {
      if (isFree) for (const { goOn } of debtor.waiting) goOn()
      else this.#wakeOne(payer, debtor, now)
    }
  }

  /** The part of a payment that each new debtor gets, and each other one. */
  #parts(now: number): { readonly ofNew: number; readonly ofOld: number } {
    const all = this.#debtors.size
    let fresh = 0
    for (const { newUntil } of this.#debtors.values()) if (now < newUntil) fresh++
    if (fresh === 0 || fresh >= all * newPart) return { ofNew: 1 / all, ofOld: 1 / all }
    return { ofNew: newPart / fresh, ofOld: (1 - newPart) / (all - fresh) }
  }

  /** The others follow with the next payments: what begins in one moment is in the way of everybody else, however little it is. */
  #wakeOne(payer: string, { waiting, tidyAt, newUntil }: Debtor, at: number): void {
    const first = waiting.findIndex(isThere)
    if (first < 0) return
    waiting.splice(0, first)
    waiting.shift()?.goOn()
    if (waiting.length === 0) return
    if (!this.#debtors.has(payer))
      this.#begin(payer, { ms: allowanceMs, at, heavyAt: at, newUntil })
    const debtor = this.#debtors.get(payer) as Debtor
    for (const waiter of debtor.waiting) waiting.push(waiter) // not the other way round: these may be very many
    debtor.waiting = waiting
    debtor.tidyAt = tidyAt
  }

  /** Sees whether users wait for others. Returns true while somebody is in debt. */
  #look(): boolean {
    const now = this.#clock.monotonic()
    // A large debt takes long to pay, and its work to do.
    const [debtor] = this.#debtors.keys()
    if (debtor !== undefined) this.#heavy(debtor, now)
    this.#share.follow(this.#pressure.all, now)
    this.#shareGauge.set(this.#share.msPerS / 1_000)
    return debtor !== undefined
  }

  #heavy(payer: string, now: number): void {
    this.#share.used(now)
    this.#pressure.heavy(payer, now)
  }
}

function isThere({ isGone }: Waiter): boolean {
  return isGone?.() !== true
}
