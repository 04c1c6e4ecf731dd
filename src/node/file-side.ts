import { join } from 'node:path'
import { ConfigRefused } from '../config/cluster-file.ts'
import type { NodeConfig } from '../config/config.ts'
import { readIfThere, writeDurably } from '../config/durable-file.ts'
import type { Identity } from '../config/identity.ts'
import { keeperFile } from '../files/file-store.ts'
import { Files } from '../files/files.ts'
import { readS3Settings } from '../files/bucket.ts'
import type { S3Settings } from '../files/bucket.ts'
import type { Group } from '../group/group.ts'
import type { GroupHost } from '../group/group-host.ts'
import { metaGroup } from '../ids/group-id.ts'
import { noNode } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { joinedDataMembers, memberAt } from '../meta/meta-state.ts'
import { fileManifests } from '../partition/file-rows.ts'
import type { Peers } from '../peer/peers.ts'
import type { PlacementLink } from '../placement/placement-link.ts'
import type { Replicas } from '../placement/replicas.ts'
import { placed } from '../ring/table.ts'
import type { Store } from '../store/store.ts'
import type { Copies } from '../files/copies.ts'
import { fileLimits } from './room-options.ts'
import type { NodeDeps } from './running-node.ts'
import type { TopicLayer } from './topic-layer.ts'

export interface FileSideDeps {
  readonly identity: Identity
  readonly config: NodeConfig
  readonly node: NodeDeps
  readonly copies: Copies
  readonly partitions: number
  readonly store: Store
  readonly meta: MetaGroup
  readonly groups: GroupHost
  readonly replicas: Replicas
  readonly placement: Pick<PlacementLink, 'reports'>
  readonly peers: Peers
  readonly topics: TopicLayer
  /** The other members. */
  others(): NodeIndex[]
}

function s3SettingsOf({ options }: NodeConfig): S3Settings | null {
  const path = options['file-s3']
  return path === '' ? null : readS3Settings(path)
}

/** Throws ConfigRefused if files were stored where this configuration does not look for them. */
export async function checkKeeper(
  { self, options }: NodeConfig,
  { store, partitions }: Pick<FileSideDeps, 'store' | 'partitions'>,
): Promise<void> {
  const path = join(self.data, keeperFile)
  const keeper = options['file-s3'] === '' ? 'nodes' : 'bucket'
  const before = readIfThere(path)
  if (before === keeper) return
  if (before !== undefined && (await hasFiles(store, partitions))) {
    const [says, as] =
      before === 'bucket'
        ? ['the files of this cluster are in a bucket', 'with file-s3, as before']
        : ['the files of this cluster are on its nodes', 'without file-s3, as before']
    const cure = `start it ${as}. Only if you have moved the files yourself, remove ${path} on each node`
    throw new ConfigRefused('the configuration', [{ at: 'options.file-s3', says, cure }])
  }
  writeDurably(path, keeper)
}

async function hasFiles(store: Store, partitions: number): Promise<boolean> {
  for (let partition = 1; partition <= partitions; partition++) {
    for await (const [, { file }] of fileManifests(partition, store)) {
      if (file !== undefined) return true
    }
  }
  return false
}

/** Only a voter is sure to have been given the partition's past. */
function committedOf(group: Group | undefined): number | undefined {
  if (group === undefined || group.isMuted) return undefined
  const { id, lead, config, commit } = group.status()
  const isVoter = lead !== noNode && config.voters.includes(id)
  return isVoter ? Math.max(commit, group.leaderCommit.index) : undefined
}

/**
 * Names the data nodes that look for files in the other kind of place, unless more agree with this node. `checkKeeper`
 * cannot tell: an edge has no manifests, and before the first upload nobody has.
 */
export function otherKeepers({
  config,
  meta,
  placement,
}: Pick<FileSideDeps, 'config' | 'meta' | 'placement'>): string[] {
  const state = meta.state()
  const own = config.options['file-s3'] !== ''
  const data = [...placement.reports()].filter(([, { role }]) => role !== 'edge')
  const others = data.filter(([, { hasBucket }]) => hasBucket === !own)
  if (others.length < data.filter(([, { hasBucket }]) => hasBucket === own).length) return []
  return others.flatMap(([node]) => (state && memberAt(state, node)?.name) ?? [])
}

/** True if a node that may have copies cannot be asked. One that has given up its join has none. */
export function isAnyAway({ meta, peers }: Pick<FileSideDeps, 'meta' | 'peers'>): boolean {
  const state = meta.state()
  return state === null || joinedDataMembers(state).some(({ index }) => !peers.isUp(index))
}

/** The files of clients, on this node: copies lie where the table places the partitions of their manifests. */
export function filesOf(deps: FileSideDeps): Files {
  const { meta, peers, replicas, topics } = deps
  const { clock, timers, logger, metrics, space } = deps.node
  return new Files({
    self: deps.identity.index,
    bootId: deps.identity.bootId,
    clusterId: deps.identity.clusterId,
    incarnations: () =>
      (meta.state()?.members ?? []).map((it) => it.incarnation).filter((it) => it !== ''),
    copies: deps.copies,
    s3: s3SettingsOf(deps.config),
    otherKeepers: () => otherKeepers(deps),
    partitions: deps.partitions,
    rows: deps.store,
    limits: fileLimits(deps.config),
    keepersOf: (partition) => {
      const table = meta.state()?.table
      return table === undefined ? [] : placed(table, partition).replicas
    },
    reachable: () => deps.others().filter((node) => peers.isUp(node)),
    rttMs: (node) => peers.rtt(node),
    isAnyAway: () => isAnyAway(deps),
    held: () => replicas.held.filter((group) => group !== metaGroup),
    applied: (partition) => replicas.get(partition)?.appliedIndex,
    opened: (partition) => replicas.get(partition)?.opened,
    votersOf: (partition) => replicas.get(partition)?.voters,
    committed: (partition) => committedOf(replicas.get(partition)),
    ownedInTerm: (partition) =>
      topics.owner.owns(partition) ? replicas.get(partition)?.term : undefined,
    ask: (entity, ask) => topics.hub.ask(entity, ask),
    order: (entity, ask) => topics.hub.order(entity, ask),
    isAnswering: (partition) => topics.hub.inspection.isAnswering(partition),
    bulk: peers,
    pace: deps.groups.snapshots,
    space,
    post: (to, m) => peers.post(to, m),
    clock,
    timers,
    logger: logger.child({ room: 'files' }),
    metrics,
  })
}
