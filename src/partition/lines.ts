/** Up to so many wait whole, so that a short burst needs no read. Of further ones only the number is kept. */
const maxWhole = 256

/**
 * The deliveries that wait behind another one of their topic or user, for a receiver that keeps an order. Each of those
 * has a line from when its first delivery is handed over until its last one has ended.
 */
export class Lines<Delivery extends { readonly number: number }> {
  /** By topic or user, ascending. */
  readonly #lines = new Map<string, (Delivery | number)[]>()
  #waiting = 0
  /** None waits below this number. */
  #droppedBefore = 0

  /** How many lines there are. Some may be empty. */
  get count(): number {
    return this.#lines.size
  }

  /** In all lines. */
  get waiting(): number {
    return this.#waiting
  }

  /** Of all that wait. */
  get numbers(): number[] {
    return [...this.#lines.values()].flat().map(numberOf)
  }

  /** The number of the first in each line that is not empty. */
  get firsts(): Map<string, number> {
    const firsts = new Map<string, number>()
    for (const [entity, [first]] of this.#lines) {
      if (first !== undefined) firsts.set(entity, numberOf(first))
    }
    return firsts
  }

  /** True: it waits. False: it is its turn, and the next ones will wait behind it. */
  join(entity: string, delivery: Delivery): boolean {
    const line = this.#lines.get(entity)
    if (line === undefined) this.#lines.set(entity, [])
    else line.push(this.#waiting++ < maxWhole ? delivery : delivery.number)
    return line !== undefined
  }

  firstOf(entity: string): Delivery | number | undefined {
    return this.#lines.get(entity)?.[0]
  }

  /** Takes the first out of its line. If there is none, the line ends. */
  shift(entity: string): void {
    if (this.#lines.get(entity)?.shift() === undefined) this.#lines.delete(entity)
    else this.#waiting--
  }

  /** Takes out those below this number. Returns how many they were, and the number of the last. */
  dropBefore(number: number): { readonly count: number; readonly last: number } {
    const dropped = { count: 0, last: 0 }
    if (number <= this.#droppedBefore) return dropped
    this.#droppedBefore = number
    for (const line of this.#lines.values()) {
      const gone = line.splice(0, countBelow(line, number))
      dropped.count += gone.length
      dropped.last = Math.max(dropped.last, numberOf(gone.at(-1) ?? 0))
    }
    this.#waiting -= dropped.count
    return dropped
  }

  /** Takes out those from this number on. */
  dropFrom(number: number): void {
    for (const line of this.#lines.values()) {
      this.#waiting -= line.splice(countBelow(line, number)).length
    }
  }
}

type Numbered = { readonly number: number } | number

function numberOf(it: Numbered): number {
  return typeof it === 'number' ? it : it.number
}

function countBelow(line: readonly Numbered[], number: number): number {
  const index = line.findIndex((it) => numberOf(it) >= number)
  return index < 0 ? line.length : index
}
