import { assert } from '../assert.ts'
import { asError } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Clock, Logger, Metrics, Random, Timers } from '../ports.ts'
import { none, type ConfState, type Index, type RaftId } from '../raft/entry.ts'
import type { Message } from '../raft/message.ts'
import type { NodeHeartbeat } from '../wire/node-heartbeat.ts'
import type { Log } from '../store/log.ts'
import type { Store } from '../store/store.ts'
import { Beats } from './beats.ts'
import { applyWindow, CatchUpWindow, linkWindow } from './catch-up.ts'
import { Compaction } from './compaction.ts'
import { Group } from './group.ts'
import type { GroupDeps } from './group-deps.ts'
import { groupStatusOf, type GroupStatus } from './group-status.ts'
import { countGroups, hostMeters, type HostMeters, noteEvent } from './host-meters.ts'
import { isBehindFence, stopNode } from './lost-tail.ts'
import { GroupLeaving, checkFits, prepareLog } from './opening.ts'
import { defaultGroupOptions, type GroupOptions } from './group-options.ts'
import { isNoLinkMessage, unlessOutdated } from './message-rules.ts'
import type { PeerPort } from './peer-port.ts'
import type { BulkChunks, BulkPort } from '../peer/bulk-port.ts'
import { Quiescence } from './quiescence.ts'
import { SnapshotSink } from './snapshot-sink.ts'
import { SnapshotSource } from './snapshot-source.ts'
import { SpareAppends } from './spare-appends.ts'
import type { StateMachine } from './state-machine.ts'
import { Unstored } from './unstored.ts'
import { TickPace } from './tick-pace.ts'
import { Ticker } from './ticker.ts'

export interface GroupHostDeps {
  /** The Raft id of this node in every group. */
  readonly node: RaftId
  readonly log: Log
  /** The store of the state machines. It is synced before a log is cut; snapshots copy its rows. */
  readonly store: Store
  readonly timers: Timers
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly metrics: Metrics
  readonly peers: PeerPort
  /** Without it no snapshot can be sent, and logs keep what any live follower needs. */
  readonly bulk?: BulkPort
  /** While it is full, no snapshot is taken in, and no old segment is kept for a follower. Missing: it never is. */
  readonly space?: { readonly isFull: boolean }
  readonly options?: Partial<GroupOptions>
  /** Called once. The process must end, because the state of a group can no longer be trusted. */
  readonly onFatal: (error: Error) => void
}

/**
 * All groups of a node. They share one timer, one turn in which everything that came is answered,
 * one log writer, and one frame of heartbeats to each node. Nothing happens before `start`.
 */
export class GroupHost {
  readonly #deps: GroupHostDeps
  readonly #options: GroupOptions
  readonly #groups = new Map<GroupId, Group>()
  #opened = 0
  readonly #endsWhenOpened = new WeakMap<Group, Index>()
  readonly #removals = new Map<GroupId, Promise<void>>()
  readonly #groupDeps: GroupDeps
  readonly #beats: Beats
  readonly #appends: SpareAppends
  readonly #catchUp: CatchUpWindow
  readonly #quiescence: Quiescence
  readonly #compaction: Compaction
  readonly snapshots: SnapshotSource
  readonly #sink: SnapshotSink
  readonly #meters: HostMeters
  #dirty: Group[] = []
  #isScheduled = false
  readonly #ticker: Ticker
  readonly #tickPace: TickPace
  #isStopped = false
  #isGuarded = false
  /** Contexts of reads. Half of the number is random for each run of the node, so that none is ever used again. */
  #readContext: number

