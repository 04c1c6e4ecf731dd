import { Packr } from 'msgpackr'
import { secretId } from '../config/secret-versions.ts'
import type { ClusterSecrets } from '../config/secret-versions.ts'
import { isBehind } from '../group/catch-up.ts'
import type { Group } from '../group/group.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { isSameNodes, noNode } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { countMoving } from '../meta/group-scene.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { memberAt } from '../meta/meta-state.ts'
import type { MetaState } from '../meta/meta-state.ts'
import { leavesMajority } from '../meta/node-report.ts'
import { decide, defaultPlacementLimits, PreferredTable } from '../meta/placement.ts'
import type {
  ChangeOrder,
  LedGroup,
  NodeReport,
  Order,
  PlacementLimits,
} from '../meta/placement.ts'
import type { Cancel, Clock, Counter, Gauge, Logger, Metrics, Timers } from '../ports.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import { succeed } from './succession.ts'
import type { Replicas } from './replicas.ts'
import { Seals } from './seals.ts'

/** How often a node reports to the meta leader, ms. */
const reportEveryMs = 250
/**
 * Every so many reports go to all nodes, so that each can answer for the whole cluster and a new
 * leader knows it from the start. While nothing happens there are no others.
 */
const toAllEvery = 4
/** With thousands of groups a turn takes long. Until so many times as long has passed, only the turns for all nodes are taken. */
const restFactor = 10
/** An older report no longer counts, ms. */
const freshMs = 2_000
/**
 * A new meta leader waits this long for the reports of the others before it decides anything, ms.
 */
const settleMs = 1_000

const packr = new Packr({ useRecords: false })

/**
 * Moves the groups to where the table wants them. Every node reports what it leads and holds. The
 * node of the meta leader decides (meta/placement.ts) and sends orders. An order says exactly what
 * it was decided from, so a late or repeated one does nothing. Everything is decided again from new
 * reports, several times a second, so the next meta leader simply goes on.
 */
export class PlacementLink {
  readonly #deps: PlacementLinkDeps
  readonly #limits: PlacementLimits
  readonly #reports = new Map<NodeIndex, HeardReport>()
  /** Nodes that have reported since their links last broke, however long ago: under load reports come late. */
  readonly #reporters = new Set<NodeIndex>()
  readonly #meters: { readonly orders: Counter; readonly refused: Counter; readonly moving: Gauge }
  readonly #seals = new Seals()
  readonly #ticking: Cancel
  #turns = 0
  /** Monotonic ms. */
  #restsUntil = -Infinity
  /** In which term this node leads meta, and since when, ms. Null: it does not. */
  #leads: { readonly term: number; readonly since: number } | null = null
  /** Nothing had to be done, and nobody has reported anything new since. */
  #isSettled = false
  /** True while commands of the last decision are under way. */
  #isSubmitting = false
  /** What this node has reported since all its groups are quiescent. `facts`: the same without the groups that it leads. */
  #quiet: (PackedReport & { readonly facts: string }) | null = null
  readonly #preferred = new PreferredTable()
  /** The state of the last decision. */
  #decided: MetaState | null = null

