import type { Cancel, Clock, Histogram, Timers } from '../ports.ts'
import { TimingWheel, WheelEntry } from './timing-wheel.ts'

/** What Heartbeat calls for each connection. */
export interface HeartbeatListener {
  /** False: the client need not give a sign of life now. */
  readonly isAsked: boolean
  /** Ask the client for a sign of life. */
  ping(): void
  /** Nothing came during the idle time. Return false to give the client that time once more. */
  silent(): boolean
  /** The deadline has passed. */
  late(): void
}

/**
 * Precision of deadlines, ms, and how often they are checked. Short limits need more precision: a
 * pong must be noticed in the time between ping and limit, a tenth of the limit. The longest is as often as an idle node wakes anyway.
 */
const maxTickMs = 250
const minTickMs = 10
/** A tick that comes late counts as so many at most, and so many ms. For the rest of the time the node stood still. */
const maxLateTicks = 10
const maxLateMs = 1_000
/** One round of the wheel takes 128 s, so hardly any entry waits for a second round. */
const slots = 512
/** Time between pings, ms. Common proxies cut a connection that was silent for 50 to 60 s. */
const maxPingMs = 25_000
/**
 * With a short idle limit pings come more often, so that the client has a second chance to answer.
 */
const pingShare = 0.45

/**
 * The times of one connection: plain numbers and one entry in the wheel, a hundred bytes in all.
 * Pings go by the clock. The other times go by `Heartbeat.awake`.
 */
export class Pulse extends WheelEntry {
  readonly #heart: Heartbeat
  readonly beating: HeartbeatListener
  heardAt: number
  pingAt: number
  /** When the next step (hi, login) is due. Infinity when all are done. */
  deadlineAt: number
  /** When the last ping was sent. 0: it was answered. */
  pingedAt = 0
  /** How long the client may be silent, ms. */
  silentMs: number
  /** Since when a ping waits for a sign of life. Infinity: none does. */
  askedAt = Infinity
  hasEnded = false

  constructor(heart: Heartbeat, beating: HeartbeatListener, now: number, times: HeartTimes) {
    super()
    this.#heart = heart
    this.beating = beating
    this.heardAt = heart.awake
    this.pingAt = now + pingEvery(times)
    this.deadlineAt = heart.awake + times.deadlineMs
    this.silentMs = times.idleMs
  }

  override fire(): void {
    this.#heart.fired(this)
  }
}

export interface HeartTimes {
  readonly idleMs: number
  readonly deadlineMs: number
}

function pingEvery({ idleMs }: HeartTimes): number {
  return Math.min(maxPingMs, idleMs * pingShare)
}

/** Pings, idle limits and deadlines of all connections of a node, on one timing wheel. */
export class Heartbeat {
  readonly #clock: Clock
  readonly #times: HeartTimes
  readonly #roundTrip: Histogram
  readonly #wheel: TimingWheel
  readonly #timers: Timers
  readonly #tickMs: number
  /** Null while there is no connection. */
  #ticking: Cancel | null = null
  /** Monotonic ms at the last tick, which is precise enough here. */
  #now: number
  /** How long the node has stood still so far, ms. */
  #stoodMs = 0

  constructor(clock: Clock, timers: Timers, times: HeartTimes, roundTrip: Histogram) {
    this.#clock = clock
    this.#times = times
    this.#roundTrip = roundTrip
    this.#now = clock.monotonic()
    const tickMs = Math.max(minTickMs, Math.min(maxTickMs, Math.floor(times.idleMs / 100)))
    this.#wheel = new TimingWheel(tickMs, slots, this.#now)
    this.#timers = timers
    this.#tickMs = tickMs
  }

  /**
   * Monotonic ms at the last tick, less the time in which the node stood still. Clients are judged by it: such a node has
   * asked them nothing, and has not read what they sent.
   */
  get awake(): number {
    return this.#now - this.#stoodMs
  }

  get size(): number {
    return this.#wheel.size
  }

  /** Begins to watch a connection. Its first deadline is `deadlineMs` of the options. */
  begin(beating: HeartbeatListener): Pulse {
    if (this.#ticking === null) {
      this.tick()
      this.#ticking = this.#timers.every(this.#tickMs, () => this.#tickOn())
    }
    const pulse = new Pulse(this, beating, this.#now, this.#times)
    this.#plan(pulse)
    return pulse
  }

  /** Sets the next deadline, ms from now. Infinity: none. */
  expect(pulse: Pulse, withinMs: number): void {
    pulse.deadlineAt = this.awake + withinMs
    this.#plan(pulse)
  }

  /** From now on the client may be silent for `ms`, as long as no ping waits for an answer. */
  allowSilence(pulse: Pulse, ms: number): void {
    pulse.silentMs = ms
    this.#plan(pulse)
  }

  heard(pulse: Pulse): void {
    pulse.heardAt = this.awake
    pulse.askedAt = Infinity
  }

  pong(pulse: Pulse): void {
    this.heard(pulse)
    if (pulse.pingedAt === 0) return
    this.#roundTrip.observe((this.#clock.monotonic() - pulse.pingedAt) / 1_000)
    pulse.pingedAt = 0
  }

  end(pulse: Pulse): void {
    pulse.hasEnded = true
    this.#wheel.cancel(pulse)
  }

  /** Called at each tick. Public for tests that control the time. */
  tick(): void {
    const now = this.#clock.monotonic()
    const countedMs = Math.min(maxLateTicks * this.#tickMs, maxLateMs)
    this.#stoodMs += Math.max(0, now - this.#now - countedMs)
    this.#now = now
    this.#wheel.advance(now)
  }

  close(): void {
    this.#ticking?.()
  }

  #tickOn(): void {
    this.tick()
    if (this.size > 0) return
    this.#ticking?.()
    this.#ticking = null
  }

  fired(pulse: Pulse): void {
    if (this.awake >= pulse.deadlineAt) return pulse.beating.late()
    if (this.awake >= this.#silenceEndsAt(pulse)) {
      if (pulse.beating.silent()) return
      this.heard(pulse)
    }
    if (this.#now >= pulse.pingAt) {
      pulse.pingAt = this.#now + pingEvery(this.#times)
      if (pulse.beating.isAsked) {
        pulse.pingedAt = this.#clock.monotonic()
        pulse.askedAt = Math.min(pulse.askedAt, this.awake)
        pulse.beating.ping()
      }
    }
    this.#plan(pulse)
  }

  /** A ping must be answered in the usual time, however long the client may be silent otherwise. */
  #silenceEndsAt({ heardAt, silentMs, askedAt }: Pulse): number {
    return Math.min(heardAt + silentMs, askedAt + this.#times.idleMs)
  }

  #plan(pulse: Pulse): void {
    if (pulse.hasEnded) return // by what it was just asked
    const limit = Math.min(this.#silenceEndsAt(pulse), pulse.deadlineAt)
    this.#wheel.schedule(pulse, Math.min(pulse.pingAt, limit + this.#stoodMs))
  }
}
