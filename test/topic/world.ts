import type { AuthLevel, Command, Json, SessionId } from '../../src/chat/command.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import { newUserDefaults } from '../../src/chat/rights.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { clientTopicName, meTopic, type TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { DeliveryOptions } from '../../src/partition/deliveries.ts'
import { Partition } from '../../src/partition/partition.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Clock, Link, Timers } from '../../src/ports.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import type { Hub } from '../../src/edge/hub.ts'
import type { PublishSpans } from '../../src/node/publish-spans.ts'
import { TopicLayer } from '../../src/node/topic-layer.ts'
import type { TopicOwner } from '../../src/owner/topic-owner.ts'
import type { MessageRun, ServerMessage } from '../../src/edge/server-message.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import type { Principal, Subscriber } from '../../src/edge/topics.ts'
import type { Revocation } from '../../src/chat/outcome.ts'
import { JoiningLinks } from './joining-links.ts'
import { WorldGroup } from './world-group.ts'
import { usualLimits } from './world-limits.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { ampleMemory } from '../partition/memory.ts'
import { SetHeap } from './set-heap.ts'
import { countingMetrics } from '../session/counting-metrics.ts'
import { sentCopy } from './sent-copy.ts'

export const partitions = 4

/**
 * Whole nodes in one process as far as the topic floor goes: real hubs, partitions and stores,
 * links that are arrays, and a log that commits what the leader proposes at the end of the turn.
 */
export class World {
  readonly time: VirtualTime
  readonly nodes: WorldNode[]
  readonly groups: readonly WorldGroup[]
  /** Messages that are lost on the way, by (from, to). */
  readonly cut = new Set<string>()
  /** Bytes that seem to wait in a link, by (from, to). Whatever is posted to a link that is named here is added. */
  readonly waiting = new Map<string, number>()
  readonly links = new Map<string, Link>()

  /** Of logins. */
  readonly leaseMs: number
  /** Of each node. */
  readonly longAnswerBytes: number
  /** Of presence. */
  readonly graceMs: number
  /** The disks of all nodes are full. */
  isFull = false
  /** What owners take for the voters, by partition. Missing: they name none. */
  voters: (readonly NodeIndex[])[] = []
  /** Of all nodes. A change counts at once. */
  readonly limits = { ...usualLimits }
  /** Of nodes. It gives each its boot id. */
  starts = 0
  /** They hear of each node that has started again. */
  readonly onRestart: ((node: WorldNode) => void)[] = []

  readonly partitions: number
  readonly spansOf: ((node: NodeIndex, clock: Clock) => PublishSpans) | undefined
  readonly #joining = new JoiningLinks()

  /** `startMs`: what the clock shows at first. A world beside parts that have the real clock must begin now. `aheadMs`: of each node's. */
  constructor(
    count: number,
    leaseMs = 10_000,
    partitionCount = partitions,
    startMs = 1_800_000_000_000,
    longAnswerBytes = Infinity,
    aheadMs: readonly number[] = [],
    graceMs = 1_000,
    spansOf?: World['spansOf'],
  ) {
    this.spansOf = spansOf
    this.graceMs = graceMs
    this.longAnswerBytes = longAnswerBytes
    this.time = new VirtualTime(startMs)
    this.leaseMs = leaseMs
    this.partitions = partitionCount
    this.groups = Array.from({ length: partitionCount + 1 }, (_, id) => new WorldGroup(id, this))
    this.nodes = Array.from({ length: count }, (_, i) => new WorldNode(i + 1, this, aheadMs[i]))
  }

  async start(owner: NodeIndex): Promise<this> {
    for (const group of this.groups.slice(1)) group.elect(owner)
    await this.settle()
    return this
  }

  node(index: NodeIndex): WorldNode {
    return this.nodes[index - 1]!
  }

  groupOf(entity: string): WorldGroup {
    return this.groups[partitionOf(entity, this.partitions)]!
  }

  post(from: NodeIndex, to: NodeIndex, message: TopicMessage): boolean {
    if (this.cut.has(`${from} ${to}`)) return true // swallowed
    const waiting = this.waiting.get(`${from} ${to}`)
    if (waiting !== undefined)
      this.waiting.set(`${from} ${to}`, waiting + JSON.stringify(message).length)
    // What travels between nodes is plain data: a copy shows that nothing is shared.
    const copy = from === to ? message : sentCopy(message)
    const [sender, taker] = [this.nodes[from - 1], this.nodes[to - 1]]
    const arrive = this.#joining.send(`${from} ${to}`, copy, (arrived) => {
      if (taker?.up === true && sender?.isDead !== true) taker.topics.receive(from, arrived)
    })
    if (arrive !== null) this.time.soon(arrive)
    return taker?.up === true
  }

  /** Lets everything that is under way happen, timers up to `ms` included. */
  async settle(ms = 200): Promise<void> {
    for (let passed = 0; passed <= ms; passed += 10) {
      for (let i = 0; i < 12; i++) {
        this.time.advance(0)
        await Promise.resolve()
      }
      this.time.advance(10)
    }
  }

  kill(index: NodeIndex): void {
    this.node(index).up = false
    for (const node of this.nodes) if (node.up) node.topics.nodeDown(index)
  }

  /**
   * The node loses all but its store, and starts again. No other node is told. What it has proposed commits if it `isCopied`.
   * Only its overhearers learn of that, and they go on to the next run.
   */
  restart(index: NodeIndex, isCopied: boolean): void {
    const before = this.node(index)
    before.isDead = true
    before.dropClients()
    for (const group of this.groups) if (group.lead === index) group.endTerm(isCopied)
    before.up = false
    const aheadMs = before.clock.now() - this.time.now()
    const node = new WorldNode(index, this, aheadMs, before.store.reopened('kill'))
    node.topics.overhearers.push(...before.topics.overhearers)
    this.nodes[index - 1] = node
    for (const hear of this.onRestart) hear(node)
  }
}

