import type { Group } from '../group/group.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { isMajority } from '../majority.ts'
import type { NodeReport } from '../meta/node-report.ts'
import type { Cancel, Timers } from '../ports.ts'

const lookEveryMs = 250
/**
 * Without a report for so many looks, 5 s, a node counts as dead. Until then its last report holds, so
 * that a start or a short loss of a link changes nothing. Not a time: this node may be the one that stood still.
 */
const patientLooks = 20

export interface FullDisksDeps {
  readonly self: NodeIndex
  readonly space: { readonly isFull: boolean }
  groups(): Iterable<Group>
  /** The newest reports of the nodes. */
  reports(): ReadonlyMap<NodeIndex, Pick<NodeReport, 'full'>>
  readonly timers: Timers
}

/**
 * Knows which nodes have a full disk, and so which partitions of this node may not grow: those
 * with a full voter, and without a majority that lives and has space. The others go on, and their
 * full members wait.
 */
export class FullDisks {
  readonly #deps: FullDisksDeps
  readonly #looking: Cancel
  /** The nodes that count as alive: what each said last, and at which look. */
  readonly #heard = new Map<NodeIndex, { readonly isFull: boolean; readonly at: number }>()
  #looks = 0
  #closed: ReadonlySet<GroupId> = new Set()

  constructor(deps: FullDisksDeps) {
    this.#deps = deps
    this.#looking = deps.timers.every(lookEveryMs, () => this.#look())
  }

  close(): void {
    this.#looking()
  }

  has(node: NodeIndex): boolean {
    if (node === this.#deps.self) return this.#deps.space.isFull
    return this.#heard.get(node)?.isFull === true
  }

  /** For a partition that this node leads. */
  mayGrow(partition: GroupId): boolean {
    return !this.#closed.has(partition)
  }

  #look(): void {
    const at = ++this.#looks
    for (const [node, { full }] of this.#deps.reports()) {
      this.#heard.set(node, { isFull: full === true, at })
    }
    let isAnyFull = this.#deps.space.isFull
    for (const [node, last] of this.#heard) {
      if (at - last.at > patientLooks) this.#heard.delete(node)
      else isAnyFull ||= last.isFull
    }
    const closed = new Set<GroupId>()
    if (isAnyFull) {
      for (const group of this.#deps.groups()) {
        if (group.isLeader && this.#needsFullDisk(group)) closed.add(group.id)
      }
    }
    this.#closed = closed
  }

  #needsFullDisk(group: Group): boolean {
    const { voters } = group.status().config
    if (!voters.some((node) => this.has(node))) return false
    const roomy = voters.filter((node) => this.#lives(node) && !this.has(node))
    return !isMajority(roomy.length, voters.length)
  }

  #lives(node: NodeIndex): boolean {
    return node === this.#deps.self || this.#heard.has(node) || this.#looks <= patientLooks
  }
}
