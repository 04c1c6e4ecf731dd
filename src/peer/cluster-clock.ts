import type { NodeIndex } from '../ids/node-index.ts'
import { majority } from '../majority.ts'
import type { Clock, Gauge, Logger, Metrics } from '../ports.ts'

/**
 * Clocks agree if they differ by no more than this, ms. The time of a node differs from that of a
 * majority by no more, either.
 */
export const toleranceMs = 2_000
/** A clock that differs from the monotonic one by no more than before, ms, has not been set, and its machine has not slept. */
const evenMs = 20
/** What a peer said longer ago than this does not count, ms. */
const freshMs = 10_000
/** An answer that took longer says too little about the time, ms. */
const maxTookMs = 1_000
/**
 * A jump that most machines have made is accepted after this part of its length, but within these
 * limits, ms.
 */
const patience = { part: 0.1, leastMs: 5_000, mostMs: 24 * 3_600_000 } as const
/** A time that is further than this from the one that the node last knew is in doubt, ms. */
const maxLeapMs = 3 * 24 * 3_600_000
/** What the node remembers for its next start is no further than this from the time that it knows, ms. */
const rememberEveryMs = 3_600_000

/** The clocks of a node: wall clock, ms since 1970. */
export interface ClockReading {
  /** The time that the node uses. */
  readonly agreed: number
  /** The clock of its machine. */
  readonly machine: number
}

/** How nodes exchange their times. */
export interface TimeExchange {
  read(): ClockReading
  /** `tookMs`: the time between request and answer. */
  heard(node: NodeIndex, reading: ClockReading, tookMs: number): void
  /** Chooses anew whom to believe. To be called at least once a second. */
  decide(): void
}

/**
 * Where the time of a node comes from. `machine`: the clock of its machine. `majority`: most other
 * nodes agree on a time that is not that of this machine. `held`: the machine's clock jumped and
 * nobody confirms it, so the node counts on from the time before.
 */
export type ClockSource = 'machine' | 'majority' | 'held'

export interface ClockReport {
  readonly source: ClockSource
  /** How far the machine's clock is ahead of the time that the node uses, ms. */
  readonly aheadMs: number
  /**
   * When the node will accept the machine's clock if the clocks stay as they are, ms from now.
   * Null: not by itself.
   */
  readonly believedInMs: number | null
  /** Only while the time is in doubt: how far it is ahead of the one that the node last knew, ms. */
  readonly leapMs?: number
  /** How far the machines of the other nodes are ahead, as last heard. */
  readonly peers: readonly { readonly node: NodeIndex; readonly aheadMs: number }[]
}

/**
 * Both as differences to this node's monotonic clock, so that they stay right while time passes.
 */
interface Peer extends ClockReading {
  readonly heardAt: number
}

export interface ClusterClockDeps {
  readonly machine: Clock
  /**
   * ms since the machine was started, including sleep. It distinguishes a machine that slept from a
   * clock that was set.
   */
  readonly sinceBoot?: (() => number) | undefined
  /** How many clocks there are, including that of this node. */
  members(): number
  /** False: the clock of that node is ignored. Missing: none is. */
  counts?(node: NodeIndex): boolean
  /** What `remember` was last given in an earlier run, ms since 1970. Missing: nothing is known. */
  readonly remembered?: number | undefined
  remember?(time: number): void
  readonly logger: Logger
  readonly metrics: Metrics
}

/**
 * The wall clock of a node. It follows the clock of the machine while that runs evenly and most
 * other nodes agree. A jump is not followed before it is confirmed, so no message, id or token gets
 * a time from it. If the clocks of most machines made the same jump (one time server misleads or
 * corrects all of them), it is accepted after a tenth of its length, or when an administrator says
 * so. Monotonic time always comes from the machine.
 *
 * A start cannot tell a wrong clock from a long pause. So a time far from the one that the node last knew is used, but
 * is in doubt for a day, or until an administrator says that it is right. No pause explains an earlier time, so that one
 * stays in doubt until then: messages that carried it would seem old as soon as the clock is right.
 * A jump that undoes such a leap is accepted within seconds.
 */
export class ClusterClock implements Clock, TimeExchange {
  readonly #deps: ClusterClockDeps
  readonly #peers = new Map<NodeIndex, Peer>()
  readonly #ahead: Gauge
  readonly #leap: Gauge
  readonly #time: Gauge
  /** The agreed time minus the monotonic time. */
  #offset: number
  /** The same for the last time that was not in doubt. */
  #known: number
  #remembered: number
  /** When the doubt about a later time ends, monotonic ms. Null: there is no doubt. */
  #doubtEnds: number | null = null
  /** The latest time of the machine that was found to be right. A busy node asks many times in that millisecond. */
  #checked = Number.NaN
  #source: ClockSource = 'machine'
  /** True once a majority was heard. Before that the others know better than this machine. */
  #isSettled = false
  /** Since when most machines confirm the jump of this one, monotonic ms. */
  #confirmedSince: number | null = null
  /**
   * How long the machine had slept since it was started, ms, and what its clock minus the monotonic time was then.
   * A sleep changes both, so the first is read again only when the second has changed: that opens a file.
   */
  #slept: { readonly ms: number; readonly offset: number }

