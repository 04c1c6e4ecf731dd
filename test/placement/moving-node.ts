import { GroupHost } from '../../src/group/group-host.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import { MetaGroup } from '../../src/meta/meta-group.ts'
import { registerMessages } from '../../src/node/message-table.ts'
import { RaftLinks } from '../../src/node/raft-links.ts'
import type { Partition } from '../../src/partition/partition.ts'
import { MessageRouter } from '../../src/peer/message-router.ts'
import { FirstLeaders } from '../../src/placement/first-leaders.ts'
import { FullDisks } from '../../src/placement/full-disks.ts'
import { Handover } from '../../src/placement/handover.ts'
import { prepareGroups } from '../../src/placement/lost-tail.ts'
import { MetaLink } from '../../src/placement/meta-link.ts'
import { PlacementLink } from '../../src/placement/placement-link.ts'
import { Replicas } from '../../src/placement/replicas.ts'
import { noMetrics } from '../../src/ports.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import type { KeyRange } from '../../src/store/store.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import type { LeakyStore } from '../group/leaky-store.ts'
import type { FaultyDisk } from '../store/faulty-disk.ts'
import type { SlowStore } from '../topic/chaos-store.ts'
import type { Dice } from '../topic/chaos-time.ts'
import { ChaosNode } from '../topic/chaos-world.ts'
import type { MovingWorld } from './moving-world.ts'

/** One run of a node with Raft, meta and placement as they are, and the real log on a disk in memory. */
export class MovingNode extends ChaosNode {
  readonly disk: FaultyDisk
  readonly atDeath: (() => void)[] = []
  /** Only its reserve is left, so the log still writes. */
  readonly space = { isFull: false }
  /** False until it has read its disk. */
  isOpen = false
  log!: SegmentedLog
  meta!: MetaGroup
  host!: GroupHost
  replicas!: Replicas
  readonly #world: MovingWorld
  readonly #dice: Dice
  readonly #router = new MessageRouter(noMetrics)
  #metaLink!: MetaLink
  #placement!: PlacementLink
  #handover!: Handover

  constructor(
    index: NodeIndex,
    world: MovingWorld,
    rows: LeakyStore,
    disk: FaultyDisk,
    dice: Dice,
  ) {
    super(index, world, rows, dice)
    this.#world = world
    this.#dice = dice
    this.disk = disk
    disk.later = (end) => world.time.after(0.1 + dice.below(1 + this.store.lag / 2), end)
    inTurn(this.store, dice)
  }

  override async open(): Promise<void> {
    const world = this.#world
    const { index: self, hub, owner } = this
    const deps = depsOf(this, world)
    this.log = await SegmentedLog.openOn(this.disk, { ...deps, segmentBytes: 2 ** 15 })
    const { log } = this
    const config = { self: { data: 'no-such-folder' }, joined: null, nodes: world.seed.members }
    await prepareGroups(config as never, { ...deps, log })
    const link = (this.#metaLink = new MetaLink(deps, deps.bootId))
    const forward: MetaLink['forward'] = (lead, command) => link.forward(lead, command)
    const { limits, bounds: memory, deliveries } = world
    const seed = self > world.seed.members.length ? null : world.seed
    const meta = (this.meta = await MetaGroup.open({ ...deps, seed, log: deps.logger, forward }))
    link.connect(meta, deps.post)
    const groups = (this.host = new GroupHost({
      ...deps,
      node: self,
      log,
      space: this.space,
      random: this.#dice,
      metrics: { ...noMetrics, counter: (name) => ({ add: () => world.onCount(this, name) }) },
      peers: new RaftLinks(
        () => ({ post: deps.post, bytesFrom: () => 0, waitingBytes: () => 0 }) as never,
      ),
      bulk: { openBulk: (to, header) => world.streams.open(this, to, header) },
      options: { compactEvery: world.compactEvery },
    }))
    const add = owner.add.bind(owner)
    owner.add = (partition) => add(world.watched(this, partition))
    const parts = { seed, meta, groups, log, hub, owner, limits, memory, deliveries }
    this.replicas = new Replicas({ ...deps, ...parts })
    this.#place(deps)
    await this.replicas.start()
    if (!this.up) return
    groups.start()
    this.isOpen = true
    world.links.join(this)
  }

  override partition(id: number): Partition {
    return this.replicas.get(id)?.machine as Partition
  }

  override receive(from: NodeIndex, message: TopicMessage): void {
    this.#router.receive(from, message as unknown as PeerMessage)
  }

  override nodeUp(node: NodeIndex): void {
    super.nodeUp(node)
    this.#handover.up(node, 1)
  }

  override nodeDown(node: NodeIndex): void {
    this.host.linkDown(node)
    super.nodeDown(node)
    this.#handover.down(node)
    this.#placement.down(node)
    this.#metaLink.down(node)
  }

  #place(deps: ReturnType<typeof depsOf>): void {
    const { meta, replicas, topics, space } = this
    const placement = (this.#placement = new PlacementLink({
      ...deps,
      meta,
      replicas,
      role: undefined,
      others: () => this.reaches,
      files: () => ({ left: [], lacking: [] }),
      hasBucket: false,
      isDraining: () => false,
      secrets: { accepted: [] },
      space,
    }))
    const leading = {
      ...deps,
      groups: () => replicas.groups(),
      table: () => meta.state()?.table ?? null,
    }
    const full = new FullDisks({ ...leading, space, reports: () => placement.reports() })
    this.#handover = new Handover({
      ...leading,
      isFull: (node) => full.has(node),
      isBehind: (node) => placement.reports().get(node)?.behind === true,
      writers: topics.writers,
      openTopics: (partition) => topics.owner.topicsIn(partition),
    })
    void new FirstLeaders({ ...leading, isComplete: () => this.isOpen })
    const takers = { topics, groups: this.host, metaLink: this.#metaLink }
    registerMessages(this.#router, { ...takers, cluster: { placement }, files: {} } as never)
  }
}

function depsOf(node: MovingNode, world: MovingWorld) {
  return {
    self: node.index,
    bootId: world.starts,
    store: node.store,
    clock: world.time,
    timers: world.time.scope(node.alive),
    metrics: noMetrics,
    logger: world.loggerOf(node),
    isUp: (other: NodeIndex) => node.reaches.has(other),
    post: (to: NodeIndex, m: PeerMessage) => node.up && world.post(node, to, m),
    onFatal: (error: Error) => void world.complaints.push(`node ${node.index}: ${error.stack}`),
  }
}

/** Syncs and removals of ranges wait their turn among the writes. A crash may leave a part of a range. */
function inTurn(store: SlowStore, dice: Dice): void {
  const { rows } = store
  const removePart = async (range: KeyRange): Promise<void> => {
    const found = await rows.range(range)
    if (found.length > 0) await rows.deleteRange({ ...range, lt: dice.pick(found)[0] })
  }
  Object.defineProperty(store, 'doubtful', { get: () => rows.doubtful })
  store.sync = () => store.write([]).then(() => rows.sync())
  store.deleteRange = (range) => {
    void store.write([]).then(() => removePart(range))
    return store.write([]).then(() => rows.deleteRange(range))
  }
}