  constructor(deps: PlacementLinkDeps, limits: PlacementLimits = defaultPlacementLimits) {
    this.#deps = deps
    this.#limits = limits
    const { metrics } = deps
    this.#meters = {
      orders: metrics.counter(
        'placement_orders_total',
        'Orders that this node gave as meta leader',
      ),
      refused: metrics.counter(
        'placement_stale_orders_total',
        'Orders that came too late for what they were decided from',
      ),
      moving: metrics.gauge(
        'placement_moving_partitions',
        'Partitions whose members are not what the table says, as last reported; 0 if this node does not lead meta',
      ),
    }
    deps.meta.removals.judgeBy(
      () => this.#reportsOfNow(),
      () => this.#hasHeardAll(),
    )
    this.#ticking = deps.timers.every(reportEveryMs, () => this.#turn())
  }

  close(): void {
    this.#ticking()
  }

  /** Returns true if the message was one of these kinds. */
  receive(from: NodeIndex, m: PeerMessage): void {
    if (m[0] === peerKinds.report) this.#hear(from, m[1] as Uint8Array)
    else {
      for (const order of packr.unpack(m[1] as Uint8Array) as Order[]) this.#carryOut(order)
    }
  }

  /** The link to a node has broken. Call it after `GroupHost.linkDown`. */
  down(node: NodeIndex): void {
    const { meta, replicas } = this.#deps
    this.#forget(node)
    this.#reporters.delete(node)
    succeed(this.#deps, node, replicas.groups(), meta.state()?.table ?? null)
  }

  /** The newest reports of the nodes. */
  reports(): Map<NodeIndex, NodeReport> {
    const now = this.#deps.clock.monotonic()
    const fresh = new Map<NodeIndex, NodeReport>()
    for (const [node, { report, at }] of this.#reports) {
      if (now - at <= freshMs) fresh.set(node, report)
      else this.#forget(node)
    }
    return fresh
  }

  /** With a new one of this node, which may have begun to change the voters of meta since its last turn. */
  #reportsOfNow(): Map<NodeIndex, NodeReport> {
    this.#quiet = null
    const { bytes, report } = this.#report(false)
    this.#hear(this.#deps.self, bytes, report)
    return this.reports()
  }

  #turn(): void {
    const { clock } = this.#deps
    const toAll = this.#turns++ % toAllEvery === 0
    const began = clock.monotonic()
    if (!toAll && began < this.#restsUntil) return
    this.#reportAndDecide(toAll)
    const restMs = restFactor * (clock.monotonic() - began)
    this.#restsUntil = began + Math.min(restMs, freshMs / 2)
  }

  #reportAndDecide(toAll: boolean): void {
    const { self, meta, replicas, clock } = this.#deps
    const lead = replicas.get(metaGroup)?.lead ?? noNode
    const isCalm = this.#isCalm()
    if (!isCalm) this.#quiet = null
    else if (!toAll) return
    const { bytes, report } = this.#report(isCalm)
    this.#hear(self, bytes, report)
    for (const node of this.#deps.others()) {
      if (toAll || node === lead) this.#deps.post(node, [peerKinds.report, bytes])
    }
    const group = replicas.get(metaGroup)
    if (group?.isLeader !== true) {
      this.#leads = null
      this.#meters.moving.set(0)
      return
    }
    if (this.#leads?.term !== group.term)
      this.#leads = { term: group.term, since: clock.monotonic() }
    const state = meta.state()
    if (state === null || !this.#hasHeardAll() || lead !== self) return
    // A removal was judged by the next change of each group. Further changes might need the node.
    if (!meta.mayBeRemoving) this.#decide(state)
  }

  #hasHeardAll(): boolean {
    const { replicas, clock } = this.#deps
    const leads = this.#leads
    if (leads === null || leads.term !== replicas.get(metaGroup)?.term) return false
    return clock.monotonic() - leads.since >= settleMs
  }

  /** Nothing happens in the groups of this node, and the cluster knows the node. */
  #isCalm(): boolean {
    const { self, meta, replicas } = this.#deps
    if (this.#leads !== null && !this.#isSettled) return false
    const state = meta.state()
    if (state === null || memberAt(state, self)?.state !== 'active') return false
    for (const group of replicas.groups()) if (!group.isQuiescent) return false
    return true
  }

  #decide(state: MetaState): void {
    const { meta, self, logger } = this.#deps
    const reports = this.reports()
    if (this.#decided === state && this.#isSettled) return
    this.#decided = state
    const { commands, orders } = decide(
      { state, reports, limits: this.#limits },
      this.#preferred.of(state),
    )
    this.#isSettled = commands.length === 0 && orders.length === 0
    if (commands.length > 0 && !this.#isSubmitting) {
      this.#isSubmitting = true
      void Promise.all(commands.map((command) => meta.accept(command))).then((outcomes) => {
        this.#isSubmitting = false
        const failed = outcomes.filter((it) => !it.ok)
        // What failed is decided again at the next turn.
        if (failed.length > 0) logger.info({ failed }, 'placement: commands were not carried out')
      })
    }
    const byNode = new Map<NodeIndex, Order[]>()
    for (const order of orders) {
      this.#meters.orders.add()
      const list = byNode.get(order.to)
      if (list === undefined) byNode.set(order.to, [order])
      else list.push(order)
    }
    for (const [node, list] of byNode) {
      if (node === self) for (const order of list) this.#carryOut(order)
      else this.#deps.post(node, [peerKinds.orders, packr.pack(list)])
    }
    this.#meters.moving.set(countMoving(state, reports.values()))
  }

  #carryOut(order: Order): void {
    if (order.kind === 'drop') this.#deps.replicas.drop(order)
    else this.#change(order)
  }

  #change(order: ChangeOrder): void {
    const { replicas, isUp, logger } = this.#deps
    const group = replicas.get(order.group)
    const isAsDecided =
      group?.isLeader === true &&
      group.term === order.term &&
      replicas.tableVersion === order.tableVersion &&
      isSameConf(group.status().config, order.conf) &&
      leavesMajority(order, isUp)
    if (!isAsDecided) return this.#meters.refused.add()
    const steps = order.steps.map(({ kind, id }) => ({ kind, id }))
    const context = new Uint8Array(0)
    const outcome = group.proposeConfChange({ transition: 'auto', steps, context })
    logger.info({ group: order.group, steps, outcome }, 'placement: change of members proposed')
  }

  #report(isCalm: boolean): PackedReport {
    const facts = this.#facts()
    const text = JSON.stringify(facts)
    if (this.#quiet?.facts === text) return this.#quiet
    const report: NodeReport = { ...facts, leads: this.#ledGroups() }
    const bytes = packr.pack(report)
    // A seal wakes its group, which may sleep again before the next turn sees that.
    if (isCalm && report.leads.every((it) => it.sealed))
      this.#quiet = { facts: text, report, bytes }
    return { report, bytes }
  }

  #facts(): Omit<NodeReport, 'leads'> {
    const { self, bootId, replicas, role, hasBucket } = this.#deps
    const { tableVersion, held: holds } = replicas
    const muted = [...replicas.groups()].filter((it) => it.isMuted).map((it) => it.id)
    const { left: files, lacking: lacks } = this.#deps.files()
    const full = this.#deps.space.isFull
    const secrets = this.#deps.secrets.accepted.map(secretId)
    const behind = isBehind(replicas.groups())
    const stored = { holds, muted, files, lacks, hasBucket, full, behind }
    const standing = role === undefined ? this.#linksOfJoiner() : { role }
    return { node: self, bootId, tableVersion, ...stored, secrets, ...standing }
  }

  /** A report comes by the link that the other node has dialled. */
  #linksOfJoiner(): Pick<NodeReport, 'linked'> {
    const { self, meta, isUp } = this.#deps
    const state = meta.state()
    const member = state === null ? undefined : memberAt(state, self)
    if (member !== undefined && member.state !== 'joining') return {}
    return { linked: [...this.#reporters].filter((node) => node !== self && isUp(node)) }
  }

  #ledGroups(): LedGroup[] {
    const leads: LedGroup[] = []
    for (const group of this.#deps.replicas.groups()) {
      if (!group.isLeader) this.#seals.forget(group.id)
      else leads.push(this.#ledGroup(group))
    }
    return leads
  }

  /**
   * At each check of the quorum Raft forgets who was active, and learns it again from the next
   * answers. Meanwhile a follower counts as active if it is linked and keeps up. Otherwise orders
   * would come and go.
   */
  #ledGroup(group: Group): LedGroup {
    const status = group.status()
    const { id: self, term, config, commit, progress, confPending } = status
    return {
      group: group.id,
      term,
      conf: config,
      pending: confPending,
      sealed: this.#seals.isSealed(group, status),
      commit,
      confIndex: group.log.conf?.index ?? 0,
      members: Object.entries(progress).map(([key, it]) => {
        const node = Number(key)
        const keepsUp = it.state === 'replicate' && this.#deps.isUp(node)
        return {
          node,
          match: it.match,
          active: node === self || it.active || keepsUp,
          learner: it.learner,
          snapshot: it.state === 'snapshot',
        }
      }),
    }
  }

  /** `own`: what this node has just packed. With thousands of groups it is dear to unpack that again. */
  #hear(from: NodeIndex, bytes: Uint8Array, own?: NodeReport): void {
    // Nobody can see or remove a node that the cluster does not list, so nothing may depend on its word.
    const state = this.#deps.meta.state()
    if (state !== null && memberAt(state, from) === undefined) return
    this.#reporters.add(from)
    const at = this.#deps.clock.monotonic()
    const known = this.#reports.get(from)
    if (known !== undefined && Buffer.compare(known.bytes, bytes) === 0) {
      known.at = at
      return
    }
    const report = own ?? (packr.unpack(bytes) as NodeReport)
    if (report.node !== from) return
    // A copy: the frame that it came in may be much larger.
    this.#reports.set(from, { report, bytes: Uint8Array.from(bytes), at })
    this.#isSettled = false
  }

  #forget(node: NodeIndex): void {
    if (this.#reports.delete(node)) this.#isSettled = false
  }
}

