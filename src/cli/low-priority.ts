import { readdirSync } from 'node:fs'
import { constants, setPriority } from 'node:os'

/**
 * Lets all other work of the machine go first. Linux has a priority for each thread, and those that compress and hash have begun before this
 * is called.
 */
export function takeLowPriority(): void {
  const threads = process.platform === 'linux' ? readdirSync('/proc/self/task').map(Number) : [0]
  for (const thread of threads) {
    try {
      setPriority(thread, constants.priority.PRIORITY_LOW)
    } catch (error) {
      const hasEnded = (error as { info?: { code?: string } }).info?.code === 'ESRCH'
      if (!hasEnded) throw error
    }
  }
}
