import type { NodeIndex } from '../ids/node-index.ts'

/** Round trips count in steps of so many ms. Among sound links the table decides, which spreads the work. */
const rttStepMs = 50

export interface FetchOrderDeps {
  /** All other members that can be reached. */
  reachable(): readonly NodeIndex[]
  /** The average round trip to a node. Undefined: it is not known yet. */
  rttMs(node: NodeIndex): number | undefined
}

/** Whom to ask for a copy: its keepers, those with slow links last. Then all others, because the file may be moving. */
export function fetchOrder(deps: FetchOrderDeps, keepers: readonly NodeIndex[]): NodeIndex[] {
  const reachable = deps.reachable()
  const steps = (node: NodeIndex): number => Math.floor((deps.rttMs(node) ?? 0) / rttStepMs)
  return [
    ...keepers.filter((node) => reachable.includes(node)).toSorted((a, b) => steps(a) - steps(b)),
    ...reachable.filter((node) => !keepers.includes(node)),
  ]
}
