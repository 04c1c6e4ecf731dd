import { CouldNotRun } from '../could-not-run.ts'
import { sleep } from '../sleep.ts'
import { ChangeRefused } from '../world/world.ts'
import type { World, WorldBackups } from '../world/world.ts'
import { messageRow } from './message-row.ts'
import { preparePublish } from './publish.ts'
import { insist, sitDown } from './seats.ts'
import type { Seat } from './seats.ts'
import type { Deadline, Prepared, Workload, WorkloadContext } from './workload.ts'

/**
 * W13: backups are taken while W1 and the faults run. At the end some of them are restored, each into a cluster of its own of
 * another size, and what clients find there is judged against the history.
 */
export const backups: Workload = {
  name: 'backup',
  says: 'W13: backups beside publish and subscribe, restored into new clusters and read there.',
  mustSucceed: ['publish', 'attach', 'read-all', 'backup', 'restored'],
  needs: ['folders'],
  prepare,
}

const restMs = [200, 1_000] as const
/** So many of the backups are restored: the first, the last, and others at random. */
const restored = 3

async function prepare(context: WorkloadContext): Promise<Prepared> {
  const { backups: taker } = context.world
  if (!taker) throw new CouldNotRun('this world cannot restore a backup into another cluster')
  const chat = await preparePublish(context, false)
  const lane = new BackupLane(context, taker)
  return {
    async run(until) {
      await Promise.all([chat.run(until), lane.run(until)])
    },
    async finish(deadlineMs) {
      await chat.finish(deadlineMs)
      const chosen = lane.chosen()
      await lane.lastRound(performance.now() + deadlineMs / 4)
      for (const id of chosen) await lane.restore(id, chat.owner, chat.topics)
    },
  }
}

export class BackupLane {
  readonly #context: WorkloadContext
  readonly #backups: WorldBackups
  readonly #taken: string[] = []
  #life = 0

  constructor(context: WorkloadContext, backups: WorldBackups) {
    this.#context = context
    this.#backups = backups
  }

  async run(until: Deadline): Promise<void> {
    const prng = this.#context.prng.split('backups')
    while (performance.now() < until.at) {
      await sleep(prng.between(...restMs), until.at)
      await this.create()
    }
  }

  /** After the last heal, which the last backup of `run` may have begun before: until one works or the time is up. */
  async lastRound(until: number): Promise<void> {
    while ((await this.create()) === undefined && performance.now() < until)
      await sleep(restMs[0], until)
  }

  chosen(): string[] {
    const [first, ...rest] = this.#taken
    const last = rest.pop()
    const prng = this.#context.prng.split('restores')
    const others = prng.shuffled(rest).slice(0, restored - 2)
    return [first, ...others, last].filter((id) => id !== undefined)
  }

  /** A new cluster takes the backup, and a client reads every topic there. */
  async restore(id: string, seat: Seat, topics: readonly string[]): Promise<void> {
    const world = await this.#backups.restore(id)
    try {
      for (const topic of topics) await this.#read(id, { world, seat, topic })
    } finally {
      await world.stop()
    }
  }

  /** The id of a new backup; undefined: nobody knows whether there is one. */
  async create(): Promise<string | undefined> {
    const { history } = this.#context
    const at = { process: `backup/${this.#life}`, f: 'backup', key: 'cluster' }
    history.record({ ...at, type: 'invoke' })
    try {
      const id = await this.#backups.create()
      this.#taken.push(id)
      history.record({ ...at, type: 'ok', value: { id } })
      return id
    } catch (error) {
      if (!(error instanceof ChangeRefused)) throw error
      history.record({ ...at, type: 'info', error: error.message })
      this.#life++
      return undefined
    }
  }

  async #read(
    id: string,
    { world, seat, topic }: { world: World; seat: Seat; topic: string },
  ): Promise<void> {
    const { history } = this.#context
    const at = { process: `restored ${id} ${topic}`, f: 'restored', key: topic }
    history.record({ ...at, type: 'invoke', value: { id } })
    const [node = ''] = world.nodes
    const messages = await insist('read a restored topic', async () => {
      const client = await sitDown({ ...this.#context, world }, seat, { node, topics: [topic] })
      const result = await client?.history(topic)
      client?.close()
      return result?.outcome === 'ok' ? result.messages.map(messageRow) : undefined
    })
    history.record({ ...at, type: 'ok', value: { id, messages } })
  }
}
