import type { BulkSink } from '../peer/bulk-port.ts'
import type { Timers } from '../ports.ts'

/** How long a node may take for the next chunk, or to end a stream, ms. Megabytes may wait before it, for a disk that many share. */
const progressMs = 60_000

/** A node whose disk hangs still gives signs of life. This breaks a stream that it does not take, after it has called `stalled`. */
export function withProgressDeadline(
  sink: BulkSink,
  timers: Timers,
  stalled: () => void,
): BulkSink {
  const inTime = async (step: Promise<void>): Promise<void> => {
    const cancel = timers.after(progressMs, () => {
      stalled()
      sink.abort()
    })
    try {
      await step
    } finally {
      cancel()
    }
  }
  return {
    write: (chunk, sum) => inTime(sink.write(chunk, sum)),
    end: () => inTime(sink.end()),
    abort: () => sink.abort(),
  }
}