export class WorldNode {
  readonly counts = new Map<string, number>()
  readonly index: NodeIndex
  readonly clock: Clock
  readonly topics: TopicLayer
  readonly hub: Hub
  readonly owner: TopicOwner
  up = true
  /** It sends and proposes nothing more, and its timers stand still. */
  isDead = false
  readonly timers: Timers
  /** Each closes a connection of a client. */
  readonly sockets = new Set<() => void>()
  readonly store: MemoryStore
  readonly heap = new SetHeap()
  readonly #partitions = new Map<number, Partition>()
  /** Counts from the next election on. */
  readonly outside: { deliveries: DeliveryOptions | null } = { deliveries: null }

  constructor(index: NodeIndex, world: World, aheadMs = 0, store?: MemoryStore) {
    const { outside, heap } = this
    this.index = index
    const { time, partitions } = world
    this.clock = time.ahead(aheadMs)
    this.store = store ?? new MemoryStore()
    const timers = (this.timers = time.until(() => this.isDead))
    this.topics = new TopicLayer({
      self: index,
      bootId: ++world.starts,
      partitions,
      post: (to, m) => !this.isDead && world.post(index, to, m),
      nodes: () => world.nodes.filter((n) => n.index !== index && n.up).map((n) => n.index),
      dataNodes: () => world.nodes.length,
      waitingBytes: (to) => world.waiting.get(`${index} ${to}`) ?? 0,
      linkTo: (to) => world.links.get(`${index} ${to}`),
      mayGrow: () => !world.isFull,
      votersOf: (id) => world.voters[id],
      clock: this.clock,
      timers,
      logger: silentLogger,
      metrics: countingMetrics(this.counts),
      presenceGraceMs: world.graceMs,
      loginLeaseMs: world.leaseMs,
      longAnswerBytes: world.longAnswerBytes,
      heap,
      spans: world.spansOf?.(index, this.clock) ?? null,
    })
    this.hub = this.topics.hub
    this.owner = this.topics.owner
    for (let id = 1; id <= partitions; id++) {
      const group = world.groups[id]!
      const partition = new Partition({
        id,
        group: {
          propose: (data, term) => group.propose(this.isDead ? -1 : index, data, term),
          readIndex: (done) => group.readIndex(index, done),
          applied: () => {},
        },
        store: this.store,
        applied: store === undefined ? 0 : group.committed,
        partitions,
        timers,
        clock: this.clock,
        logger: silentLogger,
        metrics: noMetrics,
        memory: ampleMemory(time, timers),
        limits: world.limits,
        get deliveries() {
          return outside.deliveries
        },
        listener: this.owner,
        carry: (target, messages, done) => this.hub.carry(id, target, messages, done),
      })
      this.#partitions.set(id, partition)
      this.owner.add(partition)
    }
  }

  readonly partition = (id: number): Partition => this.#partitions.get(id)!

  dropClients(): void {
    for (const close of this.sockets) close()
    this.sockets.clear()
  }
}

