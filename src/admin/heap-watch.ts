import { constants, PerformanceObserver } from 'node:perf_hooks'
import type { PerformanceEntry } from 'node:perf_hooks'
import { getHeapSpaceStatistics } from 'node:v8'
import { measureMemory } from 'node:vm'
import type { Cancel, Heap, Logger, Metrics } from '../ports.ts'

/** What V8 reports of a collection of all garbage. One in a single go only ends. */
const { NODE_PERFORMANCE_GC_INCREMENTAL: begun, NODE_PERFORMANCE_GC_MAJOR: ended } = constants

export interface WatchedHeap extends Heap {
  readonly close: Cancel
}

/**
 * Tells how full the heap is. What V8 calls used includes garbage, and a busy node has much of that, so this looks only right
 * after V8 has collected all of it. `limitBytes`: above it V8 ends the process.
 */
export function watchHeap(metrics: Metrics, limitBytes: number, logger: Logger): WatchedHeap {
  const limit = metrics.gauge('heap_limit_bytes', 'The size of the heap. Above it the node ends')
  const live = metrics.gauge(
    'heap_live_bytes',
    'What stayed in the heap when all garbage was last collected',
  )
  limit.set(limitBytes)
  const watchers = new Set<(share: number) => void>()
  let isCollecting = false
  const observer = new PerformanceObserver((list) => {
    const kinds = list.getEntries().map(kindOfCollection)
    for (const kind of kinds) if (kind === begun || kind === ended) isCollecting = kind === begun
    if (!kinds.includes(ended)) return
    const bytes = oldBytes()
    live.set(bytes)
    for (const measured of watchers) measured(bytes / limitBytes)
  })
  observer.observe({ entryTypes: ['gc'] })
  return {
    limitBytes,
    watch(measured) {
      watchers.add(measured)
      return () => void watchers.delete(measured)
    },
    measure(done) {
      // If it is asked now, V8 does all steps that are left in one go. The watchers hear of this collection anyway.
      if (isCollecting) return done()
      void collectInSteps()
        .catch((error: unknown) =>
          logger.warn({ error: String(error) }, 'the heap was not measured'),
        )
        .then(done)
    },
    close: () => observer.disconnect(),
  }
}

/**
 * Nothing else starts a collection in steps. One in a single go held up a process with 750 MB for 0.9 s, this one for 23 ms.
 */
async function collectInSteps(): Promise<unknown> {
  return withoutWarnings(() => measureMemory({ execution: 'eager' }))
}

/**
 * Node warns that `measureMemory` is experimental, in a line that is no JSON and of no use to an operator. Its flags against that
 * count only at the start, and hide other warnings too. It warns before the call returns, so no other code runs meanwhile.
 */
function withoutWarnings<T>(call: () => T): T {
  const emitWarning = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => {}
  try {
    return call()
  } finally {
    process.emitWarning = emitWarning
  }
}

function kindOfCollection(entry: PerformanceEntry): number | undefined {
  return (entry as { readonly detail?: { readonly kind?: number } }).detail?.kind
}

/** Without new objects: most of them are garbage, and they have room of their own. */
function oldBytes(): number {
  return getHeapSpaceStatistics()
    .filter((space) => !space.space_name.startsWith('new_'))
    .reduce((bytes, space) => bytes + space.space_used_size, 0)
}