  constructor(deps: GroupHostDeps) {
    this.#deps = deps
    const options = { ...defaultGroupOptions, ...deps.options }
    assert(options.compactEvery >= 10, 'GROUP-6', { compactEvery: options.compactEvery })
    this.#options = options
    this.#readContext = deps.random.below(2 ** 20) * 2 ** 32
    this.#ticker = new Ticker(deps, options.tickMs, () => this.#tick())
    this.#tickPace = new TickPace(deps.clock, options)
    this.#beats = new Beats(deps.peers)
    this.#appends = new SpareAppends(deps)
    this.#catchUp = new CatchUpWindow(deps.clock)
    this.#quiescence = new Quiescence({
      ...deps,
      options,
      groups: this.#groups,
      nextNumber: () => ++this.#readContext,
      ticks: () => this.#ticker.now,
    })
    this.#meters = hostMeters(deps.metrics)
    const { log, logger, store } = deps
    const guard = (task: () => void): void => this.#guard(task)
    const bytesPerSecond = options.snapshotBytesPerSecond
    this.#sink = new SnapshotSink({ ...deps, guard })
    const isExchanging = (id: GroupId): boolean => this.#sink.isInstalling(id)
    this.snapshots = new SnapshotSource({ ...deps, bytesPerSecond, guard, isExchanging })
    this.#compaction = new Compaction({
      ...deps,
      sync: () => store.sync(),
      every: options.compactEvery,
      maxSegments: options.maxSegmentsForFollowers,
      canSnapshot: deps.bulk !== undefined,
      // The store has called its own onFatal. Here the log is merely not cut.
      onError: (error) => logger.error({ error: String(error) }, 'the store could not be synced'),
    })
    if (log.lostTail)
      logger.error(
        {},
        'acknowledged records are missing: groups do not vote until they are refilled',
      )
    this.#groupDeps = this.#makeGroupDeps()
  }

  /**
   * Opens a group with what the log holds. A group that was never here begins with the members
   * `bootstrap`, which must be the same on every member. With null it begins without members, and a
   * leader will add it. A group that was removed from this node never begins anew. `promptCommit`:
   * followers hear of a commit at once, because their nodes act on it (raft/config.ts). Throws
   * GroupDamaged if machine and log do not belong together, and GroupLeaving while the group is
   * being removed.
   */
  open(
    id: GroupId,
    {
      machine,
      bootstrap,
      promptCommit = false,
    }: { machine: StateMachine; bootstrap: ConfState | null; promptCommit?: boolean },
  ): Group {
    assert(!this.#groups.has(id) && !this.#sink.isInstalling(id), 'GROUP-7', { id })
    if (this.#removals.has(id)) throw new GroupLeaving(id)
    prepareLog(this.#deps.log, id, bootstrap)
    checkFits(this.#deps.log, id, machine)
    const group = new Group(id, machine, this.#groupDeps, {
      ...this.#options,
      preVote: true,
      checkQuorum: true,
      stepDownOnRemoval: true,
      promptCommit,
      random: this.#deps.random,
      catchUpBytes: (follower) => this.#catchUp.share(id, follower),
      linkBytes: (follower) => linkWindow(this.#deps.peers, follower),
      applyWindowBytes: () => applyWindow(this.#deps.store, this.#options),
      trace: (event) => noteEvent(id, event, this.#meters, this.#deps.logger),
    })
    this.#groups.set(id, group)
    group.opened = ++this.#opened
    this.#endsWhenOpened.set(group, group.log.lastIndex())
    this.#compaction.add(group)
    this.#meters.groups.set(this.#groups.size)
    this.#mark(group)
    return group
  }

  /** Starts the timer, and takes messages from now on. */
  start(): void {
    if (this.#ticker.isRunning || this.#isStopped) return
    this.#ticker.start()
    this.#schedule()
    this.#refilled(null)
  }

  /** Closes a group. It stays on disk. You may call it for a group that is not open. */
  close(id: GroupId): void {
    const group = this.#groups.get(id)
    if (group === undefined) return
    this.#groups.delete(id)
    this.#compaction.forget(group)
    this.snapshots.forget(group)
    this.#quiescence.forget(group)
    group.close()
    this.#meters.groups.set(this.#groups.size)
  }

  /**
   * Closes a group and forgets its rows and log. Its term and vote stay, and how far it had come.
   * If a crash interrupts this, finishInstalls completes it. A second call waits for the first.
   */
  remove(id: GroupId): Promise<void> {
    let removal = this.#removals.get(id)
    if (removal === undefined) {
      const group = this.#groups.get(id)
      this.close(id)
      removal = this.#sink.remove(id, group).finally(() => {
        this.#removals.delete(id)
        this.#refilled(null)
      })
      this.#removals.set(id, removal)
    }
    return removal
  }

  /** Resolves when a group that is being removed is gone. Undefined: it is not being removed. */
  removing(id: GroupId): Promise<void> | undefined {
    return this.#removals.get(id)
  }

  get(id: GroupId): Group | undefined {
    return this.#groups.get(id)
  }

  /** Takes a message of another node. `from`: the node whose link it came over. */
  receive(id: GroupId, m: Message, from: RaftId = m.from): void {
    const group = this.#groups.get(id)
    const isOurs = m.to === this.#deps.node && m.from === from
    if (group === undefined || !isOurs || !this.#ticker.isRunning || isNoLinkMessage(m)) {
      this.#meters.strays.add()
      return
    }
    this.#guard(() => {
      if (this.#quiescence.admits(group, m)) group.receive(unlessOutdated(group, m))
    }, group)
  }

  /** Takes the heartbeat of another node, which counts for all quiescent groups that it leads. */
  receiveNodeHeartbeat(from: RaftId, heartbeat: NodeHeartbeat): void {
    if (this.#ticker.isRunning) this.#guard(() => this.#quiescence.receive(from, heartbeat))
  }

  /** Receives a bulk stream. Rejects if it is not for this node, or if it breaks. */
  receiveBulk(from: RaftId, header: unknown, chunks: BulkChunks): Promise<void> {
    return this.#sink.receive(from, header, chunks, (id) => this.#groups.get(id))
  }

  /** The link to a node broke: its followers here may campaign soon, its leaders here probe it. */
  linkDown(id: RaftId): void {
    this.#guard(() => {
      this.#quiescence.linkDown(id)
      for (const group of this.#groups.values()) {
        if (group.lead === id || group.lead === none || group.isLeader) group.linkLost(id)
      }
    })
  }

  /**
   * Calls `look` at a moment when the store holds exactly what the group has applied. Null: the
   * group is not open here, or its rows are being replaced.
   */
  async exactly<T>(id: GroupId, look: (index: Index) => T): Promise<T | null> {
    const group = this.#groups.get(id)
    return group === undefined ? null : this.snapshots.exactly(group, look)
  }

  /** Ends all groups. Nothing is sent, stored or reported from now on. */
  stop(): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#ticker.stop()
    for (const id of this.#groups.keys()) this.close(id)
    this.#appends.close()
    this.snapshots.close()
  }

  /** Groups that do not vote here yet, because this node has lost the end of its log. */
  get refilling(): number {
    if (!this.#deps.log.lostTail) return 0
    return [...this.#groups.values()].filter((group) => group.isMuted).length
  }

  /** About the snapshots that this node gets. */
  get snapshotSink(): Pick<SnapshotSink, 'isCatchingUp' | 'hasLackedSpace'> {
    return this.#sink
  }

  /** The leader of each group, as far as this node knows. 0: none. */
  leaders(): Map<GroupId, RaftId> {
    return new Map([...this.#groups.values()].map((group) => [group.id, group.lead]))
  }

  /** Of all groups, or of those in which something happens. */
  statuses(which: 'all' | 'active' = 'all'): GroupStatus[] {
    const groups = [...this.#groups.values()]
    const wanted = which === 'all' ? groups : groups.filter((group) => !group.isQuiescent)
    return wanted.map(groupStatusOf)
  }

  // --- turns ---

  #tick(): void {
    this.#guard(() => {
      let hangs = false
      const hasSent = this.#quiescence.tick()
      const awake = this.#groups.size - countGroups(this.#groups.values(), this.#meters)
      if (this.#tickPace.isDue(awake))
        for (const it of this.#groups.values())
          if (!it.isQuiescent && it.tick(this.#quiescence.congestion.holds(it))) hangs = true
      // If none is awake, only the heartbeats of this node need ticks.
      if (awake > 0 || hasSent) this.#ticker.pace(awake > 0 ? 1 : this.#quiescence.heartbeatTicks)
      // A leader with nothing to write would notice a hanging disk too late by itself.
      if (hangs) for (const group of this.#groups.values()) if (group.isLeader) group.handOver()
      if (this.#beats.tick()) this.#schedule()
      this.#compaction.tick()
      this.snapshots.tick()
      this.#sink.tick()
    })
  }

  #mark(group: Group, isRead = false): void {
    if (isRead) this.#quiescence.reads(group)
    else this.#quiescence.wake(group)
    if (!group.isQuiescent) this.#ticker.pace(1)
    if (group.isDirty) return
    group.isDirty = true
    this.#dirty.push(group)
    this.#schedule()
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isStopped || !this.#ticker.isRunning) return
    this.#isScheduled = true
    this.#deps.timers.soon(() => {
      this.#isScheduled = false
      this.#guard(() => this.#turn())
    })
  }

  /**
   * Answers everything that came since the last turn, group by group. Then all groups share one
   * write and one frame.
   */
  #turn(): void {
    const groups = this.#dirty
    this.#dirty = []
    for (const group of groups) group.isDirty = false
    for (const group of groups) if (group.turn()) this.#mark(group)
    this.#beats.flush()
    this.#meters.turn.observe(groups.length)
  }

  /** If Raft throws, its state cannot be trusted any more (P11). `to`: the group that gets a message. */
  #guard(task: () => void, to?: Group): void {
    if (this.#isStopped) return
    // Inside another guarded task. What is thrown passes through that one and ends it, too.
    if (this.#isGuarded) return task()
    this.#isGuarded = true
    try {
      task()
    } catch (error) {
      this.#isStopped = true
      this.#ticker.stop()
      const isAsOpened = to !== undefined && this.#endsWhenOpened.get(to) === to.log.lastIndex()
      stopNode(asError(error), isAsOpened, this.#deps)
    } finally {
      this.#isGuarded = false
    }
  }

  #makeGroupDeps(): GroupDeps {
    const { node, log, clock, logger, peers } = this.#deps
    return {
      node,
      log,
      clock,
      unstored: new Unstored(this.#options.maxUnstoredBytes, this.#deps.metrics),
      logger,
      snapshots: this.snapshots,
      refilled: (id) => this.#refilled(id),
      post: (group, m, isSpare = false) => {
        if (m.kind === 'append') this.#appends.post(group.id, m, isSpare)
        else if (!this.#beats.take(group.id, m)) peers.post(m.to, group.id, m)
      },
      dirty: (group, isRead) => this.#mark(group, isRead),
      guard: (task) => this.#guard(task),
      advanced: (group) => this.#compaction.consider(group),
      nextReadContext: () => ++this.#readContext,
    }
  }

  /**
   * The group `id` votes again. Null: look at all groups. When the last one does, the loss is
   * repaired, and the log notes that.
   */
  #refilled(id: GroupId | null): void {
    const { log, logger } = this.#deps
    if (id !== null) logger.info({ group: id }, 'refilled by other nodes: this group votes again')
    const isBehind = (here: GroupId): boolean => isBehindFence(log.group(here), log.fence)
    const muted = [...this.#groups.values()].filter((group) => group.isMuted).length
    this.#meters.muted.set(muted)
    if (!log.lostTail || this.#groups.size === 0) return
    if (muted > 0 || log.groups().some(isBehind)) return
    log.refilled().then(
      () =>
        logger.info({}, 'all groups are refilled: no acknowledged records are missing any more'),
      (error: unknown) =>
        this.#guard(() => {
          throw error
        }),
    )
  }
}
