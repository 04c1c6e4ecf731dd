import type { NodeConfig } from '../config/config.ts'
import { countStart, type Identity } from '../config/identity.ts'
import { metaGroup } from '../ids/group-id.ts'
import { noNode } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import type { Peers } from '../peer/peers.ts'
import { AddressAnnouncer } from '../placement/announce.ts'
import { FullDisks } from '../placement/full-disks.ts'
import { FirstLeaders } from '../placement/first-leaders.ts'
import { Handover, type HandoverDeps } from '../placement/handover.ts'
import type { MainWriters } from '../placement/main-writers.ts'
import { listedOthers, type HeardAddresses } from '../placement/member-list.ts'
import { PlacementLink } from '../placement/placement-link.ts'
import type { PlacementLinkDeps } from '../placement/placement-link.ts'
import { SecretSpread } from '../placement/secret-spread.ts'
import type { Replicas } from '../placement/replicas.ts'
import type { Cancel } from '../ports.ts'
import type { NodeDeps } from './running-node.ts'

export interface ClusterSideDeps {
  readonly identity: Identity
  readonly config: NodeConfig
  readonly node: NodeDeps
  readonly meta: MetaGroup
  readonly replicas: Replicas
  readonly peers: Peers
  readonly heard: HeardAddresses
  readonly writers: MainWriters
  readonly openTopics: HandoverDeps['openTopics']
  /** The other members. */
  others(): NodeIndex[]
  readonly files: PlacementLinkDeps['files']
  /** The cluster has committed that this node is no member any more. */
  onRemoved(): void
}

/**
 * What a node does as a member of the cluster: reports where it is, holds the partitions that the
 * table gives it, and leads those that it should.
 */
export class ClusterSide {
  readonly placement: PlacementLink
  readonly handover: Handover
  readonly announcer: AddressAnnouncer
  readonly #firstLeaders: FirstLeaders
  readonly full: FullDisks
  readonly secrets: SecretSpread
  readonly #doubting: Cancel

  constructor(deps: ClusterSideDeps) {
    const { identity, config, meta, replicas, peers } = deps
    const { clock, timers, logger, metrics, secrets, space } = deps.node
    const { index, bootId } = identity
    const isUp = (node: NodeIndex): boolean => peers.isUp(node)
    const post: Peers['post'] = (to, m) => peers.post(to, m)
    this.placement = new PlacementLink({
      self: index,
      bootId,
      role: config.joined?.role,
      meta,
      replicas,
      others: () => deps.others(),
      files: deps.files,
      hasBucket: config.options['file-s3'] !== '',
      isUp,
      isDraining: (node) => this.handover.isDraining(node),
      secrets,
      space,
      post,
      clock,
      timers,
      logger: logger.child({ room: 'placement' }),
      metrics,
    })
    this.full = new FullDisks({
      self: index,
      space,
      groups: () => replicas.groups(),
      reports: () => this.placement.reports(),
      timers,
    })
    this.secrets = new SecretSpread({
      secrets,
      clusterId: identity.clusterId,
      members: () => listedOthers(meta.state(), index),
      reports: () => this.placement.reports(),
      post,
      timers,
      logger,
    })
    const groups = () => replicas.groups()
    const leading = { self: index, groups, table: () => meta.state()?.table ?? null, isUp, timers }
    this.handover = new Handover({
      ...leading,
      isFull: (node) => this.full.has(node),
      isBehind: (node) => this.placement.reports().get(node)?.behind === true,
      writers: deps.writers,
      openTopics: deps.openTopics,
      clock,
      logger,
      metrics,
    })
    this.#firstLeaders = new FirstLeaders({
      ...leading,
      clock,
      isComplete: () => replicas.tableVersion === meta.state()?.table.version,
    })
    this.announcer = announcerOf(deps)
    this.#doubting = secrets.onEnd(() => peers.doubtNewcomers())
  }

  up(node: NodeIndex, bootId: number): void {
    this.handover.up(node, bootId)
    this.announcer.up(node)
  }

  down(node: NodeIndex): void {
    this.handover.down(node)
    this.placement.down(node)
  }

  close(): void {
    this.#firstLeaders.close()
    this.handover.close()
    this.full.close()
    this.secrets.close()
    this.#doubting()
    this.announcer.close()
    this.placement.close()
  }
}

function announcerOf(deps: ClusterSideDeps): AddressAnnouncer {
  const { identity, config, meta, replicas, peers } = deps
  const { index, bootId, incarnation } = identity
  const { peer, client, data } = config.self
  return new AddressAnnouncer({
    self: { index, address: peer, clientAddress: client, bootId, incarnation },
    meta,
    lead: () => replicas.get(metaGroup)?.lead ?? noNode,
    linked: () => deps.others().filter((node) => peers.isUp(node)),
    unlinked: () => peers.unlinked(),
    post: (to, m) => peers.post(to, m),
    beforeTelling: () => countStart(data, identity),
    onHeard: (announced) => {
      const name = peers.nameOf(announced.index)
      if (name !== undefined) deps.heard.set(announced.index, { ...announced, name })
      peers.refresh()
    },
    onRemoved: () => deps.onRemoved(),
    timers: deps.node.timers,
    logger: deps.node.logger,
  })
}
