import type { ChatLimits } from '../chat/entity.ts'
import { asError } from '../errors.ts'
import type { GroupHost } from '../group/group-host.ts'
import type { Group } from '../group/group.ts'
import type { StateMachine } from '../group/state-machine.ts'
import type { GroupId } from '../ids/group-id.ts'
import { metaGroup } from '../ids/group-id.ts'
import { noNode } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import type { MetaState } from '../meta/meta-state.ts'
import type { DropOrder } from '../meta/placement.ts'
import { seedConf } from '../meta/seed.ts'
import type { DeliveryOptions } from '../partition/deliveries.ts'
import { partitionMemory } from '../partition/entity-memory.ts'
import type { PartitionMemory, PartitionMemoryBounds } from '../partition/entity-memory.ts'
import { Partition } from '../partition/partition.ts'
import { PartitionRows } from '../partition/partition-rows.ts'
import { RestoreMarks } from '../partition/restore-marks.ts'
import { readAhead } from '../partition/rewind.ts'
import type { Cancel, Clock, Logger, Metrics, Queues, Timers } from '../ports.ts'
import { partitionsOf } from '../ring/table.ts'
import type { Log } from '../store/log.ts'
import type { Store } from '../store/store.ts'
import type { Hub } from '../edge/hub.ts'
import type { TopicOwner } from '../owner/topic-owner.ts'
import { distrustStore } from './lost-tail.ts'

/** What a state machine needs of its group. */
type GroupAccess = Pick<Group, 'propose' | 'readIndex' | 'applied' | 'isLeader' | 'term' | 'lead'>

/**
 * The groups of this node: meta, those that the table gives it, and those that it still has on disk
 * until the meta leader says that nobody needs them. It opens and forgets them one after the other.
 */
export class Replicas {
  readonly marks: RestoreMarks
  readonly #deps: ReplicaDeps
  readonly #memory: PartitionMemory
  readonly #open = new Map<GroupId, Group>()
  /** Partitions with a log here that nobody has opened yet, because the members are not known. */
  #onDisk: readonly GroupId[] = []
  #turn: Promise<void> = Promise.resolve()
  #watching: Cancel | null = null
  /** This node has opened everything that this version of the table gives it. */
  #tableVersion = 0
  #isClosed = false

  constructor(deps: ReplicaDeps) {
    this.#deps = deps
    this.#memory = partitionMemory(deps.memory, deps.metrics, deps)
    this.marks = new RestoreMarks(deps.logger.child({ room: 'partition' }))
  }

