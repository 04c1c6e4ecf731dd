import type { Facts } from './examined.ts'
import { finding } from './finding.ts'
import type { Finding } from './finding.ts'

/** As in the alert of deploy/prometheus. With more in use V8 collects garbage most of the time, and soon gives up. */
export const fullHeapShare = 0.75

/** A finding of `doctor`, or none if no node tells of its heap. */
export function fullHeaps(nodes: readonly Facts[]): Finding[] {
  const heaps = nodes.flatMap(({ name, vitals }) =>
    vitals?.heap ? [{ name, ...vitals.heap }] : [],
  )
  if (heaps.length === 0) return []
  const mib = (bytes: number): number => Math.round(bytes / 2 ** 20)
  const nearlyFull = ({ liveBytes, limitBytes }: (typeof heaps)[number]): string | false =>
    liveBytes > limitBytes * fullHeapShare &&
    `its heap is nearly full: ${mib(liveBytes)} of ${mib(limitBytes)} MiB. When it is full, the node ends`
  return [
    finding('memory', 'care', heaps, nearlyFull, {
      good:
        heaps.length === nodes.length
          ? 'no heap is nearly full'
          : `no heap is nearly full, but only ${heaps.length} of ${nodes.length} nodes tell`,
      cure: 'restart it with more memory, and half of that as heap (NODE_OPTIONS=--max-old-space-size=MEGABYTES), or add nodes: docs/operating/running.md',
    }),
  ]
}
