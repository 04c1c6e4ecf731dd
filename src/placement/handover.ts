import type { Group } from '../group/group.ts'
import type { GroupId } from '../ids/group-id.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { BootId } from '../peer/identity.ts'
import type { Cancel, Clock, Counter, Logger, Metrics, Timers } from '../ports.ts'
import type { Term } from '../raft/entry.ts'
import type { Table } from '../ring/table.ts'
import type { MainWriters } from './main-writers.ts'
import { leadOrder } from './succession.ts'

/** How often the leaders are compared with the table, ms. */
const lookEveryMs = 500
/** Leaderships to pass on at a time. More would make many partitions pause at once. */
const maxTransfersPerLook = 4
/**
 * A transfer may fail for good, as to a node whose disk hangs, and meanwhile its partition takes no writes. So the next one to that
 * node waits, each time twice as long, ms.
 */
const retryMs = { first: 2_000, most: 60_000 } as const
/** A node gets leaderships only after it has been linked for this long, ms. */
const settleMs = 1_500
/** The preferred owner may lack this many entries and still get the leadership. */
const maxLagEntries = 64
/** During a drain, how often the node looks whether it still leads something, ms. */
const drainLookMs = 20
/** Partitions that a node prefers to own and does not lead. With so many it lends no more of them to their main writers. */
const maxLent = 2
/** It lends the same one at most once in this time, ms: with each new owner all topics are read again. */
const lendEveryMs = 60_000
/** A partition with more open topics is not lent: to read them all, there and back, would cost more than its main writer saves. */
export const maxTopicsToLend = 256
/** Nothing is lent for so long after the table has changed, or a node has come, ms. So a change ends as the table says. */
const afterChangeMs = { table: 60_000, node: 10_000 } as const

/** A transfer that was begun. If this node goes on leading in that term, it has failed. */
interface Transfer {
  readonly term: Term
  /** Monotonic ms. */
  readonly at: number
  readonly pauseMs: number
}

export interface HandoverDeps {
  readonly self: NodeIndex
  groups(): Iterable<Group>
  table(): Table | null
  isUp(node: NodeIndex): boolean
  /** The disk of the node is full. */
  isFull(node: NodeIndex): boolean
  /** The node has much to apply, or a slow disk. All its groups share one store, so even one that has caught up would wait for that. */
  isBehind(node: NodeIndex): boolean
  readonly writers: MainWriters
  /** How many topics of a partition that this node leads have sessions or watchers, on any node. */
  openTopics(partition: GroupId): number
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

/**
 * Passes leaderships to the preferred owners. The preferred owner of a partition is the first
 * replica in the table. It gets the leadership when it is linked, has caught up and is not
 * draining. The table only says who should lead; Raft makes the transfer (thesis 3.10), and nothing
 * is lost if that fails.
 *
 * A preferred owner *lends* a partition to its main writer, if that is a replica too: each publish then saves the way to the
 * owner and back. It comes back when others write there as well, when nobody has for a minute, and when the cluster changes.
 */
export class Handover {
  readonly #deps: HandoverDeps
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #logger: Logger
  readonly #begun: Counter
  readonly #upSince = new Map<NodeIndex, number>()
  /** Nodes that are about to stop, and which start of each has said so. */
  readonly #draining = new Map<NodeIndex, BootId | undefined>()
  /** When each partition was lent last, monotonic ms. */
  readonly #lentAt = new Map<GroupId, number>()
  /** The last transfer of each group to each node that is linked. */
  readonly #transfers = new Map<NodeIndex, Map<GroupId, Transfer>>()
  /** Until then leaders are as the table says, monotonic ms. */
  #changingUntil = 0
  #tableVersion: number | undefined
  readonly #looking: Cancel

