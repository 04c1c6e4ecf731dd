import { setTimeout as pause } from 'node:timers/promises'
import { printTable, say } from '../../src/cli/output.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { NodeWatch } from '../cluster/node-metrics.ts'
import type { BenchSession } from '../load/bench-session.ts'
import { Latencies, rounded } from '../load/latencies.ts'
import { numberIn, payload } from '../load/payload.ts'

/** A session, and the topics that it is attached to. */
export interface Talker {
  readonly session: BenchSession
  readonly topics: readonly string[]
}

/** Of the messages that were published after a node had died. */
export interface ScaleFailover {
  readonly published: number
  /** Those that were refused, or did not come back. */
  readonly failed: number
  /** From a publish until its author got the message live, ms. */
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly longestMs: number | null
  /** Elections because a leader was not heard in time. The dead node causes few: its links break. */
  readonly byTimeout: number
}

const publishes = 750
const everyMs = 20
/** How long the last messages may take, ms. */
const lastMs = 5_000
/** Steps through a list without following its order. A prime. */
const stride = 7_919

/**
 * Kills the last node. While the others take its partitions over, and tell each other who listens to all those topics, `talkers`
 * publish here and there. They must be clients of the other nodes.
 */
export async function failOverAtScale(
  target: BenchTarget,
  talkers: readonly Talker[],
): Promise<ScaleFailover> {
  const watch = new NodeWatch(target)
  await watch.look()
  const sentAt = new Map<number, number>()
  const live = new Latencies()
  const refused = new Set<number>()
  for (const { session } of talkers) {
    session.onData = (frame) => {
      const n = numberIn(frame)
      const at = sentAt.get(n)
      if (at !== undefined && sentAt.delete(n)) live.add(performance.now() - at)
    }
  }
  const run = Date.now() // the same request as in the run before would count as a repetition
  await ownCluster(target).nodes.at(-1)!.process.kill()
  for (let n = 0; n < publishes; n++) {
    const { session, topics } = talkers[n % talkers.length]!
    const topic = topics[(n * stride) % topics.length]
    const rest = `"topic":"${topic}","content":"${payload(n, 0)}${run}"`
    sentAt.set(n, performance.now())
    session.ask((id) => `{"pub":{"id":"${id}",${rest}}}`).catch(() => refused.add(n))
    await pause(everyMs)
  }
  const end = performance.now() + lastMs
  while (sentAt.size > 0 && performance.now() < end) await pause(everyMs)
  return {
    published: publishes,
    failed: new Set([...refused, ...sentAt.keys()]).size,
    p50Ms: rounded(live.quantile(0.5), 0),
    p99Ms: rounded(live.quantile(0.99), 0),
    longestMs: rounded(live.max, 0),
    byTimeout: (await watch.look()).byTimeout,
  }
}

export function showFailovers(all: readonly ScaleFailover[]): void {
  say('\nAfter kill -9 of a node, from a publish until its author got the message back:')
  printTable(
    ['published', 'failed', 'p50 ms', 'p99 ms', 'longest ms', 'elections for lack of heartbeats'],
    all.map((it) => [it.published, it.failed, it.p50Ms, it.p99Ms, it.longestMs, it.byTimeout]),
  )
}
