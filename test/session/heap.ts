import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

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
