/**
 * The number of a node in the cluster, 1 to 1023. The meta group grants it and never grants it
 * again. It is also the Raft id of the node and the machine number in its snowflake ids. 0 means
 * "none".
 */
export type NodeIndex = number

export const noNode: NodeIndex = 0

/**
 * Ten bits of a snowflake id, and 0 means "none". Stored ids depend on this number: never change
 * it.
 */
export const maxNodeIndex: NodeIndex = 1023

export function isNodeIndex(value: unknown): value is NodeIndex {
  return Number.isInteger(value) && (value as number) >= 1 && (value as number) <= maxNodeIndex
}

/** In any order. */
export function isSameNodes(a: readonly NodeIndex[], b: readonly NodeIndex[]): boolean {
  return a.length === b.length && a.every((node) => b.includes(node))
}
