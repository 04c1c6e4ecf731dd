import { join } from 'node:path'
import { overwriteDurably, readIfThere } from '../config/durable-file.ts'
import type { ClusterClockDeps } from '../peer/cluster-clock.ts'
import type { Logger } from '../ports.ts'

/** What a data folder remembers of the time. A new one knows nothing, nor does one of 0.3.8. */
export function knownTime(
  data: string,
  logger: Logger,
): Pick<ClusterClockDeps, 'remembered' | 'remember'> {
  const path = join(data, 'known-time')
  const saved = Date.parse(readIfThere(path) ?? '')
  return {
    remembered: Number.isNaN(saved) ? undefined : saved,
    remember: (time) => {
      try {
        overwriteDurably(path, new Date(time).toISOString())
      } catch (error) {
        logger.warn(
          { error: String(error) },
          'the time cannot be saved: it is tried again in an hour',
        )
      }
    },
  }
}
