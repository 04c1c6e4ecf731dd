import { setTimeout as pause } from 'node:timers/promises'
import type { BenchSession } from '../load/bench-session.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { median, rounded } from '../load/latencies.ts'
import { residentKb } from '../cluster/process-usage.ts'
import { CommandFailed } from '../../src/cli/exit-codes.ts'

export interface IdleSettings {
  readonly connections: number
  readonly users: number
  /** Attach each connection to `me`, as chat applications do. */
  readonly me: boolean
  readonly settleMs: number
}

export interface IdleResult {
  readonly connections: number
  /** By how much the memory of all servers grew, divided by the connections. */
  readonly kbPerConnection: number | null
  /** The same for the median of its parts: without what a process takes once, as when V8 doubles its young generation. */
  readonly medianKb: number | null
  readonly kbBefore: number | null
  readonly kbAfter: number | null
  readonly connectsPerS: number | null
  readonly clean: boolean
}

/**
 * Connections that are made first and kept. Afterwards code is loaded, and users have signed up.
 * That is a cost for each process, not for each connection.
 */
const warmConnections = 2_000
/** The others are made in so many parts. */
const parts = 5

/** Measures the memory of connections that are logged in and do nothing. */
export async function benchIdle(
  target: BenchTarget,
  settings: IdleSettings,
  say: (line: string) => void,
): Promise<IdleResult> {
  const pids = target.pids()
  if (pids.length === 0)
    throw new CommandFailed('usage', 'the server processes are not known: use --dir, or no target')
  const users = new BenchUsers(target.urls, settings.users)
  const sessions: BenchSession[] = []
  const enter = async (session: BenchSession) => {
    if (settings.me) await session.attach('me')
    sessions.push(session)
    if (sessions.length % 1_000 === 0) say(`  ${sessions.length} connections`)
  }
  await users.connectMany(Math.max(warmConnections, settings.users), enter)
  await pause(settings.settleMs)
  const before = residentKb(pids)
  const began = performance.now()
  const growths: number[] = []
  for (let left = settings.connections; left > 0;) {
    const [count, from] = [
      Math.min(left, Math.ceil(settings.connections / parts)),
      residentKb(pids),
    ]
    await users.connectMany(count, enter)
    growths.push((residentKb(pids) - from) / count)
    left -= count
  }
  const elapsed = (performance.now() - began) / 1000
  await pause(settings.settleMs)
  const after = residentKb(pids)
  const lost = sessions.filter((session) => session.closed).length
  for (const session of sessions) session.destroy()
  if (lost > 0) say(`  ${lost} connections did not stay`)
  return {
    connections: settings.connections,
    kbPerConnection: rounded((after - before) / settings.connections),
    medianKb: rounded(median(growths)),
    kbBefore: rounded(before, 0),
    kbAfter: rounded(after, 0),
    connectsPerS: rounded(settings.connections / elapsed, 0),
    clean: lost === 0,
  }
}