  constructor(deps: ClusterClockDeps) {
    this.#deps = deps
    this.#offset = deps.machine.now() - deps.machine.monotonic()
    this.#known = (deps.remembered ?? deps.machine.now()) - deps.machine.monotonic()
    this.#remembered = deps.remembered ?? -Infinity
    this.#slept = { ms: this.#sleptSoFar(), offset: this.#offset }
    this.#ahead = deps.metrics.gauge(
      'clock_ahead_seconds',
      'How far the clock of this machine is ahead of the time that the node gives out',
    )
    this.#leap = deps.metrics.gauge(
      'clock_leap_seconds',
      'How far the time of this node is ahead of the one that it last knew, while that is in doubt; 0: it is not',
    )
    this.#time = deps.metrics.gauge(
      'clock_timestamp_seconds',
      'The time that this node gives out, since 1970; it is noted each second',
    )
  }

  now(): number {
    const { machine } = this.#deps
    if (this.#source === 'machine') {
      const wall = machine.now()
      if (wall === this.#checked) return wall
      const offset = wall - machine.monotonic()
      if (Math.abs(offset - this.#offset) <= toleranceMs) {
        this.#offset = offset
        return (this.#checked = wall)
      }
      this.decide()
    }
    return Math.round(machine.monotonic() + this.#offset)
  }

  monotonic(): number {
    return this.#deps.machine.monotonic()
  }

  cpuTime(): number {
    return this.#deps.machine.cpuTime?.() ?? this.monotonic()
  }

  get isInDoubt(): boolean {
    return Math.abs(this.#offset - this.#known) > maxLeapMs
  }

  get knownTime(): number {
    return Math.round(this.monotonic() + this.#known)
  }

  read(): ClockReading {
    return { agreed: this.now(), machine: this.#deps.machine.now() }
  }

  /** A peer has reported its time. `tookMs`: the time between request and answer. */
  heard(node: NodeIndex, { agreed, machine }: ClockReading, tookMs: number): void {
    if (this.#deps.counts?.(node) === false) return
    if (tookMs > maxTookMs || !Number.isFinite(agreed) || !Number.isFinite(machine)) return
    const heardAt = this.monotonic()
    const shift = tookMs / 2 - heardAt
    this.#peers.set(node, { agreed: agreed + shift, machine: machine + shift, heardAt })
    // A peer that agrees changes nothing, and on an idle node a decision costs more than its pong.
    const isUsual = this.#isSettled && this.#source === 'machine'
    if (!isUsual || !areNear(agreed + shift, this.#offset)) this.decide()
  }

  decide(): void {
    const mono = this.monotonic()
    for (const [node, { heardAt }] of this.#peers) {
      if (mono - heardAt > freshMs) this.#peers.delete(node)
    }
    const machine = this.#deps.machine.now() - mono
    this.#ahead.set((machine - this.#offset) / 1_000)
    const members = this.#deps.members()
    const quorum = majority(members)
    const others = [...this.#peers.values()]
    const confirming = 1 + others.filter((it) => areNear(it.machine, machine)).length
    const ofMost = majorityOf([this.#offset, ...others.map((it) => it.agreed)], quorum)
    if (areNear(machine, this.#offset) || confirming < quorum) this.#confirmedSince = null
    else this.#confirmedSince ??= mono

    if (this.#agrees(machine, ofMost ?? this.#offset)) this.#take('machine', machine)
    else if (ofMost !== null && !areNear(ofMost, this.#offset)) {
      // The others have another time. Only a node that has just started believes them against most
      // machines.
      if (confirming < quorum || !this.#isSettled) this.#take('majority', ofMost)
    } else if (this.#hasSlept(machine)) {
      this.#peers.clear() // they spoke before that
      this.#take('machine', machine)
    } else if (this.#believedIn(machine, mono) === 0) this.#take('machine', machine)
    else if (this.#source === 'machine') this.#take('held', this.#offset)
    // A new folder knows only what its machine has said. That is no reason to doubt the others.
    if (this.#isNew) this.#known = this.#offset
    if (ofMost !== null || others.length + 1 >= members) this.#isSettled = true
    if (this.#source === 'machine' && Math.abs(machine - this.#slept.offset) > evenMs) {
      this.#slept = { ms: this.#sleptSoFar(), offset: machine }
    }
    this.#weighLeap(mono)
    this.#time.set((mono + this.#offset) / 1_000)
  }

  /** An administrator says that the clock of this machine is right. */
  trust(): void {
    const { machine } = this.#deps
    this.#isSettled = true
    this.#take('machine', machine.now() - machine.monotonic())
    this.#know()
  }

  report(): ClockReport {
    const mono = this.monotonic()
    const machine = this.#deps.machine.now() - mono
    const ends = this.#hasGoneBack ? null : this.#doubtEnds
    const doubtMs = ends === null ? null : Math.round(ends - mono)
    return {
      source: this.#source,
      aheadMs: Math.round(machine - this.#offset),
      believedInMs: this.#source === 'machine' ? doubtMs : this.#believedIn(machine, mono),
      ...(this.isInDoubt && { leapMs: Math.round(this.#offset - this.#known) }),
      peers: [...this.#peers].map(([node, it]) => ({
        node,
        aheadMs: Math.round(it.machine - this.#offset),
      })),
    }
  }

  /** True while the data folder remembers no time, and no majority was heard. */
  get #isNew(): boolean {
    return !this.#isSettled && this.#deps.remembered === undefined
  }

  get #hasGoneBack(): boolean {
    return this.#offset < this.#known
  }

  #weighLeap(mono: number): void {
    if (!this.isInDoubt) return this.#know()
    this.#leap.set((this.#offset - this.#known) / 1_000)
    if (this.#doubtEnds === null) {
      const lastKnown = new Date(mono + this.#known).toISOString()
      this.#deps.logger.error({ lastKnown }, says.inDoubt)
    }
    // A time that this machine contradicts gets no better by waiting.
    if (this.#doubtEnds === null || this.#source !== 'machine' || this.#hasGoneBack) {
      this.#doubtEnds = mono + patience.mostMs
    }
    if (this.#hasGoneBack) this.#remember()
    else if (mono >= this.#doubtEnds) this.#know()
  }

  /** The time that the node uses is not in doubt. */
  #know(): void {
    if (this.#doubtEnds !== null) this.#deps.logger.info({}, 'the clock is no longer in doubt')
    this.#doubtEnds = null
    this.#known = this.#offset
    this.#leap.set(0)
    this.#remember()
  }

  #remember(): void {
    const time = this.knownTime
    if (this.#isNew || Math.abs(time - this.#remembered) < rememberEveryMs) return
    this.#remembered = time
    this.#deps.remember?.(time)
  }

  /** A clock that has left the time of the others must come closer than that to count again. */
  #agrees(machine: number, time: number): boolean {
    return Math.abs(machine - time) <= (this.#source === 'machine' ? toleranceMs : toleranceMs / 2)
  }

  /**
   * How long until a jump that most machines made is accepted, ms. Null: they do not confirm it.
   */
  #believedIn(machine: number, mono: number): number | null {
    if (this.#confirmedSince === null) return null
    const { part, leastMs, mostMs } = patience
    const length = Math.abs(machine - this.#offset)
    const needs = this.#undoesLeap(machine)
      ? leastMs
      : Math.min(Math.max(length * part, leastMs), mostMs)
    return Math.max(0, Math.round(this.#confirmedSince + needs - mono))
  }

  /** True if the time is in doubt, and the machine has jumped back most of the way to the known one: its clock was set right. */
  #undoesLeap(machine: number): boolean {
    const leap = Math.abs(this.#offset - this.#known)
    return this.isInDoubt && Math.abs(machine - this.#known) < leap / 2
  }

  /** True if the machine slept for as long as its clock has jumped, so that the clock is right. */
  #hasSlept(machine: number): boolean {
    return areNear(machine - this.#offset, this.#sleptSoFar() - this.#slept.ms)
  }

  #sleptSoFar(): number {
    const { sinceBoot, machine } = this.#deps
    return sinceBoot === undefined ? 0 : sinceBoot() - machine.monotonic()
  }

  #take(source: ClockSource, offset: number): void {
    const stepMs = Math.round(offset - this.#offset)
    const before = this.#source
    this.#offset = offset
    this.#source = source
    if (before === source && Math.abs(stepMs) <= toleranceMs) return
    const { machine, logger } = this.#deps
    const aheadMs = Math.round(machine.now() - machine.monotonic() - offset)
    const facts = { before, source, stepMs, aheadMs }
    if (source === 'machine') logger.info(facts, 'the clock of this machine counts again')
    else
      logger.error(
        facts,
        `the clock of this machine does not count: ${says[source]}; see flotilla clock`,
      )
  }
}

const says = {
  majority: 'most other nodes agree on another time, which this node takes over',
  held: 'it jumped, and this node counts on from the time before',
  inDoubt:
    'the clock is days away from the time that this node last knew, so it deletes nothing for its age: for a day if the clock is ahead, and as long as it is behind. If the clock is right: flotilla clock trust. If not: docs/operating/wrong-clock.md',
} as const

function areNear(a: number, b: number): boolean {
  return Math.abs(a - b) <= toleranceMs
}

/**
 * A time close to those of at least `quorum` clocks: the middle of the largest such group. Null if
 * there is none.
 */
function majorityOf(times: readonly number[], quorum: number): number | null {
  let best: number[] = []
  for (const time of times) {
    const near = times.filter((other) => areNear(time, other))
    if (near.length > best.length) best = near
  }
  if (best.length < quorum) return null
  return best.toSorted((a, b) => a - b)[best.length >> 1] ?? null
}
