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

  /** True if the node copies nothing. */
  isIdle(node: NodeIndex): boolean {
    return !this.#byNode.has(node)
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
