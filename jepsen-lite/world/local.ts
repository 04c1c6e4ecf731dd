import { randomBytes } from 'node:crypto'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ClientAddress } from '../client/connection.ts'
import { CouldNotRun } from '../could-not-run.ts'
import { LinkProxy } from '../proxy/link-proxy.ts'
import { sleep } from '../sleep.ts'
import { makeRunFolder, writeJson } from '../store.ts'
import type { OpDraft } from '../op.ts'
import type { AdminView } from './admin-view.ts'
import { comeBack } from './come-back.ts'
import { EventReceiver } from './event-receiver.ts'
import { clusterConfig, developmentApiKey, newAddresses } from './cluster-config.ts'
import type { NodeAddresses } from './cluster-config.ts'
import { settledDigests } from './settled-digests.ts'
import { tryImpostor } from './impostor.ts'
import { LocalAdministrator } from './local-administrator.ts'
import type { JoinAddresses, JoiningNode } from './local-administrator.ts'
import { LocalBackups } from './local-backups.ts'
import { LocalNode, noRoomToJoin } from './local-node.ts'
import type { LocalOptions } from './local-options.ts'
import { findFiles } from './found-file.ts'
import type { FoundFiles } from './found-file.ts'
import { adminsOf, locateBy, rolesOf } from './roles.ts'
import type {
  AfterEnd,
  Impostor,
  ImpostorEnd,
  Lack,
  Link,
  Need,
  NodeClock,
  NodeDisk,
  NodeEnd,
  Roles,
  World,
  Zones,
} from './world.ts'
import { foundingZones, zonesBy } from './zones.ts'

const startDeadlineMs = 60_000
const pollMs = 100
/** What a node says that is no member any more. */
const farewell = /removed|no(t a| longer a)? member|no longer|not let in|refused/i
/** For every second node whose disk gets faults. With the usual 16 MiB a run ends before a node writes over an old segment. */
const smallSegments = { FLOTILLA_LOG_SEGMENT_BYTES: String(1024 * 1024) }

/** A cluster of its own on this machine: real processes, real disks, a proxy per directed link. */
export class LocalWorld implements World {
  readonly nodes: string[]
  readonly edges: readonly string[]
  readonly joined = new Set<string>()
  readonly tolerates: number
  readonly administrator: LocalAdministrator
  readonly backups: LocalBackups
  receiver?: EventReceiver
  versions: Readonly<Record<string, string>> = {}
  readonly #options: LocalOptions
  readonly #replicas: number
  readonly #byName = new Map<string, LocalNode>()
  readonly #links = new Map<string, LinkProxy>()
  readonly #files: FoundFiles
  readonly #givenUp = new Set<string>()
  /** Members once; their logs are still judged. */
  readonly #former: LocalNode[] = []
  #restored = 0
  #stopping: Promise<void> | undefined

