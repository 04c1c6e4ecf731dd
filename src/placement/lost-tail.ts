import { acceptLoss } from '../group/accept-loss.ts'
import type { AcceptedLoss } from '../group/accept-loss.ts'
import { repairUnproven } from '../group/lost-tail.ts'
import { finishInstalls, unfinishedGroups } from '../group/staging.ts'
import type { GroupId } from '../ids/group-id.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { dataMembers } from '../meta/meta-state.ts'
import type { MetaState } from '../meta/meta-state.ts'
import { readSaved } from '../meta/saved.ts'
import type { Saved } from '../meta/saved.ts'
import { encodeEffects } from '../partition/effect.ts'
import { leapOfMail } from '../partition/mail-leap.ts'
import { PartitionRows } from '../partition/partition-rows.ts'
import { readAhead, rewindRows } from '../partition/rewind.ts'
import type { RowsAhead } from '../partition/rewind.ts'
import type { Logger } from '../ports.ts'
import type { Index } from '../raft/entry.ts'
import { placed } from '../ring/table.ts'
import type { Log } from '../store/log.ts'
import type { Store } from '../store/store.ts'
import type { NodeConfig } from '../config/config.ts'
import { joinedSince, readKnownMembers, rememberMembers } from './known-members.ts'
import { notePartitions, openStoppedNode } from './stopped-node.ts'

/** Without the file, the next start would take this node for the only one. */
class MembersNotNoted extends Error {
  override readonly name = 'MembersNotNoted'

  constructor() {
    super(
      "the end of this node's log is gone, and members.json cannot be written, which must name the other " +
        'nodes first. Make room on the disk, or raise the limit of open files, and start again',
    )
  }
}

/**
 * Repairs the rows of groups after a crash, or after the end of the log was lost. Call it before
 * anything reads rows. Throws TailLost if no other node can refill this one.
 */
export async function prepareGroups(
  config: NodeConfig,
  opened: { log: Log; store: Store; self: NodeIndex; logger: Logger },
): Promise<void> {
  const { log, store, self, logger } = opened
  const groups = await unfinishedGroups(store)
  if (groups.length > 0) {
    const says =
      'the last run ended while it replaced or removed the rows of these groups: that is done first. ' +
      'It takes minutes for gigabytes. After a loss of power it begins anew with each start'
    logger.info({ groups }, says)
  }
  await finishInstalls(log, store)
  const saved = await readSaved(store)
  if (log.lostTail && saved.state !== null) {
    // The rows of meta may be dropped below. A rescue and the next start must know without them.
    await notePartitions(store, saved.state.partitions)
    if (isOnlyMember(config, self, null) && !isOnlyMember(config, self, saved.state)) {
      const isNoted = rememberMembers(config.self.data, null, logger)(saved.state)
      if (!isNoted) throw new MembersNotNoted()
    }
  }
  const isOwn = ownGroups(config, self, log, saved)
  const applied = (id: GroupId): Promise<Index> => appliedOf(id, store)
  // The entries of a partition only put and remove rows. Those of meta are commands.
  const rewind = async (id: GroupId, index: Index): Promise<boolean> => {
    if (id !== metaGroup) await rewindRows(id, store, index)
    return id !== metaGroup
  }
  await repairUnproven({ log, store, self, isOwn, groups: [metaGroup], applied, rewind, logger })
}

/**
 * The machine lost power and the store may lack rows (store.ts). Every partition goes back to the
 * beginning of its log and applies it again. Some effects are applied twice. What the log no
 * longer holds was synced.
 */
export async function distrustStore(
  { log, store, logger }: { log: Log; store: Store; logger: Logger },
  onDisk: readonly GroupId[],
): Promise<void> {
  logger.warn(
    {},
    'rows may be missing, after a loss of power or damage: they are replayed from the log',
  )
  for (const id of onDisk) await rewindRows(id, store, log.group(id).firstIndex() - 1)
  await store.sync()
  await store.trust()
}

