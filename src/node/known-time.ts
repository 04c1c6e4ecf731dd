import { join } from 'node:path'
import { overwriteInBackground, readIfThere, writeDurably } from '../config/durable-file.ts'
import type { Logger } from '../ports.ts'

export interface KnownTime {
  /** What an earlier run has saved, ms since 1970. */
  readonly remembered: number | undefined
  readonly remember: (time: number) => void
  /** Nothing is saved once this has resolved: the next run may write the file. */
  readonly close: () => Promise<void>
}

/** What a data folder remembers of the time. A new one knows nothing, nor does one of 0.3.8. Only its first time waits for the disk. */
export function knownTime(data: string, logger: Logger): KnownTime {
  const path = join(data, 'known-time')
  const text = readIfThere(path)
  const saved = Date.parse(text ?? '')
  let isThere = text !== undefined
  let isClosed = false
  let saving = Promise.resolve()
  /** At most one time waits for the disk: a later one takes its place. */
  let waiting: string | null = null

  const failed = (error: unknown): void =>
    logger.warn({ error: String(error) }, 'the time cannot be saved: it is tried again in an hour')

  function saveFirst(time: string): void {
    try {
      writeDurably(path, time)
      isThere = true
    } catch (error) {
      failed(error)
    }
  }

  async function saveWaiting(): Promise<void> {
    const time = waiting
    waiting = null
    if (time !== null) await overwriteInBackground(path, time).catch(failed)
  }

  return {
    remembered: Number.isNaN(saved) ? undefined : saved,
    remember: (ms) => {
      if (isClosed) return
      const time = new Date(ms).toISOString()
      if (!isThere) return saveFirst(time)
      if (waiting === null) saving = saving.then(saveWaiting)
      waiting = time
    },
    close: () => {
      isClosed = true
      return saving
    },
  }
}
