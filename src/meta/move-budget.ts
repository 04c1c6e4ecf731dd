import type { NodeIndex } from '../ids/node-index.ts'
import type { PlacementLimits } from './node-report.ts'

/** How many more partitions may begin to move, given those that are moving. */
export class MoveBudget {
  readonly #limits: PlacementLimits
  readonly #byNode = new Map<NodeIndex, number>()
  #moving = 0

  constructor(limits: PlacementLimits) {
    this.#limits = limits
  }

  /** True if no other partition may begin to move. */
  get isSpent(): boolean {
    return this.#moving >= this.#limits.maxMoves
  }

  hasRoom(node: NodeIndex): boolean {
    return (this.#byNode.get(node) ?? 0) < this.#limits.maxMovesPerNode
  }

  /**
   * Copies that never end may have all places. So a node that copies nothing may begin one without
   * a place: a repair always, another move while fewer nodes copy than there are places.
   */
  allowsExtra(node: NodeIndex, isRepair: boolean): boolean {
    return !this.#byNode.has(node) && (isRepair || this.#byNode.size < this.#limits.maxMoves)
  }

  /** A partition moves, and these nodes copy it. */
  moves(learners: readonly NodeIndex[]): void {
    this.#moving++
    this.joins(learners)
  }

  /** A partition that is moving already also moves to these nodes. */
  joins(learners: readonly NodeIndex[]): void {
    for (const node of learners) this.#byNode.set(node, (this.#byNode.get(node) ?? 0) + 1)
  }
}
