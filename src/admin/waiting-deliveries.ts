import type { AuditEntry } from '../chat/audit.ts'
import { auditName } from '../chat/audit.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import type { Deliveries } from '../partition/deliveries.ts'
import type { ReceiverStatus } from '../partition/receiver.ts'
import type { Clock } from '../ports.ts'
import type { AdminAnswer } from './administration.ts'
import type { StalledReceiver } from './facts.ts'
import { refusalOf, refusalOfUnanswered } from './admin-refusals.ts'

/** Receivers may be away for so long before anybody is told, ms: programs restart. */
const shortAbsenceMs = 60_000

/** Said of a hook that is behind, although no try has failed. */
const tooSlow = 'no try has failed; it is slow, or takes a replay'

/** What hooks and push have not taken yet, of the partitions that one node owns. */
export interface DeliveriesReport {
  /** False: there is neither a hook `after` nor push. */
  readonly isConfigured: boolean
  /** Partitions that this report is about, and all of the cluster. */
  readonly seen: number
  readonly partitions: number
  /** By partition and receiver. */
  readonly receivers: readonly ReceiverStatus[]
}

/** What one node sends again. Older nodes say only `events`. */
export interface Replayed extends Partial<Pick<DeliveriesReport, 'seen' | 'partitions'>> {
  readonly events: number
}

export interface WaitingDeliveriesDeps {
  readonly node: string
  readonly topics: Pick<Topics, 'order'>
  readonly clock: Clock
  readonly isConfigured: boolean
  readonly partitions: number
  /** Of the partitions that this node owns. */
  owned(): readonly Pick<Deliveries, 'status' | 'replay'>[]
}

/** Shows operators what waits for programs outside the cluster, and sends it again. */
export class WaitingDeliveries {
  readonly #deps: WaitingDeliveriesDeps

  constructor(deps: WaitingDeliveriesDeps) {
    this.#deps = deps
  }

  async report(): Promise<AdminAnswer<DeliveriesReport>> {
    const { isConfigured, partitions } = this.#deps
    const owned = this.#deps.owned()
    const receivers = owned.flatMap(({ status }) => status)
    return { ok: true, value: { isConfigured, seen: owned.length, partitions, receivers } }
  }

  /** Receivers that did not take an event for a while, each once. Push may wait on purpose, so only its failures count. */
  stalled(): StalledReceiver[] {
    const until = this.#deps.clock.now() - shortAbsenceMs
    const all = this.#deps.owned().flatMap(({ status }) => status)
    const names = new Set(all.map(({ receiver }) => receiver))
    return [...names].flatMap((receiver) => {
      const own = all.filter((it) => it.receiver === receiver)
      const [oldest] = own
        .flatMap(({ open }) => open)
        .filter(({ at, why }) => (why !== '' || receiver === 'hooks') && at < until)
        .toSorted((a, b) => a.at - b.at)
      if (oldest === undefined) return []
      const waiting = own.reduce((sum, it) => sum + it.waiting, 0)
      return [{ receiver, waiting, since: oldest.at, why: oldest.why || tooSlow }]
    })
  }

  /** Sends the hook every event since then again, ms, as far as they are kept. The audit log has it first. */
  async replay(since: number, by: string): Promise<AdminAnswer<Replayed>> {
    const { clock, topics, node, isConfigured, partitions } = this.#deps
    if (!isConfigured)
      return refusalOf('bad-request', 'this cluster has no hook "after" to replay for')
    const at = clock.now()
    const detail = `since ${new Date(since).toISOString()}`
    const entry: AuditEntry = { at, by, what: 'replay hooks', whom: node, detail }
    const noted = await topics.order(auditName(at), { kind: 'audit-add', entry })
    if (noted instanceof Unanswered) return refusalOfUnanswered(noted.why, 'the audit log')
    const counts = await Promise.all(this.#deps.owned().map((it) => it.replay(since)))
    const events = counts.reduce((sum, count) => sum + count, 0)
    return { ok: true, value: { events, seen: counts.length, partitions } }
  }
}
