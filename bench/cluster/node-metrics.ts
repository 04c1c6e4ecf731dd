import { adminCall } from '../../src/admin/admin-call.ts'
import { defaultOptions } from '../../src/config/options.ts'
import { eventually } from '../deadline.ts'
import type { BenchTarget } from './bench-target.ts'
import { rounded } from '../load/latencies.ts'

/** How often nodes campaigned, by reason. */
export interface Elections {
  /**
   * No leader was heard for an election timeout. If nobody disturbs the cluster, there was no
   * reason for these.
   */
  readonly byTimeout: number
  /** The connection to the leader broke. */
  readonly byLostLink: number
  /** The leader passed on the leadership. */
  readonly byTransfer: number
}

/** Metrics of all nodes since the last look: sums, or the worst value. */
export interface NodeFigures extends Elections {
  /** The largest 99th percentile and the largest delay of an event loop, ms. Null: not reported. */
  readonly loopP99Ms: number | null
  readonly loopMaxMs: number | null
}

const timeoutMs = 5_000

const names = {
  byTimeout: 'flotilla_group_elections_by_timeout_total',
  byLostLink: 'flotilla_group_elections_by_lost_link_total',
  byTransfer: 'flotilla_group_elections_by_transfer_total',
} as const satisfies Record<keyof Elections, string>

/**
 * Reads `/metrics` of every node, again and again. If a node does not answer, the next look counts.
 */
export class NodeWatch {
  readonly #target: BenchTarget
  /** Address → values at the last look. */
  readonly #last = new Map<string, Elections>()

  constructor(target: BenchTarget) {
    this.#target = target
  }

  async look(): Promise<NodeFigures> {
    const sum = { byTimeout: 0, byLostLink: 0, byTransfer: 0 }
    let p99 = Number.NaN
    let max = Number.NaN
    for (const { address } of this.#target.admins) {
      const reply = await adminCall(address, { method: 'GET', path: '/metrics', timeoutMs }).catch(
        () => undefined,
      )
      if (typeof reply?.body !== 'string') continue
      const text = reply.body
      const now = electionsIn(text)
      const risen = rise(this.#last.get(address), now)
      this.#last.set(address, now)
      for (const key of causes) sum[key] += risen[key]
      p99 = largest(p99, valueIn(text, 'flotilla_nodejs_eventloop_lag_p99_seconds') * 1_000)
      max = largest(max, valueIn(text, 'flotilla_nodejs_eventloop_lag_max_seconds') * 1_000)
    }
    return { ...sum, loopP99Ms: rounded(p99, 1), loopMaxMs: rounded(max, 1) }
  }
}

/** A slow disk takes minutes for it, ms. */
const reserveMs = 600_000

/** Resolves when the nodes of a temporary cluster have taken their reserves for a full disk, as they do once in their lives. */
export async function reservesAreWhole({ admins }: BenchTarget): Promise<void> {
  const wanted = defaultOptions()['disk-reserve-bytes']
  for (const { address } of admins) {
    const isWhole = async (): Promise<void> => {
      const { body } = await adminCall(address, { method: 'GET', path: '/metrics', timeoutMs })
      const bytes = valueIn(String(body), 'flotilla_disk_reserve_bytes') // NaN: an older build keeps none
      if (bytes < wanted) throw new Error(`${bytes} of ${wanted} bytes`)
    }
    await eventually(reserveMs, 'a node has not taken its reserve', isWhole, undefined, 1_000)
  }
}

/** What stays in the heaps of all nodes when their garbage is collected, bytes. V8 does that at the end of a heap profile. */
export async function liveHeapBytes({ admins }: BenchTarget): Promise<number> {
  let bytes = 0
  for (const admin of admins) {
    await admin.profile('heap', 1)
    await admin.profile('heap', 1) // only what has survived twice is old, and the gauge counts no more
    const { body } = await adminCall(admin.address, { method: 'GET', path: '/metrics', timeoutMs })
    bytes += valueIn(String(body), 'flotilla_heap_live_bytes')
  }
  return bytes
}

const causes = Object.keys(names) as (keyof Elections)[]

export function electionsIn(text: string): Elections {
  const of = (key: keyof Elections) => valueIn(text, names[key]) || 0
  return { byTimeout: of('byTimeout'), byLostLink: of('byLostLink'), byTransfer: of('byTransfer') }
}

/** Counters begin at 0 with each process. If one has fallen, all of it is new. */
export function rise(before: Elections | undefined, now: Elections): Elections {
  if (before === undefined || causes.some((key) => now[key] < before[key])) return now
  return {
    byTimeout: now.byTimeout - before.byTimeout,
    byLostLink: now.byLostLink - before.byLostLink,
    byTransfer: now.byTransfer - before.byTransfer,
  }
}

/** The value of a metric in Prometheus' text format. NaN if it is not there. */
export function valueIn(text: string, name: string): number {
  const line = new RegExp(`^${name}(?:\\{[^}]*\\})? (\\S+)`, 'm').exec(text)
  return line === null ? Number.NaN : Number(line[1])
}

function largest(a: number, b: number): number {
  if (Number.isNaN(a)) return b
  return Number.isNaN(b) ? a : Math.max(a, b)
}
