import { dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { openAdminHttp } from '../admin/admin-http.ts'
import type { AdminHttp } from '../admin/admin-http.ts'
import { loadNativeCrc } from '../checksum/crc.ts'
import type { NodeConfig } from '../config/config.ts'
import { takeDataFormat } from '../config/data-format.ts'
import { certificatesOf } from './certificate-watch.ts'
import type { NodeCertificates } from './certificate-watch.ts'
import { DataNodeBeside } from './data-node-beside.ts'
import type { EdgeStop } from './data-node-beside.ts'
import { Lifecycle, runStartPlan, runStopPlan, withDeadline } from './lifecycle.ts'
import type { LifecycleDeps, LifecycleStep } from './lifecycle.ts'
import { IdleMemory, shrinker, tuneHeap } from './idle-memory.ts'
import { openLog } from './log.ts'
import { divideMachine, machineWarnings, readMachine } from '../config/machine-limits.ts'
import type { NodeShares } from '../config/machine-limits.ts'
import { watchHeap } from '../admin/heap-watch.ts'
import type { WatchedHeap } from '../admin/heap-watch.ts'
import { MetricRegistry } from '../admin/metrics.ts'
import { changedOptions, shownOptions } from '../config/options.ts'
import type { RunningNode, StartNode } from './running-node.ts'
import { ClusterSecrets, refuseOtherFirst } from '../config/secret-versions.ts'
import { createSecretFile, lastingKeys, readSecret } from '../config/secrets.ts'
import type { LastingKeys } from '../config/secrets.ts'
import { slipsOf } from '../config/slips.ts'
import { isNoSpace } from '../errors.ts'
import type { NewConnectionsDeps } from '../session/new-connections.ts'
import { DiskSpace } from '../store/disk-space.ts'
import { makeFolder } from '../store/make-folder.ts'
import { NodeVolume } from '../store/volume.ts'
import { openSpanSource, PublishSpans } from './publish-spans.ts'
import { checkSettingsFiles } from './settings-files.ts'
import { processCpuMs, realClock, realSystem } from './system.ts'
import type { RealSystem } from './system.ts'
import type { Logger } from '../ports.ts'
import { packageFolder, packageVersion } from './version.ts'

/** How long a node without much data may take until it is ready, ms, and how often that is looked at. */
export const readyDeadlineMs = 60_000
const readyLookMs = 15
/** As long as a timer can wait. */
const noDeadlineMs = 2 ** 31 - 1
/** How long a stop waits for the collectors of spans, ms. */
const lastSpansMs = 2_000
/** Until the node has started it has no clients, so nobody has to give way. */
const noDebts: NewConnectionsDeps['debts'] = {
  chargedMs: 0,
  charge() {},
  isInDebt: () => false,
  relieve: () => 0,
  whenPaid: (_, then) => then(),
}

/**
 * One process with one node. It runs the start plan, waits for a signal, and runs the stop plan.
 * Only the lifecycle ends the process.
 */
export class NodeRun {
  readonly config: NodeConfig
  readonly lifecycle: Lifecycle
  readonly #log: Logger
  readonly #metrics: MetricRegistry
  /** One for all parts: their periodic tasks share wake-ups. */
  readonly #system: RealSystem = realSystem(
    (error) => this.#fatal(error),
    (lateMs) => this.#metrics.loopWasLate(lateMs),
  )
  readonly #start: StartNode
  #keys: LastingKeys | undefined
  #secrets: ClusterSecrets | undefined
  #certificates: NodeCertificates | undefined
  #shares: NodeShares | undefined
  #space: DiskSpace | undefined
  #admin: AdminHttp | undefined
  #node: RunningNode | undefined
  #spans: PublishSpans | null = null
  #memory: IdleMemory | undefined
  #heap: WatchedHeap | undefined
  #beside: DataNodeBeside | undefined
  /** As the data node of this edge has said. */
  #transfersMs: number | undefined
  #isClosed = false

  /** `isBeside`: a data node on this machine has started this edge, and stops it. */
  constructor(
    config: NodeConfig,
    start: StartNode,
    deps: LifecycleDeps,
    log?: Logger,
    isBeside = false,
  ) {
    this.config = config
    this.#start = start
    const fields = { name: config.self.name } // in log lines of other nodes this node is called `node`
    this.#log = log ?? openLog({ level: config.options['log-level'], fields })
    this.#metrics = new MetricRegistry({ node: config.self.name })
    // A terminal and systemd signal all processes of a node, and then the data node stops this one as well.
    this.lifecycle = new Lifecycle(deps, this.#log, !isBeside)
    if (isBeside)
      this.#beside = new DataNodeBeside(config.self.data, (how) => void this.#stopBeside(how))
  }

  /**
   * Starts the node and returns. The node then runs until a signal comes. Throws StepFailed after
   * closing what was opened.
   */
  async start(): Promise<void> {
    const began = performance.now()
    this.lifecycle.onStop((why) => this.#stop(why))
    try {
      await runStartPlan(this.startPlan(), this.#log)
    } catch (error) {
      await this.close()
      throw error
    }
    this.#summary(Math.round(performance.now() - began))
  }

  /** Call it after `start`, in a process that is this node and nothing else: it changes how V8 and `malloc` keep memory. */
  manageMemory(): void {
    if (this.#isClosed) return
    tuneHeap()
    const shrink = shrinker(this.#node!, this.#log)
    this.#memory = new IdleMemory({
      ...this.#system,
      cpuMs: processCpuMs,
      shrink: () => void shrink(),
    })
  }

  /** Call it after `start`. False: the node has closed, or is not ready after `deadlineMs`. */
  async untilReady(deadlineMs = readyDeadlineMs): Promise<boolean> {
    const end = performance.now() + deadlineMs
    while (!this.#isClosed && performance.now() < end) {
      if (this.#node!.facts.isReady) return true
      await pause(readyLookMs)
    }
    return false
  }

  /** Closes what is open, without a drain. It is for a node that has failed in a process that goes on. */
  async close(): Promise<void> {
    await runStopPlan(this.stopPlan().slice(1), this.#log)
    this.#system.end()
  }

  startPlan(): LifecycleStep[] {
    return [
      {
        name: 'data',
        says: 'makes the data folder, and warns about limits of this machine',
        deadlineMs: 5_000,
        run: () => this.#openData(),
      },
      {
        name: 'secret',
        says: 'reads the secret of the cluster and the certificates, and derives the keys',
        deadlineMs: 5_000,
        run: () => this.#openSecret(),
      },
      {
        name: 'admin',
        says: 'listens for admin requests: alive from here on, not ready',
        deadlineMs: 5_000,
        run: () => this.#openAdmin(),
      },
      {
        name: 'space',
        says: 'waits while the disk has no space to open log and store',
        deadlineMs: noDeadlineMs,
        run: () => this.#space!.enoughToStart(),
      },
      {
        name: 'node',
        says: 'opens log and store, recovers the groups, links to the peers, listens to clients',
        // It may have to verify all tables, or finish a snapshot. The next start would take as long.
        deadlineMs: noDeadlineMs,
        run: () => this.#openNode(),
      },
    ]
  }

  stopPlan(): LifecycleStep[] {
    return [
      {
        name: 'drain',
        says: 'not ready any more; leaderships handed over, sessions told to move, transfers ended',
        deadlineMs: this.config.options['drain-timeout-ms'],
        run: () => this.#node?.drain(this.#transfersMs),
      },
      {
        name: 'node',
        says: 'sessions, links and stores closed, the log flushed',
        deadlineMs: 10_000,
        run: async () => {
          this.#isClosed = true
          this.#space?.close() // from here on no write waits for space
          this.#memory?.close()
          this.#heap?.close()
          await this.#node?.close()
          await this.#sendLastSpans()
        },
      },
      {
        name: 'admin',
        says: 'admin address closed',
        deadlineMs: 2_000,
        run: () => {
          this.#certificates?.close()
          return this.#admin?.close()
        },
      },
    ]
  }

  /** The node has stopped well, whatever a collector does. */
  async #sendLastSpans(): Promise<void> {
    try {
      await withDeadline({ deadlineMs: lastSpansMs, run: () => this.#spans?.close() })
    } catch (error) {
      this.#log.warn({ error: String(error) }, 'the last spans are lost. Look at trace-collectors')
    }
  }

  async #stop(why: string): Promise<number> {
    const failed = await runStopPlan(this.stopPlan(), this.#log)
    this.#system.end()
    this.#log.info({ why, failed }, 'stopped')
    return failed === 0 ? 0 : 1
  }

  /** If the edge shall be no member any more, the cluster ends it as soon as it is none. */
  async #stopBeside({ isRemoved, transfersMs }: EdgeStop): Promise<void> {
    this.#transfersMs = transfersMs
    const { name } = this.config.self
    const left = isRemoved ? await this.#node?.administration.remove(name, false) : undefined
    if (left?.ok !== true) this.lifecycle.signal('its data node stops')
  }

  async #openData(): Promise<void> {
    const { data } = this.config.self
    for (const { at, says, cure } of slipsOf(this.config)) this.#log.warn({ at, cure }, says)
    makeFolder(data)
    this.#space = await DiskSpace.open({
      ...this.#system,
      volume: new NodeVolume(data, this.#log),
      reserveBytes: this.config.options['disk-reserve-bytes'],
      logger: this.#log,
      metrics: this.#metrics,
    })
    takeDataFormat(data)
    await loadNativeCrc().catch((error: unknown) =>
      this.#log.info(
        { error: String(error).split('. ')[0] }, // the rest advises to remove node_modules
        'checksums take some more time: the package @node-rs/crc32 does not run here',
      ),
    )
    const machine = readMachine()
    for (const warning of machineWarnings(data, machine)) this.#log.warn({}, warning)
    this.#heap = watchHeap(this.#metrics, machine.heapBytes, this.#log)
    const hasApi = this.config.self.api !== undefined
    this.#shares = divideMachine(machine, this.config.options['log-memory-bytes'], hasApi)
  }

  /**
   * A development cluster makes its secret at the first start. For production somebody must have
   * made one.
   */
  #openSecret(): void {
    const { name, profile, secret } = this.config.cluster
    const mayMake = profile === 'development' && this.config.joined === null
    if (secret.kind === 'file' && mayMake) {
      makeFolder(dirname(secret.path))
      if (createSecretFile(secret.path))
        this.#log.info({ file: secret.path }, 'made a random secret')
    }
    const first = readSecret(secret)
    checkSettingsFiles(this.config.options)
    this.#keys = lastingKeys(first, name, profile)
    this.#secrets = new ClusterSecrets(first, this.config.self.data, name, (error) =>
      this.#fatal(error),
    )
    if (this.config.joined !== null) refuseOtherFirst(first, this.config.self.data)
    this.#certificates = certificatesOf(this.config.options, {
      ...this.#system,
      logger: this.#log,
      metrics: this.#metrics,
    })
  }

  async #openAdmin(): Promise<void> {
    const debts = (): NewConnectionsDeps['debts'] => this.#node?.debts ?? noDebts
    this.#admin = await openAdminHttp({
      listen: this.config.self.listen?.admin ?? this.config.self.admin,
      token: () => this.#secrets!.adminToken,
      clusterName: this.config.cluster.name,
      facts: () => this.#node?.facts,
      administration: () => this.#node?.administration,
      people: () => this.#node?.people,
      backups: () => this.#node?.backups,
      purges: () => this.#node?.purges,
      metrics: this.#metrics,
      consoleFolder: join(packageFolder(), 'dist/console'),
      waitsFor: () => this.#space!.reason,
      metering: {
        ...this.#system,
        trustedProxies: this.config.options['trusted-proxies'],
        get debts() {
          return debts()
        },
      },
    })
  }

  async #openNode(): Promise<void> {
    const { 'trace-collectors': collectors, 'trace-every': every } = this.config.options
    if (collectors.length > 0) {
      const deps = { clock: realClock, logger: this.#log }
      const source = await openSpanSource(collectors, this.config.self.name, deps)
      this.#spans = new PublishSpans(source, every, realClock)
    }
    this.#node = await this.#start(this.config, {
      ...this.#system,
      logger: this.#log,
      metrics: this.#metrics,
      keys: this.#keys!,
      secrets: this.#secrets!,
      certificates: this.#certificates!,
      version: packageVersion(),
      shares: this.#shares!,
      heap: this.#heap!,
      space: this.#space!,
      beside: this.#beside,
      spans: this.#spans,
      fatal: (error) => this.#fatal(error),
    })
  }

  /** A write that found no space until the node closed was never reported as done. */
  #fatal(error: unknown): void {
    if (this.#space?.isClosed === true && isNoSpace(error)) {
      this.#log.warn({ error: String(error) }, 'stopped while writes waited for space on the disk')
    } else this.lifecycle.fatal(error)
  }

  /** Logs one line that says what runs here. */
  #summary(startMs: number): void {
    const { cluster, self, nodes, options } = this.config
    this.#log.info(
      {
        version: packageVersion(),
        runtime: process.version,
        pid: process.pid,
        cluster: cluster.name,
        profile: cluster.profile,
        partitions: cluster.partitions,
        replicationFactor: cluster.replicationFactor,
        nodes: nodes.length,
        client: self.client,
        peer: self.peer,
        admin: this.#admin!.address,
        data: self.data,
        options: shownOptions(changedOptions(options)),
        shares: this.#shares,
        startMs,
      },
      'started',
    )
    if (cluster.profile === 'production' && options['sign-up'] === 'profile') {
      const says =
        'new users need an invitation (flotilla invite new); the option sign-up changes that'
      this.#log.info({ option: 'sign-up' }, says)
    }
  }
}
