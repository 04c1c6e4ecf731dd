import { Copies } from '../../src/files/copies.ts'
import { Files } from '../../src/files/files.ts'
import type { FilesDeps } from '../../src/files/files.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { BulkSink } from '../../src/peer/bulk-port.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Move } from '../topic/drawn-links.ts'
import { promisesGoOn } from '../topic/operator.ts'
import type { World, WorldNode } from '../topic/world.ts'
import type { Ledger } from './drawn-ledger.ts'
import { disks, syncs } from './memory-disks.ts'

export const nodes = [1, 2, 3]
export const graceMs = 15_000
const limits = {
  maxFileBytes: 1_000,
  userQuotaBytes: 400,
  clusterQuotaBytes: 1_000,
  graceMs,
  takesStrangers: false,
}
const pauses = { roundMs: 1_000, soonMs: 500, partitionMs: 1 }

/** Gives each node of a world the whole room `files`. Its disk is in memory, and what it sends shares the links of the topics. */
export class FileNodes {
  /** By partition. */
  readonly keepers: (readonly number[])[]
  readonly #world: World
  /** Missing while a node starts. */
  readonly #files = new Map<WorldNode, Files>()
  readonly #roots = new Map<number, string>()
  /** What happens when a parcel arrives. */
  readonly #parcels: (() => void)[] = []
  /** Each breaks a stream, by `from to`. */
  readonly #streams = new Map<string, (() => void)[]>()
  /** `from to`, as far as `from` knows. */
  readonly #down = new Set<string>()
  #commitsGo: Promise<void> = Promise.resolve()

  constructor(world: World) {
    this.#world = world
    this.keepers = world.groups.map(() => [1, 2, 3])
    disks.clear()
    syncs.ended = Promise.resolve()
    // Streams go on only when all promises have.
    const settle = world.settle.bind(world)
    world.settle = (ms) => settle(ms).then(promisesGoOn)
  }