  constructor(options: LocalOptions) {
    this.#options = options
    this.#replicas = Math.min(3, options.nodes)
    this.tolerates = Math.floor((this.#replicas - 1) / 2)
    this.nodes = Array.from({ length: options.nodes }, (_, i) => `${options.prefix ?? 'n'}${i + 1}`)
    this.edges = options.uses?.has('edges') ? ['e1', 'e2'] : []
    this.#files = findFiles(options.uses ?? new Set(), options.folder.path)
    const own = { program: this.#program, secretFile: this.#secretFile }
    this.administrator = new LocalAdministrator({
      ...own,
      founders: [...this.nodes],
      zones: foundingZones(options),
      environment: options.environment ?? {},
      members: {
        add: (name, how) => this.#join(name, how),
        letGo: (name) => this.#node(name).allowFarewell(farewell),
        forget: (name) => this.#forget(name),
        comeBack: (name) => comeBack(this.#formerNode(name)),
        admins: (last) => this.#admins(last),
      },
    })
    this.backups = new LocalBackups({
      ...own,
      place: join(options.folder.path, 'backups'),
      admins: () => this.#admins(),
      newCluster: () => this.#another(),
    })
  }

  lacks(need: Need): Lack | undefined {
    const file = this.#files.get(need)
    return file && file.path === undefined ? { why: file.why, kind: 'tool' } : undefined
  }

  async start(): Promise<void> {
    if (!existsSync(this.#program))
      throw new CouldNotRun(`there is no server at ${this.#program}; build it first`)
    const { folder, partitions, uses } = this.#options
    const waiting = () => this.administrator.waiting()
    const receiver = await EventReceiver.start(uses, folder.path, waiting)
    if (receiver) this.receiver = receiver
    const [addresses, secretFile] = [await newAddresses(this.nodes), this.#secretFile]
    if (!existsSync(secretFile)) writeFileSync(secretFile, randomBytes(32), { mode: 0o600 })
    const zones = foundingZones(this.#options)
    const cluster = { partitions, replicas: this.#replicas, secretFile, zones }
    writeJson(this.#config, clusterConfig(addresses, folder.nodes, cluster))
    for (const node of addresses)
      await this.#add(node, ['--config', this.#config, '--node', node.name])
    await this.#joinLinks()
    for (const node of this.#byName.values()) node.process.start()
    await this.#allReady()
    for (const edge of this.edges) await this.administrator.joinEdge(edge)
    const status = await this.#node(this.nodes[0] ?? '').view.status()
    this.versions = { server: status?.node.version ?? 'unknown', node: process.version }
  }

  stop(): Promise<void> {
    return (this.#stopping ??= this.#end())
  }

  async #end(): Promise<void> {
    await Promise.all([...this.#byName.values(), ...this.#former].map((node) => node.close()))
    await Promise.all([...this.#links.values()].map((proxy) => proxy.close()))
    await this.receiver?.close()
  }

  clientAddress(node: string): ClientAddress {
    const { clientProxy } = this.#node(node)
    return { node, host: '127.0.0.1', port: clientProxy.port, apiKey: developmentApiKey }
  }

  directAddress(node: string): ClientAddress {
    const [host = '', port] = this.#node(node).addresses.client.split(':')
    return { node, host, port: Number(port), apiKey: developmentApiKey }
  }

  kill(node: string): Promise<void> {
    return this.#node(node).process.kill()
  }

  terminate(node: string): Promise<void> {
    return this.#node(node).process.terminate()
  }

  async restart(node: string, environment: Readonly<Record<string, string>> = {}): Promise<void> {
    if (this.out.has(node) || !this.#byName.has(node)) return
    this.#node(node).process.start(environment)
  }

  async pause(node: string): Promise<void> {
    this.#node(node).process.pause()
  }

  async resume(node: string): Promise<void> {
    this.#node(node).process.resume()
  }

  async stall(node: string, ms: number): Promise<void> {
    this.#node(node).stall(ms)
  }

  endOf(node: string): NodeEnd | undefined {
    return this.#node(node).end
  }

  allowEnd(node: string, words: RegExp | undefined, then: AfterEnd = 'restart'): void {
    this.#node(node).allowEnd(words, then)
  }

  forbidEnd(node: string, words: RegExp): void {
    this.#node(node).forbidEnd(words)
  }

  get out(): ReadonlySet<string> {
    const lost = [...this.#byName.values()].filter((node) => node.isLost)
    return new Set([...this.#givenUp, ...lost.map(({ name }) => name)])
  }

  async giveUp(node: string): Promise<void> {
    this.#givenUp.add(node)
    await this.kill(node)
  }

  tryImpostor(node: string, kind: Impostor): Promise<ImpostorEnd> {
    const [self, other] = [node, this.nodes.find((name) => name !== node) ?? node].map((name) =>
      this.#node(name),
    ) as [LocalNode, LocalNode]
    const { folder } = this.#options
    return tryImpostor({ self, other, kind, config: this.#config, program: this.#program, folder })
  }

  disk(node: string): NodeDisk | undefined {
    return this.#node(node).disk
  }

  clock(node: string): NodeClock | undefined {
    return this.#node(node).clock
  }

  link(from: string, to: string): Link | undefined {
    return this.#links.get(`${from}→${to}`)
  }

  clientLink(node: string): Link {
    return this.#node(node).clientProxy
  }

  isAlive(node: string): Promise<boolean> {
    return this.#node(node).view.isAlive()
  }

  isReady(node: string): Promise<boolean> {
    return this.#node(node).view.isReady()
  }

  view(node: string): AdminView {
    return this.#node(node).view
  }

  roles(): Promise<Roles> {
    return rolesOf(this.#holders)
  }

  zones(): Promise<Zones> {
    return zonesBy(this.#holders)
  }

  locate(topic: string): Promise<string | undefined> {
    return locateBy([...this.#byName.values()], topic)
  }

  async observe(final: boolean): Promise<OpDraft[]> {
    const idle = final && (await this.administrator.isIdle())
    const about = { final, replicas: this.#replicas, idle }
    const facts = await Promise.all(this.#holders.map((node) => node.facts(about)))
    if (!final) return facts.flat()
    const logs = [...this.#byName.values(), ...this.#former].flatMap((node) => node.logFacts())
    const removed = this.#former.map(({ name }) => name).filter((name) => !this.#byName.has(name))
    const seen = { process: 'observer', type: 'ok' } as const
    const gone = [
      ...[...this.out].map((node) => ({ ...seen, f: 'out', node })),
      ...removed.map((node) => ({ ...seen, f: 'removed', node })),
    ]
    return [...facts.flat(), ...gone, ...(await settledDigests(this.#holders)), ...logs]
  }

  async #add(addresses: NodeAddresses, how: readonly string[]): Promise<LocalNode> {
    if (this.#stopping) throw new CouldNotRun('the cluster is being stopped')
    const { folder } = this.#options
    const { name, client } = addresses
    const after = this.#former.findLast((node) => node.name === name)
    const diskShim = this.#files.get('disk')?.path
    const segments = diskShim !== undefined && this.#byName.size % 2 === 0 ? smallSegments : {}
    const node = new LocalNode({
      addresses,
      command: [process.execPath, '--import', redirectModule, this.#program, 'serve', ...how],
      data: join(folder.nodes, name),
      notes: join(folder.path, 'notes', name),
      logFile: join(folder.logs, `${name}.log`),
      clientProxy: await this.#proxyTo(client, `client→${name}`),
      diskShim,
      faketime: this.#files.get('clock')?.path,
      environment: { ...segments, ...this.receiver?.environment, ...this.#options.environment },
      ...(after && { after }),
    })
    this.#byName.set(name, node)
    return node
  }

  /** A proxy for every pair that has none yet, and word of them to the nodes. */
  async #joinLinks(): Promise<void> {
    for (const from of this.#byName.values()) {
      const redirects: Record<string, number> = {}
      for (const { name, addresses } of this.#byName.values()) {
        if (name === from.name) continue
        const link = `${from.name}→${name}`
        const proxy = this.#links.get(link) ?? (await this.#proxyTo(addresses.peer, link))
        this.#links.set(link, proxy)
        redirects[addresses.peer] = proxy.port
      }
      from.setRedirects(redirects)
    }
  }

  async #join(
    name: string,
    how: (addresses: JoinAddresses) => readonly string[],
  ): Promise<JoiningNode> {
    const former = this.#former.findLast((it) => it.name === name)
    const [addresses = former?.addresses] = former ? [] : await newAddresses([name])
    if (!addresses) throw new Error(`there is no place for ${name}`)
    const data = join(this.#options.folder.nodes, name)
    if (former) rmSync(data, { recursive: true, force: true })
    const node = await this.#add(addresses, how({ ...addresses, data }))
    node.allowFarewell(noRoomToJoin)
    await this.#joinLinks()
    if (!this.edges.includes(name)) {
      this.nodes.push(name)
      this.joined.add(name)
    }
    await this.restart(name)
    return {
      isReady: () => node.view.isReady(),
      end: () => (node.process.isRunning ? undefined : node.lastWords()),
    }
  }

  /** It may have ended by itself, as a removed node does. */
  async #forget(name: string): Promise<void> {
    const node = this.#node(name)
    await node.process.kill()
    this.#former.push(node)
    this.#byName.delete(name)
    this.nodes.splice(this.nodes.indexOf(name), 1)
    for (const [link, proxy] of this.#links) {
      if (!link.split('→').includes(name)) continue
      this.#links.delete(link)
      await proxy.close()
    }
  }

  /** The nodes that may hold data. */
  get #holders(): LocalNode[] {
    return [...this.#byName.values()].filter(({ name }) => !this.edges.includes(name))
  }

  #formerNode(name: string): LocalNode {
    const former = this.#former.findLast((node) => node.name === name)
    if (!former || this.#byName.has(name)) throw new Error(`${name} was not removed`)
    return former
  }

  #admins(last?: string): Promise<string[]> {
    return adminsOf([...this.#byName.values()], last)
  }

  get #secretFile(): string {
    return this.#options.secretFile ?? join(this.#options.folder.path, 'secret')
  }

  /** Of two nodes, with half or twice as many partitions. */
  async #another(): Promise<{ world: LocalWorld; admin: string }> {
    const name = `restored-${++this.#restored}`
    const folder = makeRunFolder(join(this.#options.folder.path, name))
    const prng = this.#options.prng.split(name)
    const own = { program: this.#program, secretFile: this.#secretFile }
    const partitions = Math.max(1, this.#options.partitions * (this.#restored % 2 === 0 ? 0.5 : 2))
    const world = new LocalWorld({ nodes: 2, partitions, folder, prng, ...own })
    await world.start()
    return { world, admin: (await world.#admins())[0] ?? '' }
  }

  #proxyTo(address: string, name: string): Promise<LinkProxy> {
    const [targetHost = '127.0.0.1', port] = address.split(':')
    const random = this.#options.prng.split(`link ${name}`)
    return LinkProxy.listen({ targetHost, targetPort: Number(port), random })
  }

  async #allReady(): Promise<void> {
    const deadline = performance.now() + startDeadlineMs
    for (const node of this.#byName.values())
      while (!(await node.view.isReady())) {
        if (!node.process.isRunning || performance.now() > deadline)
          throw new CouldNotRun(`${node.name} did not become ready: ${node.lastWords()}`)
        await sleep(pollMs)
      }
  }

  get #program(): string {
    return this.#options.program ?? this.#files.get('fault-points')?.path ?? builtServer
  }

  get #config(): string {
    return join(this.#options.folder.path, 'cluster.json')
  }

  /** A fault may still hold a node that was removed meanwhile; nothing that it does to that one matters. */
  #node(name: string): LocalNode {
    const node = this.#byName.get(name) ?? this.#former.findLast((it) => it.name === name)
    if (!node) throw new Error(`there is no node ${name}`)
    return node
  }
}

// Both lie where the build puts them: dist/jepsen-lite/world and dist/src/cli.
const dist = fileURLToPath(new URL('../../', import.meta.url)).replace(/(\/dist)?\/$/, '/dist/')
export const builtServer = join(dist, 'src/cli/flotilla.cjs')
const redirectModule = join(dist, 'jepsen-lite/world/redirect.js')