  /**
   * Opens meta and everything that the disk and the table name. From then on it follows the table.
   */
  async start(): Promise<void> {
    const { meta, log, store } = this.#deps
    const state = meta.state()
    meta.attach(this.#lateGroup(metaGroup))
    this.#onDisk = log.groups().filter((id) => id !== metaGroup && !log.group(id).isNew)
    if (store.doubtful) await distrustStore(this.#deps, this.#onDisk)
    this.#openGroup(metaGroup, meta)
    if (state !== null) await this.#openShare(state)
    this.#watching = meta.onChange((changed) => this.#enqueue(() => this.#openShare(changed)))
  }

  /**
   * Resolves when whatever was being opened or forgotten is done. Only then may the log be closed.
   */
  close(): Promise<void> {
    this.#isClosed = true
    this.#watching?.()
    return this.#turn.catch(() => undefined) // the error has been reported already
  }

  /** The node is about to stop: proposes the receipts that wait for others. */
  drain(): Promise<void> {
    return this.#memory.batches.drain()
  }

  groups(): IterableIterator<Group> {
    return this.#open.values()
  }

  get(id: GroupId): Group | undefined {
    return this.#open.get(id)
  }

  /** The version of the table of which everything is open here. */
  get tableVersion(): number {
    return this.#tableVersion
  }

  get entities(): PartitionMemory['entities'] {
    return this.#memory.entities
  }

  get held(): readonly GroupId[] {
    return [...this.#open.keys()]
  }

  /**
   * Forgets a partition that has moved away, if the order still fits what this node knows
   * (DropOrder).
   */
  drop(order: DropOrder): void {
    this.#enqueue(async () => {
      const { group: id, tableVersion } = order
      const group = this.#open.get(id)
      if (id === metaGroup || group === undefined || !this.#mayDrop(order, group)) return
      const { logger, owner, groups } = this.#deps
      logger.info(
        { partition: id, tableVersion },
        'the group has moved away: its data is removed here',
      )
      owner.remove(id)
      this.#open.delete(id)
      await groups.remove(id)
    })
  }

  /**
   * A node that was added to the group again since the order was given knows more than the order.
   */
  #mayDrop({ group: id, term, commit, tableVersion }: DropOrder, group: Group): boolean {
    const table = this.#deps.meta.state()?.table
    if (table?.version !== tableVersion || this.#tableVersion !== tableVersion) return false
    if (partitionsOf(table, this.#deps.self).includes(id)) return false
    const { log } = group
    const lastTerm = log.term(log.lastIndex())
    const isNewer = lastTerm === term && log.lastIndex() > commit
    // A term without a leader may be the node's own, as after a campaign that nobody heard. No leader
    // hears of it from a node that is no member, so none would ever reach it.
    return (group.lead === noNode ? lastTerm : group.term) <= term && !isNewer
  }

  /** Opens what the table gives this node and, the first time, everything that it has on disk. */
  async #openShare(state: MetaState): Promise<void> {
    const share = new Set([...partitionsOf(state.table, this.#deps.self), ...this.#onDisk])
    this.#onDisk = []
    for (const id of share) {
      if (this.#isClosed) return
      if (!this.#open.has(id)) await this.#openPartition(id, state)
    }
    this.#tableVersion = state.table.version
  }

  async #openPartition(id: GroupId, state: MetaState): Promise<void> {
    const { store, timers, clock, logger, metrics, limits, hub, owner } = this.#deps
    const partition = new Partition({
      id,
      group: this.#lateGroup(id),
      store,
      applied: await PartitionRows.readApplied(id, store),
      isAhead: (await readAhead(id, store)) !== null,
      partitions: state.partitions,
      timers,
      clock,
      logger: logger.child({ room: 'partition' }),
      metrics,
      limits,
      memory: this.#memory,
      listener: owner,
      carry: (target, messages, done) => hub.carry(id, target, messages, done),
      deliveries: this.#deps.deliveries,
      marks: this.marks,
    })
    if (this.#isClosed) return
    this.#openGroup(id, partition)
    owner.add(partition)
  }

  /**
   * With the first start of a cluster, all members begin a group with the members that the seed
   * names. On any other node a group begins without members, and its leader adds the node.
   */
  #openGroup(id: GroupId, machine: StateMachine): void {
    const { seed, meta, groups } = this.#deps
    const isFounding = seed !== null && meta.state()?.table.version === seed.table.version
    const bootstrap = isFounding ? seedConf(seed, id) : null
    this.#open.set(id, groups.open(id, { machine, bootstrap, promptCommit: id === metaGroup }))
  }

  #enqueue(task: () => Promise<void>): void {
    this.#turn = this.#turn.then(async () => {
      if (!this.#isClosed) await task()
    })
    this.#turn.catch((error: unknown) => {
      if (!this.#isClosed) this.#deps.onFatal(asError(error))
    })
  }

  /**
   * A group and its state machine need each other. So the machine gets functions that look for the
   * group when they are called.
   */
  #lateGroup(id: GroupId): GroupAccess {
    const group = (): Group => {
      const found = this.#open.get(id)
      if (found === undefined) throw new Error(`group ${id} is not open here`)
      return found
    }
    return {
      propose: (data, term) => group().propose(data, term),
      readIndex: (done) => group().readIndex(done),
      applied: (index) => this.#open.get(id)?.applied(index),
      get isLeader() {
        return group().isLeader
      },
      get term() {
        return group().term
      },
      get lead() {
        return group().lead
      },
    }
  }
}

export interface ReplicaDeps {
  readonly self: NodeIndex
  /** Null if the cluster has begun already. */
  readonly seed: MetaState | null
  readonly meta: MetaGroup
  readonly groups: GroupHost
  readonly log: Log
  readonly store: Store
  readonly hub: Pick<Hub, 'carry'>
  readonly owner: TopicOwner
  readonly limits: ChatLimits
  readonly memory: PartitionMemoryBounds
  readonly queues?: Queues
  /** Null: partitions keep no deliveries. */
  readonly deliveries: DeliveryOptions | null
  readonly timers: Timers
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: Metrics
  readonly onFatal: (error: Error) => void
}
