import type { NodeIndex } from '../../src/ids/node-index.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { partitionMemory } from '../../src/partition/entity-memory.ts'
import type { PartitionMemoryBounds } from '../../src/partition/entity-memory.ts'
import { Partition } from '../../src/partition/partition.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { distrustStore } from '../../src/placement/lost-tail.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Link, Logger, Metrics } from '../../src/ports.ts'
import type { Log } from '../../src/store/log.ts'
import type { Hub } from '../../src/edge/hub.ts'
import { TopicLayer } from '../../src/node/topic-layer.ts'
import type { TopicOwner } from '../../src/owner/topic-owner.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { ChaosGroup } from './chaos-group.ts'
import type { Replica } from './chaos-group.ts'
import { ChaosLinks } from './chaos-links.ts'
import type { LinkEnd } from './chaos-links.ts'
import { SlowStore } from './chaos-store.ts'
import { ChaosTime, Dice } from './chaos-time.ts'
import { LeakyStore } from '../group/leaky-store.ts'

export const partitions = 4

/** What the rules of each node go by. */
export const chatLimits = {
  maxSubscriberCount: 100,
  maxChannelReaders: 1_000,
  maxTagCount: 16,
  minTagLength: 2,
  maxTagLength: 96,
  messageDeleteAgeS: 600,
  keepMessages: 0,
  keepMessagesS: 0,
  callTimeoutS: 30,
  reactions: ['👍', '👎'],
  p2pDelete: true,
}

export interface ChaosBounds extends PartitionMemoryBounds {
  readonly longAnswerBytes: number
}

/** More than a run fills. */
export const ampleBounds: ChaosBounds = {
  entityBytes: 2 ** 26,
  uncommittedBytes: 2 ** 26,
  longAnswerBytes: Infinity,
}

/** Real hubs and partitions over links, logs and stores that misbehave as the seed says. */
export class ChaosWorld {
  readonly time = new ChaosTime()
  readonly links: ChaosLinks
  readonly groups: readonly ChaosGroup[]
  readonly count: number
  readonly limits: typeof chatLimits
  readonly nodes = new Map<NodeIndex, ChaosNode>()
  readonly complaints: string[] = []
  /** Of nodes. It gives each its boot id. */
  starts = 0
  /** Of the nodes that start from now on. */
  bounds = ampleBounds
  /** A fault like the others: nobody can have many large pages within a second while it lasts. */
  isNarrow = true
  readonly #dice: Dice

  constructor(count: number, dice: Dice, limits = chatLimits) {
    this.count = count
    this.limits = limits
    this.#dice = dice
    this.links = new ChaosLinks(this.time, new Dice(dice.below(2 ** 30)))
    const chance = new Dice(dice.below(2 ** 30))
    this.groups = Array.from(
      { length: partitions },
      (_, i) => new ChaosGroup(i + 1, this.time, chance),
    )
  }

  group(id: number): ChaosGroup {
    return this.groups[id - 1]!
  }

  groupOf(entity: string): ChaosGroup {
    return this.group(partitionOf(entity, partitions))
  }

  get living(): ChaosNode[] {
    return [...this.nodes.values()].filter((node) => node.up)
  }

  /** The nodes that should have the rows of the group. */
  holders(_id: number): ChaosNode[] {
    return this.living
  }

  /** All nodes start, and each group gets a leader. */
  async start(dice: Dice): Promise<void> {
    for (let i = 1; i <= this.count; i++) await this.boot(i)
    await this.time.run(100)
    for (const group of this.groups) group.elect(1 + dice.below(this.count))
    await this.time.run(300)
  }

