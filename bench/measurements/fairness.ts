import type { ClientAddress } from '../../jepsen-lite/client/connection.ts'
import { Attackers } from '../../jepsen-lite/hostile/attackers.ts'
import type { AttackName } from '../../jepsen-lite/hostile/attacks.ts'
import { sleep } from '../../jepsen-lite/sleep.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { NodeWatch } from '../cluster/node-metrics.ts'
import { cpuSeconds } from '../cluster/process-usage.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { Latencies, median, rounded } from '../load/latencies.ts'
import { SteadyPublisher } from '../load/steady-publisher.ts'

export interface FairnessSettings {
  readonly attacks: readonly AttackName[]
  /** Each attack is measured alone before all come together. */
  readonly isEachAlone: boolean
  /** How often quiet and attack take turns. */
  readonly rounds: number
  /** Publishes of each measured user per second. */
  readonly rate: number
  readonly seconds: number
}

export interface FairnessRow {
  readonly part: string
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly maxMs: number | null
  /** The 99th percentile against that of the quiet parts. */
  readonly timesQuiet: number | null
  readonly failed: number
  /** What the attackers did per second. */
  readonly actsPerS: number | null
  /** All nodes together; 100 is one core. */
  readonly serverCpuPercent: number | null
  readonly loopMaxMs: number | null
}

export interface FairnessResult {
  readonly rows: readonly FairnessRow[]
  readonly clean: boolean
}

/** Attackers may take so long to sign up and to make what they need, ms. */
const prepareMs = 60_000
/** And then so long until a request of each is served, ms. */
const reachMs = 10_000
const restMs = 2_000

/**
 * How long the publishes of three users take, one on each node, while nobody else is there, and while
 * attackers do all that they are allowed to: each attack alone, then all together. The disk and other work of the
 * machine slow down some part or other, so quiet and attack take turns, and medians count.
 */
export async function benchFairness(
  target: BenchTarget,
  { attacks, isEachAlone, rounds, rate, seconds }: FairnessSettings,
  say: (line: string) => void,
): Promise<FairnessResult> {
  const users = new BenchUsers(target.urls, target.urls.length)
  const publishers = await Promise.all(
    target.urls.map((_, node) => SteadyPublisher.start(users, rate, node)),
  )
  const watch = new NodeWatch(target)
  const measure = async (part: string, attackers?: Attackers): Promise<Part> => {
    const pids = target.pids()
    await watch.look()
    for (const publisher of publishers) publisher.take()
    const failed = publishers.reduce((sum, publisher) => sum + publisher.failed, 0)
    const [cpu, acts] = [cpuSeconds(pids), actsOf(attackers)]
    await sleep(seconds * 1_000)
    const latencies = Latencies.together(publishers.map((publisher) => publisher.take()))
    const { loopMaxMs } = await watch.look()
    say(
      `  ${part}: p50 ${rounded(latencies.quantile(0.5))} ms, p99 ${rounded(latencies.quantile(0.99))} ms`,
    )
    return {
      part,
      latencies,
      failed: publishers.reduce((sum, publisher) => sum + publisher.failed, 0) - failed,
      actsPerS: (actsOf(attackers) - acts) / seconds,
      serverCpuPercent: ((cpuSeconds(pids) - cpu) / seconds) * 100,
      loopMaxMs: loopMaxMs ?? Number.NaN,
    }
  }
  await sleep(restMs)
  const parts = [await measure(quiet)]
  const groups = isEachAlone ? attacks.map((name) => [name]) : []
  if (attacks.length > 1 || !isEachAlone) groups.push([...attacks])
  for (const names of groups) {
    const attackers = new Attackers(target.urls.map(addressOf), names, prepareMs)
    try {
      const name = names.length > 1 ? 'all together' : names.join('')
      await attackers.atWork(names, prepareMs + reachMs)
      for (const one of names.filter((it) => (attackers.counts[it] ?? 0) === 0)) {
        const state = attackers.preparing.includes(one)
          ? 'still prepares, so the figures may be too good'
          : 'attacks, but none of its requests has been served yet'
        say(`  ${one}: ${state}`)
      }
      for (let round = 0; round < rounds; round++) {
        parts.push(await measure(name, attackers))
        attackers.pause()
        await sleep(restMs)
        parts.push(await measure(quiet))
        attackers.resume()
        if (round + 1 < rounds) await sleep(restMs)
      }
    } finally {
      await attackers.stop()
    }
  }
  await Promise.all(publishers.map((it) => it.stop()))
  return { rows: rowsOf(parts), clean: true }
}

const quiet = 'quiet'

interface Part {
  readonly part: string
  readonly latencies: Latencies
  readonly failed: number
  readonly actsPerS: number
  readonly serverCpuPercent: number
  readonly loopMaxMs: number
}

/** One row for all parts of a name, with medians. */
function rowsOf(parts: readonly Part[]): FairnessRow[] {
  const quietP99 = median(
    parts.filter(({ part }) => part === quiet).map(({ latencies }) => latencies.quantile(0.99)),
  )
  return [...new Set(parts.map(({ part }) => part))].map((name) => {
    const some = parts.filter(({ part }) => part === name)
    const middle = (of: (part: Part) => number): number => median(some.map(of))
    const p99 = middle(({ latencies }) => latencies.quantile(0.99))
    return {
      part: name,
      p50Ms: rounded(middle(({ latencies }) => latencies.quantile(0.5))),
      p99Ms: rounded(p99),
      maxMs: rounded(Math.max(...some.map(({ latencies }) => latencies.max)), 1),
      timesQuiet: rounded(p99 / quietP99),
      failed: some.reduce((sum, { failed }) => sum + failed, 0),
      actsPerS: rounded(
        middle((part) => part.actsPerS),
        0,
      ),
      serverCpuPercent: rounded(
        middle((part) => part.serverCpuPercent),
        0,
      ),
      loopMaxMs: rounded(Math.max(...some.map(({ loopMaxMs }) => loopMaxMs)), 1),
    }
  })
}

function actsOf(attackers: Attackers | undefined): number {
  return Object.values(attackers?.counts ?? {}).reduce((sum, count) => sum + count, 0)
}

function addressOf(url: string, i: number): ClientAddress {
  const { hostname, port, searchParams, protocol } = new URL(url)
  return {
    node: String(i),
    host: hostname,
    port: Number(port),
    apiKey: searchParams.get('apikey') ?? '',
    isTls: protocol === 'wss:',
  }
}
