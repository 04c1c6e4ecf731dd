import { rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readMembership } from '../../config/membership.ts'
import { CommandFailed, exitCodes } from '../exit-codes.ts'
import { busyPorts, openClusterFolder, portsOf, refuseBusy } from './cluster-folder.ts'
import type { ClusterFolder, FolderOptions } from './cluster-folder.ts'
import { NodeProcess } from './node-process.ts'
import { livingProcess } from './pid-file.ts'

/** Called while a cluster starts and runs, so that people can see it. */
export interface ClusterListener {
  /** `ms`: since the start. */
  nodeReady(node: NodeProcess, ms: number): void
  /** A node ended although nobody had asked it to. `wasKilled`: from outside, so that its log does not say why. */
  nodeDied(node: NodeProcess, how: string, wasKilled: boolean): void
  /** A node is ended, because the cluster has removed it. */
  nodeRemoved?(node: NodeProcess): void
}

const readyTimeoutMs = 60_000
/** How long a stop may take beyond the drain timeout of the nodes. */
const closeTimeoutMs = 15_000

/** A cluster of real processes on this machine. They end with this process. */
export class LocalCluster {
  readonly folder: ClusterFolder
  readonly nodes: readonly NodeProcess[]
  /** Processes beside each node that take its clients, unless it has joined and stores a number. 0: as the option `edges` says. */
  readonly edges: number
  readonly #listener: ClusterListener
  readonly #expected = new Set<NodeProcess>()
  #stopping = false

  private constructor(
    folder: ClusterFolder,
    environment: FolderOptions['environment'],
    listener: ClusterListener,
    cores: number,
  ) {
    this.folder = folder
    const seeds = [...folder.nodes, ...folder.joined]
    this.edges = folder.saysEdges ? 0 : spareEdges(cores, seeds.length)
    this.nodes = seeds.map((seed, place) => {
      const hasOwn = readMembership(seed.data)?.options?.edges !== undefined
      return new NodeProcess(folder, environment, seed, place, hasOwn ? 0 : this.edges)
    })
    this.#listener = listener
  }

  /**
   * Opens the folder for this process. Throws CommandFailed if another process uses it. Cores beyond one for
   * each node are used for edges.
   */
  static async open(
    options: FolderOptions,
    listener: ClusterListener,
    cores = 0,
  ): Promise<LocalCluster> {
    refuseTaken(resolve(options.dir)) // to open it may change its cluster file and certificates
    const folder = await withoutRunning(await openClusterFolder(options))
    takeFolder(folder)
    return new LocalCluster(folder, options.environment, listener, cores)
  }

  /** Starts every node. Resolves when all are ready, and rejects if one fails. */
  async start(): Promise<void> {
    await refuseBusy(this.folder)
    const began = performance.now()
    const removed = new Set<NodeProcess>()
    for (const node of this.nodes) this.startNode(node)
    await Promise.all(
      this.nodes.map(async (node) => {
        try {
          await this.#ready(node)
        } catch (error) {
          // This node was removed from the cluster. The others go on.
          if (removed.has(node)) return
          if (!node.alive && (await node.exit).code === exitCodes.expelled.code) return
          throw error
        }
        this.#listener.nodeReady(node, performance.now() - began)
        for (const other of await this.#knownAsRemoved(node)) {
          if (removed.has(other) || !other.alive) continue
          removed.add(other)
          this.#listener.nodeRemoved?.(other)
          await this.kill(other)
        }
      }),
    )
  }

  /** The nodes that `teller` knows as removed. After a change of the secret they cannot hear it, and would never be ready. */
  async #knownAsRemoved(teller: NodeProcess): Promise<NodeProcess[]> {
    const members = (await teller.admin.status().catch(() => undefined))?.members ?? []
    return this.nodes.filter(({ seed }) => {
      const same = members.filter(({ name, peer }) => name === seed.name && peer === seed.peer)
      return same.length > 0 && same.every(({ state }) => state === 'gone')
    })
  }

  /** A node may have to read a large store first, and its next start would take as long. The others may need it for a majority. */
  async #ready(node: NodeProcess): Promise<void> {
    for (;;) {
      try {
        return await node.ready(readyTimeoutMs)
      } catch (error) {
        if (!node.alive || !(await this.#isAnyOpening())) throw error
      }
    }
  }

  /** One that waits for space names that as a second reason. */
  async #isAnyOpening(): Promise<boolean> {
    const answers = await Promise.allSettled(this.nodes.map(({ admin }) => admin.ready()))
    return answers.some((it) => it.status === 'fulfilled' && it.value.reasons.join() === 'starting')
  }

  startNode(node: NodeProcess): void {
    this.#expected.delete(node)
    node.start()
    void node.exit.then(({ code, signal }) => {
      if (this.#stopping || this.#expected.has(node)) return
      this.#listener.nodeDied(
        node,
        signal === null ? `ended with code ${String(code)}` : `was ended by ${signal}`,
        signal === 'SIGKILL',
      )
    })
  }

  /** Kills a node with SIGKILL, and waits until the process is gone. */
  async kill(node: NodeProcess): Promise<void> {
    this.#expected.add(node)
    node.signal('SIGKILL')
    await node.exit
  }

  /** Resolves when no node runs any more, for whatever reason. */
  async allGone(): Promise<void> {
    while (this.nodes.some((node) => node.alive)) {
      await Promise.race(this.nodes.filter((node) => node.alive).map((node) => node.exit))
    }
  }

  /**
   * Drains all nodes at once, and kills those that take too long. Returns true if all ended with
   * code 0.
   */
  async stop(): Promise<boolean> {
    this.#stopping = true
    const running = this.nodes.filter((node) => node.alive)
    for (const node of running) node.signal('SIGTERM')
    const timer = setTimeout(() => this.force(), this.folder.drainTimeoutMs + closeTimeoutMs)
    const exits = await Promise.all(running.map((node) => node.exit))
    clearTimeout(timer)
    this.release()
    return exits.every(({ code }) => code === 0)
  }

  /** Sends each node a second signal, so that it ends at once. */
  force(): void {
    this.#stopping = true
    for (const node of this.nodes) node.signal('SIGKILL')
  }

  release(): void {
    rmSync(join(this.folder.dir, lockName), { force: true })
  }
}

/** How many edges each node gets. A single one would write to as many clients as the node alone. */
export function spareEdges(cores: number, nodes: number): number {
  const each = Math.floor((cores - nodes) / nodes)
  return each < 2 ? 0 : each
}

/** Leaves out nodes that joined and that somebody has started by hand. */
async function withoutRunning(folder: ClusterFolder): Promise<ClusterFolder> {
  const busy = new Set(await busyPorts(folder.joined.flatMap(portsOf)))
  const joined = folder.joined.filter((seed) => !portsOf(seed).some((port) => busy.has(port)))
  return { ...folder, joined }
}

const lockName = 'up.pid'

function takeFolder({ dir }: ClusterFolder): void {
  refuseTaken(dir)
  writeFileSync(join(dir, lockName), `${process.pid}\n`)
}

function refuseTaken(dir: string): void {
  const other = livingProcess(join(dir, lockName))
  if (other !== undefined && other !== process.pid) {
    throw new CommandFailed(
      'failed',
      `process ${other} runs the cluster in ${dir} already; see: flotilla status`,
    )
  }
}