  constructor(deps: HandoverDeps) {
    this.#deps = deps
    this.#clock = deps.clock
    this.#timers = deps.timers
    this.#logger = deps.logger
    this.#begun = deps.metrics.counter(
      'leader_transfers_total',
      'Transfers of leadership begun, to the preferred owner or the main writer, or away from a draining node',
    )
    this.#looking = deps.timers.every(lookEveryMs, () => this.#look())
  }

  close(): void {
    this.#looking()
  }

  /** Only a new start ends a drain. The node may have told of it just before, because its own link was up first. */
  up(node: NodeIndex, bootId: BootId): void {
    this.#upSince.set(node, this.#clock.monotonic())
    this.#changing(afterChangeMs.node)
    if (this.#draining.get(node) !== bootId) this.#draining.delete(node)
  }

  down(node: NodeIndex): void {
    this.#upSince.delete(node)
    this.#transfers.delete(node)
  }

  /** A node has said that it is about to stop. It gets no more leaderships. Nodes up to 0.3.16 name no `bootId`. */
  drains(node: NodeIndex, bootId?: BootId): void {
    this.#draining.set(node, bootId)
  }

  isDraining(node: NodeIndex): boolean {
    return this.#draining.has(node)
  }

  /**
   * Passes on everything that this node leads. Resolves when nothing is left, or at the deadline.
   */
  async drain(withinMs: number): Promise<void> {
    this.#looking()
    this.drains(this.#deps.self)
    const end = this.#clock.monotonic() + withinMs
    for (;;) {
      const led = [...this.#deps.groups()].filter((group) => group.isLeader)
      const movable = led.filter((group) => this.#giveAway(group))
      if (movable.length === 0 || this.#clock.monotonic() > end) {
        if (led.length > 0) {
          this.#logger.info(
            { groups: led.length },
            'this node leads the group until it stops: no other voter can lead',
          )
        }
        return
      }
      await new Promise<void>((go) => void this.#timers.after(drainLookMs, go))
    }
  }

  #look(): void {
    const table = this.#deps.table()
    if (table === null) return
    this.#deps.writers.look()
    if (table.version !== (this.#tableVersion ?? table.version)) this.#changing(afterChangeMs.table)
    this.#tableVersion = table.version
    let begun = 0
    for (const group of this.#deps.groups()) {
      if (begun >= maxTransfersPerLook) return
      if (group.id === metaGroup || !group.isLeader) continue
      const to = this.#betterOwner(table, group)
      if (to === undefined || this.#staysForSnapshot(table, group)) continue
      begun++
      this.#transfer(group, to)
    }
  }

  /** A node with a full disk leads only if all others have one, too. Undefined: this node stays. */
  #betterOwner(table: Table, group: Group): NodeIndex | undefined {
    const { self } = this.#deps
    const isFull = (node: NodeIndex): boolean => this.#deps.isFull(node)
    const preferred = preferredOwner(table, group.id)
    const isFit = (node: NodeIndex): boolean =>
      node !== self && !isFull(node) && this.#isFit(group, node)
    const { node: main, isSteady } = this.#deps.writers.of(group.id)
    const isReplica = table.partitions[group.id - 1]?.replicas.includes(main) === true
    const mayLead = isReplica && this.#clock.monotonic() >= this.#changingUntil
    if (mayLead && main === self && !isFull(self)) return undefined
    const isWanted = mayLead && isSteady && preferred === self && isFit(main)
    if (isWanted && this.#lends(table, group)) return main
    if (preferred !== undefined && isFit(preferred)) return preferred
    return isFull(self) ? group.status().config.voters.find(isFit) : undefined
  }

  /** A preferred owner may come and go every minute. But a leader that must go does not wait, because the stream may hang. */
  #staysForSnapshot(table: Table, group: Group): boolean {
    const { self } = this.#deps
    const isReplica = table.partitions[group.id - 1]?.replicas.includes(self) === true
    return isReplica && !this.#deps.isFull(self) && sendsSnapshot(group)
  }

  #changing(forMs: number): void {
    this.#changingUntil = Math.max(this.#changingUntil, this.#clock.monotonic() + forMs)
  }

  /** True, and noted, if this node may lend the partition now. */
  #lends(table: Table, group: Group): boolean {
    const { id } = group
    const now = this.#clock.monotonic()
    if (now - (this.#lentAt.get(id) ?? -Infinity) < lendEveryMs) return false
    if (sendsSnapshot(group) || this.#deps.openTopics(id) > maxTopicsToLend) return false
    const isAway = (it: Group): boolean =>
      !it.isLeader || now - (this.#lentAt.get(it.id) ?? -Infinity) < lookEveryMs
    const own = [...this.#deps.groups()].filter(
      (it) => preferredOwner(table, it.id) === this.#deps.self,
    )
    if (own.filter(isAway).length >= maxLent) return false
    this.#lentAt.set(id, now)
    this.#logger.info(
      { partition: id },
      'the node that nearly all publishes come through leads now',
    )
    return true
  }

  /** To the next in the table that has not failed to take over, has space and is not behind. Returns false if no other voter can lead. */
  #giveAway(group: Group): boolean {
    const { config, transferee } = group.status()
    const { voters } = config
    const stays = (node: NodeIndex): boolean =>
      voters.includes(node) && this.#deps.isUp(node) && !this.#draining.has(node)
    const others = [...new Set([...leadOrder(group, this.#deps.table()), ...voters])].filter(stays)
    const able = others.filter((node) => this.#isCaughtUp(group, node))
    const hopeful = able.filter((node) => node === transferee || !this.#lastTransfer(group, node))
    const heirs = hopeful.length > 0 ? hopeful : able
    const roomy = heirs.filter((node) => !this.#deps.isFull(node))
    const to = roomy.find((node) => !this.#deps.isBehind(node)) ?? roomy[0] ?? heirs[0]
    if (to !== undefined) this.#transfer(group, to)
    return others.length > 0
  }

  #isFit(group: Group, node: NodeIndex): boolean {
    const since = this.#upSince.get(node)
    if (since === undefined || this.#clock.monotonic() - since < settleMs) return false
    if (this.#deps.isBehind(node) && !this.#deps.isFull(this.#deps.self)) return false
    const last = this.#lastTransfer(group, node)
    const isPaused = last !== undefined && this.#clock.monotonic() - last.at < last.pauseMs
    if (isPaused && group.status().transferee !== node) return false
    return this.#isCaughtUp(group, node)
  }

  #isCaughtUp(group: Group, node: NodeIndex): boolean {
    if (!this.#deps.isUp(node) || this.#draining.has(node)) return false
    const status = group.status()
    const progress = status.progress[node]
    if (progress === undefined || progress.learner || progress.state !== 'replicate') return false
    return progress.match + maxLagEntries >= status.commit
  }

  /** Undefined: there was none in this term. */
  #lastTransfer(group: Group, to: NodeIndex): Transfer | undefined {
    const last = this.#transfers.get(to)?.get(group.id)
    return last?.term === group.term ? last : undefined
  }

  #transfer(group: Group, to: NodeIndex): void {
    if (group.status().transferee === to) return
    const last = this.#lastTransfer(group, to)
    const pauseMs = last === undefined ? retryMs.first : Math.min(2 * last.pauseMs, retryMs.most)
    const transfers = this.#transfers.get(to) ?? new Map<GroupId, Transfer>()
    transfers.set(group.id, { term: group.term, at: this.#clock.monotonic(), pauseMs })
    this.#transfers.set(to, transfers)
    this.#begun.add()
    group.transferLeader(to)
  }
}

/** Each new leader begins a snapshot anew, so a long one would never arrive. */
function sendsSnapshot(group: Group): boolean {
  return Object.values(group.status().progress).some((it) => it.state === 'snapshot')
}

export function preferredOwner(table: Table, partition: GroupId): NodeIndex | undefined {
  return table.partitions[partition - 1]?.replicas[0]
}
