import { StandingQueues } from '../edge/standing-queues.ts'
import { mayWait } from '../edge/may-wait.ts'
import { Files } from '../files/files.ts'
import { checkKeeper, filesOf } from './file-side.ts'
import { GroupHost } from '../group/group-host.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { countDataMembers } from '../meta/meta-state.ts'
import type { ClusterClock } from '../peer/cluster-clock.ts'
import type { Expulsion } from '../peer/handshake.ts'
import type { PeerMembers } from '../peer/identity.ts'
import { Peers } from '../peer/peers.ts'
import { storeFolder } from '../store/folders.ts'
import { forgetStart } from '../store/damage.ts'
import type { Log } from '../store/log.ts'
import type { Store } from '../store/store.ts'
import { TopicLayer } from './topic-layer.ts'
import { ClientSide } from './client-side.ts'
import { ClusterSide } from './cluster-side.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import { MessageRouter } from '../peer/message-router.ts'
import { registerMessages } from './message-table.ts'
import type { NodeConfig } from '../config/config.ts'
import { checkClusterFormat } from '../config/data-format.ts'
import type { ClusterQuestions } from './cluster-questions.ts'
import { administrationOf, nodeFactsOf, purgesOf } from './admin-side.ts'
import { deliverySideOf, type DeliverySide } from './delivery-side.ts'
import { Expelled } from './expelled.ts'
import type { NodeFactsReader } from '../admin/node-facts.ts'
import { splitAddress } from '../config/address.ts'
import { takeStartBack, type Identity } from '../config/identity.ts'
import { rememberMembers } from '../placement/known-members.ts'
import { isRemovedMember } from '../placement/member-list.ts'
import type { Mint } from './mint.ts'
import { closeNodeData } from '../placement/node-data.ts'
import type { MetaLink } from '../placement/meta-link.ts'
import type { Backups } from '../backup/backups.ts'
import type { People } from '../admin/people.ts'
import { peopleOf } from './people-side.ts'
import type { NodeAdministration } from '../admin/node-administration.ts'
import { backupSideOf, type BackupSide } from './backup-side.ts'
import { openNode, type Opened } from './opened.ts'
import { OwnLog } from './own-log.ts'
import { RaftLinks } from './raft-links.ts'
import { Replicas } from '../placement/replicas.ts'
import type { NodeDeps, RunningNode } from './running-node.ts'
import { chatLimits, peerSettings, raftOptions } from './room-options.ts'

/** The part of `drain-timeout-ms` after which transfers are cut. In the rest, edges beside the node end. */
const transfersPart = 0.8

/**
 * One server with all its parts. Only this file and opened.ts build parts of several rooms. It opens them from
 * the disk upwards and closes them in the opposite order.
 */
export class FlotillaNode implements RunningNode {
  readonly identity: Identity
  readonly facts: NodeFactsReader
  readonly administration: NodeAdministration
  readonly people: People
  readonly purges: RunningNode['purges']
  readonly debts: RunningNode['debts']
  readonly #config: NodeConfig
  readonly #deps: NodeDeps
  readonly #members: () => PeerMembers
  readonly #log: Log
  readonly #store: Store
  readonly #peers: Peers
  readonly #groups: GroupHost
  readonly #meta: MetaGroup
  readonly #metaLink: MetaLink
  readonly #topics: TopicLayer
  readonly #deliveries: DeliverySide
  readonly #router: MessageRouter
  readonly #clients: ClientSide
  readonly #mint: Mint
  readonly #replicas: Replicas
  readonly #cluster: ClusterSide
  readonly #files: Files
  readonly #backups: BackupSide
  readonly #time: ClusterClock
  readonly #knownTime: Opened['knownTime']
  readonly #questions: ClusterQuestions
  readonly #boots = new Map<NodeIndex, number>()
  #draining: Promise<void> | null = null
  #closing: Promise<void> | null = null

  /** Opens everything and listens. If something cannot be had, it closes what was opened and rejects. */
  static async start(config: NodeConfig, machine: NodeDeps): Promise<FlotillaNode> {
    const { deps, opened } = await openNode(config, machine)
    const { meta, seed } = opened
    let node: FlotillaNode | undefined
    try {
      node = new FlotillaNode(config, deps, opened)
      meta.onChange(({ formatVersion }) => checkClusterFormat(formatVersion))
      meta.onChange(rememberMembers(config.self.data, seed, deps.logger))
      await checkKeeper(config, opened)
      await node.#replicas.start()
      await node.#listen()
    } catch (error) {
      await (node?.close() ?? closeNodeData(opened))
      throw error
    }
    return node
  }

