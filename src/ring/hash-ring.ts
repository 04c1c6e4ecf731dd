import { assert } from '../assert.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { murmur3 } from '../ids/routing-key.ts'

/**
 * A node of great weight gets no more points than this; more would not make its share more exact.
 */
const maxVirtualNodes = 4_096

export interface RingNode {
  readonly index: NodeIndex
  /** How much load this node takes compared to the others. Above 0. */
  readonly weight: number
}

/**
 * Consistent hashing (Karger 1997). Each node has many points on a circle of 32 bits. A key walks
 * clockwise from its own point and meets the nodes in some order. When a node comes or goes, only
 * the walks that meet it change. A ring never changes, and the order of `nodes` does not matter.
 * The hash and the names of points are fixed for ever.
 */
export class HashRing {
  readonly #points: Float64Array
  readonly #owners: Uint16Array
  readonly #count: number

  /** `virtualNodes`: points for a node of weight 1, at least 1 (RING-1). */
  constructor(nodes: readonly RingNode[], virtualNodes: number) {
    assert(Number.isInteger(virtualNodes) && virtualNodes > 0, 'RING-1', { virtualNodes })
    const entries: { point: number; owner: NodeIndex }[] = []
    for (const { index, weight } of nodes) {
      const points = Math.min(Math.max(Math.round(virtualNodes * weight), 1), maxVirtualNodes)
      for (let i = 0; i < points; i++) {
        entries.push({ point: murmur3(`node ${index} ${i}`, 0), owner: index })
      }
    }
    // Two points may be equal. Then the lower index goes first, on every node alike.
    entries.sort((a, b) => a.point - b.point || a.owner - b.owner)
    this.#points = Float64Array.from(entries, (entry) => entry.point)
    this.#owners = Uint16Array.from(entries, (entry) => entry.owner)
    this.#count = nodes.length
  }

  /** Returns every node once, in the order in which the walk from `key` meets them. */
  walk(key: string): NodeIndex[] {
    const met = new Set<NodeIndex>()
    const size = this.#points.length
    let at = this.#firstAtOrAfter(murmur3(key, 0))
    for (let steps = 0; steps < size && met.size < this.#count; steps++, at++) {
      met.add(this.#owners[at % size]!)
    }
    return [...met]
  }

  #firstAtOrAfter(point: number): number {
    let low = 0
    let high = this.#points.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#points[middle]! < point) low = middle + 1
      else high = middle
    }
    return low
  }
}
