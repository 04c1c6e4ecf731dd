import { Gate } from '../backup/gate.ts'
import { Distance } from '../edge/distance.ts'
import { HeapRoom } from '../edge/heap-room.ts'
import { Hub } from '../edge/hub.ts'
import { LoginDetour } from '../edge/login-detour.ts'
import type { PressureDeps } from '../edge/pressure.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { Overhear } from '../owner/owner-topics.ts'
import { waitWhile } from '../limits.ts'
import { TopicOwner } from '../owner/topic-owner.ts'
import type { BootId } from '../peer/identity.ts'
import { MainWriters } from '../placement/main-writers.ts'
import type { Clock, Heap, Link, Logger, Metrics, Timers } from '../ports.ts'
import type { PublishSpans } from './publish-spans.ts'
import { BusyTopics } from './busy-topics.ts'
import { TopicTrace } from './topic-trace.ts'
import { answersOf, countOf, publishesOf } from '../wire/publish-runs.ts'
import { edgeKinds, ownerKinds, topicKinds } from '../wire/topic-messages.ts'
import type { EdgeMessage, OwnerMessage, Post, TopicMessage } from '../wire/topic-messages.ts'

/** How long a node that stops waits to hear of the new owners of its partitions, ms. Above: it goes on. */
const newOwnersMs = 500

export interface TopicLayerDeps {
  readonly self: NodeIndex
  readonly bootId: BootId
  /** How many partitions the cluster has. */
  readonly partitions: number
  readonly post: Post
  /** Bytes that were posted to the node and have not left yet. */
  waitingBytes(node: NodeIndex): number
  /** See PageWindowsDeps. */
  linkTo?(node: NodeIndex): Link | undefined
  /** Missing or null: no publishes are traced for OpenTelemetry. */
  readonly spans?: PublishSpans | null
  /** The other members. */
  nodes(): Iterable<NodeIndex>
  /** How many members may own partitions. */
  dataNodes(): number
  /** False: the disks of the partition are full. */
  mayGrow(partition: GroupId): boolean
  /** Who votes in the partition now. Undefined: this node is not a replica. */
  votersOf(partition: GroupId): readonly NodeIndex[] | undefined
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
  /** How long after the last sign of a user the others are told that they are offline, ms. */
  readonly presenceGraceMs: number
  /** How long sessions go on when the owner of their account does not answer, ms. */
  readonly loginLeaseMs: number
  /** Memory for the long answers of slow clients, bytes. Missing: any. */
  readonly longAnswerBytes?: number
  /** Missing: it is never full. */
  readonly heap?: Heap
  /** See PressureDeps. */
  readonly queues?: PressureDeps['queues']
  /** See HeapRoomDeps. */
  shrinkCache?(share: number): void
}

/**
 * Both sides of topics on one node. `hub` serves the sessions of the node, `owner` the partitions
 * that the node leads.
 */
