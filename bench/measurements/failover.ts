import { setTimeout as pause } from 'node:timers/promises'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { lose, restore } from './loss.ts'
import type { Loss } from './loss.ts'
import { quantileOf, rounded } from '../load/latencies.ts'
import { isClean } from '../load/ledger.ts'
import type { LedgerVerdict } from '../load/ledger.ts'
import { NodeWatch } from '../cluster/node-metrics.ts'
import { Probe } from './probe.ts'
import type { Recovery } from './probe.ts'

export interface FailoverSettings {
  readonly how: Loss
  readonly trials: number
  readonly size: number
  /** From one publish to the next, ms. */
  readonly everyMs: number
  /** Calm before each loss. */
  readonly settleMs: number
}

/** Of all trials, ms from the loss. */
export interface Spread {
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly maxMs: number | null
}

export interface FailoverResult {
  readonly how: Loss
  readonly trials: number
  /** Until the first acknowledgement of a publish that was sent afterwards. */
  readonly ack: Spread
  /** Until a reader on another node got the first such message. */
  readonly live: Spread
  /** Longest time without an acknowledgement around a loss, the largest of all trials. */
  readonly longestGapMs: number | null
  /** Live messages that were not the next one. */
  readonly liveGaps: number
  /** By timeout, in the calm before the losses, when nothing was wrong. */
  readonly spuriousElections: number
  readonly history: LedgerVerdict
  readonly codes: Readonly<Record<string, number>>
  readonly clean: boolean
}

const giveUpMs = 30_000

/**
 * Takes the owner away from a topic, again and again. Clients of the other nodes publish to it and
 * read it all the time.
 */
export async function benchFailover(
  target: BenchTarget,
  settings: FailoverSettings,
  say: (line: string) => void,
): Promise<FailoverResult> {
  const users = new BenchUsers(target.urls, 1_000)
  const sum = { acked: 0, lost: 0, dup: 0, misplaced: 0, unackedKept: 0 }
  const codes: Record<string, number> = {}
  const trials: (Recovery & { gapMs: number })[] = []
  const watch = new NodeWatch(target)
  let liveGaps = 0
  let spuriousElections = 0
  for (let t = 0; t < settings.trials; t++) {
    const trial = await oneTrial({ target, users, settings, codes, watch, t })
    const { recovery, gapMs, verdict, owner } = trial
    trials.push({ ...recovery, gapMs })
    liveGaps += trial.liveGaps
    spuriousElections += trial.spuriousElections
    for (const key of Object.keys(sum) as (keyof LedgerVerdict)[]) sum[key] += verdict[key]
    const flaws = isClean(verdict) ? '' : `, history ${JSON.stringify(verdict)}`
    say(
      `  trial ${t + 1}: ${settings.how} ${target.names[owner]}, first ack after ${recovery.ackMs.toFixed(0)} ms, live after ${recovery.liveMs.toFixed(0)} ms${flaws}`,
    )
  }
  const acks = trials.map((trial) => trial.ackMs)
  const lives = trials.map((trial) => trial.liveMs)
  return {
    how: settings.how,
    trials: settings.trials,
    ack: spreadOf(acks),
    live: spreadOf(lives),
    longestGapMs: rounded(Math.max(...trials.map((trial) => trial.gapMs)), 0),
    liveGaps,
    spuriousElections,
    history: sum,
    codes,
    clean: isClean(sum) && liveGaps === 0 && [...acks, ...lives].every(Number.isFinite),
  }
}

async function oneTrial(of: {
  target: BenchTarget
  users: BenchUsers
  settings: FailoverSettings
  codes: Record<string, number>
  watch: NodeWatch
  t: number
}): Promise<{
  recovery: Recovery
  gapMs: number
  liveGaps: number
  spuriousElections: number
  verdict: LedgerVerdict
  owner: number
}> {
  const { target, users, settings, codes, watch } = of
  const cluster = ownCluster(target)
  const count = target.urls.length
  const topic = await users.newTopic(of.t)
  const owner = await ownerOf(target, topic)
  const victim = cluster.nodes[owner]!
  // Both keep their nodes. With three nodes or more they are on different ones.
  const publisher = await users.connect((owner + 1) % count)
  const reader = await users.connect((owner + Math.max(1, count - 1)) % count)
  await Promise.all([publisher.attach(topic), reader.attach(topic)])
  const probe = new Probe({ publisher, reader }, topic, settings, codes)
  await watch.look()
  await pause(settings.settleMs)
  const { byTimeout } = await watch.look()
  await probe.caughtUp()
  let recovery: Recovery
  let gapMs: number
  let verdict: LedgerVerdict
  try {
    const lostAt = performance.now()
    await lose(cluster, victim, settings.how)
    recovery = await probe.recovered(lostAt)
    gapMs = await probe.stop()
    verdict = await probe.ledger.check(users, (owner + 1) % count)
  } finally {
    restore(cluster, victim, settings.how)
  }
  publisher.close()
  reader.close()
  await Promise.all(cluster.nodes.map((node) => cluster.ready(node)))
  await settled(target)
  return { recovery, gapMs, liveGaps: probe.gaps, spuriousElections: byTimeout, verdict, owner }
}

function spreadOf(times: readonly number[]): Spread {
  return {
    p50Ms: rounded(quantileOf(times, 0.5), 0),
    p99Ms: rounded(quantileOf(times, 0.99), 0),
    maxMs: rounded(Math.max(...times), 0),
  }
}

/** Finds the node that leads the topic's partition, once every node that answers says the same. */
async function ownerOf(target: BenchTarget, topic: string): Promise<number> {
  const end = performance.now() + giveUpMs
  for (;;) {
    const found = await Promise.all(
      target.admins.map((admin) => admin.locate(topic).catch(() => undefined)),
    )
    const names = new Set(found.map((report) => report?.actual))
    const [name] = names
    const owner = target.names.findIndex((known) => known === name)
    if (names.size === 1 && owner >= 0) return owner
    if (performance.now() > end) throw new Error(`the nodes do not agree on who owns ${topic}`)
    await pause(50)
  }
}

/** Waits until the preferred owners lead again. After a while it goes on without. */
export async function settled(target: BenchTarget): Promise<void> {
  const end = performance.now() + 10_000
  while (performance.now() < end) {
    const ring = await target.admins[0]!.ring().catch(() => undefined)
    if (ring?.partitions.every((p) => p.actual === p.preferred)) return
    await pause(100)
  }
}