/**
 * An operator accepts that the only node of a cluster has lost data: see acceptLoss. The node must
 * not run. Resolves with the groups that go on with what is left. None: nothing was lost, or other
 * nodes have it.
 */
export async function acceptNodeLoss(config: NodeConfig, self: NodeIndex): Promise<AcceptedLoss[]> {
  const { log, store, close } = await openStoppedNode(config.self.data)
  try {
    return await acceptLossIn(config, self, log, store)
  } finally {
    await close()
  }
}

/** The same for a log and a store that are open. */
export async function acceptLossIn(
  config: NodeConfig,
  self: NodeIndex,
  log: Log,
  store: Store,
): Promise<AcceptedLoss[]> {
  const saved = await readSaved(store)
  const partitions = saved.state?.partitions ?? config.cluster.partitions
  const groups = Array.from({ length: partitions + 1 }, (_, id) => id)
  const isOwn = ownGroups(config, self, log, saved)
  const keep = async (id: GroupId, index: Index): Promise<void> => {
    if (id !== metaGroup) await PartitionRows.writeApplied(id, store, index)
    await store.sync()
  }
  // The partitions of this node have lost the same time. Those of others remember what they were told in it.
  const others = groups.filter((id) => id !== metaGroup && !isOwn(id))
  const firstEntry = async (id: GroupId): Promise<Uint8Array> =>
    id === metaGroup || others.length === 0
      ? new Uint8Array(0)
      : encodeEffects(await leapOfMail(id, store, others, Date.now()))
  const rows = (id: GroupId): Promise<RowsAhead> => newestRows(id, store)
  return acceptLoss({ log, self, groups, isOwn, rows, keep, firstEntry })
}

async function newestRows(id: GroupId, store: Store): Promise<RowsAhead> {
  const index = await appliedOf(id, store)
  // Meta is one row, which is whole or missing.
  if (id === metaGroup) return { index, isDoubtful: false }
  const ahead = await readAhead(id, store)
  return { index: ahead?.index ?? index, isDoubtful: store.doubtful || ahead?.isDoubtful === true }
}

/**
 * Tells the groups that no other node has: all of an only node, and partitions with a single replica. The table counts
 * only when meta is refilled, because an older one misses the moves whose records are lost.
 */
function ownGroups(
  config: NodeConfig,
  self: NodeIndex,
  log: Log,
  { state, applied }: Saved,
): (id: GroupId) => boolean {
  if (isOnlyMember(config, self, state)) return () => true
  const meta = log.group(metaGroup)
  const isInLog = applied >= meta.marker.index && applied <= meta.proven.index
  if (state === null || !isInLog || meta.term(applied) <= log.fence) return () => false
  return (id) =>
    id !== metaGroup &&
    log.group(id).conf !== null &&
    placed(state.table, id).replicas.every((node) => node === self)
}

/** True if the cluster is this node and at most edges, so that nobody could refill it. `state`: what the rows of meta say. Null: there are none. */
export function isOnlyMember(
  config: NodeConfig,
  self: NodeIndex,
  state: MetaState | null,
): boolean {
  if (config.joined?.role === 'edge') return false
  const known = readKnownMembers(config.self.data)
  // A node that was removed may know of one that is left.
  const isSelf = (nodes: readonly { index: NodeIndex }[]): boolean =>
    nodes.length === 1 && nodes[0]?.index === self
  if (state !== null) {
    // The file is synced with each change, so it may know more than the rows.
    const isEdge = (node: NodeIndex) => known?.find((it) => it.index === node)?.role === 'edge'
    const holders = dataMembers(state).filter(({ index }) => !isEdge(index))
    return isSelf(holders) && !joinedSince(state, known)
  }
  if (known !== null) return isSelf(known.filter(({ role }) => role !== 'edge'))
  return config.joined === null && config.nodes.length === 1
}

/** The index that the rows of a group stand for. */
export async function appliedOf(id: GroupId, store: Store): Promise<Index> {
  if (id === metaGroup) return (await readSaved(store)).applied
  return PartitionRows.readApplied(id, store)
}
