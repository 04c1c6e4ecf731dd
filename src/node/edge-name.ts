import { createHash } from 'node:crypto'

/** Names of nodes have 32 characters at most. Long ones often differ only at their end, so that is not just cut off. */
export function edgeName(node: string, place: number): string {
  const hash = createHash('sha256').update(node).digest('hex').slice(0, 6)
  return `${node.length > 27 ? node.slice(0, 21) + hash : node}-e${place + 1}`
}

/** True if the node would give this name to an edge beside it. */
export function isEdgeNameOf(node: string, name: string): boolean {
  const number = /-e([1-9]\d*)$/.exec(name)?.[1]
  return number !== undefined && name === edgeName(node, Number(number) - 1)
}
