/** Up to so many wait whole, so that a short burst needs no read. Of further ones only the number is kept. */
const maxWhole = 256

/**
 * The deliveries that wait behind another one of their topic or user, for a receiver that keeps an order. Each of those
 * has a line from when its first delivery is handed over until its last one has ended.
 */
export class Lines<Delivery extends { readonly number: number }> {
  /** By topic or user, ascending. */
  readonly #lines = new Map<string, Line<Delivery | number>>()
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
    return [...this.#lines.values()].flatMap(({ all }) => all.map(numberOf))
  }

  /** The number of the first in each line that is not empty. */
  get firsts(): Map<string, number> {
    const firsts = new Map<string, number>()
    for (const [entity, { first }] of this.#lines) {
      if (first !== undefined) firsts.set(entity, numberOf(first))
    }
    return firsts
  }

  /** True: it waits. False: it is its turn, and the next ones will wait behind it. */
  join(entity: string, delivery: Delivery): boolean {
    const line = this.#lines.get(entity)
    if (line === undefined) this.#lines.set(entity, new Line())
    else line.push(this.#waiting++ < maxWhole ? delivery : delivery.number)
    return line !== undefined
  }

  firstOf(entity: string): Delivery | number | undefined {
    return this.#lines.get(entity)?.first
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
      while (line.first !== undefined && numberOf(line.first) < number) {
        dropped.count++
        dropped.last = Math.max(dropped.last, numberOf(line.first))
        line.shift()
      }
    }
    this.#waiting -= dropped.count
    return dropped
  }

  /** Takes out those from this number on. */
  dropFrom(number: number): void {
    for (const line of this.#lines.values()) {
      this.#waiting -= line.keep((it) => numberOf(it) < number)
    }
  }
}

/** First in, first out. `shift` of a long array would move all the others up each time. */
class Line<Item> {
  #items: Item[] = []
  /** So many of them have left. */
  #gone = 0

  get first(): Item | undefined {
    return this.#items[this.#gone]
  }

  get all(): Item[] {
    return this.#items.slice(this.#gone)
  }

  push(item: Item): void {
    this.#items.push(item)
  }

  shift(): Item | undefined {
    const { first } = this
    if (++this.#gone * 2 >= this.#items.length) this.#set(this.all)
    return first
  }

  /** Returns how many others it has taken out. */
  keep(isKept: (item: Item) => boolean): number {
    const { all } = this
    this.#set(all.filter(isKept))
    return all.length - this.#items.length
  }

  #set(items: Item[]): void {
    this.#items = items
    this.#gone = 0
  }
}

function numberOf(it: { readonly number: number } | number): number {
  return typeof it === 'number' ? it : it.number
}