interface PackedReport {
  readonly report: NodeReport
  readonly bytes: Uint8Array
}

interface HeardReport extends PackedReport {
  /** When it came last, monotonic ms. */
  at: number
}

export interface PlacementLinkDeps {
  readonly self: NodeIndex
  readonly bootId: number
  readonly role: 'edge' | undefined
  readonly meta: MetaGroup
  readonly replicas: Replicas
  /** The other members. */
  others(): Iterable<NodeIndex>
  /** What a report has as `files` and `lacks`. */
  files(): { readonly left: readonly GroupId[]; readonly lacking: readonly GroupId[] }
  readonly hasBucket: boolean
  readonly isUp: (node: NodeIndex) => boolean
  /** The node, which may be this one, is about to stop. */
  readonly isDraining: (node: NodeIndex) => boolean
  readonly secrets: Pick<ClusterSecrets, 'accepted'>
  /** The disk of this node. */
  readonly space: { readonly isFull: boolean }
  post(to: NodeIndex, m: PeerMessage): boolean
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

type Conf = LedGroup['conf']

function isSameConf(a: Conf, b: Conf): boolean {
  return (
    a.autoLeave === b.autoLeave &&
    isSameNodes(a.voters, b.voters) &&
    isSameNodes(a.outgoing, b.outgoing) &&
    isSameNodes(a.learners, b.learners) &&
    isSameNodes(a.learnersNext, b.learnersNext)
  )
}
