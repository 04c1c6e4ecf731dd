import cluster from 'node:cluster'
import type { Worker } from 'node:cluster'
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { adminRefusals } from '../admin/admin-refusals.ts'
import type { AdminAnswer, Administration } from '../admin/administration.ts'
import { isEveryNetwork, splitAddress } from '../config/address.ts'
import type { NodeConfig } from '../config/config.ts'
import { storedIdentity } from '../config/identity.ts'
import { edgeHeapBytes } from '../config/machine-limits.ts'
import { membershipFile, readMembership, rememberProfile } from '../config/membership.ts'
import { environmentName, optionNames } from '../config/options.ts'
import type { Options } from '../config/options.ts'
import type { ClusterSecrets } from '../config/secret-versions.ts'
import { Backoff } from '../peer/backoff.ts'
import type { Cancel, Clock, Counter, Gauge, Logger, Metrics, Random, Timers } from '../ports.ts'
import { limitNews } from './data-node-beside.ts'
import type { BesideMessage, EdgeStop } from './data-node-beside.ts'
import { edgeName } from './edge-name.ts'
import { freePorts, isFreePort } from './free-ports.ts'
import { exitExpelled } from './lifecycle.ts'
import { packageFolder } from './version.ts'

export interface EdgeProcessesDeps {
  readonly config: NodeConfig
  readonly count: number
  readonly administration: Pick<Administration, 'newToken' | 'remove'>
  readonly secrets: Pick<ClusterSecrets, 'shareWith'>
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly logger: Logger
  readonly metrics: Metrics
}

interface Edge {
  readonly name: string
  readonly data: string
  /** From 0. */
  readonly place: number
  readonly pauses: Backoff
  worker: Worker | null
  /** Passes on what others used up of limits. */
  tell: (message: BesideMessage) => void
  /** Resolves when the process has ended. */
  gone: Promise<void>
  isServing: boolean
  /** The cluster refuses this member for good. */
  isRefused: boolean
  unanswered: number
  cancelStart: Cancel
}

/** Before an edge that ended is started again. */
const pauses = { minMs: 250, maxMs: 10_000 }
/** An edge that ran for so long had started well, ms. */
const goodRunMs = 60_000
/** An edge that answers none of so many pings in a row stands still, and is ended. */
const maxUnanswered = 10
const pingEveryMs = 1_000
/** How long an edge may take to join, ms. */
const joinMs = 120_000
const folderName = 'edges'

/**
 * The edges beside a data node: processes of their own that take its clients, all at one address. Node's `cluster` accepts the
 * connections here and gives them to the edges in turn. An edge that ends is started again; all end with this process.
 */
export class EdgeProcesses {
  readonly #deps: EdgeProcessesDeps
  readonly #edges: readonly Edge[]
  readonly #serving: Gauge
  readonly #restarts: Counter
  #isStopping = false
  #stopPings: Cancel = () => {}

