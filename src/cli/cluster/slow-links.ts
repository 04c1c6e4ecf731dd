import type { Found } from './examined.ts'
import { finding } from './finding.ts'
import type { Finding } from './finding.ts'

/** A finding of `doctor`, or none if no link is slow. Leaders stay in office over such links, so little else shows it. */
export function slowLinks(found: readonly Found[]): Finding[] {
  // Edges do not vote, and may stand far away.
  const nodes = found.filter(({ role }) => role !== 'edge')
  const slow = ({ status }: Found): string =>
    status.members
      .filter(({ isSlow, role }) => isSlow === true && role !== 'edge')
      .map(({ name, rttMs }) => `${Math.round(rttMs ?? 0)} ms to ${name} and back`)
      .join(', ')
  if (nodes.every((node) => slow(node) === '')) return []
  return [
    finding('link speed', 'care', nodes, slow, {
      good: '',
      cure: 'requests may time out, and failover is slow. If the nodes are far apart and leaders keep changing, raise tick-ms on all; if a link is full, widen it: docs/operating/running.md',
    }),
  ]
}
