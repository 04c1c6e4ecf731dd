import type { NodeConfig } from '../config/config.ts'
import type { GroupHost } from '../group/group-host.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { parseTopicName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { confMembers } from '../meta/group-scene.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { liveMembers, roleOf } from '../meta/meta-state.ts'
import type { NodeReport } from '../meta/node-report.ts'
import type { UnfinishedRestore } from '../partition/restore-marks.ts'
import type { ClusterClock } from '../peer/cluster-clock.ts'
import type { Peers } from '../peer/peers.ts'
import type { Cancel, Clock, Metrics, Timers } from '../ports.ts'
import { tableHash } from '../ring/table.ts'
import { dataFormat } from '../wire/versions.ts'
import type { Hub } from '../edge/hub.ts'
import type {
  ClockFacts,
  DigestReport,
  LocateReport,
  NodeFacts,
  NodesReport,
  NodeStatus,
  PartitionReport,
  Readiness,
  RingReport,
  StalledReceiver,
} from './facts.ts'
import type { Identity } from '../config/identity.ts'
import type { ScheduleFacts } from '../backup/schedule.ts'
import type { NodeShares } from '../config/machine-limits.ts'
import type { VitalsReport } from './vitals.ts'
import { CatchingUp } from './catching-up.ts'
import { groupReport } from './group-report.ts'
import { nodesReport } from './nodes-report.ts'
import { downForAll, minorityReason } from './reach.ts'

/** How long a group may have no leader before the node calls itself not ready, ms. Clients should stay for an election. */
const leaderlessMs = 2_000
/** So long a node that starts waits for a partition whose other voters are down, ms. They may be starting, too. */
const othersStartMs = 15_000
/** How often the node looks at its groups, ms. */
const lookEveryMs = 250
/** For so long a node that was ready counts as ready, where every request asks, ms. */
const readyForMs = 100
/** One that was not ready counts as that for so many times as long as the look took, up to `lookEveryMs`. */
const restFactor = 50

export interface NodeFactsDeps {
  readonly identity: Identity
  readonly config: Pick<NodeConfig, 'cluster' | 'joined'>
  readonly settings: Readonly<Record<string, string>>
  readonly version: string
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
  readonly startedAt: number
  readonly peers: Peers
  readonly groups: GroupHost
  readonly store: { readonly format?: number; readonly damage?: string | undefined }
  readonly meta: MetaGroup
  readonly hub: Pick<Hub, 'ownerOf' | 'termOf'>
  /** Topics that sessions of this node read, and topics that this node owns. */
  topics(): number
  clients(): { readonly sessions: number; readonly complaint: string | null }
  readonly shares: NodeShares
  readonly space: { readonly reason: string | null }
  bootIdOf(node: NodeIndex): number | undefined
  isDraining(): boolean
  readonly time: Pick<ClusterClock, 'now' | 'report' | 'trust'>
  idsAheadMs(): number
  digest(group?: number): Promise<DigestReport>
  vitals(): Promise<VitalsReport>
  trace: NodeFacts['trace']
  /** What nodes reported lately about the groups that they lead. */
  reports(): ReadonlyMap<NodeIndex, NodeReport>
  backups(): ScheduleFacts | null
  restore(): UnfinishedRestore | null
  files(): Pick<NodeStatus, 'fileProblem' | 'postponedSweep'>
  stalled(): readonly StalledReceiver[]
  peerCertificateEnds(): number | null
  peerCertificateFault(): string | undefined
  clientCertificateFault(): string | undefined
  drain(): Promise<void>
}

/** Answers questions about this node from the current state of its rooms. */
export class NodeFactsReader implements NodeFacts {
  readonly #of: NodeFactsDeps
  readonly #looking: Cancel
  /** Since when each group has had no leader that this node knows of. */
  readonly #leaderless = new Map<GroupId, number>()
  /** What `isReady` says without another look, and until when, monotonic ms. */
  #last = { isReady: false, until: -Infinity }
  /** When all groups first had a leader at the same time, or were lost, monotonic ms. Infinity: not yet. */
  #settledAt = Infinity
  readonly #catchingUp: CatchingUp

