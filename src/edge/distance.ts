import type { NodeIndex } from '../ids/node-index.ts'
import type { Link } from '../ports.ts'

/** Up to this round trip, ms, it does no harm to ask one thing after the other. */
const nearMs = 4
const maxSpread = 16

/**
 * How many times as many questions a long answer asks at once, because other nodes are far away: 1 to 16. Each question takes two round
 * trips, one to the owner and one for its confirmation. Among near nodes more at once would only cost memory.
 */
export type Spread = () => number

export function spreadOver(deps: {
  nodes(): Iterable<NodeIndex>
  linkTo?(node: NodeIndex): Pick<Link, 'leastRttMs'> | undefined
}): Spread {
  return () => {
    let farthestMs = nearMs
    for (const node of deps.nodes())
      farthestMs = Math.max(farthestMs, deps.linkTo?.(node)?.leastRttMs ?? 0)
    return Math.min(maxSpread, Math.ceil(farthestMs / nearMs))
  }
}
