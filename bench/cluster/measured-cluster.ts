import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Prng } from '../../jepsen-lite/prng.ts'
import { LinkProxy } from '../../jepsen-lite/proxy/link-proxy.ts'
import { NodeProcess } from '../../jepsen-lite/world/node-process.ts'
import { adminCall } from '../../src/admin/admin-call.ts'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { freeBlock, openClusterFolder } from '../../src/cli/cluster/cluster-folder.ts'
import type { ClusterFolder } from '../../src/cli/cluster/cluster-folder.ts'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { splitAddress } from '../../src/config/address.ts'
import type { Options } from '../../src/config/options.ts'
import { packageFolder } from '../../src/node/version.ts'
import { eventually } from '../deadline.ts'

export interface ClusterWish {
  /** Empty; on the disk that is measured. */
  readonly dir: string
  readonly nodes: number
  readonly options: Partial<Options>
  /** A checkout that was built: its server is measured. Missing: this one. */
  readonly build: string | undefined
  /** The program that runs the servers, if it is another Node than that of the measurement. */
  readonly runtime?: string | undefined
  /** Stands before the command of each server: taskset and the like. */
  readonly pinned?: readonly string[]
  /** Clients and nodes talk by TLS. */
  readonly isTls: boolean
  /** A proxy stands on the way from each node to each other, for `cut` and `narrow`. */
  readonly withCuts: boolean
}

export interface MeasuredNode {
  readonly name: string
  readonly process: NodeProcess
  readonly admin: AdminClient
}

const readyMs = 60_000
const logLines = 12

/** A cluster of fresh server processes that a measurement owns, and may do anything to. */
export class MeasuredCluster {
  readonly folder: ClusterFolder
  readonly nodes: readonly MeasuredNode[]
  readonly #program: string
  /** What each server is started with, before its program. */
  readonly #runner: readonly string[]
  readonly #links: readonly { readonly ends: readonly string[]; readonly proxy: LinkProxy }[]

  private constructor(
    folder: ClusterFolder,
    program: string,
    links: readonly { readonly ends: readonly string[]; readonly proxy: LinkProxy }[],
    runner: readonly string[],
  ) {
    this.#runner = runner
    this.folder = folder
    this.#program = program
    this.#links = links
    this.nodes = folder.nodes.map(({ name, admin }) => ({
      name,
      admin: new AdminClient(admin),
      process: this.#process(name, ['--config', folder.file, '--node', name]),
    }))
  }

  /** Settles when every node is ready. */
  static async start(wish: ClusterWish): Promise<MeasuredCluster> {
    const { dir, nodes, options, build } = wish
    const { program, version } = serverOf(build === undefined ? packageFolder() : resolve(build))
    const basePort = await freeBlock(4 * nodes, somewhere(10_000))
    const folder = await openClusterFolder({
      dir,
      nodes,
      basePort,
      name: 'bench',
      options,
      environment: process.env,
      tls: wish.isTls,
    })
    if (/^0\.[01]\./.test(version)) withoutApi(folder.file)
    const links = wish.withCuts ? await proxiesBetween(folder) : []
    const runner = [...(wish.pinned ?? []), wish.runtime ?? process.execPath]
    const cluster = new MeasuredCluster(folder, program, links, runner)
    try {
      for (const { process } of cluster.nodes) process.start()
      for (const node of cluster.nodes) await cluster.ready(node)
      for (const { admin } of cluster.nodes) await edgesServe(admin.address, options.edges ?? 0)
    } catch (error) {
      await cluster.close()
      throw error
    }
    return cluster
  }

  /** Rejects with the end of its log when the node does not become ready. */
  async ready({ name, process, admin }: MeasuredNode): Promise<void> {
    const ended = (): string | undefined => (process.isRunning ? undefined : 'it ended')
    const ask = async (): Promise<void> => {
      const { ready, reasons } = await admin.ready()
      if (!ready) throw new Error(reasons.join(', '))
    }
    try {
      await eventually(readyMs, `${name} is not ready`, ask, ended)
    } catch (error) {
      throw new Error(`${String(error)}\n${this.#lastWords(name)}`, { cause: error })
    }
  }

  /** A new member, in a process of its own; it may still be joining when this settles. */
  async join(name: string): Promise<NodeProcess> {
    const { token } = await this.nodes[0]!.admin.newToken(readyMs)
    const base = await freeBlock(3, somewhere(20_000))
    const places = ['--client', '--admin', '--peer'].flatMap((flag, i) => [
      flag,
      `127.0.0.1:${base + i}`,
    ])
    const members = this.nodes.map(({ admin }) => admin.address)
    const own = ['--name', name, '--data', join(this.folder.dir, name), ...places]
    const process = this.#process(name, ['--join', ...members, '--token', token, ...own])
    process.start()
    return process
  }

