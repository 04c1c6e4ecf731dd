import { vi } from 'vitest'

/** Returns a function that does what an exit would do for all that has begun since, and tells the signals that this sends. */
export function signalsAtExit(): () => unknown[] {
  const earlier = process.listeners('exit')
  return () => {
    const signals: unknown[] = []
    using _kill = vi.spyOn(process, 'kill').mockImplementation((_pid, signal) => {
      signals.push(signal)
      return true
    })
    for (const listener of process.listeners('exit')) if (!earlier.includes(listener)) listener(0)
    return signals
  }
}