export class TopicLayer {
  readonly hub: Hub
  readonly owner: TopicOwner
  readonly heapRoom: HeapRoom
  /** Holds back all messages while a backup takes a cut. */
  readonly gate = new Gate<TopicMessage>((from, m) => this.#deliver(from, m))

  readonly trace: TopicTrace
  readonly busy: BusyTopics
  readonly writers = new MainWriters()
  /** Add to it to hear what happens in the partitions that this node owns. */
  readonly overhearers: Overhear[] = []
  readonly #detour: LoginDetour
  readonly #self: NodeIndex
  readonly #partitions: number
  readonly #spans: PublishSpans | null
  readonly #time: Pick<TopicLayerDeps, 'clock' | 'timers'>

  constructor(deps: TopicLayerDeps) {
    const { self, spans = null } = deps
    const trace = new TopicTrace(self, deps.clock, spans)
    this.trace = trace
    this.busy = new BusyTopics(deps.clock)
    this.#self = self
    this.#partitions = deps.partitions
    this.#spans = spans
    this.#time = deps
    const post: Post = (to, m) => {
      if (trace.isOn) trace.posted(to, m)
      if (spans !== null) spans.posted(to, m)
      if (to !== self) this.#count(self, m)
      return deps.post(to, m)
    }
    this.heapRoom = new HeapRoom({
      ...deps,
      isOwner: () => this.owner.led.length > 0,
      open: () => ({
        topics: this.hub.topics + this.owner.topicCount,
        listeners: this.hub.countListeners() + this.owner.countListeners(),
      }),
    })
    const distance = new Distance(deps)
    this.hub = new Hub({ ...deps, distance, post, heapRoom: this.heapRoom, tracing: trace })
    this.#detour = new LoginDetour({ ...deps, post, hub: this.hub })
    this.owner = new TopicOwner({
      ...deps,
      post,
      nodes: () => deps.nodes(),
      mayGrow: (partition) => deps.mayGrow(partition),
      overhearers: this.overhearers,
      graceMs: deps.presenceGraceMs,
      isHeapFull: () => this.heapRoom.wasFull,
      ownerOf: (partition) => ({
        node: this.hub.ownerOf(partition),
        term: this.hub.termOf(partition),
      }),
      isRevoked: (uid, serial, sid) => this.hub.isRevoked(uid, serial, sid),
      owned: (partition, term) => this.hub.owned(partition, term),
    })
  }

  /** The kinds of messages that `receive` takes. */
  static readonly kinds: readonly number[] = [
    ...ownerKinds,
    ...edgeKinds,
    topicKinds.acceptedRun,
    topicKinds.heap,
    topicKinds.checkLogins,
  ]

  receive(from: NodeIndex, m: TopicMessage): void {
    if (this.gate.isHeld) this.gate.receive(from, m)
    else this.#deliver(from, m)
  }

  #deliver(from: NodeIndex, m: TopicMessage): void {
    if (m[0] === topicKinds.acceptedRun) return this.#deliverEach(from, answersOf(m))
    if (m[0] === topicKinds.publishRun && this.#isObserved)
      return this.#deliverEach(from, publishesOf(m))
    if (this.trace.isOn) this.trace.received(from, m)
    if (this.busy.isOn) this.busy.received(m)
    if (this.#spans !== null) this.#spans.received(from, m)
    this.#count(from, m)
    if (isForOwner[m[0]] === true) this.owner.receive(from, m as OwnerMessage)
    else if (m[0] === topicKinds.heap) this.heapRoom.heard(from, m)
    else if (m[0] === topicKinds.checkLogins) this.#detour.check(from, m)
    else this.hub.receive(from, m as EdgeMessage)
  }

  #deliverEach(from: NodeIndex, messages: readonly TopicMessage[]): void {
    for (const m of messages) this.#deliver(from, m)
  }

  /** Somebody looks at single publishes. */
  get #isObserved(): boolean {
    return this.trace.isOn || this.busy.isOn || this.#spans !== null
  }

  #count(writer: NodeIndex, m: TopicMessage): void {
    if (m[0] !== topicKinds.publish && m[0] !== topicKinds.publishRun) return
    this.writers.wrote(partitionOf(m[2], this.#partitions), writer, countOf(m))
  }

  nodeUp(node: NodeIndex): void {
    this.owner.nodeUp(node)
    this.hub.nodeUp(node)
  }

  nodeDown(node: NodeIndex): void {
    this.gate.drop(node)
    this.hub.nodeDown(node)
    this.owner.nodeDown(node)
  }

  /**
   * Passes on the partitions, and waits until the new owners have spoken. A session that left before would be unknown to them:
   * its user would get no last seen, and no hook would hear that they are offline.
   */
  async handOver(passOn: () => Promise<void>): Promise<void> {
    const led = this.owner.led.map(({ id }) => id)
    await passOn()
    const isUnknown = (id: GroupId): boolean =>
      !this.owner.owns(id) && [0, this.#self].includes(this.hub.ownerOf(id))
    await waitWhile(this.#time, () => led.some(isUnknown), newOwnersMs)
  }

  close(): void {
    this.heapRoom.close()
    this.#detour.close()
    this.hub.close()
  }
}

const isForOwner: boolean[] = []
for (const kind of ownerKinds) isForOwner[kind] = true
