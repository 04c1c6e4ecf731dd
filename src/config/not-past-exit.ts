import type { Clock, Logger } from '../ports.ts'

/** A read that has taken so long when the process ends counts as hanging, ms. */
const hangsAfterMs = 2_000

/**
 * For a running node that reads outside its data folder. At its exit Node waits for every call of the file system, also for a share
 * whose server is gone. The process would keep its ports and its data folder, and nobody would start it again. Only a signal ends it then.
 * `what` names the place in the log.
 */
export function notPastExit<T>(
  reading: Promise<T>,
  what: string,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
): Promise<T> {
  const began = clock.monotonic()
  const kill = (code: number): void => {
    if (clock.monotonic() - began < hangsAfterMs) return
    logger.error({ code }, `${what} hangs, so this node ends by SIGKILL`)
    process.kill(process.pid, 'SIGKILL')
  }
  process.once('exit', kill)
  return reading.finally(() => process.off('exit', kill))
}
