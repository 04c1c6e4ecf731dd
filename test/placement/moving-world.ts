import { isDeepStrictEqual } from 'node:util'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { seedState } from '../../src/meta/seed.ts'
import type { DeliveryOptions } from '../../src/partition/deliveries.ts'
import type { Partition } from '../../src/partition/partition.ts'
import type { Receiver } from '../../src/partition/receiver.ts'
import type { Logger } from '../../src/ports.ts'
import type { Entry } from '../../src/raft/entry.ts'
import { placed } from '../../src/ring/table.ts'
import { LogDamaged } from '../../src/store/log.ts'
import { segmentHeadBytes } from '../../src/store/segment.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { LeakyStore } from '../group/leaky-store.ts'
import { FaultyDisk } from '../store/faulty-disk.ts'
import { Dice } from '../topic/chaos-time.ts'
import { ChaosWorld, complaining, partitions } from '../topic/chaos-world.ts'
import { MovingNode } from './moving-node.ts'
import { MovingStreams } from './moving-streams.ts'

/** What nodes rightly log as errors after a lost tail. */
const ofLostTail = /^(acknowledged records are missing|rows without their log)/

/** A leader that has lost its majority notices that within two election timeouts, ms. */
const missedMs = 1_200

/** The world of the topics' chaos, in which Raft elects and placement moves. Its groups only note what has committed. */
export class MovingWorld extends ChaosWorld {
  readonly seed: MetaState
  readonly compactEvery: number
  readonly streams: MovingStreams
  readonly deliveries: DeliveryOptions
  /** What a hook was told, by the id of the event. */
  readonly hooked = new Map<string, string>()
  /** Nodes that do not start: they have yet to join, or were removed. */
  readonly absent = new Set<NodeIndex>()
  /** Nodes whose next start finds the log cut. */
  readonly losing = new Set<NodeIndex>()
  /** Until when the disk of a node hangs. */
  readonly hangs = new Map<NodeIndex, number>()
  /** Hears what nodes write to their logs for people. */
  onLine: (node: MovingNode, text: string, fields: object) => void = () => {}
  /** Hears of each counter of groups that rises. */
  onCount: (node: MovingNode, name: string) => void = () => {}
  readonly #dice: Dice
  #newest = { applied: 0, state: null as MetaState | null }
  /** By group and term. */
  readonly #leaders = new Map<string, NodeIndex>()

