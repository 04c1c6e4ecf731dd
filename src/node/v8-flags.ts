import type { Cancel } from '../ports.ts'
import type { IdleMemoryDeps } from './idle-memory.ts'

/**
 * Lets V8's old space triple between two collections of all garbage. In a process that was idle once it may grow by only 30 %,
 * which also counts buffers, and V8 does not notice for a long time that there is much to do again. While a file was uploaded at 13 MB/s,
 * each node then stood still for 10 to 40 ms twice a second.
 */
const heapFlag = '--heap-growing-percent=200'

/**
 * Makes machine code of a function after a fifth of the usual number of calls. Most functions of a node run once for each commit, and
 * would stay slow for the first ten thousand. V8 12 (Node 22) has no such flag any more.
 */
const compileSoon = '--interrupt-budget=12000'
const compileAsUsual = '--interrupt-budget=67584'

/** A node is busy when it has taken more than this share of a core at so many looks in a row. */
const busy = { share: 0.1, looks: 4, everyMs: 500 } as const

export interface V8FlagsDeps extends Omit<IdleMemoryDeps, 'collect'> {
  /** As `process.versions.v8`. */
  readonly version: string
  readonly set: (flag: string) => void
}

/**
 * Tells V8 how a node that has started wants to be run. It compiles sooner only while the node is busy: an idle one
 * would gather megabytes of machine code for its periodic tasks.
 */
export function setV8Flags({ version, set, clock, timers, cpuMs }: V8FlagsDeps): Cancel {
  set(heapFlag)
  if (Number.parseInt(version, 10) >= 12) return () => {}
  let before = { at: clock.monotonic(), cpuMs: cpuMs() }
  let looks = 0
  return timers.every(busy.everyMs, () => {
    const now = { at: clock.monotonic(), cpuMs: cpuMs() }
    const isBusy = now.cpuMs - before.cpuMs > busy.share * (now.at - before.at)
    before = now
    if (!isBusy && looks >= busy.looks) set(compileAsUsual)
    looks = isBusy ? looks + 1 : 0
    if (looks === busy.looks) set(compileSoon)
  })
}
