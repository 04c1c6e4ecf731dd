import type { NodeIndex } from '../ids/node-index.ts'
import type { Cancel, Clock, Timers } from '../ports.ts'

/** Tasks that run in one go. When a node has died, all its topics are due at the same moment. */
export const maxDueAtOnce = 64

/** Nodes need so long to report who is there, after a change of owner or a broken link, ms. */
export const reportMs = 1_000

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
  /** The grace that began with the ownership, and who waits for it. They come before all others. */
  readonly #firstEndsAt: number
  readonly #waitingForFirst = new Set<Waiting>()
  #timer: Cancel | null = null

  constructor(deps: GraceDeps) {
    this.#deps = deps
    this.#firstEndsAt = deps.clock.monotonic() + deps.graceMs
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
    return this.#wait(this.#waiting, this.#deps.clock.monotonic() + this.#deps.graceMs, task)
  }

  /** True if all nodes have had their time since this node became the owner. */
  get isFirstOver(): boolean {
    return this.#reporting.size === 0 && this.#deps.clock.monotonic() >= this.#firstEndsAt
  }

  afterFirst(task: () => void): Cancel {
    return this.#wait(this.#waitingForFirst, this.#firstEndsAt, task)
  }

  close(): void {
    this.#timer?.()
    this.#timer = null
    this.#waiting.clear()
    this.#waitingForFirst.clear()
  }

  #wait(queue: Set<Waiting>, dueAt: number, task: () => void): Cancel {
    const waiting = { dueAt, task }
    queue.add(waiting)
    this.#plan()
    return () => void queue.delete(waiting)
  }

  #plan(): void {
    if (this.#timer !== null || this.#reporting.size > 0) return
    const [first] = this.#waitingForFirst.size > 0 ? this.#waitingForFirst : this.#waiting
    if (first === undefined) return
    const ms = Math.max(0, first.dueAt - this.#deps.clock.monotonic())
    this.#timer = this.#deps.timers.after(ms, () => this.#run())
  }

  #run(): void {
    const now = this.#deps.clock.monotonic()
    let left = this.#reporting.size > 0 ? 0 : maxDueAtOnce
    for (const queue of [this.#waitingForFirst, this.#waiting]) {
      for (const waiting of queue) {
        if (left === 0 || waiting.dueAt > now) break
        left--
        queue.delete(waiting)
        waiting.task()
      }
    }
    this.#timer = null
    this.#plan()
  }
}
