/** Places of a table that holds little. */
const leastPlaces = 64

/**
 * Gives numbers to things that come and go, and finds them by these. No number is given twice.
 *
 * A Map would do the same. But one that is always added to and deleted from makes its table anew again and again, and V8 keeps
 * all that the old tables held until it collects all garbage (docs/internals/edge.md). Here a number says its own place.
 */
export class IdTable<T> {
  #ids = new Float64Array(leastPlaces)
  #values: (T | undefined)[] = Array.from({ length: leastPlaces })
  #last: number
  #size = 0

  /** All numbers are above `floor`. */
  constructor(floor = 0) {
    this.#last = floor
  }

  /** Returns the number of `value`. It is higher than all before it. */
  add(value: T): number {
    if (2 * ++this.#size > this.#ids.length) this.#resize(2 * this.#ids.length)
    let id = this.#last + 1
    while (this.#ids[this.#place(id)] !== 0) id++
    this.#put(id, value)
    return (this.#last = id)
  }

  get(id: number): T | undefined {
    const place = this.#place(id)
    return this.#ids[place] === id ? this.#values[place] : undefined
  }

  delete(id: number): void {
    const place = this.#place(id)
    if (id === 0 || this.#ids[place] !== id) return
    this.#ids[place] = 0
    this.#values[place] = undefined
    this.#size--
  }

  /** In no particular order. */
  values(): T[] {
    return this.#values.filter((value) => value !== undefined)
  }

  #place(id: number): number {
    return id & (this.#ids.length - 1)
  }

  #put(id: number, value: T): void {
    const place = this.#place(id)
    this.#ids[place] = id
    this.#values[place] = value
  }

  /** Numbers that had different places have different ones in a table of twice the size. */
  #resize(places: number): void {
    const [ids, values] = [this.#ids, this.#values]
    this.#ids = new Float64Array(places)
    this.#values = Array.from({ length: places })
    for (const [place, id] of ids.entries()) if (id !== 0) this.#put(id, values[place] as T)
  }
}
