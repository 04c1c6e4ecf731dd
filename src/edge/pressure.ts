import type { NodeIndex } from '../ids/node-index.ts'
import type { Cancel, Clock, Gauge, Metrics, Timers } from '../ports.ts'
import { Attention } from './attention.ts'
import type { StandingQueues } from './standing-queues.ts'

/** The weight of one look in the mean: that of the latest 200 ms counts. */
const weight = 1 / 10
/** A node has too much to do while its event loop is so late on average, ms. */
const lateMs = 1.5
/** How often the other nodes are told, ms. */
const tellEveryMs = 250
/** What a node has said counts for so long, ms. */
const heardForMs = 3 * tellEveryMs
/** Somebody is there for so long after a request, ms. */
const thereForMs = 1_000

/**
 * What a node says of itself. `isLate`: its event loop has too much to do, or what it sends stands in a queue.
 * `isWaitedFor`: users are there who cause little work.
 */
export interface Strain {
  readonly isLate: boolean
  readonly isWaitedFor: boolean
}

export interface PressureDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
  /** Missing: only the event loop can be late. */
  readonly queues?: Pick<StandingQueues, 'stands' | 'waited'> | undefined
  /** Sends this to all other nodes. `isHeavy`: a user of this node has just caused much work. */
  readonly tell: (strain: Strain, isHeavy: boolean) => void
}

interface LightUser {
  payer: string
  /** When it last sent something, monotonic ms. */
  at: number
}

/**
 * Says whether users wait for the work of others: some node of the cluster has too much to do, and on some node
 * there are users who cause little work. A request makes work on several nodes, so it does not matter which.
 */
export class Pressure {
  readonly #clock: Clock
  readonly #tell: PressureDeps['tell']
  readonly #queues: PressureDeps['queues']
  readonly #gauge: Gauge
  readonly #attention: Attention
  readonly #telling: Cancel
  readonly #others = new Map<NodeIndex, Strain & { readonly at: number }>()
  #lookedAt: number
  #delayMs = 0
  /** Users who cause little work and have sent something: the latest two, because one may turn out to cause much. */
  #latest: LightUser = { payer: '', at: -Infinity }
  #before: LightUser = { payer: '', at: -Infinity }
  #sent: Strain = { isLate: false, isWaitedFor: false }
  /** A user has caused much work since the others were told last. */
  #wasHeavy = false

  constructor(deps: PressureDeps) {
    this.#clock = deps.clock
    this.#tell = deps.tell
    this.#queues = deps.queues
    this.#lookedAt = deps.clock.monotonic()
    this.#gauge = deps.metrics.gauge(
      'work_loop_delay_seconds',
      'How late the event loop is, on average over some 200 ms',
    )
    this.#attention = new Attention(deps.timers, () => this.#look())
    this.#telling = deps.timers.every(tellEveryMs, () => this.#tellOthers())
  }

  close(): void {
    this.#attention.close()
    this.#telling()
  }

  /** A user who has caused little work so far has sent something, now. Called for every request. */
  light(payer: string, now: number): void {
    if (payer !== this.#latest.payer) {
      const other = this.#before
      this.#before = this.#latest
      this.#latest = other
      other.payer = payer
    }
    this.#latest.at = now
  }

  /** This user causes much work after all, as a large file does: nobody is to wait for the sake of its own request. */
  heavy(payer: string, now: number): void {
    if (this.#latest.payer === payer) this.#latest.at = -Infinity
    if (this.#before.payer === payer) this.#before.at = -Infinity
    this.#wasHeavy = true
    this.#rouse(now)
  }

  /** `isHeavy`: a user there has just caused much work, which may fall to this node. */
  heard(from: NodeIndex, strain: Strain, isHeavy = false): void {
    const at = this.#clock.monotonic()
    this.#others.set(from, { ...strain, at })
    if (isHeavy && this.all.isWaitedFor) this.#rouse(at)
  }

  /** What all nodes say together. */
  get all(): Strain {
    let { isLate, isWaitedFor } = this.#own()
    const oldest = this.#clock.monotonic() - heardForMs
    for (const other of this.#others.values()) {
      if (other.at < oldest) continue
      isLate ||= other.isLate
      isWaitedFor ||= other.isWaitedFor
    }
    return { isLate, isWaitedFor }
  }

  #rouse(now: number): void {
    if (this.#attention.rouse()) this.#lookedAt = now
  }

  #own(): Strain {
    const now = this.#clock.monotonic()
    return {
      isLate: this.#delayMs > lateMs || this.#queues?.stands(now) === true,
      isWaitedFor: now - Math.max(this.#latest.at, this.#before.at) < thereForMs,
    }
  }

  /** Measures how late the event loop is. Returns true while that matters. */
  #look(): boolean {
    const now = this.#clock.monotonic()
    const delay = Math.max(0, now - this.#lookedAt - this.#attention.everyMs)
    this.#lookedAt = now
    this.#delayMs += (delay - this.#delayMs) * weight
    this.#gauge.set(this.#delayMs / 1_000)
    // Nobody needs to know how late this node is while nobody waits.
    if (!this.all.isWaitedFor) return false
    this.#queues?.waited(this.#attention.everyMs, now)
    // Until the others hear of it, their heavy work goes on growing.
    if (this.#own().isLate !== this.#sent.isLate) this.#tellOthers()
    return delay > lateMs || this.#delayMs > lateMs / 2
  }

  /** Nothing is sent while there is nothing to say. */
  #tellOthers(): void {
    const strain = this.#own()
    if (isNews(strain) || isNews(this.#sent) || this.#wasHeavy) this.#tell(strain, this.#wasHeavy)
    this.#wasHeavy = false
    this.#sent = strain
  }
}

function isNews({ isLate, isWaitedFor }: Strain): boolean {
  return isLate || isWaitedFor
}