  async boot(index: NodeIndex): Promise<ChaosNode> {
    const before = this.nodes.get(index)
    const rows = before?.store.rows ?? new LeakyStore()
    const power = this.#dice.chance(50) ? 'power-loss' : 'kill'
    const percent = this.#dice.pick([0, 50, 90])
    rows.survives = () => this.#dice.chance(percent)
    const node = new ChaosNode(
      index,
      this,
      rows.reopened(power),
      new Dice(this.#dice.below(2 ** 30)),
    )
    if (before !== undefined) node.markers = before.markers
    this.nodes.set(index, node)
    await node.open()
    this.links.join(node)
    return node
  }

  kill(index: NodeIndex): void {
    const node = this.nodes.get(index)
    if (node?.up !== true) return
    node.up = false
    this.links.leave(index)
    for (const group of this.groups) {
      if (group.lead === index)
        this.time.after(100 + this.#dice.below(1_200), () => this.rescue(group))
    }
  }

  /** Somebody stands for a group that nobody leads. */
  rescue(group: ChaosGroup): void {
    if (group.leader === undefined && this.living.length > 0) {
      group.elect(this.#dice.pick(this.living).index)
    }
  }

  /** All faults end, and each group gets a new term. */
  async heal(): Promise<void> {
    await this.endFaults()
    await this.time.run(2_100) // whatever broke has shown by then
    for (const group of this.groups) group.elect(1 + this.#dice.below(this.count))
  }

  async endFaults(): Promise<void> {
    this.isNarrow = false
    this.links.cut.clear()
    this.links.calm = true
    for (const group of this.groups) {
      group.stalled = false
      group.readLag = 0
      group.calm = true
      group.commit()
      for (const replica of group.replicas.values()) replica.transferring = false
    }
    for (let i = 1; i <= this.count; i++) if (this.nodes.get(i)?.up !== true) await this.boot(i)
    for (const node of this.living) {
      node.store.lag = 0
      node.store.calm = true
      node.waitingBytes = () => 0
      node.mayGrow = true
    }
  }
}

export class ChaosNode implements LinkEnd {
  readonly index: NodeIndex
  readonly topics: TopicLayer
  readonly hub: Hub
  readonly owner: TopicOwner
  readonly store: SlowStore
  up = true
  /** What each of its links seems to hold, whenever it looks. */
  waitingBytes = (): number => 0
  mayGrow = true
  readonly gauges = new Map<string, number>()
  readonly #metrics: Metrics = {
    ...noMetrics,
    gauge: (name) => ({ set: (value) => this.gauges.set(name, value) }),
  }
  /** For each group: the entry behind which its log begins here. The rows up to there are synced. */
  markers = new Map<number, number>()
  readonly reaches = new Set<NodeIndex>()
  readonly alive = (): boolean => this.up
  readonly #world: ChaosWorld
  readonly #replicas: Replica[] = []

  constructor(index: NodeIndex, world: ChaosWorld, rows: LeakyStore, dice: Dice) {
    this.index = index
    this.#world = world
    const { time, links } = world
    const timers = time.scope(this.alive)
    this.store = new SlowStore(rows, timers, () => time.monotonic(), dice)
    // Large pages seem to be under way for long, so others wait for them.
    const narrow: Link = {
      leastRttMs: 1,
      whenArrived: (then) => (
        timers.after(world.isNarrow ? index * 100 : 1, () => then(true)),
        true
      ),
    }
    this.topics = new TopicLayer({
      self: index,
      bootId: ++world.starts,
      partitions,
      post: (to, m) => this.up && links.post(this, to, m),
      nodes: () => Array.from({ length: world.count }, (_, i) => i + 1).filter((i) => i !== index),
      dataNodes: () => world.count,
      waitingBytes: () => this.waitingBytes(),
      linkTo: (to) => (to === index ? undefined : narrow),
      mayGrow: () => this.mayGrow,
      votersOf: () => undefined,
      clock: time,
      timers,
      logger: complaining(world.complaints, index),
      metrics: this.#metrics,
      longAnswerBytes: world.bounds.longAnswerBytes,
      presenceGraceMs: 1_000,
      loginLeaseMs: 10_000,
    })
    this.hub = this.topics.hub
    this.owner = this.topics.owner
  }

  async open(): Promise<void> {
    const { groups, time, complaints, limits, bounds } = this.#world
    const timers = time.scope(this.alive)
    const memory = () => partitionMemory(bounds, this.#metrics, { clock: time, timers })
    const shared = bounds === ampleBounds ? null : memory()
    if (this.store.rows.doubtful) await this.#distrust()
    for (const group of groups) {
      const applied = await PartitionRows.readApplied(group.id, this.store)
      const replica = group.join(this.index, applied, this.alive)
      replica.partition = new Partition({
        id: group.id,
        group: {
          propose: (data, term) => group.propose(replica, data, term),
          readIndex: (done) => group.readIndex(replica, done),
          applied: (index) => group.applied(replica, index),
        },
        store: this.store,
        applied,
        partitions,
        timers,
        clock: time,
        logger: complaining(complaints, this.index),
        metrics: noMetrics,
        memory: shared ?? memory(),
        limits,
        listener: this.owner,
        carry: (target, messages, done) => this.hub.carry(group.id, target, messages, done),
      })
      this.owner.add(replica.partition)
      this.#replicas.push(replica)
      group.begin(replica)
    }
  }

  #distrust(): Promise<void> {
    const group = (id: number) => ({ firstIndex: () => (this.markers.get(id) ?? 0) + 1 })
    const deps = { log: { group } as Log, store: this.store.rows, logger: silentLogger }
    return distrustStore(
      deps,
      this.#world.groups.map(({ id }) => id),
    )
  }

  /** Syncs the store, and cuts each log somewhere in what is applied. */
  cutLogs(dice: Dice): void {
    void this.store.sync()
    for (const [i, { applied }] of this.#replicas.entries()) {
      const marker = this.markers.get(i + 1) ?? 0
      this.markers.set(i + 1, Math.max(marker, applied - dice.below(10)))
    }
  }

  partition(id: number): Partition {
    return this.#replicas[id - 1]!.partition
  }

  receive(from: NodeIndex, message: TopicMessage): void {
    this.topics.receive(from, message)
  }

  nodeUp(node: NodeIndex): void {
    this.topics.nodeUp(node)
  }

  nodeDown(node: NodeIndex): void {
    this.topics.nodeDown(node)
  }
}

/** What is logged as an error is a bug. */
export function complaining(complaints: string[], node: NodeIndex): Logger {
  const logger: Logger = {
    ...silentLogger,
    error: (fields, message) => {
      const { error } = fields as { error?: unknown }
      const stack = error instanceof Error ? error.stack : String(error)
      complaints.push(
        `node ${node}: ${message} ${error === undefined ? JSON.stringify(fields) : stack}`,
      )
    },
    child: () => logger,
  }
  return logger
}
