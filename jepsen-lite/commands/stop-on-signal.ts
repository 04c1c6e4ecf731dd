import { CouldNotRun } from '../could-not-run.ts'
import { exitCodes } from '../exit-code.ts'
import type { World } from '../world/world.ts'

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * When the harness is told to go, or breaks, no server of ours is left behind and none of others is left
 * broken. A second signal does not cut that short. Returns what takes the handlers away again.
 */
export function stopOnSignal(world: Pick<World, 'stop'>): () => void {
  let stopping: Promise<void> | undefined
  const stop = (): void => {
    stopping ??= world
      .stop()
      .catch((error: Error) => console.error(`jepsen-lite: ${error.message}`))
      .finally(() => process.exit(exitCodes.couldNotRun))
  }
  const broke = (error: unknown): void => {
    if (!stopping)
      console.error('jepsen-lite:', error instanceof CouldNotRun ? error.message : error)
    stop()
  }
  const told = (): void => {
    console.error('jepsen-lite: broken off; wait until the faults are undone')
    stop()
  }
  for (const signal of signals) process.on(signal, told)
  process.on('uncaughtException', broke)
  return () => {
    for (const signal of signals) process.off(signal, told)
    process.off('uncaughtException', broke)
  }
}
