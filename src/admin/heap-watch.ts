import { constants, PerformanceObserver } from 'node:perf_hooks'
import type { PerformanceEntry } from 'node:perf_hooks'
import { getHeapSpaceStatistics } from 'node:v8'
import { measureMemory } from 'node:vm'
import type { Cancel, Heap, Metrics } from '../ports.ts'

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
  return afterCollections((bytes) => live.set(bytes))
}

export function realHeap(limitBytes: number): Heap {
  return {
    limitBytes,
    watch: (measured) => afterCollections((bytes) => measured(bytes / limitBytes)),
    // Nothing else starts a collection in steps. One in a single go held up a process with 750 MB for 0.9 s, this one for 23 ms.
    measure: (done) => void measureMemory({ execution: 'eager' }).finally(done),
  }
}

function afterCollections(measured: (liveBytes: number) => void): Cancel {
  const observer = new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection)) measured(oldBytes())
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
