import { randomInt } from 'node:crypto'
import { uptime } from 'node:os'
import type { Cancel, Clock, Random, Timers } from '../ports.ts'
import { PeriodicTasks } from './periodic-tasks.ts'

/** Time, chance and timers of the real machine. */
export interface System {
  readonly clock: Clock
  /**
   * ms since the machine was started, including the time when it slept, which monotonic clocks
   * leave out.
   */
  readonly sinceBoot?: () => number
  readonly random: Random
  readonly timers: Timers
}

/** That of a node which runs in this process. */
export interface RealSystem extends System {
  /** The node has closed. Whatever still waits for its time no longer keeps the process alive. */
  end(): void
}

/**
 * `onThrow` gets what a task threw. The process has a bug then and should end. Later tasks of the
 * turn still run. `onWake` gets how late the event loop came to periodic tasks, ms.
 */
export function realSystem(
  onThrow: (error: unknown) => void,
  onWake: (lateMs: number) => void = () => {},
): RealSystem {
  const timers = new RealTimers(onThrow, onWake)
  return {
    clock: realClock,
    sinceBoot: () => uptime() * 1_000,
    random: realRandom,
    timers,
    end: () => timers.end(),
  }
}

/** The processor time that all threads of this process have used, ms. */
export function processCpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

/** The last reading of the processor time, and when it was taken, ms. A reading is a system call, so it is used for 1 ms. */
const cpu = { ms: 0, at: -Infinity }

export const realClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  cpuTime() {
    const now = performance.now()
    if (now - cpu.at < 1) return cpu.ms
    cpu.at = now
    return (cpu.ms = processCpuMs())
  },
}

export const realRandom: Random = {
  // `randomInt` returns a boxed float. A field of Raft that gets its first one, as at a failover, makes V8 drop compiled code.
  below: (bound) => Math.floor(randomInt(bound)),
}

/** Above: the remaining tasks run in the next turn of the event loop. */
const maxSoonRounds = 8

class RealTimers implements Timers {
  readonly #onThrow: (error: unknown) => void
  readonly #periodic: PeriodicTasks
  readonly #waiting = new Set<NodeJS.Timeout>()
  #soon: (() => void)[] = []
  #planned = false

  constructor(onThrow: (error: unknown) => void, onWake: (lateMs: number) => void) {
    this.#onThrow = onThrow
    this.#periodic = new PeriodicTasks((task) => this.#run(task), onWake)
  }

  after(ms: number, task: () => void): Cancel {
    const waitMs = Math.max(0, ms) // newer versions of Node warn of less, in the midst of the log
    const timer = setTimeout(() => {
      this.#waiting.delete(timer)
      this.#run(task)
    }, waitMs)
    this.#waiting.add(timer)
    return () => {
      this.#waiting.delete(timer)
      clearTimeout(timer)
    }
  }

  end(): void {
    for (const timer of this.#waiting) timer.unref()
  }

  every(ms: number, task: () => void): Cancel {
    return this.#periodic.add(ms, task)
  }

  /**
   * All tasks of a turn share one immediate, and so do tasks that they add. So everything that a
   * publish causes (evaluate, propose, append, send) happens in the turn in which it came. The
   * number of rounds is bounded, so that tasks that always add more do not keep the sockets
   * waiting.
   */
  soon(task: () => void): void {
    this.#soon.push(task)
    if (this.#planned) return
    this.#planned = true
    setImmediate(this.#drain)
  }

  readonly #drain = (): void => {
    for (let round = 0; round < maxSoonRounds && this.#soon.length > 0; round++) {
      const tasks = this.#soon
      this.#soon = []
      for (const each of tasks) this.#run(each)
    }
    this.#planned = this.#soon.length > 0
    if (this.#planned) setImmediate(this.#drain)
  }

  #run(task: () => void): void {
    try {
      task()
    } catch (error) {
      this.#onThrow(error)
    }
  }
}
