import type { NodeIndex } from '../../src/ids/node-index.ts'
import type { Entry } from '../../src/raft/entry.ts'
import type { World } from './world.ts'

/** A log that every node sees; whoever was elected last leads. */
export class WorldGroup {
  readonly id: number
  readonly #world: World
  term = 0
  lead: NodeIndex = 0
  /** Holds proposals back while false: they are in the log but not committed. */
  commits = true
  /** They learn of each commit before the nodes. */
  readonly witnesses: ((entries: readonly Entry[]) => void)[] = []
  #log: Entry[] = []
  #committed = 0

  constructor(id: number, world: World) {
    this.id = id
    this.#world = world
  }

  get committed(): number {
    return this.#committed
  }

  /** Its leader has died, and nobody was elected since. */
  get isOrphan(): boolean {
    return this.lead > 0 && this.#world.node(this.lead).partition(this.id).term !== this.term
  }

  /** Its leader dies. What that has proposed commits if it `isCopied`, and is lost otherwise. */
  endTerm(isCopied: boolean): void {
    if (isCopied) this.#commit()
    else this.#log.length = this.#committed
  }

  elect(node: NodeIndex): void {
    const before = this.lead
    this.term++
    this.lead = node
    this.#log.length = this.#committed // what was not committed is lost with its term
    for (const { index, up, partition } of this.#world.nodes) {
      if (up && index !== node) partition(this.id).follow(this.term, node)
    }
    if (before === node) this.#world.node(node).partition(this.id).follow(this.term, node)
    this.#world.node(node).partition(this.id).lead(this.term)
  }

  propose(by: NodeIndex, data: Uint8Array, term: number) {
    if (by !== this.lead || term !== this.term) return { error: 'not-leader' }
    const index = this.#log.length + 1
    this.#log.push({ index, term, kind: 'normal', data: Uint8Array.from(data) })
    this.#world.time.soon(() => this.commit())
    return { index, term }
  }

  commit(): void {
    if (this.commits) this.#commit()
  }

  #commit(): void {
    const entries = this.#log.slice(this.#committed)
    if (entries.length === 0) return
    this.#committed = this.#log.length
    for (const witness of this.witnesses) witness(entries)
    for (const node of this.#world.nodes) if (node.up) node.partition(this.id).committed(entries)
  }

  readIndex(by: NodeIndex, done: (index: number | null) => void): void {
    const { term } = this
    this.#world.time.soon(() =>
      done(by === this.lead && term === this.term ? this.#committed : null),
    )
  }
}