  /** `joiners`: nodes that may come later. Then the founders may be fewer than the replicas. */
  constructor(replicationFactor: number, dice: Dice, joiners: number) {
    const spare = joiners === 0 ? 1 + dice.below(2) : dice.below(4) - 1
    super(Math.max(replicationFactor + spare, 1) + joiners, dice)
    this.#dice = dice
    const zones = dice.pick([[''], ['a', 'b'], ['a', 'b', 'c']])
    const members = Array.from({ length: this.count - joiners }, (_, i) => {
      const name = `node-${i + 1}`
      return { name, address: `${name}:1`, clientAddress: '', zone: dice.pick(zones) }
    })
    this.seed = seedState({ clusterId: 'c', members, partitions, replicationFactor, vnodes: 8 })
    for (let i = members.length + 1; i <= this.count; i++) this.absent.add(i)
    this.compactEvery = dice.pick([10, 40, 1_000])
    this.streams = new MovingStreams(this, dice)
    this.deliveries = { receivers: [this.#hook()], keepBytes: 2 ** 30, keepMs: 2 ** 30 }
  }

  override get living(): MovingNode[] {
    return (super.living as MovingNode[]).filter((node) => node.isOpen)
  }

  /** The newest that any node has known. */
  get state(): MetaState {
    for (const { meta } of this.living) {
      if (meta.applied() >= this.#newest.applied)
        this.#newest = { applied: meta.applied(), state: meta.state() }
    }
    return this.#newest.state ?? this.seed
  }

  node(index: NodeIndex): MovingNode {
    return this.nodes.get(index) as MovingNode
  }

  override holders(id: number): MovingNode[] {
    return placed(this.state.table, id).replicas.map((index) => this.node(index))
  }

  override async start(): Promise<void> {
    for (let i = 1; i <= this.count; i++) await this.boot(i)
    await this.time.run(1_500)
  }

  /** Does not wait until the node is open, because that takes time. */
  override boot(index: NodeIndex): Promise<MovingNode> {
    if (this.absent.has(index)) return Promise.resolve(this.node(index))
    const dice = this.#dice
    const before = this.nodes.get(index) as MovingNode | undefined
    const [rows, disk] = [before?.store.rows ?? new LeakyStore(), before?.disk ?? new FaultyDisk()]
    const percent = dice.pick([0, 50, 90])
    const survives = (rows.survives = () => dice.chance(percent))
    const power = before !== undefined && dice.chance(50) ? 'power-loss' : 'kill'
    const left = power === 'kill' ? disk.kill() : disk.crash(survives, () => 1)
    const own = new Dice(dice.below(2 ** 30))
    const node = new MovingNode(index, this, rows.reopened(power), left, own)
    this.nodes.set(index, node)
    const isCut = this.losing.delete(index)
    const opened = isCut ? cutTail(left, own).then(() => node.open()) : node.open()
    opened.catch((error: Error) => {
      // Entries of a segment that is gone may have been written again just where the cut is.
      const isGap = isCut && error instanceof LogDamaged && error.damage === 'gap'
      if (isGap) void this.#setAside(node)
      else this.complaints.push(`start of ${index}: ${error.stack}`)
    })
    return Promise.resolve(node)
  }

  /** What `openNodeData` does with a damaged log: of all the data, only its high-water mark stays. */
  async #setAside(node: MovingNode): Promise<void> {
    this.onLine(node, 'the data is set aside', {})
    for (const name of await segmentsOf(node.disk)) node.disk.forget(name)
    await node.store.rows.deleteRange({ gte: Uint8Array.of(0), lt: Uint8Array.of(0xff, 0xff) })
    await node.store.rows.sync()
    this.kill(node.index)
    await this.boot(node.index)
  }

  override kill(index: NodeIndex): void {
    const node = this.node(index)
    node.disk.dieIn = 0
    super.kill(index)
    for (const then of node.atDeath.splice(0)) then()
  }

  post(from: MovingNode, to: NodeIndex, m: PeerMessage): boolean {
    return this.links.post(from, to, m as unknown as TopicMessage)
  }

  loggerOf(node: MovingNode): Logger {
    const hear = (fields: object, text: string): void => {
      if (node.up) this.onLine(node, text, fields)
    }
    const errors = complaining(this.complaints, node.index)
    const error = (fields: object, text: string): void => {
      const isStuck = text.startsWith('this leader cannot commit') && this.#isHeldUp(node, fields)
      if (isStuck || (node.log.lostTail && ofLostTail.test(text))) hear(fields, text)
      else errors.error(fields, text)
    }
    const logger: Logger = { ...errors, info: hear, warn: hear, error, child: () => logger }
    return logger
  }

  /**
   * A leader rightly says that it cannot commit while it needs a voter that answers and stores nothing: that one is
   * getting a snapshot, or its disk hangs. If the voter dies of it, the leader needs a moment to miss it.
   */
  #isHeldUp(leader: MovingNode, fields: object): boolean {
    const { group } = fields as { group: number }
    const led = leader.replicas.get(group)!
    const { config, progress } = led.status()
    return [...config.voters, ...config.outgoing].some((index) => {
      if (progress[index]?.match === led.log.lastIndex()) return false
      const isRecent = (at = -Infinity) => this.time.monotonic() < at + missedMs
      return isRecent(this.hangs.get(index)) || isRecent(this.streams.lastTo(index, group))
    })
  }

  /** From now on no other life of any replica may contradict what this one commits or leads (P1, P6). */
  watched(node: MovingNode, partition: Partition): Partition {
    const { id } = partition
    const [committed, lead] = [partition.committed.bind(partition), partition.lead.bind(partition)]
    partition.committed = (entries) => {
      if (node.up) for (const entry of entries) this.#committed(id, entry)
      committed(entries)
    }
    partition.lead = (term) => {
      const other = this.#leaders.get(`${id} ${term}`)
      if (other !== undefined)
        this.complaints.push(`${other} and ${node.index} lead ${id} in ${term}`)
      this.#leaders.set(`${id} ${term}`, node.index)
      this.group(id).lead = node.index
      lead(term)
    }
    return partition
  }

  #committed(id: number, got: Entry): void {
    const group = this.group(id)
    const entry = { ...got, data: Uint8Array.from(got.data) }
    const known = group.log[entry.index - 1]
    if (known === undefined && entry.index === group.log.length + 1) {
      group.committed = group.log.push(entry)
      if (entry.kind === 'normal') group.onCommit(id, entry)
    } else if (!isDeepStrictEqual(known, entry)) {
      this.complaints.push(`entry ${entry.index} of ${id}: term ${known?.term}, now ${entry.term}`)
    }
  }

  #hook(): Receiver {
    return {
      key: 1,
      name: 'hook',
      isOrdered: true,
      settleMs: 0,
      wants: ({ kind }) => kind === 'message',
      take: ({ id, entity, event }) => {
        const says = `${entity} ${event.kind === 'message' ? event.seq : 0}`
        if ((this.hooked.get(id) ?? says) !== says) this.complaints.push(`two events are ${id}`)
        this.hooked.set(id, says)
        return new Promise((resolve) => this.time.after(this.#dice.below(4), () => resolve(true)))
      },
      lost: ({ count }) => Promise.resolve(void this.complaints.push(`${count} events are lost`)),
    }
  }
}

/** The last segment loses up to 4 KiB of what was written to it. Now and then it loses more, or all. */
async function cutTail(disk: FaultyDisk, dice: Dice): Promise<void> {
  const most = dice.pick([4_096, 4_096, 2 ** 16])
  disk.damage((await segmentsOf(disk)).at(-1)!, (bytes) => {
    const end = bytes.findLastIndex((byte) => byte !== 0) - dice.below(most)
    return bytes.subarray(0, Math.max(end, segmentHeadBytes))
  })
}

async function segmentsOf(disk: FaultyDisk): Promise<string[]> {
  return (await disk.list()).filter((name) => name.endsWith('.seg')).toSorted()
}
