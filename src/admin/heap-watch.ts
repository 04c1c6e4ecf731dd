import { constants, PerformanceObserver } from 'node:perf_hooks'
import type { PerformanceEntry } from 'node:perf_hooks'
import { getHeapSpaceStatistics } from 'node:v8'
import type { Cancel, Metrics } from '../ports.ts'

/**
 * Tells how full the heap is. What V8 calls used includes garbage, and a busy node has much of that, so this looks only right
 * after V8 has collected all of it. `limitBytes`: above it V8 ends the process.
 */
export function watchHeap(metrics: Metrics, limitBytes: number): Cancel {
  const limit = metrics.gauge('heap_limit_bytes', 'The size of the heap. Above it the node ends')
  const live = metrics.gauge(
    'heap_live_bytes',
    'What stayed in the heap when all garbage was last collected',
  )
  limit.set(limitBytes)
  const observer = new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection)) live.set(oldBytes())
  })
  observer.observe({ entryTypes: ['gc'] })
  return () => observer.disconnect()
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } }
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR
}

/** Without new objects: most of them are garbage, and they have room of their own. */
function oldBytes(): number {
  return getHeapSpaceStatistics()
    .filter((space) => !space.space_name.startsWith('new_'))
    .reduce((bytes, space) => bytes + space.space_used_size, 0)
}
