/** Topics whose time is remembered. Above: the later half is forgotten, and a round finds them again. */
export const maxPlanned = 512

/**
 * When to look at which topic of a partition, so that none is read again before its time. It holds only the next ones: for the
 * others it knows when a round over all topics must begin. Times are ms since 1970.
 */
export class SweepPlan {
  readonly #times = new Map<string, number>()
  /** No time of a topic is earlier. */
  #soonest = Infinity
  #roundAt = Infinity

  get isEmpty(): boolean {
    return this.#times.size === 0 && this.#roundAt === Infinity
  }

  /** Infinity: there is nothing to look for. */
  set(name: string, at: number): void {
    if (at >= this.#roundAt) return void this.#times.delete(name)
    this.#times.set(name, at)
    this.#soonest = Math.min(this.#soonest, at)
    if (this.#times.size <= maxPlanned) return
    const times = [...this.#times].toSorted(([, a], [, b]) => a - b)
    for (const [later, time] of times.slice(maxPlanned / 2)) {
      this.#times.delete(later)
      this.#roundAt = Math.min(this.#roundAt, time)
    }
  }

  /** As `set`, for a time that may be out of date: an earlier one stays. */
  setAtLatest(name: string, at: number): void {
    this.set(name, Math.min(at, this.#times.get(name) ?? Infinity))
  }

  /** Removes topics whose time has come, and returns them. */
  takeDue(now: number, most: number): string[] {
    if (now < this.#soonest) return []
    const due = [...this.#times].filter(([, at]) => at <= now).slice(0, most)
    for (const [name] of due) this.#times.delete(name)
    this.#soonest = Math.min(...this.#times.values())
    return due.map(([name]) => name)
  }

  /** True: begin a round now, and set the times of all topics. */
  takeRound(now: number): boolean {
    if (now < this.#roundAt) return false
    this.#roundAt = Infinity
    return true
  }
}