  constructor(sources: NodeFactsDeps) {
    this.#of = sources
    this.#catchingUp = new CatchingUp({
      self: sources.identity.index,
      groups: sources.groups,
      isHopeless: (group) =>
        sources.space.reason !== null ||
        sources.groups.snapshotSink.hasLackedSpace ||
        this.#areLost([group]),
    })
    const leaderless = sources.metrics.gauge(
      'groups_leaderless',
      'Groups of which this node knows no leader, except partitions that wait to move here or away',
    )
    this.#looking = sources.timers.every(lookEveryMs, () => {
      this.#look()
      leaderless.set(this.#leaderless.size)
    })
  }

  close(): void {
    this.#looking()
  }

  /** What `ready` has said a moment ago, for every call and connection: that looks at each group, and so costs more than a message. */
  get isReady(): boolean {
    const now = this.#of.clock.monotonic()
    if (now < this.#last.until) return this.#last.isReady
    const { ready } = this.ready()
    const restMs = Math.min(restFactor * (this.#of.clock.monotonic() - now), lookEveryMs)
    this.#last = { isReady: ready, until: now + (ready ? readyForMs : restMs) }
    return ready
  }

  /** False: other nodes may be able to serve clients, and this one is not. */
  get reachesMajority(): boolean {
    return this.#minority() === null
  }

  ready(): Readiness {
    const { meta, groups, identity } = this.#of
    const reasons: string[] = []
    if (this.#of.isDraining()) reasons.push('draining')
    const state = meta.state()
    const member = state?.members.find((it) => it.index === identity.index)
    if (member === undefined || member.state === 'removed') reasons.push('not a member')
    // Not ready until the cluster has recorded this disk: before that nobody would notice if it
    // were emptied.
    else if (member.incarnation !== identity.incarnation) {
      reasons.push('the cluster has not taken the announcement of this node yet')
    } else if (member.state === 'joining' && this.#of.config.joined?.role !== 'edge') {
      reasons.push('it still joins: for that it must reach every other node, and be reached by it')
    }
    if (!this.#settled) this.#look()
    const now = this.#of.clock.monotonic()
    const leaderless = [...this.#leaderless].filter(
      ([, since]) => !this.#settled || now - since > leaderlessMs,
    )
    // These leave the node ready.
    const remarks: string[] = []
    if (leaderless.length > 0) {
      const have = leaderless.length === 1 ? 'group has' : 'groups have'
      const areLost = this.#settled && this.#areLost(leaderless.map(([group]) => group))
      const list = areLost ? remarks : reasons
      list.push(`${leaderless.length} ${have} no leader that this node knows of`)
    }
    const statuses = groups.statuses('active')
    const behind = this.#catchingUp.reason(statuses, now, this.#settledAt)
    if (behind !== null) reasons.push(behind)
    if (this.#awaitsSnapshots()) reasons.push('groups are catching up by snapshots')
    const { refilling } = groups
    const damaged = `${refilling} groups were damaged here, and wait for others to refill them`
    const cure = 'if half of the nodes say so, none can: docs/operating/lost-majority.md'
    if (refilling > 0) reasons.push(leaderless.length > 0 ? `${damaged} (${cure})` : damaged)
    const stuck = statuses.flatMap((it) => it.stuck ?? [])
    if (stuck.length > 0) {
      reasons.push(`this node leads ${stuck.length} groups that commit nothing: ${stuck[0]}`)
    }
    const minority = this.#minority()
    if (minority !== null) reasons.push(minority)
    const { complaint } = this.#of.clients()
    if (complaint !== null) reasons.push(complaint)
    // Clients must reach a node with a full disk to read and to delete.
    if (this.#of.space.reason !== null) remarks.push(this.#of.space.reason)
    // A client that hears this must be let in at once.
    if (reasons.length === 0 && !this.#last.isReady) this.#last.until = -Infinity
    return { ready: reasons.length === 0, reasons: [...reasons, ...remarks] }
  }

  /** Two dead nodes may share a partition with each of the others. Those must go on taking clients for all the rest. */
  #areLost(ids: readonly GroupId[]): boolean {
    if (ids.length === 0) return true
    if (ids.includes(metaGroup)) return false
    const { groups, peers, identity } = this.#of
    const isUp = (node: NodeIndex): boolean => node === identity.index || peers.isUp(node)
    const isDown = downForAll(isUp, this.#of.reports())
    return ids.every((id) => isDown(id, groups.get(id)?.status().config))
  }

  #minority(): string | null {
    const { meta, groups, peers, identity } = this.#of
    return minorityReason({
      self: identity.index,
      state: meta.state(),
      conf: groups.get(metaGroup)?.status().config,
      isUp: (node) => peers.isUp(node),
    })
  }

  status(): NodeStatus {
    const { identity, config, clock, startedAt, meta, groups, peers } = this.#of
    const state = meta.state()
    const voters = new Set(groups.statuses().find((it) => it.group === metaGroup)?.voters ?? [])
    const { clusterId, incarnation: disk } = identity
    const bootIdOf = (node: NodeIndex) =>
      node === identity.index ? identity.bootId : this.#of.bootIdOf(node)
    const disks = (state?.members ?? []).map((it) => it.incarnation).filter((it) => it !== '')
    return {
      node: {
        index: identity.index,
        name: identity.name,
        bootId: String(identity.bootId),
        version: this.#of.version,
        uptimeS: Math.floor((clock.monotonic() - startedAt) / 1000),
      },
      cluster: { id: clusterId, name: config.cluster.name, disk, disks },
      format: {
        reads: dataFormat,
        cluster: state?.formatVersion ?? dataFormat,
        store: this.#of.store.format ?? 1,
      },
      members: (state?.members ?? []).map((member) => ({
        index: member.index,
        name: member.name,
        peer: member.address,
        client: member.clientAddress,
        state:
          member.state === 'removed'
            ? 'gone'
            : member.state === 'draining'
              ? 'draining'
              : voters.has(member.index)
                ? 'voter'
                : 'learner',
        role: roleOf(member),
        up: peers.isUp(member.index),
        bootId: bootIdOf(member.index)?.toString() ?? null,
        rttMs: peers.rtt(member.index) ?? null,
        isSlow: peers.isSlow(member.index),
      })),
      groups: groups.statuses().map(groupReport),
      shares: this.#of.shares,
      sessions: this.#of.clients().sessions,
      topics: this.#of.topics(),
      backups: this.#of.backups(),
      restore: this.#of.restore(),
      ...this.#of.files(),
      damage: this.#of.store.damage,
      stalled: this.#of.stalled(),
      peerCertificateEnds: this.#of.peerCertificateEnds(),
      peerCertificateFault: this.#of.peerCertificateFault(),
      clientCertificateFault: this.#of.clientCertificateFault(),
      settings: this.#of.settings,
      profile: config.cluster.profile,
    }
  }

  ring(): RingReport {
    const state = this.#of.meta.state()
    if (state === null) return { version: 0, hash: '', partitions: [] }
    const { table } = state
    const edges = liveMembers(state).filter(({ role }) => role === 'edge')
    return {
      version: table.version,
      hash: tableHash(table),
      partitions: table.partitions.map((_, at) => this.#partition(at + 1)),
      copies: state.replicationFactor,
      edges: edges.map(({ name }) => name),
    }
  }

  locate(topic: string): LocateReport {
    const count = this.#of.meta.state()?.partitions ?? 1
    const name = parseTopicName(topic) ?? topic
    return { topic, ...this.#partition(partitionOf(name, count)) }
  }

  async nodes(): Promise<NodesReport> {
    const { meta, peers } = this.#of
    const state = meta.state()
    if (state === null) return { tableVersion: 0, moving: 0, nodes: [] }
    return nodesReport(state, this.#of.reports(), (node) => peers.isUp(node))
  }

  clock(): ClockFacts {
    const { time } = this.#of
    const { peers, ...report } = time.report()
    return {
      time: time.now(),
      ...report,
      idsAheadMs: this.#of.idsAheadMs(),
      peers: peers.map(({ node, aheadMs }) => ({ name: this.#name(node), aheadMs })),
    }
  }

  trustClock(): void {
    this.#of.time.trust()
  }

  digest(group?: number): Promise<DigestReport> {
    return this.#of.digest(group)
  }

  vitals(): Promise<VitalsReport> {
    return this.#of.vitals()
  }

  trace(topic: TopicName): ReturnType<NodeFacts['trace']> {
    return this.#of.trace(topic)
  }

  drain(): Promise<void> {
    return this.#of.drain()
  }

  get #settled(): boolean {
    return this.#settledAt < Infinity
  }

  #awaitsSnapshots(): boolean {
    return this.#settled && this.#catchingUp.awaitsSnapshots(this.#of.clock.monotonic())
  }

  #look(): void {
    this.#awaitsSnapshots()
    // Quiescent groups have a leader.
    const isWell = this.#settled && this.#leaderless.size === 0
    if (isWell && this.#of.groups.statuses('active').length === 0) return
    const now = this.#of.clock.monotonic()
    const leaders = this.#of.groups.leaders()
    // Forget partitions that have moved away.
    for (const group of this.#leaderless.keys())
      if (!leaders.has(group)) this.#leaderless.delete(group)
    for (const [group, lead] of leaders) {
      if (lead !== 0 || this.#isMoving(group)) this.#leaderless.delete(group)
      else if (!this.#leaderless.has(group)) this.#leaderless.set(group, now)
    }
    if (this.#settled || leaders.size === 0) return
    if (Math.max(...this.#leaderless.values()) > now - othersStartMs) return
    if (this.#areLost([...this.#leaderless.keys()])) this.#settledAt = now
  }

  /**
   * The partition is open here, but waits for its turn to come, or to be removed. No leader talks to
   * this node meanwhile, and that may take as long as all other moves do.
   */
  #isMoving(group: GroupId): boolean {
    const { meta, groups, identity } = this.#of
    if (group === metaGroup) return false
    const replicas = meta.state()?.table.partitions[group - 1]?.replicas
    if (replicas?.includes(identity.index) === false) return true
    const conf = groups.get(group)?.status().config
    return conf !== undefined && !confMembers(conf).has(identity.index)
  }

  #partition(partition: number): PartitionReport {
    const { meta, hub } = this.#of
    const replicas = (meta.state()?.table.partitions[partition - 1]?.replicas ?? []).map((node) =>
      this.#name(node),
    )
    const owner = this.#ownerOf(partition)
    return {
      partition,
      replicas,
      preferred: replicas[0] ?? '',
      actual: owner === 0 ? null : this.#name(owner),
      term: hub.termOf(partition),
    }
  }

  /** The edge believes in an owner until that refuses a call or its link breaks. A replica here sees it step down. */
  #ownerOf(partition: GroupId): NodeIndex {
    const { hub, groups, identity } = this.#of
    const owner = hub.ownerOf(partition)
    const group = groups.get(partition)
    if (owner === identity.index) return group?.isLeader === true ? owner : 0
    return group?.lead === 0 && !this.#isMoving(partition) ? 0 : owner
  }

  #name(node: NodeIndex): string {
    return this.#of.meta.state()?.members.find((it) => it.index === node)?.name ?? String(node)
  }
}
