import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { trust } from '../../jepsen-lite/client/trust.ts'
import { livingProcess } from '../../src/cli/cluster/pid-file.ts'
import { clusterFileName } from '../../src/cli/cluster/find-cluster.ts'
import { CommandFailed, exitCodes } from '../../src/cli/exit-codes.ts'
import { say } from '../../src/cli/output.ts'
import { loadCluster, noOverrides } from '../../src/config/config.ts'
import type { Options } from '../../src/config/options.ts'
import { currentSecrets } from '../../src/config/secret-versions.ts'
import { accessKeys, lastingKeys, readSecret } from '../../src/config/secrets.ts'
import { familyOf } from '../peers/machine-usage.ts'
import { MeasuredCluster } from './measured-cluster.ts'

/** The cluster that is measured. */
export interface BenchTarget {
  readonly urls: readonly string[]
  readonly apiKey: string
  readonly names: readonly string[]
  readonly admins: readonly AdminClient[]
  /** The server processes with those that they have started, if they are known. */
  pids(): number[]
  /** Set if the measurement started the processes and may kill them. */
  readonly own: MeasuredCluster | undefined
  close(): Promise<void>
}

export interface TargetWish {
  readonly config: string | undefined
  readonly dir: string | undefined
  /**
   * Where the folder of a temporary cluster is made. The disk there is the one that is measured.
   */
  readonly tmp: string | undefined
  readonly nodes: number
  /** Processes that take the clients of each node. Missing: the nodes themselves. */
  readonly edges?: number
  /** A checkout that was built, whose server a temporary cluster runs; missing: this one. */
  readonly build?: string | undefined
  /** The Node that runs its servers; missing: that of the measurement. */
  readonly runtime?: string | undefined
  readonly keep: boolean
  /** More options for a temporary cluster. */
  readonly options?: Partial<Options>
  /** Clients and nodes of a temporary cluster talk by TLS, as with `up --tls`. */
  readonly isTls?: boolean
  /** The load process has the last core to itself, and the servers of a temporary cluster the others. */
  readonly pin?: boolean
  /** Put proxies between the nodes of a temporary cluster. */
  readonly withCuts?: boolean
}

/** Long, because the load and the servers share the machine, ms. */
const adminTimeoutMs = 5_000

/** Without these limits, or the limits would be measured. */
const benchOptions = {
  'max-subscriber-count': 100_000,
  'rate-accounts-per-address': 0,
  'rate-connections-per-address': 0,
  'rate-messages-per-user': 0,
} as const

/** An older build refuses an option that it does not know, and has no such limit. */
function benchOptionsOf(build: string | undefined): Partial<typeof benchOptions> {
  const list = build === undefined ? undefined : join(build, 'docs', 'config.md')
  if (list === undefined || !existsSync(list)) return benchOptions
  const known = readFileSync(list, 'utf8')
  return Object.fromEntries(Object.entries(benchOptions).filter(([name]) => known.includes(name)))
}

/** Opens a running cluster by its file, or starts a temporary one. */
export async function openTarget(wish: TargetWish): Promise<BenchTarget> {
  if (wish.config !== undefined) return attached(wish.config)
  if (wish.dir !== undefined) return attached(join(wish.dir, clusterFileName))
  const limits = benchOptionsOf(wish.build)
  const dir = mkdtempSync(join(wish.tmp ?? tmpdir(), 'flotilla-bench-'))
  say(`a temporary cluster of ${wish.nodes} starts in ${dir}`)
  const began = performance.now()
  const forget = () => {
    if (wish.keep) say(`kept ${dir}`)
    else rmSync(dir, { recursive: true, force: true })
  }
  const own = await MeasuredCluster.start({
    dir,
    nodes: wish.nodes,
    // Older builds do not know this option.
    options: { ...limits, ...wish.options, ...(wish.edges && { edges: wish.edges }) },
    pinned: wish.pin === true ? pinnedApart() : [],
    build: wish.build,
    runtime: wish.runtime,
    isTls: wish.isTls === true,
    withCuts: wish.withCuts === true,
  }).catch((error: unknown) => {
    forget()
    throw error
  })
  say(`  it is ready (${((performance.now() - began) / 1000).toFixed(1)} s)`)
  const close = async () => {
    await own.close()
    forget()
    process.off('SIGINT', interrupted).off('SIGTERM', interrupted)
  }
  const interrupted = () => void close().then(() => process.exit(exitCodes.failed.code))
  process.once('SIGINT', interrupted).once('SIGTERM', interrupted)
  return {
    ...attached(own.folder.file),
    own,
    close,
    pids: () => familyOf(own.nodes.flatMap((node) => node.process.pid ?? [])),
  }
}

function attached(file: string): BenchTarget {
  const { cluster, nodes, options } = loadCluster(file, noOverrides)
  const certificate = options['client-tls-cert']
  if (certificate !== '') trust(readFileSync(certificate, 'utf8'))
  const scheme = certificate === '' ? 'ws' : 'wss'
  const secret = readSecret(cluster.secret)
  const { apiKey } = lastingKeys(secret, cluster.name, cluster.profile)
  const folders = nodes.map(({ data }) => data)
  const { adminToken } = accessKeys(currentSecrets(secret, folders)[0]!, cluster.name)
  return {
    apiKey,
    urls: nodes.map(
      (node) => `${scheme}://${node.client}/v0/channels?apikey=${encodeURIComponent(apiKey)}`,
    ),
    names: nodes.map((node) => node.name),
    admins: nodes.map((node) => new AdminClient(node.admin, adminTimeoutMs, () => [adminToken])),
    pids: () =>
      familyOf(
        nodes.flatMap((node) => livingProcess(join(dirname(file), `${node.name}.pid`)) ?? []),
      ),
    own: undefined,
    close: async () => {},
  }
}

/** Moves this process to the last core. Returns what starts others on the rest. */
function pinnedApart(): string[] {
  const last = availableParallelism() - 1
  const moved = spawnSync('taskset', ['-acp', String(last), String(process.pid)])
  if (last === 0 || moved.status !== 0) {
    throw new CommandFailed('usage', '--pin needs two cores or more, and taskset (util-linux)')
  }
  return ['taskset', '-c', `0-${last - 1}`]
}

/** For measurements that kill. */
export function ownCluster(target: BenchTarget): MeasuredCluster {
  if (target.own === undefined) {
    throw new CommandFailed(
      'usage',
      'this kills nodes, so it starts a cluster of its own: leave --dir and --config out',
    )
  }
  return target.own
}
