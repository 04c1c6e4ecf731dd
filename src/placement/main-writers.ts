import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { noNode } from '../ids/node-index.ts'

/** A partition with fewer publishes than this from one look to the next is quiet. */
const leastPublishes = 100
/** The share of a partition's publishes that its main writer has, at least. */
const mainShare = 0.9
/** It is steady from so many looks in a row on. */
const steadyLooks = 2
/** A main writer is forgotten when its partition has been quiet for so many looks. */
const quietLooks = 120

interface Writers {
  /** Publishes since the last look, by the node of their sessions. */
  counts: Map<NodeIndex, number>
  main: NodeIndex
  /** Looks in a row at which `main` had its share, and at which the partition was quiet. */
  steady: number
  quiet: number
}

/**
 * Finds the *main writer* of a busy partition: the node through which nearly all of its publishes come, as when a bot or a
 * bridge writes. A node counts those of its own sessions, and those that it gets as an owner.
 */
export class MainWriters {
  readonly #partitions: (Writers | undefined)[] = []

  wrote(partition: GroupId, node: NodeIndex, publishes = 1): void {
    const { counts } = (this.#partitions[partition] ??= {
      counts: new Map(),
      main: noNode,
      steady: 0,
      quiet: 0,
    })
    counts.set(node, (counts.get(node) ?? 0) + publishes)
  }

  /** `node` is `noNode` if there is none. `isSteady`: it was so at the last look, and at the one before. */
  of(partition: GroupId): { readonly node: NodeIndex; readonly isSteady: boolean } {
    const { main = noNode, steady = 0, quiet = 0 } = this.#partitions[partition] ?? {}
    return { node: steady > 0 ? main : noNode, isSteady: steady >= steadyLooks && quiet === 0 }
  }

  /** Judges what was counted since the last call. Call it twice a second. */
  look(): void {
    this.#partitions.forEach((writers, partition) => {
      if (writers === undefined) return
      judge(writers)
      if (writers.quiet >= quietLooks) this.#partitions[partition] = undefined
    })
  }
}

function judge(writers: Writers): void {
  const { counts } = writers
  let all = 0
  for (const count of counts.values()) all += count
  if (all > 0) writers.counts = new Map()
  if (all < leastPublishes) {
    writers.quiet++
    if (writers.steady < steadyLooks) writers.steady = 0
    return
  }
  const [main = noNode] = [...counts].find(([, count]) => count >= mainShare * all) ?? []
  writers.steady = main === writers.main ? writers.steady + 1 : 1
  writers.main = main
  writers.quiet = 0
}
