import { join } from 'node:path'
import { CouldNotRun } from '../could-not-run.ts'
import { HistoryWriter } from '../history.ts'
import type { Op } from '../op.ts'
import type { Prng } from '../prng.ts'
import { sleep } from '../sleep.ts'
import { makeRunFolder } from '../store.ts'
import type { RunFolder } from '../store.ts'
import { Load } from '../workload/load.ts'
import { insist } from '../workload/seats.ts'
import { agreeOnIndexes } from '../world/admin-view.ts'
import { LocalWorld } from '../world/local.ts'
import { DataFolder } from './data-folder.ts'
import type { Disaster, Site } from './disasters.ts'
import { People } from './people.ts'
import { Procedure } from './procedure.ts'
import { filesOfRound } from './uploads.ts'
import type { Uploaded } from './uploads.ts'

export interface RehearsalOptions {
  readonly disaster: Disaster
  /** Whether the damaged nodes are started before the operator acts. */
  readonly isStarted: boolean
  readonly program: string
  readonly partitions: number
  readonly topics: number
  /** For each topic in one talk. */
  readonly messages: number
  readonly folder: RunFolder
  readonly prng: Prng
}

/** Logs are cut early, as in a cluster that has lived for long: no log alone has everything. */
const environment = {
  FLOTILLA_COMPACT_EVERY_ENTRIES: '100',
  FLOTILLA_LOG_SEGMENT_BYTES: String(2 ** 20),
  FLOTILLA_DISK_RESERVE_BYTES: String(2 ** 26),
}
const callDeadlineMs = 5_000
/** The last moments: so many messages to each topic and so many files, however slow the machine is, and then more for so long. */
const lastMessages = 5
const lastFiles = 1
const lastTalkMs = [500, 1_000] as const
/** Damaged nodes run so long once all answer, ms: enough to meet, and to act on what the others say. */
const damagedRunMs = 3_000
/** A damaged node that ends is started again, as by a supervisor, so many times in all. */
const maxStarts = 3
/** Above: a node that neither answers nor ends is taken as it is. */
const startDeadlineMs = 60_000
const pollMs = 100

/** One disaster from the first message to the first one of the recovered cluster. */
export class Rehearsal {
  readonly #options: RehearsalOptions
  readonly #history: HistoryWriter
  readonly #world: LocalWorld
  readonly #folders: readonly DataFolder[]
  #successor: LocalWorld | undefined