  /** From now on the node hears nothing and is not heard, and no connection closes. */
  cut(node: string): void {
    if (this.#links.length === 0) throw new Error('no proxies stand between the nodes')
    for (const { ends, proxy } of this.#links)
      if (ends.includes(node)) proxy.setFault({ kind: 'blackhole' })
  }

  /** From now on each way between two nodes carries so much at most. */
  narrow(bytesPerSecond: number): void {
    if (this.#links.length === 0) throw new Error('no proxies stand between the nodes')
    for (const { proxy } of this.#links) proxy.setFault({ kind: 'bandwidth', bytesPerSecond })
  }

  heal(): void {
    for (const { proxy } of this.#links) proxy.heal()
  }

  /** Stops all nodes in order, starts them, and resolves when all are ready. */
  async restartAll(): Promise<void> {
    await Promise.all(this.nodes.map(({ process }) => process.terminate()))
    for (const { process } of this.nodes) process.start()
    await Promise.all(this.nodes.map((node) => this.ready(node)))
  }

  /** Stops all politely. */
  async close(): Promise<void> {
    await Promise.all(this.nodes.map(({ process }) => process.terminate()))
    await Promise.all(this.#links.map(({ proxy }) => proxy.close()))
  }

  #process(name: string, how: readonly string[]): NodeProcess {
    const redirects = this.#links.length === 0 ? [] : ['--import', redirectModule]
    return new NodeProcess({
      command: [...this.#runner, ...redirects, this.#program, 'serve', ...how],
      environment: { JEPSEN_LITE_REDIRECT: redirectFile(this.folder.dir, name) },
      logFile: this.#logFile(name),
    })
  }

  #logFile(name: string): string {
    return join(this.folder.dir, `${name}.log`)
  }

  #lastWords(name: string): string {
    return readFileSync(this.#logFile(name), 'utf8')
      .trimEnd()
      .split('\n')
      .slice(-logLines)
      .join('\n')
  }
}

/** A node is ready when its first edge takes clients. */
async function edgesServe(address: string, edges: number | 'auto'): Promise<void> {
  if (edges === 0) return
  await eventually(readyMs, `not all ${edges} edges take clients`, async () => {
    const { body } = await adminCall(address, { method: 'GET', path: '/metrics', timeoutMs: 2_000 })
    const serving = /^flotilla_edges_serving\S* (\d+)$/m.exec(String(body))?.[1]
    if (Number(serving) !== edges) throw new Error(`${serving} do`)
  })
}

/** Servers before 0.2.0 refuse a cluster file that names addresses of the API. */
function withoutApi(file: string): void {
  const cluster = JSON.parse(readFileSync(file, 'utf8')) as { nodes: { api?: string }[] }
  for (const node of cluster.nodes) delete node.api
  writeFileSync(file, JSON.stringify(cluster))
}

/** Its package says where the program is, and of which version. */
function serverOf(checkout: string): { readonly program: string; readonly version: string } {
  const file = join(checkout, 'package.json')
  const { bin, version = '' } = JSON.parse(
    existsSync(file) ? readFileSync(file, 'utf8') : '{}',
  ) as {
    bin?: { flotilla?: string }
    version?: string
  }
  const program = bin?.flotilla === undefined ? undefined : join(checkout, bin.flotilla)
  if (program === undefined || !existsSync(program))
    throw new CommandFailed(
      'usage',
      `--build ${checkout}: there is no built server; run npm ci && npm run build there`,
    )
  return { program, version }
}

/** Two measurements that start at the same time should not find the same ports free. */
function somewhere(from: number): number {
  return from + 100 * Math.floor(Math.random() * 100)
}

/** One for each way from a node to another, with the files that lead the nodes through them. */
async function proxiesBetween(
  folder: ClusterFolder,
): Promise<{ ends: readonly string[]; proxy: LinkProxy }[]> {
  const links: { ends: readonly string[]; proxy: LinkProxy }[] = []
  for (const from of folder.nodes) {
    const redirects: Record<string, number> = {}
    for (const to of folder.nodes) {
      if (from === to) continue
      const { host: targetHost, port: targetPort } = splitAddress(to.peer)
      const random = new Prng(`${from.name}→${to.name}`)
      const proxy = await LinkProxy.listen({ targetHost, targetPort, random })
      redirects[to.peer] = proxy.port
      links.push({ ends: [from.name, to.name], proxy })
    }
    writeFileSync(redirectFile(folder.dir, from.name), JSON.stringify(redirects))
  }
  return links
}

function redirectFile(dir: string, node: string): string {
  return join(dir, `${node}.redirects.json`)
}

// Built beside this file: dist/bench/cluster and dist/jepsen-lite/world.
const redirectModule = fileURLToPath(
  new URL('../../jepsen-lite/world/redirect.js', import.meta.url),
)
