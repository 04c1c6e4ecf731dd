/** So many late answers in a row make a link slow. A node that stands still for a moment gives fewer. */
const lateInARow = 10
/** After so many quiet round trips, the shortest of them replaces all earlier ones. */
const quietToForget = 10

/** The times between the pings of one connection and their answers. */
export class RoundTrips {
  readonly #slowMs: number
  #averageMs: number | undefined
  #leastMs: number | undefined
  readonly #quiet: number[] = []
  #late = 0

  constructor(slowMs: number) {
    this.#slowMs = slowMs
  }

  /** Undefined before the first answer. */
  get averageMs(): number | undefined {
    return this.#averageMs
  }

  /** That of an empty line, as far as it is known. Undefined before the first answer. */
  get leastMs(): number | undefined {
    return this.#leastMs
  }

  get isSlow(): boolean {
    return this.#late >= lateInARow
  }

  /** Returns true if the link has become slow with this one. `isQuiet`: no bulk stream of this node has moved meanwhile. */
  add(ms: number, isQuiet: boolean): boolean {
    const average = this.#averageMs ?? ms
    this.#averageMs = average + (ms - average) / 8
    this.#leastMs = Math.min(this.#leastMs ?? ms, ms)
    if (isQuiet) this.#quiet.push(ms)
    if (this.#quiet.length === quietToForget) this.#leastMs = Math.min(...this.#quiet.splice(0))
    this.#late = ms > this.#slowMs ? this.#late + 1 : 0
    return this.#late === lateInARow
  }
}
