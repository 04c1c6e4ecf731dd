import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as (options?: { type: 'minor' }) => void

/** Bytes of the heap that are still needed. */
export function liveHeap(): number {
  collect()
  return process.memoryUsage().heapUsed
}

/** Bytes of buffers that are still needed. A collection frees them in the background, and the next one waits for that. */
export function liveBuffers(): number {
  collect()
  collect()
  return process.memoryUsage().arrayBuffers
}

/** Collects young garbage. What is young and still needed is old afterwards. */
export function collectYoung(): void {
  collect({ type: 'minor' })
  collect({ type: 'minor' })
}