/** A client as the topic floor sees it: what it got, parsed. */
export class Client implements Principal, Subscriber {
  readonly sid: SessionId
  readonly uid: UserId
  level: Subscriber['level'] = 'auth'
  userAgent = 'test'
  readonly got: any[] = []
  isSlow = false
  knowsNotices = false
  hasEnded = false
  isBackground = false
  readonly kept: [string, any][] = []
  /** Of its login: accounts begin with 1. */
  serial: number
  /** Its node knew that login to be revoked. A real session would not go on. */
  readonly isRefused: boolean
  readonly revocations: Revocation[] = []
  readonly #world: World
  readonly #node: WorldNode
  #next = 1

  constructor(world: World, node: NodeIndex, uid: UserId, sid: SessionId, serial = 1) {
    this.serial = serial
    this.#world = world
    this.#node = world.node(node)
    this.uid = uid
    this.sid = sid
    this.isRefused = !this.#node.hub.loggedIn(this)
    this.#node.sockets.add(() => this.hasEnded || this.gone())
  }

  get principal(): Principal {
    return this
  }

  revoked(revocation: Revocation): void {
    this.revocations.push(revocation)
    if (revocation.by === this.sid) this.serial = revocation.serial
    else this.gone()
  }

  deliver(frame: ServerMessage): boolean {
    this.got.push(JSON.parse(frame.json))
    return true
  }

  deliverRun({ messages }: MessageRun): boolean {
    for (const message of messages) this.deliver(message)
    return true
  }

  keep(key: string, frame: () => ServerMessage): void {
    this.kept.push([key, JSON.parse(frame().json)])
  }

  /** Another session of the same user on the same node. */
  beside(sid: SessionId): Client {
    return new Client(this.#world, this.#node.index, this.uid, sid)
  }

  /** It reads again: its topics go on. */
  ease(): void {
    this.isSlow = false
    this.#node.hub.eased(this.sid)
  }

  /** Sends without waiting; its answers carry the id that comes back. */
  send(topic: TopicName, command: Command, said?: string, cursor?: number): string {
    const id = `${this.sid}-${this.#next++}`
    const name = said ?? clientTopicName(topic, this.uid)
    const asChan = name.startsWith('chn')
    this.#node.hub.request(this, { id, said: name, topic, asChan, command, cursor }, () => {})
    return id
  }

  /** Sends and gives the first answer. */
  async ask(topic: TopicName, command: Command, said?: string): Promise<any> {
    const id = this.send(topic, command, said)
    for (let i = 0; i < 30; i++) {
      const found = this.answer(id)
      if (found !== undefined) return found
      await this.#world.settle(50)
    }
    throw new Error(`no answer to ${JSON.stringify(command)}`)
  }

  answer(id: string): any {
    const found = this.got.find((m) => m.ctrl?.id === id || m.meta?.id === id)
    return found?.ctrl ?? found?.meta
  }

  sub(topic: TopicName, fields: object = {}, said?: string): Promise<any> {
    return this.ask(topic, { kind: 'sub', ...fields } as Command, said)
  }

  me(): Promise<any> {
    return this.sub(meTopic(this.uid))
  }

  publish(topic: TopicName, text: string, noecho = true): string {
    const content = JSON.stringify(text)
    return this.send(topic, {
      kind: 'pub',
      producer: '',
      n: 0,
      hash: content.length,
      head: null,
      content,
      noecho,
    })
  }

  /** Live messages of a topic, as (seq, content). */
  data(topic: TopicName): [number, unknown][] {
    const name = clientTopicName(topic, this.uid)
    return this.got.filter((m) => m.data?.topic === name).map((m) => [m.data.seq, m.data.content])
  }

  pres(what: string): any[] {
    return this.got.filter((m) => m.pres?.what === what).map((m) => m.pres)
  }

  gone(): void {
    this.hasEnded = true
    this.#node.hub.forget(this.sid)
  }
}

/** Begins accounts the way the session floor does. */
export async function account(
  world: World,
  node: NodeIndex,
  uid: UserId,
  login: string,
  level: AuthLevel = 'auth',
  card: { readonly [key: string]: Json } = {},
  tags: readonly string[] = [],
): Promise<void> {
  const done = world.node(node).hub.ask(`nam:basic:${login}`, {
    kind: 'login-create',
    account: {
      uid,
      level,
      at: world.node(node).clock.now(),
      login,
      public: { fn: login, ...card },
      defacs: newUserDefaults,
      tags,
    },
    secret: 'hash',
    key: login,
  })
  await world.settle(300)
  const answer = await done
  if (answer !== 'ok') throw new Error(`account ${login}: ${JSON.stringify(answer)}`)
}