  constructor(deps: EdgeProcessesDeps) {
    this.#deps = deps
    const { config, count, metrics, random } = deps
    this.#serving = metrics.gauge(
      'edges_serving',
      'Processes beside this node that take its clients',
    )
    this.#restarts = metrics.counter(
      'edge_restarts_total',
      'Times that such a process ended and was started again',
    )
    const folderOf = (place: number): string => join(config.self.data, folderName, `${place + 1}`)
    this.#edges = Array.from({ length: count }, (_, place) => ({
      name: storedIdentity(folderOf(place))?.name ?? edgeName(config.self.name, place),
      data: folderOf(place),
      place,
      pauses: new Backoff(pauses, random),
      worker: null,
      tell: () => {},
      gone: Promise.resolve(),
      isServing: false,
      isRefused: false,
      unanswered: 0,
      cancelStart: () => {},
    }))
  }

  /** 0: the node takes its clients itself. */
  get count(): number {
    return this.#edges.length
  }

  /** Why clients cannot connect. Null: they can. */
  get complaint(): string | null {
    if (this.count === 0 || this.#edges.some((edge) => edge.isServing)) return null
    return `none of the ${this.#edges.length} edges beside this node takes clients`
  }

  start(): void {
    for (const edge of this.#edges) void this.#start(edge)
    this.#removeSurplus().catch((error: unknown) =>
      this.#deps.logger.warn({ error: String(error) }, 'edges of an earlier start are left'),
    )
    if (this.count > 0) {
      this.#stopPings = this.#deps.timers.every(pingEveryMs, () => this.#ping())
    }
  }

  /** From now on no edge is started again: a signal to all processes of the node may end them before `stop`. */
  leave(): void {
    this.#isStopping = true
    this.#stopPings()
    for (const { cancelStart } of this.#edges) cancelStart()
  }

  /** Resolves when all edges have sent their clients away and ended. */
  async stop(how: EdgeStop): Promise<void> {
    this.leave()
    const tell = (edges: readonly Edge[]): void => {
      for (const { worker } of edges) {
        worker?.send({ kind: 'stop', ...how } satisfies BesideMessage, () => {}) // it may be gone
      }
    }
    tell(this.#edges)
    // An edge that is still joining does not listen yet, and what it is told meanwhile is lost.
    const starting = this.#edges.filter(({ isServing }) => !isServing)
    const telling = this.#deps.timers.every(pingEveryMs, () => tell(starting))
    await Promise.all(this.#edges.map(({ gone }) => gone))
    telling()
  }

  /** Ends what is left at once. */
  async close(): Promise<void> {
    this.leave()
    for (const { worker } of this.#edges) worker?.process.kill('SIGKILL')
    await Promise.all(this.#edges.map(({ gone }) => gone))
  }

  async #start(edge: Edge): Promise<void> {
    try {
      if (edge.isRefused) await this.#forget(edge)
      edge.isRefused = false
      rememberProfile(edge.data, this.#deps.config.cluster.profile)
      // No link would bring it a secret that it has missed, once the one before has ended.
      if (isMember(edge)) this.#deps.secrets.shareWith(edge.data)
      const words = await this.#wordsFor(edge)
      const token = isMember(edge) ? '' : await this.#newToken()
      if (!this.#isStopping) this.#fork(edge, words, token)
    } catch (error) {
      this.#startSoon(edge, { error: String(error) })
    }
  }

  #fork(edge: Edge, words: readonly string[], token: string): void {
    const { config, count, clock, logger } = this.#deps
    const heapMib = Math.floor(edgeHeapBytes(count) / 1024 ** 2)
    cluster.setupPrimary({
      exec: join(packageFolder(), 'dist/src/cli/flotilla.cjs'),
      args: ['serve', ...words],
      execArgv: [...process.execArgv, `--max-old-space-size=${heapMib}`],
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    const worker = cluster.fork({ ...environmentOf(config.options), FLOTILLA_JOIN_TOKEN: token })
    const began = clock.monotonic()
    edge.worker = worker
    edge.tell = limitNews((message, sent) => worker.send(message, () => sent()))
    worker.on('message', (message: BesideMessage) => this.#heard(edge, message))
    worker.on('listening', ({ port }) => {
      if (port === splitAddress(listenAddress(config, 'client')).port) this.#serves(edge, true)
    })
    edge.gone = new Promise((resolve) => {
      const ended = (how: { code?: number; signal?: string; error?: string }): void => {
        if (edge.worker !== worker) return
        edge.worker = null
        edge.isRefused = how.code === exitExpelled
        this.#serves(edge, false)
        resolve()
        if (clock.monotonic() - began > goodRunMs) edge.pauses.reset()
        if (this.#isStopping) return
        this.#restarts.add()
        this.#startSoon(edge, how)
      }
      worker.once('exit', (code, signal) => ended({ code, signal }))
      worker.on('error', (error) => {
        if (worker.process.pid === undefined) ended({ error: String(error) }) // the system gave us none
      })
    })
    logger.debug({ edge: edge.name, pid: worker.process.pid }, 'an edge starts')
  }

  #startSoon(edge: Edge, why: object): void {
    if (this.#isStopping) return
    const pauseMs = edge.pauses.next()
    this.#deps.logger.warn(
      { edge: edge.name, ...why, pauseMs },
      'an edge does not run; it is started again',
    )
    edge.cancelStart = this.#deps.timers.after(pauseMs, () => void this.#start(edge))
  }

  #serves(edge: Edge, isServing: boolean): void {
    edge.isServing = isServing
    edge.unanswered = 0
    this.#serving.set(this.#edges.filter((it) => it.isServing).length)
  }

  /** While an edge starts it may be busy for long. */
  #ping(): void {
    for (const edge of this.#edges) {
      if (!edge.isServing) continue
      if (edge.unanswered++ < maxUnanswered) edge.worker?.send({ kind: 'ping' }, () => {})
      else edge.worker?.process.kill('SIGKILL')
    }
  }

  #heard(from: Edge, message: BesideMessage): void {
    from.unanswered = 0
    if (message.kind !== 'used') return
    for (const edge of this.#edges) if (edge !== from && edge.worker !== null) edge.tell(message)
  }

  async #newToken(): Promise<string> {
    const made = await this.#ask((administration) => administration.newToken(joinMs))
    if (made.ok) return made.value.token
    throw new Error(made.says)
  }

  /** Asks again while the cluster has no leader and the like. */
  async #ask<T>(
    ask: (administration: EdgeProcessesDeps['administration']) => Promise<AdminAnswer<T>>,
  ): Promise<AdminAnswer<T>> {
    const { administration, timers } = this.#deps
    for (;;) {
      const answer = await ask(administration)
      if (answer.ok || !adminRefusals[answer.error].passing || this.#isStopping) return answer
      await new Promise<void>((resolve) => timers.after(pauses.minMs, resolve))
    }
  }

  /** The cluster refuses the edge for good, or it is not wanted any more. Its folder is of no use to anybody. */
  async #forget({ name, data }: Pick<Edge, 'name' | 'data'>): Promise<void> {
    const removed = await this.#ask((administration) => administration.remove(name, false))
    if (removed.ok || removed.error === 'no-such-member') {
      rmSync(data, { recursive: true, force: true })
    } else this.#deps.logger.warn({ edge: name, says: removed.says }, 'an edge was not removed')
  }

  /** Edges of an earlier start with more of them. */
  async #removeSurplus(): Promise<void> {
    const folder = join(this.#deps.config.self.data, folderName)
    const wanted = new Set(this.#edges.map(({ data }) => data))
    for (const data of existsSync(folder)
      ? readdirSync(folder).map((it) => join(folder, it))
      : []) {
      const name = readMembership(data)?.self.name
      if (!wanted.has(data) && name !== undefined) await this.#forget({ name, data })
    }
  }

  /** The command line of an edge. It joins if it has not done so yet. */
  async #wordsFor({ name, data, place }: Edge): Promise<string[]> {
    const { config } = this.#deps
    const { self } = config
    const [peer, admin] = await this.#portsFor(data, place)
    const flags = {
      join: reachable(listenAddress(config, 'admin')),
      name,
      data,
      role: 'edge',
      client: self.client,
      peer: `${hostOf(self.peer)}:${peer}`,
      admin: `${hostOf(self.admin)}:${admin}`,
      'listen-client': listenAddress(config, 'client'),
      'listen-peer': `${hostOf(listenAddress(config, 'peer'))}:${peer}`,
      'listen-admin': `${hostOf(listenAddress(config, 'admin'))}:${admin}`,
      ...(self.zone === undefined ? {} : { zone: self.zone }),
    }
    const words = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value])
    return [...words, '--beside-data-node']
  }

  async #portsFor(data: string, place: number): Promise<readonly number[]> {
    const base = this.#deps.config.options['edge-base-port']
    if (base > 0) return [base + 2 * place, base + 2 * place + 1]
    const known = readMembership(data)?.self
    const ports =
      known === undefined ? [] : [known.peer, known.admin].map((it) => splitAddress(it).port)
    const { host } = splitAddress(listenAddress(this.#deps.config, 'peer'))
    const areFree = await Promise.all(ports.map((port) => isFreePort(port, host)))
    return ports.length > 0 && areFree.every((it) => it) ? ports : freePorts(2, host)
  }
}

function isMember({ data }: Edge): boolean {
  return existsSync(join(data, membershipFile))
}

/** An edge has the options of its data node, whatever the cluster told it when it joined. */
function environmentOf(options: Options): Record<string, string> {
  const own = { ...options, edges: 0 }
  return Object.fromEntries(optionNames.map((name) => [environmentName(name), String(own[name])]))
}

function listenAddress({ self }: NodeConfig, kind: 'peer' | 'client' | 'admin'): string {
  return self.listen?.[kind] ?? self[kind]
}

function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'))
}

/** How this machine reaches an address on which it listens. */
function reachable(address: string): string {
  const { host, port } = splitAddress(address)
  if (!isEveryNetwork(address)) return address
  return host === '::' ? `[::1]:${port}` : `127.0.0.1:${port}`
}
