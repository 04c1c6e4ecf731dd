import { sleep } from '../sleep.ts'
import { makeSeats, makeTopics } from '../workload/seats.ts'
import type { Seat } from '../workload/seats.ts'
import type { WorkloadContext } from '../workload/workload.ts'
import type { Status } from '../world/admin-view.ts'
import type { LocalWorld } from '../world/local.ts'
import { Actor } from './actor.ts'

/** What a scene waited for did not come. */
export class Stuck extends Error {
  override readonly name = 'Stuck'
}

/** For each thing that a scene waits for, ms. Above: it is stuck. */
const stepDeadlineMs = 60_000
const pollMs = 50

/** Waits until `look` finds something other than false or undefined. Rejects with Stuck. */
export async function until<T>(
  what: string,
  look: () => Promise<T | false | undefined> | T | false | undefined,
): Promise<T> {
  const deadline = performance.now() + stepDeadlineMs
  for (;;) {
    const found = await look()
    if (found !== false && found !== undefined) return found
    if (performance.now() > deadline) throw new Stuck(`it waited in vain until ${what}`)
    await sleep(pollMs)
  }
}

export interface StageOptions {
  readonly world: LocalWorld
  /** Folder of the nodes' data folders. */
  readonly data: string
  /** What FLOTILLA_FAULTS says to the nodes anyway. Scenes pass it on, and never look at it. */
  readonly faults: string | undefined
}

interface Cast {
  readonly seat: Seat
  readonly topic: string
  /** By the table: the preferred owner of the first partition, and its other replicas. */
  readonly replicas: readonly string[]
}

type Replica = Status['groups'][number]

/** What a scene plays with: three nodes, an account and a topic. Most scenes have one partition, which holds both. */
export class Stage {
  readonly world: LocalWorld
  readonly context: WorkloadContext
  readonly data: string
  readonly seat: Seat
  readonly topic: string
  /** All of them are read at the end. */
  readonly topics: string[]
  /** The node that gets the first partition back whenever it is well. So clients come to see what it has. */
  readonly owner: string
  readonly others: readonly [string, string]
  readonly #faults: string | undefined
  readonly #actors: Actor[] = []

  private constructor(options: StageOptions, context: WorkloadContext, cast: Cast) {
    const [owner = '', second = '', third = ''] = cast.replicas
    this.world = options.world
    this.data = options.data
    this.#faults = options.faults
    this.context = context
    this.seat = cast.seat
    this.topic = cast.topic
    this.topics = [cast.topic]
    this.owner = owner
    this.others = [second, third]
  }

  /** On the healthy cluster. Rejects with CouldNotRun or Stuck. */
  static async prepare(options: StageOptions, context: WorkloadContext): Promise<Stage> {
    const [seat] = (await makeSeats(context, 1)) as [Seat]
    const [topic] = (await makeTopics({ ...context, topics: 1 }, seat)) as [string]
    const view = options.world.view(options.world.nodes[0] ?? '')
    const { replicas } = await until('the table is known', async () =>
      (await view.ring())?.partitions.find(({ partition }) => partition === 1),
    )
    return new Stage(options, context, { seat, topic, replicas })
  }

  /** Makes them. By the names of their groups, as `roles` has them. */
  async topicOfEachPartition(): Promise<ReadonlyMap<string, string>> {
    const { world, context, seat } = this
    const { partitions } = await until('the table is known', () => world.view(this.owner).ring())
    const byGroup = new Map<string, string>()
    await until('each partition has a topic', async () => {
      for (const topic of await makeTopics({ ...context, topics: partitions.length }, seat)) {
        const group = await world.locate(topic)
        if (group !== undefined) byGroup.set(group, topic)
      }
      return byGroup.size === partitions.length
    })
    this.topics.push(...byGroup.values())
    return byGroup
  }

  /** It connects when it first needs to. */
  actor(node: string, topics: readonly string[] = this.topics): Actor {
    const { context, seat } = this
    const name = `actor${this.#actors.length + 1}`
    const actor = new Actor({ context, seat, node, topics, name })
    this.#actors.push(actor)
    return actor
  }

  /** A line of the history about a fault, as the schedule writes them. */
  log(f: 'start' | 'effect' | 'stop' | 'skip', fault: string, value: object = {}): void {
    this.context.history.record({ process: 'nemesis', type: 'info', f, key: fault, value })
  }

  closeActors(): void {
    for (const actor of this.#actors) actor.close()
  }

  /** Publishes until a message is acknowledged; resolves with its id. */
  async store(actor: Actor, topic = this.topic): Promise<string> {
    await until('a message is acknowledged', () => actor.publish(topic))
    return actor.lastId
  }

  /** What a node says of its replica of a partition; undefined: it does not answer. */
  async replica(node: string, partition = 1): Promise<Replica | undefined> {
    return (await this.world.view(node).status())?.groups.find(({ group }) => group === partition)
  }

  /** Until the owner leads in a term after `term`, and has applied all of its log. */
  ownerLeads(term = 0): Promise<Replica> {
    return until(`${this.owner} leads`, async () => {
      const it = await this.replica(this.owner)
      return it?.role === 'leader' && it.term > term && it.applied === it.last && it
    })
  }

  /** Until all nodes have applied the same, in every group, and have nothing more in their logs. */
  async allAgree(): Promise<void> {
    const { world } = this
    await until('all nodes have applied everything', async () => {
      const told = await Promise.all(world.nodes.map((node) => world.view(node).status()))
      const groups = told.flatMap((status) => status?.groups ?? [])
      const isLevel = ({ group, applied }: Replica): boolean =>
        groups.every((other) => other.group !== group || other.last === applied)
      return !told.includes(undefined) && groups.every(isLevel)
    })
  }

  /** Kills a node, and starts it with these options, and this fault point, for one life. */
  async restartWith(
    node: string,
    environment: Readonly<Record<string, string>>,
    trap?: string,
  ): Promise<void> {
    const faults = [this.#faults, trap].filter((text) => text !== undefined).join(',')
    await this.world.kill(node)
    await this.world.restart(node, { ...environment, FLOTILLA_FAULTS: faults })
  }
}
