import type { Heap, Logger, Metrics } from '../ports.ts'
import type { MetricValues } from '../admin/metrics.ts'
import type { Administration } from '../admin/administration.ts'
import type { Backups } from '../backup/backups.ts'
import type { People } from '../admin/people.ts'
import type { Purges } from '../admin/purge-routes.ts'
import type { NodeConfig } from '../config/config.ts'
import type { NodeFacts } from '../admin/facts.ts'
import type { ClusterSecrets } from '../config/secret-versions.ts'
import type { LastingKeys } from '../config/secrets.ts'
import type { DataNodeBeside } from './data-node-beside.ts'
import type { NodeCertificates } from './certificate-watch.ts'
import type { NodeShares } from '../config/machine-limits.ts'
import type { NewConnectionsDeps } from '../session/new-connections.ts'
import type { DiskSpace } from '../store/disk-space.ts'
import type { PublishSpans } from './publish-spans.ts'
import type { System } from './system.ts'

/** What a node needs of its process. Several nodes may run in one process. */
export interface NodeDeps extends System {
  readonly logger: Logger
  readonly metrics: Metrics & MetricValues
  readonly keys: LastingKeys
  readonly secrets: ClusterSecrets
  readonly certificates: NodeCertificates
  /** The version of the package, for `{hi}` and /v1/status. */
  readonly version: string
  /** What of the machine clients, caches and the node itself may use. */
  readonly shares: NodeShares
  readonly heap: Heap
  /** The free space of the data folder. */
  readonly space: DiskSpace
  /** For an edge that a data node on this machine has started. */
  readonly beside?: DataNodeBeside | undefined
  /** Traces publishes for OpenTelemetry. Null: switched off. */
  readonly spans: PublishSpans | null
  /** The state of the node is in doubt, or its disk failed. The process must end (P11). */
  fatal(error: unknown): void
}

export interface RunningNode {
  readonly facts: NodeFacts & { readonly isReady: boolean }
  readonly administration: Administration
  readonly people: People
  readonly backups: Backups
  readonly purges: Purges
  readonly debts: NewConnectionsDeps['debts']
  /**
   * Lets go of the entities that nobody has needed since the last call, and of the rows that the store holds in memory.
   * Resolves with the bytes of the entities that are left.
   */
  dropUnused(): Promise<number>
  /**
   * Passes on leaderships, tells clients to move, and waits for files and calls of the API that are under way: for
   * `transfersMs` from now, by default most of `drain-timeout-ms`. A second call waits for the first.
   */
  drain(transfersMs?: number): Promise<void>
  /** Closes everything, drained or not. You may call it twice. */
  close(): Promise<void>
}

/**
 * Opens the stores, joins the groups, links to other nodes and listens for clients. Rejects if it
 * cannot.
 */
export type StartNode = (config: NodeConfig, deps: NodeDeps) => Promise<RunningNode>
