import type { GroupId } from '../ids/group-id.ts'
import { isSameNodes } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'

export interface FileChecksDeps {
  readonly self: NodeIndex
  /** How many there are in the cluster. */
  readonly partitions: number
  keepersOf(partition: GroupId): readonly NodeIndex[]
  /** Who votes in the partition, as the replica of this node knows. Undefined: it is not a replica. */
  votersOf(partition: GroupId): readonly NodeIndex[] | undefined
  /** Differs each time that the replica of this node is opened. Undefined: it is not a replica. */
  opened(partition: GroupId): number | undefined
  /** Index of the last log entry of the partition that this node has applied. Undefined: it is not a replica. */
  applied(partition: GroupId): number | undefined
  /** How far the leader has committed that log. Undefined: this node does not vote there, or knows of no leader. */
  committed(partition: GroupId): number | undefined
}

/** It holds as long as the keepers, the voters and the replica are the same. */
interface Check {
  readonly keepers: readonly NodeIndex[]
  readonly voters: readonly NodeIndex[]
  readonly opened: number | undefined
  /** Rows that are applied up to here have all manifests from before the check. */
  readonly index: number
  isDone: boolean
}

/**
 * Knows in which partitions this node has compared its copies with all manifests, since it has started and since the
 * keepers or voters have changed. In the others it may lack any file.
 */
export class FileChecks {
  readonly #deps: FileChecksDeps
  readonly #checks = new Map<GroupId, Check>()

  constructor(deps: FileChecksDeps) {
    this.#deps = deps
  }

  /** Partitions that the table gives this node, and that are not checked. */
  get open(): GroupId[] {
    const open: GroupId[] = []
    for (let partition = 1; partition <= this.#deps.partitions; partition++) {
      if (!this.#deps.keepersOf(partition).includes(this.#deps.self)) this.#checks.delete(partition)
      else if (this.#current(partition)?.isDone !== true) open.push(partition)
    }
    return open
  }

  /** If a visit that begins now would check the partition: what to call when it has ended. Otherwise null. */
  due(partition: GroupId): (() => void) | null {
    const check = this.#current(partition) ?? this.#begin(partition)
    if (check === undefined || check.isDone) return null
    if ((this.#deps.applied(partition) ?? 0) < check.index) return null
    return () => void (check.isDone = true)
  }

  #begin(partition: GroupId): Check | undefined {
    const keepers = this.#deps.keepersOf(partition)
    const index = keepers.includes(this.#deps.self) ? this.#deps.committed(partition) : undefined
    if (index === undefined) return undefined
    const voters = this.#deps.votersOf(partition) ?? []
    const check = { keepers, voters, opened: this.#deps.opened(partition), index, isDone: false }
    this.#checks.set(partition, check)
    return check
  }

  #current(partition: GroupId): Check | undefined {
    const check = this.#checks.get(partition)
    if (check === undefined || check.opened !== this.#deps.opened(partition)) return undefined
    const isSame =
      isSameNodes(check.keepers, this.#deps.keepersOf(partition)) &&
      isSameNodes(check.voters, this.#deps.votersOf(partition) ?? [])
    return isSame ? check : undefined
  }
}