  constructor(options: RehearsalOptions) {
    const { disaster, program, partitions, folder, prng } = options
    this.#options = options
    this.#history = new HistoryWriter({ path: folder.history })
    this.#world = new LocalWorld({
      program,
      partitions,
      folder,
      environment,
      nodes: disaster.nodes,
      prng: prng.split('world'),
      uses: new Set(disaster.hasEdges ? ['edges'] : []),
    })
    this.#folders = this.#world.nodes.map(
      (node) => new DataFolder(node, join(folder.nodes, node), prng.split(node)),
    )
  }

  /** Its history, which says so if the harness could not go on. Rejects with CouldNotRun if the cluster does not start. */
  async run(): Promise<readonly Op[]> {
    try {
      await this.#world.start()
      await this.#play().catch((error: unknown) => {
        if (!(error instanceof CouldNotRun)) throw error
        this.#observe('broken-off', { value: { why: error.message } })
      })
      return this.#history.ops
    } finally {
      await this.stop()
      await this.#history.close()
    }
  }

  async stop(): Promise<void> {
    await Promise.all([this.#world.stop(), this.#successor?.stop()])
  }

  async #play(): Promise<void> {
    const { disaster, isStarted, topics, prng } = this.#options
    const [world, history] = [this.#world, this.#history]
    const pace = { rate: Infinity, lanes: topics }
    const load = new Load({ ...pace, mayBurst: false })
    const context = { world, history, prng, topics, callDeadlineMs, load, ...pace }
    const people = await People.gather(context)
    const site = this.#site(people)
    await site.talk()
    const harms = await disaster.happen(site)
    const lost = people.files.filter((file) => !this.#left.some((it) => it.hasCopy(file)))
    const withoutCopy = lost.map(({ url }) => url)
    const value = { harms, isHopeless: disaster.isHopeless === true, withoutCopy }
    history.record({ process: 'nemesis', type: 'info', f: 'disaster', key: disaster.name, value })
    this.#weigh('disaster')
    if (isStarted) await this.#startDamaged()
    await Promise.all([...world.nodes, ...world.edges].map((node) => world.terminate(node)))
    if (isStarted) this.#weigh('start')
    const recovered = await this.#recover()
    if (recovered) await people.lookAround(recovered, withoutCopy)
  }

  get #left(): DataFolder[] {
    return this.#folders.filter(({ exists }) => exists)
  }

  get #running(): string[] {
    return this.#world.nodes.filter((node) => !this.#world.out.has(node))
  }

  #site(people: People): Site {
    const { messages, prng } = this.#options
    const world = this.#world
    return {
      folders: prng.split('folders').shuffled(this.#folders),
      files: people.files,
      talk: async () => {
        await people.talk(messages, filesOfRound)
        const [node = ''] = this.#running
        await insist('see an avatar come and a deleted file go', () => people.seeFiles(node))
        await insist('get all files to all nodes', async () => this.#haveCopies(people.files))
        await insist('get a table in each store (say more --messages)', async () =>
          this.#folders.every(({ hasTable }) => hasTable) ? true : undefined,
        )
        await insist('see the same on all nodes', () => this.#agree())
        this.#observe('kept')
      },
      stop: (folder) => world.giveUp(folder.node),
      copy: async () => {
        await Promise.all(world.nodes.map((node) => world.pause(node)))
        for (const folder of this.#folders) folder.copy()
        await Promise.all(world.nodes.map((node) => world.resume(node)))
      },
      crash: async () => {
        await people.talk(lastMessages, lastFiles)
        const talking = people.talk(Infinity, Infinity)
        await Promise.race([talking, sleep(prng.split('crash').between(...lastTalkMs))])
        people.fallSilent()
        await Promise.all([...world.nodes.map((node) => world.kill(node)), talking])
      },
    }
  }

  /** An upload is answered when a majority has its copy. */
  #haveCopies(files: readonly Uploaded[]): true | undefined {
    const folders = this.#folders.filter(({ node }) => this.#running.includes(node))
    return folders.every((folder) => files.every((file) => folder.hasCopy(file))) || undefined
  }

  /** A digest is made of what the store has, so this is about stores, too. */
  async #agree(): Promise<true | undefined> {
    const world = this.#world
    const reports = await Promise.all(this.#running.map((node) => world.view(node).digest()))
    return (!reports.includes(undefined) && agreeOnIndexes(reports)) || undefined
  }

  async #startDamaged(): Promise<void> {
    const world = this.#world
    const nodes = this.#left.map(({ node }) => node).filter((node) => !world.out.has(node))
    const runs = (node: string): boolean => world.endOf(node) === undefined
    // A node is alive before it has looked at its folder.
    const isOpen = async (node: string) => (await world.view(node).status()) !== undefined
    for (let start = 1; start <= maxStarts; start++) {
      await Promise.all(nodes.map((node) => this.#start(node, () => isOpen(node))))
      if (nodes.some(runs)) await sleep(damagedRunMs)
      for (const node of nodes) {
        const value = world.endOf(node) ?? { isReady: await world.isReady(node) }
        this.#observe('started', { node, value })
      }
      if (nodes.every(runs)) return
    }
  }

  /** Unless it runs. False: it has ended, or the time is up. */
  async #start(node: string, isUp: () => Promise<boolean>): Promise<boolean> {
    await this.#world.restart(node)
    const deadline = performance.now() + startDeadlineMs
    while (this.#world.endOf(node) === undefined && performance.now() < deadline) {
      if (await isUp()) return true
      await sleep(pollMs)
    }
    return false
  }

  /** The cluster that people use from now on. Undefined: the procedure has led to none. */
  async #recover(): Promise<LocalWorld | undefined> {
    const { disaster, program, partitions, folder, prng } = this.#options
    const procedure = new Procedure({ program, folder, history: this.#history, left: this.#left })
    const [node = ''] = this.#world.nodes
    const isRescue = disaster.cure === 'rescue'
    const isDone = await (isRescue ? procedure.rescue() : procedure.acceptLoss(node))
    this.#weigh(disaster.cure)
    if (!isDone) return undefined
    if (!isRescue) return this.#serveAgain(node)
    const next = makeRunFolder(join(folder.path, 'successor'))
    const secretFile = join(folder.path, 'secret')
    const same = { program, partitions, environment, secretFile }
    this.#successor = new LocalWorld({ ...same, nodes: 1, prefix: 'new', folder: next, prng })
    await this.#successor.start()
    return (await procedure.restore(next)) ? this.#successor : undefined
  }

  async #serveAgain(node: string): Promise<LocalWorld | undefined> {
    const world = this.#world
    const at = { process: 'operator', f: 'serve', node }
    this.#history.record({ ...at, type: 'invoke' })
    const isReady = await this.#start(node, () => world.isReady(node))
    const error = world.endOf(node)?.words ?? `not ready in ${startDeadlineMs} ms`
    this.#history.record(isReady ? { ...at, type: 'ok' } : { ...at, type: 'fail', error })
    return isReady ? world : undefined
  }

  #weigh(after: string): void {
    for (const { node, rowBytes: bytes } of this.#left)
      this.#observe('stored', { node, value: { after, bytes } })
  }

  #observe(f: string, seen: Pick<Op, 'node' | 'value'> = {}): void {
    this.#history.record({ process: 'observer', type: 'ok', f, ...seen })
  }
}
