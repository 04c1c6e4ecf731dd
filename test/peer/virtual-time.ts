import type { Clock, Timers } from '../../src/ports.ts'

/** Time that moves only when told to. Timers fire in order of their time, `soon` at once after. */
export class VirtualTime implements Clock, Timers {
  #now: number
  #queue: { at: number; task: () => void }[] = []
  #soon: (() => void)[] = []

  constructor(start = 1_000) {
    this.#now = start
  }

  now(): number {
    return this.#now
  }

  monotonic(): number {
    return this.#now
  }

  /** The clock of a node whose wall clock is so far ahead. */
  ahead(ms: number): Clock {
    return ms === 0 ? this : { now: () => this.now() + ms, monotonic: () => this.monotonic() }
  }

  after(ms: number, task: () => void): () => void {
    const entry = { at: this.#now + ms, task }
    this.#queue.push(entry)
    return () => {
      this.#queue = this.#queue.filter((other) => other !== entry)
    }
  }

  every(ms: number, task: () => void): () => void {
    let cancel = () => {}
    const arm = (): void => {
      cancel = this.after((Math.floor(this.#now / ms + 1e-9) + 1) * ms - this.#now, () => {
        arm()
        task()
      })
    }
    arm()
    return () => cancel()
  }

  soon(task: () => void): void {
    this.#soon.push(task)
  }

  /** Timers that fire only until the one who has set them `isOver`. */
  until(isOver: () => boolean): Timers {
    const guarded = (task: () => void) => () => void (isOver() || task())
    return {
      after: (ms, task) => this.after(ms, guarded(task)),
      every: (ms, task) => {
        const cancel = this.every(ms, () => (isOver() ? cancel() : task()))
        return cancel
      },
      soon: (task) => this.soon(guarded(task)),
    }
  }

  get waiting(): number {
    return this.#queue.length
  }

  /** The running task takes so long. No timer fires meanwhile. */
  work(ms: number): void {
    this.#now += ms
  }

  /** Moves time on by `ms`; a jump in one step when `isStall`. */
  advance(ms: number, isStall = false): void {
    const end = this.#now + ms
    if (isStall) this.#now = end
    for (;;) {
      for (const task of this.#soon.splice(0)) task()
      let [next] = this.#queue
      for (const other of this.#queue) if (other.at < next!.at) next = other
      if (next === undefined || next.at > end) break
      this.#queue = this.#queue.filter((other) => other !== next)
      this.#now = Math.max(this.#now, next.at)
      next.task()
    }
    this.#now = Math.max(this.#now, end)
  }
}
