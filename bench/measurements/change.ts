import { setTimeout as pause } from 'node:timers/promises'
import type { NodeProcess } from '../../jepsen-lite/world/node-process.ts'
import { ClusterChange } from '../../src/cli/cluster/change-cluster.ts'
import { ownCluster } from '../cluster/bench-target.ts'
import type { BenchTarget } from '../cluster/bench-target.ts'
import { BenchUsers } from '../load/bench-users.ts'
import { ChangeLoad } from './change-load.ts'
import type { LoadSettings, Seen } from './change-load.ts'
import { settled } from './failover.ts'
import { rounded } from '../load/latencies.ts'
import { isClean } from '../load/ledger.ts'
import type { LedgerVerdict } from '../load/ledger.ts'
import { NodeWatch } from '../cluster/node-metrics.ts'
import type { Elections } from '../cluster/node-metrics.ts'

export const changes = ['restart', 'join', 'drain'] as const
export type ChangeKind = (typeof changes)[number]

export interface ChangeSettings extends LoadSettings {
  readonly what: readonly ChangeKind[]
  /** Length of each quiet part. */
  readonly quietS: number
}

/** What clients saw in one part of the run. */
export interface ChangeRow {
  readonly part: string
  readonly seconds: number | null
  readonly acks: number
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly maxMs: number | null
  /** From a publish until a client of another node gets the message. */
  readonly liveP99Ms: number | null
  readonly retried: number
  readonly failed: number
  /**
   * Of the nodes that were there from the start. Nothing here makes a leader silent, so elections
   * by timeout had no reason.
   */
  readonly elections: Elections
}

export interface ChangeResult {
  readonly rows: readonly ChangeRow[]
  readonly liveGaps: number
  readonly history: LedgerVerdict
  readonly codes: Readonly<Record<string, number>>
  readonly clean: boolean
}

const lookMs = 200
/** The measurement gives up if a change takes longer than this. */
const changeMs = 180_000
/** Pause between parts, so that everything under way belongs to the part that began it. */
const calmMs = 1_000

/**
 * Changes the cluster under load, with quiet parts in between, and reports what clients saw in
 * each.
 */
export async function benchChange(
  target: BenchTarget,
  settings: ChangeSettings,
  say: (line: string) => void,
): Promise<ChangeResult> {
  const users = new BenchUsers(target.urls, 100)
  const load = await ChangeLoad.start(target, users, settings)
  const rows: ChangeRow[] = []
  const codes: Record<string, number> = {}
  const run = new Changes(target)
  const watch = new NodeWatch(target)
  const measure = async (part: string, act: () => Promise<void>) => {
    await pause(calmMs)
    await watch.look()
    load.take()
    const began = performance.now()
    await act()
    const ms = performance.now() - began
    const seen = load.take()
    const row = rowOf(part, ms, seen, await watch.look(), codes)
    rows.push(row)
    say(
      `  ${part}: ${row.seconds} s, ${row.acks} acks, p50 ${row.p50Ms} ms, p99 ${row.p99Ms} ms, longest ${row.maxMs} ms, ${row.retried} retried, ${row.failed} failed`,
    )
  }
  const quiet = () => pause(settings.quietS * 1_000)
  try {
    await pause(2 * calmMs)
    await measure('quiet', quiet)
    for (const kind of settings.what) await measure(kind, () => run[kind]())
    await measure('quiet again', quiet)
    await load.stop()
    say('  reading history…')
    const history = { acked: 0, lost: 0, dup: 0, misplaced: 0, unackedKept: 0 }
    for (const { ledger } of load.lanes) {
      const verdict = await ledger.check(users, 1)
      for (const key of Object.keys(history) as (keyof LedgerVerdict)[])
        history[key] += verdict[key]
    }
    const failed = rows.reduce((sum, row) => sum + row.failed, 0)
    const clean = isClean(history) && load.gaps === 0 && failed === 0
    return { rows, liveGaps: load.gaps, history, codes, clean }
  } finally {
    load.close()
    await run.end()
  }
}

function rowOf(
  part: string,
  ms: number,
  seen: Seen,
  { byTimeout, byLostLink, byTransfer }: Elections,
  codes: Record<string, number>,
): ChangeRow {
  for (const [code, n] of Object.entries(seen.codes)) codes[code] = (codes[code] ?? 0) + n
  return {
    part,
    seconds: rounded(ms / 1_000, 1),
    acks: seen.acks.count,
    p50Ms: rounded(seen.acks.quantile(0.5), 1),
    p99Ms: rounded(seen.acks.quantile(0.99), 0),
    maxMs: rounded(seen.acks.max, 0),
    liveP99Ms: rounded(seen.lives.quantile(0.99), 0),
    retried: seen.retried,
    failed: seen.failed,
    elections: { byTimeout, byLostLink, byTransfer },
  }
}

/** The changes. */
class Changes implements Record<ChangeKind, () => Promise<void>> {
  readonly #target: BenchTarget
  readonly #change: ClusterChange
  #joiner: NodeProcess | undefined

  constructor(target: BenchTarget) {
    this.#target = target
    const nodes = target.admins.map((admin, i) => ({ name: target.names[i] ?? null, admin }))
    this.#change = new ClusterChange(nodes, { progress: () => {} })
  }

  /**
   * Restarts each of the first nodes once: stops it in order, starts it, and waits until it is
   * ready and leads again what it should.
   */
  async restart(): Promise<void> {
    const cluster = ownCluster(this.#target)
    for (const node of cluster.nodes) {
      await node.process.terminate()
      node.process.start()
      await cluster.ready(node)
      await settled(this.#target)
    }
  }

  /** Adds a node, and waits until it is active and nothing moves any more. */
  async join(): Promise<void> {
    const name = `n${this.#target.names.length + 1}`
    this.#joiner = await ownCluster(this.#target).join(name)
    await this.#change.watch(({ nodes }) =>
      nodes.find((node) => node.name === name && node.state === 'active'),
    )
    await this.#quietTable()
  }

  /** Drains the first node, and waits until it holds nothing and nothing moves any more. */
  async drain(): Promise<void> {
    await this.#change.drainAndWait(this.#target.names[0]!)
    await this.#quietTable()
  }

  async end(): Promise<void> {
    await this.#joiner?.terminate()
  }

  async #quietTable(): Promise<void> {
    const end = performance.now() + changeMs
    for (let calm = 0; calm < 5;) {
      const { moving } = await this.#change.report()
      calm = moving === 0 ? calm + 1 : 0
      if (performance.now() > end) throw new Error(`${moving} partitions still move`)
      await pause(lookMs)
    }
  }
}