  private constructor(config: NodeConfig, deps: NodeDeps, opened: Opened) {
    const { time, identity, log, store, meta, metaLink } = opened
    this.identity = identity
    this.#time = time
    this.#knownTime = opened.knownTime
    this.#config = config
    this.#deps = deps
    this.#members = opened.members
    this.#log = log
    this.#store = store
    this.#meta = meta
    this.#metaLink = metaLink
    this.#router = new MessageRouter(deps.metrics)
    const queues = new StandingQueues(deps.metrics)
    this.#peers = this.#makePeers(opened, queues)
    metaLink.connect(meta, (to, m) => this.#peers.post(to, m))
    this.#groups = this.#makeGroups()
    this.#topics = this.#makeTopics(opened.partitions, queues)
    const { hub, owner, overhearers } = this.#topics
    this.debts = hub.debts
    this.#deliveries = deliverySideOf({ ...opened, config, node: deps, hub, owner, overhearers })
    this.#replicas = new Replicas({
      ...deps,
      ...opened,
      self: identity.index,
      groups: this.#groups,
      hub,
      owner,
      deliveries: this.#deliveries.options,
      limits: chatLimits(config, deps.shares.entityBytes),
      memory: deps.shares,
      queues,
      onFatal: (error: Error) => deps.fatal(error),
    })
    this.#cluster = new ClusterSide({
      ...opened,
      config,
      node: deps,
      replicas: this.#replicas,
      peers: this.#peers,
      writers: this.#topics.writers,
      openTopics: (partition) => this.#topics.owner.topicsIn(partition),
      others: () => this.#others(),
      files: () => this.#files,
      onRemoved: () => this.#expelled('removed', 'its own copy of the member list'),
    })
    this.#files = filesOf({ ...this.#parts(opened), placement: this.#cluster.placement })
    const parts = { ...this.#parts(opened), files: this.#files, deliveries: this.#deliveries }
    this.#backups = backupSideOf(parts)
    this.administration = administrationOf({ ...parts, cluster: this.#cluster })
    this.purges = purgesOf(parts)
    const newUser = () => this.#mint.user()
    this.people = peopleOf({ ...parts, newUser })
    this.#mint = opened.mint
    this.#clients = new ClientSide({
      ...parts,
      mint: this.#mint,
      administration: this.administration,
      ready: () => this.#draining === null && this.facts.isReady,
      reachesMajority: () => this.facts.reachesMajority,
    })
    ;[this.facts, this.#questions] = this.#makeFacts()
    registerMessages(this.#router, {
      topics: this.#topics,
      groups: this.#groups,
      cluster: this.#cluster,
      metaLink: this.#metaLink,
      files: this.#files,
    })
  }

  get backups(): Backups {
    return this.#backups.backups
  }

  async dropUnused(): Promise<number> {
    const { entities } = this.#replicas
    entities.dropUnused()
    if (!this.#deps.space.isFull && this.#closing === null) await this.#store.sync()
    return entities.bytes
  }

  /** The node is no longer ready, passes on its leaderships, and tells its sessions to move. */
  drain(transfersMs = this.#config.options['drain-timeout-ms'] * transfersPart): Promise<void> {
    this.#draining ??= this.#drain(this.#deps.clock.monotonic() + transfersMs)
    return this.#draining
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  #makePeers({ isNewcomer }: Opened, queues: StandingQueues): Peers {
    const { clock, timers, random, logger, metrics, secrets } = this.#deps
    const onFatal = (error: Error): void => this.#deps.fatal(error)
    return new Peers({
      self: this.identity,
      secrets: () => secrets.peerKeys(),
      members: () => this.#members(),
      isRemoved: (node) => isRemovedMember(this.#meta.state(), node),
      mayHaveJoined: isNewcomer,
      tls: this.#deps.certificates.peer,
      timers,
      clock,
      random,
      logger: logger.child({ room: 'peer' }),
      metrics,
      times: this.#time,
      queues,
      log: new OwnLog(this.identity.bootId, this.#config.self.data, {
        log: this.#log,
        logger,
        timers,
        onFatal,
      }),
      settings: peerSettings(this.#config, this.#deps),
      handlers: {
        message: this.#router.receive,
        up: (node, bootId) => this.#up(node, bootId),
        down: (node) => this.#down(node),
        expelled: (reason, by) => this.#expelled(reason, by),
        bulk: (from, header, chunks) =>
          Files.takes(header)
            ? this.#files.receiveBulk(header, chunks)
            : this.#groups.receiveBulk(from, header, chunks),
      },
    })
  }

  #makeGroups(): GroupHost {
    return new GroupHost({
      ...this.#deps,
      node: this.identity.index,
      log: this.#log,
      store: this.#store,
      logger: this.#deps.logger.child({ room: 'group' }),
      peers: new RaftLinks(() => this.#peers),
      bulk: this.#peers,
      options: raftOptions(this.#config, this.#deps),
      onFatal: (error: Error) => this.#deps.fatal(error),
    })
  }

  #makeTopics(partitions: number, queues: StandingQueues): TopicLayer {
    return new TopicLayer({
      ...this.#deps,
      self: this.identity.index,
      bootId: this.identity.bootId,
      partitions,
      post: (to, m) => this.#peers.post(to, m as unknown as PeerMessage, mayWait(m)),
      waitingBytes: (node) => this.#peers.waitingBytes(node),
      linkTo: (node) => this.#peers.linkTo(node),
      nodes: () => this.#others(),
      dataNodes: () => countDataMembers(this.#meta.state()),
      mayGrow: (partition) => this.#cluster.full.mayGrow(partition),
      votersOf: (partition) => this.#replicas.get(partition)?.voters,
      logger: this.#deps.logger.child({ room: 'topic' }),
      presenceGraceMs: this.#config.options['presence-grace-ms'],
      loginLeaseMs: this.#config.options['login-lease-s'] * 1_000,
      longAnswerBytes: this.#deps.shares.sendQueueBytes,
      queues,
      shrinkCache: (share) => this.#replicas.entities.settle(share),
    })
  }

  /** What later parts need of earlier ones. */
  #parts(opened: Opened) {
    return {
      ...opened,
      config: this.#config,
      node: this.#deps,
      groups: this.#groups,
      replicas: this.#replicas,
      peers: this.#peers,
      router: this.#router,
      topics: this.#topics,
      others: () => this.#others(),
    }
  }

  #makeFacts(): ReturnType<typeof nodeFactsOf> {
    return nodeFactsOf({
      node: this.#deps,
      config: this.#config,
      identity: this.identity,
      peers: this.#peers,
      groups: this.#groups,
      store: this.#store,
      router: this.#router,
      trace: this.#topics.trace,
      busy: this.#topics.busy,
      meta: this.#meta,
      hub: this.#topics.hub,
      topics: () => this.#topics.hub.topics + this.#topics.owner.topicCount,
      clients: () => this.#clients,
      shares: this.#deps.shares,
      space: this.#deps.space,
      bootIdOf: (node) => this.#boots.get(node),
      isDraining: () => this.#draining !== null,
      time: this.#time,
      idsAheadMs: () => this.#mint.aheadMs,
      reports: () => this.#cluster.placement.reports(),
      backups: () => this.#backups.scheduled(),
      restore: () => this.#backups.restorer.unfinished(),
      files: () => this.#files.status,
      stalled: () => this.people.deliveries.stalled(),
      drain: () => this.drain(),
    })
  }

  async #listen(): Promise<void> {
    const { peer, listen } = this.#config.self
    const peerAt = splitAddress(listen?.peer ?? peer)
    await this.#peers.listen(peerAt.host, peerAt.port)
    this.#meta.onChange(() => this.#peers.refresh())
    this.#groups.start()
    this.#files.start()
    await this.#clients.listen()
  }

  #others(): NodeIndex[] {
    return [...this.#members().keys()].filter((node) => node !== this.identity.index)
  }

  #expelled(reason: Expulsion, by: string): void {
    const { name, data } = this.#config.self
    this.#clients.isRemoved ||= reason === 'removed'
    if (reason === 'old-copy') takeStartBack(data, this.identity)
    this.#deps.fatal(new Expelled(reason, name, data, by))
  }

  #up(node: NodeIndex, bootId: number): void {
    this.#boots.set(node, bootId)
    this.#topics.nodeUp(node)
    this.#cluster.up(node, bootId)
    this.#clients.up(node)
    if (this.#draining !== null) this.#peers.post(node, [peerKinds.draining, this.identity.bootId])
  }

  #down(node: NodeIndex): void {
    this.#boots.delete(node)
    this.#groups.linkDown(node)
    this.#topics.nodeDown(node)
    this.#cluster.down(node)
    this.#metaLink.down(node)
    this.#files.down(node)
    this.#backups.down(node)
    this.#questions.down(node)
    this.#clients.down(node)
  }

  async #drain(transfersEnd: number): Promise<void> {
    this.#clients.leave()
    for (const to of this.#others())
      this.#peers.post(to, [peerKinds.draining, this.identity.bootId])
    const withinMs = this.#config.options['drain-timeout-ms'] / 2
    await this.#replicas.drain()
    await this.#topics.handOver(() => this.#cluster.handover.drain(withinMs))
    const transfersMs = Math.max(0, transfersEnd - this.#deps.clock.monotonic())
    await this.#clients.drain(Math.min(1_000, withinMs), transfersMs)
  }

  async #close(): Promise<void> {
    try {
      await this.#closeParts()
      if (this.#draining !== null) await forgetStart(storeFolder(this.#config.self.data))
    } finally {
      await closeNodeData({ log: this.#log, store: this.#store })
    }
  }

  async #closeParts(): Promise<void> {
    await this.#clients.close()
    this.facts.close()
    this.#backups.close()
    this.#questions.close()
    this.#files.close()
    this.#cluster.close()
    const settled = this.#replicas.close()
    this.#topics.close()
    this.#deliveries.close()
    this.#groups.stop()
    this.#meta.close()
    this.#peers.close()
    await Promise.all([settled, this.#mint.close(), this.#knownTime.close()])
  }
}