  start(): this {
    for (const node of this.#world.nodes) void this.#start(node)
    this.#world.onRestart.push((node) => void this.#start(node))
    return this
  }

  /** The move by which a partition gets these keepers. */
  move(id: number, keepers: readonly number[]): Move {
    return [`${id} moves to ${keepers.join('+')}`, () => (this.keepers[id] = keepers)]
  }

  /** All grace times are over, and the rounds have come by. `kept`: the files that have manifests. */
  wrongCopies(kept: readonly FileId[], _ledger: Ledger): string[] {
    const found = kept.flatMap((file) => {
      const [holders, keepers] = [this.holders(file), this.keepers[this.#world.groupOf(file).id]!]
      return holders.join() === keepers.join() ? [] : [`${file} is on ${holders.join('+')}`]
    })
    const stored = nodes.flatMap((node) => this.onDisk(node))
    const copies = kept.flatMap((file) => this.holders(file))
    return stored.length === copies.length ? found : [...found, `the disks have ${stored.join()}`]
  }

  /** What a node gets instead of the usual. `isOver`: this run of its room has ended. */
  protected changed(
    _node: WorldNode,
    _usual: FilesDeps,
    _isOver: () => boolean,
  ): Partial<FilesDeps> {
    return {}
  }

  /** The room begins anew with an empty disk, while the topics of the node go on. */
  protected wipe(index: number): void {
    const node = this.#world.node(index)
    disks.delete(this.#roots.get(index)!)
    for (const from of nodes)
      for (const cut of this.#streams.get(`${from} ${index}`)?.splice(0) ?? []) cut()
    this.#files.get(node)?.close()
    this.#files.delete(node)
    void this.#open(node)
  }

  at(node: number): Files | undefined {
    return this.#files.get(this.#world.node(node))
  }

  /** No disk ends a sync during this time. */
  stall(ms: number): void {
    syncs.ended = new Promise((go) => this.#world.time.after(ms, go))
  }

  /** During this time the last request of each upload is held up, as by its link. */
  holdCommits(ms: number): void {
    this.#commitsGo = new Promise((go) => this.#world.time.after(ms, go))
  }

  /** Paths below `files/`. */
  onDisk(node: number): string[] {
    return [...disks.get(this.#roots.get(node)!)!.keys()]
  }

  holders(file: FileId): number[] {
    return [1, 2, 3].filter((node) => this.onDisk(node).some((it) => it.endsWith(file.slice(4))))
  }

  #start(node: WorldNode): Promise<void> {
    this.#overhear(node)
    return this.#open(node)
  }

  async #open(node: WorldNode): Promise<void> {
    const [world, { index: self, hub, clock, timers }] = [this.#world, node]
    const [before, root] = [this.#roots.get(self) ?? '', `run${++world.starts}`]
    disks.set(root, new Map(disks.get(before)))
    disks.delete(before)
    this.#roots.set(self, root)
    const others = [1, 2, 3].filter((it) => it !== self)
    const reachable = () => others.filter((it) => !this.#down.has(`${self} ${it}`))
    const committed = (id: number) => world.groups[id]!.committed
    const usual: FilesDeps = {
      self,
      bootId: world.starts,
      copies: await Copies.open(root, world.partitions),
      s3: null,
      otherKeepers: () => [],
      clusterId: '',
      incarnations: () => [],
      partitions: world.partitions,
      rows: node.store,
      space: { isFull: false },
      limits,
      keepersOf: (id) => this.keepers[id]!,
      reachable,
      rttMs: () => undefined,
      isAnyAway: () => reachable().length < others.length,
      held: () => world.groups.slice(1).map(({ id }) => id),
      applied: committed,
      opened: () => 1,
      votersOf: () => undefined,
      committed,
      ownedInTerm: (id) => (node.owner.owns(id) ? world.groups[id]!.term : undefined),
      ask: (entity, ask) => hub.ask(entity, ask),
      order: async (entity, ask) => {
        if (ask.kind === 'file-commit') await this.#commitsGo
        return hub.order(entity, ask)
      },
      isAnswering: (id) => hub.inspection.isAnswering(id),
      bulk: { openBulk: (to, header) => this.#stream(node, to, header) },
      pace: { take: async () => {} },
      post: (to, message) => this.#send(node, to, () => this.at(to)?.receive(self, message)),
      pauses,
      clock,
      timers,
      logger: silentLogger,
      metrics: noMetrics,
    }
    const files = new Files({ ...usual, ...this.changed(node, usual, () => !disks.has(root)) })
    this.#files.set(node, files)
    files.start()
  }

  /** Takes the parcels out of what comes for the topics, and learns with them which links are down. */
  #overhear(node: WorldNode): void {
    const { topics, index } = node
    const receive = topics.receive.bind(topics)
    const [nodeDown, nodeUp] = [topics.nodeDown.bind(topics), topics.nodeUp.bind(topics)]
    topics.receive = (from, message: any) =>
      message.parcel === undefined ? receive(from, message) : this.#parcels[message.parcel]!()
    topics.nodeDown = (other) => {
      nodeDown(other)
      this.#down.add(`${index} ${other}`)
      this.#files.get(node)?.down(other)
      for (const cut of this.#streams.get(`${index} ${other}`)?.splice(0) ?? []) cut()
    }
    topics.nodeUp = (other) => {
      this.#down.delete(`${index} ${other}`)
      nodeUp(other)
    }
  }

  #send(from: WorldNode, to: number, arrive: () => void): boolean {
    const parcel = this.#parcels.push(arrive) - 1
    return !from.isDead && this.#world.post(from.index, to, { parcel } as never)
  }

  /** Files are small, so a stream is one parcel, and its answer another. */
  #stream(from: WorldNode, to: number, header: unknown): BulkSink {
    const chunks: Uint8Array[] = []
    async function* content(): AsyncGenerator<Uint8Array> {
      yield* chunks
    }
    const end = () =>
      new Promise<void>((resolve, reject) => {
        const cut = (): void => reject(new Error('the stream broke'))
        const link = `${from.index} ${to}`
        this.#streams.set(link, [...(this.#streams.get(link) ?? []), cut])
        const arrive = (): void => {
          const taker = this.#world.node(to)
          void (this.at(to)?.receiveBulk(header, content()) ?? Promise.reject()).then(
            () => this.#send(taker, from.index, resolve) || cut(),
            cut,
          )
        }
        if (!this.#send(from, to, arrive)) cut()
      })
    return { write: async (chunk) => void chunks.push(Buffer.from(chunk)), end, abort() {} }
  }
}
