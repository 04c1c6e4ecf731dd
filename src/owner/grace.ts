import type { NodeIndex } from '../ids/node-index.ts'
import type { Cancel, Clock, Timers } from '../ports.ts'

/** Tasks that run in one go. When a node has died, all its topics are due at the same moment. */
export const maxDueAtOnce = 64

export interface GraceDeps {
  readonly clock: Clock
  readonly timers: Timers
  /** How long after the last sign of a user the others learn that the user is offline, ms. */
  readonly graceMs: number
}

interface Waiting {
  /** Monotonic ms. */
  readonly dueAt: number
  readonly task: () => void
}

/**
 * The time that nodes get to say who listens to the topics of one partition. It does not end while a node says that more
 * reports are to come (edge/reports.ts): whoever has not been named yet may well be there.
 */
export class Grace {
  readonly #deps: GraceDeps
  readonly #reporting = new Set<NodeIndex>()
  /** In the order of their times. */
  readonly #waiting = new Set<Waiting>()
  #timer: Cancel | null = null

  constructor(deps: GraceDeps) {
    this.#deps = deps
  }

  /** The nodes whose reports are still to come. */
  get reporting(): ReadonlySet<NodeIndex> {
    return this.#reporting
  }

  setReporting(node: NodeIndex, isReporting: boolean): void {
    if (isReporting) this.#reporting.add(node)
    else if (this.#reporting.delete(node)) this.#plan()
  }

  /** Runs `task` when a grace that begins now is over. */
  after(task: () => void): Cancel {
    const waiting = { dueAt: this.#deps.clock.monotonic() + this.#deps.graceMs, task }
    this.#waiting.add(waiting)
    this.#plan()
    return () => void this.#waiting.delete(waiting)
  }

  close(): void {
    this.#timer?.()
    this.#timer = null
    this.#waiting.clear()
  }

  #plan(): void {
    if (this.#timer !== null || this.#reporting.size > 0) return
    const [first] = this.#waiting
    if (first === undefined) return
    const ms = Math.max(0, first.dueAt - this.#deps.clock.monotonic())
    this.#timer = this.#deps.timers.after(ms, () => this.#run())
  }

  #run(): void {
    const now = this.#deps.clock.monotonic()
    let left = this.#reporting.size > 0 ? 0 : maxDueAtOnce
    for (const waiting of this.#waiting) {
      if (left-- === 0 || waiting.dueAt > now) break
      this.#waiting.delete(waiting)
      waiting.task()
    }
    this.#timer = null
    this.#plan()
  }
}
