import type { Cancel } from '../ports.ts'

/** Timers of Node may fire up to so much too early, ms. */
const earlyMs = 2
/** Tasks with this period, ms, or a longer one run at the same moments on all idle nodes. */
const sharedMs = 250
/** A process is idle while its event loop is busy for less than this share of its time, looked at so often, ms. */
const idleShare = 0.05
const lookEveryMs = 1_000
/** When the process began, ms since 1970. */
const began = Math.round(performance.timeOrigin)

interface Periodic {
  readonly periodMs: number
  readonly task: () => void
  /** When it is due, ms since the process began. */
  at: number
  isCancelled: boolean
}

/**
 * Tasks that run again and again, each at multiples of its period. So those of all parts wake the
 * process together: waking up is most of what an idle node costs. Rare tasks of idle processes count from the same moment
 * by the clocks of all machines. So what the nodes send each other arrives while they are awake. Busy ones each have moments of
 * their own: otherwise a message that needs a majority would find all nodes at their tasks.
 */
export class PeriodicTasks {
  readonly #run: (task: () => void) => void
  readonly #onWake: (lateMs: number) => void
  readonly #tasks = new Set<Periodic>()
  #waking: NodeJS.Timeout | undefined
  #wakesAt = Infinity
  #isIdle = true
  #lookedAt = 0
  #loop = performance.eventLoopUtilization()

  /** `onWake` gets how much later than planned the event loop came, ms. */
  constructor(run: (task: () => void) => void, onWake: (lateMs: number) => void) {
    this.#run = run
    this.#onWake = onWake
  }

  /** The first run comes within one period. If one is late, the next is not; missed ones are not repeated. */
  add(ms: number, task: () => void): Cancel {
    const periodMs = Math.max(1, Math.round(ms))
    const at = this.#next(performance.now(), periodMs)
    const periodic: Periodic = { periodMs, task, at, isCancelled: false }
    this.#tasks.add(periodic)
    if (at < this.#wakesAt) this.#wakeAt(at)
    return () => {
      periodic.isCancelled = true
      this.#tasks.delete(periodic)
      if (this.#tasks.size === 0) this.#wakeAt(Infinity)
    }
  }

  readonly #wake = (): void => {
    this.#onWake(Math.max(0, performance.now() - this.#wakesAt))
    const now = performance.now() + earlyMs
    if (now - this.#lookedAt >= lookEveryMs) this.#look(now)
    this.#wakesAt = 0 // no timer for what is added meanwhile
    for (const periodic of this.#tasks) {
      if (periodic.at > now || periodic.isCancelled) continue
      this.#run(periodic.task)
      periodic.at = this.#next(Math.max(periodic.at, performance.now()), periodic.periodMs)
    }
    let next = Infinity
    for (const { at } of this.#tasks) if (at < next) next = at
    this.#wakeAt(next)
  }

  #wakeAt(at: number): void {
    clearTimeout(this.#waking)
    this.#wakesAt = at
    if (at < Infinity) this.#waking = setTimeout(this.#wake, Math.max(0, at - performance.now()))
  }

  #look(now: number): void {
    const loop = performance.eventLoopUtilization()
    this.#isIdle = performance.eventLoopUtilization(loop, this.#loop).utilization < idleShare
    this.#loop = loop
    this.#lookedAt = now
  }

  /** The first multiple of `periodMs` after `now`. */
  #next(now: number, periodMs: number): number {
    // Not the ticks of Raft: members that campaign at the same moment do not elect anybody.
    const shift = this.#isIdle && periodMs >= sharedMs ? began : 0
    return (Math.floor((now + shift) / periodMs) + 1) * periodMs - shift
  }
}
