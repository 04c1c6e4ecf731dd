import type { NodeIndex } from '../ids/node-index.ts'

/** Messages that wait while a cut is taken. Above: the gate opens, and the cut is void. */
const maxWaiting = 100_000

/**
 * Holds back all messages about topics for the moment of a cut. While every node does, nothing that
 * happens in one partition can have an effect in another one, nor reach a client.
 */
export class Gate<M> {
  readonly #deliver: (from: NodeIndex, message: M) => void
  #waiting: (readonly [NodeIndex, M])[] | null = null

  constructor(deliver: (from: NodeIndex, message: M) => void) {
    this.#deliver = deliver
  }

  get isHeld(): boolean {
    return this.#waiting !== null
  }

  receive(from: NodeIndex, message: M): void {
    if (this.#waiting === null) return this.#deliver(from, message)
    this.#waiting.push([from, message])
    if (this.#waiting.length > maxWaiting) this.release()
  }

  /** The link to a node broke. What waits of it is lost with the link: delivered afterwards, it would pass for news of a living node. */
  drop(node: NodeIndex): void {
    this.#waiting &&= this.#waiting.filter(([from]) => from !== node)
  }

  hold(): void {
    this.#waiting ??= []
  }

  /** Delivers what has waited, in order. Returns false if the gate was open already. */
  release(): boolean {
    const waiting = this.#waiting
    if (waiting === null) return false
    this.#waiting = null
    for (const [from, message] of waiting) this.#deliver(from, message)
    return true
  }
}
