/** Numbers, of which the least is at hand. Adding and removing take logarithmic time. */
export class MinHeap {
  /** The number at i is not above those at 2i + 1 and 2i + 2. */
  readonly #items: number[] = []

  /** Undefined: it is empty. */
  get least(): number | undefined {
    return this.#items[0]
  }

  add(item: number): void {
    const items = this.#items
    let at = items.length
    while (at > 0 && items[(at - 1) >> 1]! > item) {
      items[at] = items[(at - 1) >> 1]!
      at = (at - 1) >> 1
    }
    items[at] = item
  }

  removeLeast(): void {
    const items = this.#items
    const last = items.pop()!
    if (items.length === 0) return
    let at = 0
    for (let child = 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && items[child + 1]! < items[child]!) child++
      if (items[child]! >= last) break
      items[at] = items[child]!
      at = child
    }
    items[at] = last
  }
}
