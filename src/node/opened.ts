import { join } from 'node:path'
import type { NodeConfig } from '../config/config.ts'
import { takeIdentity, type Identity } from '../config/identity.ts'
import { Copies } from '../files/copies.ts'
import { CopyDisk } from '../files/copy-disk.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { MetaGroup } from '../meta/meta-group.ts'
import { placeAmongDataMembers } from '../meta/meta-state.ts'
import type { MetaState } from '../meta/meta-state.ts'
import { ClusterClock } from '../peer/cluster-clock.ts'
import type { PeerMembers } from '../peer/identity.ts'
import { firstMembers } from '../placement/known-members.ts'
import {
  clockMembers,
  isRemovedMember,
  mayHaveJoined,
  membersToLink,
  type HeardAddresses,
} from '../placement/member-list.ts'
import { MetaLink } from '../placement/meta-link.ts'
import { closeNodeData, openNodeData, type NodeData } from '../placement/node-data.ts'
import { logFolder, storeFolder } from '../store/folders.ts'
import { whenFree } from '../store/free-space.ts'
import { LevelStore } from '../store/level-store.ts'
import type { Log } from '../store/log.ts'
import { NodeDisk } from '../store/node-disk.ts'
import { SegmentedLog } from '../store/segmented-log.ts'
import type { Store } from '../store/store.ts'
import { Expelled } from './expelled.ts'
import { knownTime, type KnownTime } from './known-time.ts'
import { Mint } from './mint.ts'
import { logOptions, seedOf, storeOptions } from './room-options.ts'
import type { NodeDeps } from './running-node.ts'

/** What a node opens before it makes its parts. */
export interface Opened {
  readonly time: ClusterClock
  readonly knownTime: KnownTime
  readonly identity: Identity
  /** All members of the cluster, this node too, as far as it knows them. */
  readonly members: () => PeerMembers
  /** `members` goes by these until the cluster has committed them. */
  readonly heard: HeardAddresses
  /** True for a node that may have joined since. */
  readonly isNewcomer: (node: NodeIndex) => boolean
  readonly log: Log
  readonly store: Store
  /** Null if the cluster has begun already. */
  readonly seed: MetaState | null
  readonly meta: MetaGroup
  readonly metaLink: MetaLink
  readonly copies: Copies
  readonly mint: Mint
  /** How many there are in the cluster. */
  readonly partitions: number
}

/** Opens what is in the data folder, all of it or nothing. The `deps` that it returns have the time of the cluster. */
export async function openNode(
  config: NodeConfig,
  machine: NodeDeps,
): Promise<{ readonly deps: NodeDeps; readonly opened: Opened }> {
  let known: MetaGroup | undefined
  const first = firstMembers(config)
  const state = (): MetaState | null => known?.state() ?? null
  const heard: HeardAddresses = new Map()
  const members = (): PeerMembers => membersToLink(state(), first, heard)
  const isNewcomer = (node: NodeIndex): boolean => mayHaveJoined(state(), first, node)
  const clocks = clockMembers(state, first, config)
  const { data } = config.self
  const memory = knownTime(data, machine.logger)
  const time = new ClusterClock({ ...machine, machine: machine.clock, ...clocks, ...memory })
  const deps: NodeDeps = { ...machine, clock: time }
  const { identity, log, store } = await takeFolder(config, deps)
  try {
    const mint = new Mint(data, identity.index, deps.keys.idKey, deps)
    const seed = seedOf(config, identity.clusterId)
    const metaLink = new MetaLink(deps, identity.bootId)
    const meta = await MetaGroup.open({
      store,
      seed,
      clock: deps.clock,
      timers: deps.timers,
      metrics: deps.metrics,
      log: deps.logger.child({ room: 'meta' }),
      forward: (lead, command) => metaLink.forward(lead, command),
      onFatal: (error) => deps.fatal(error),
    })
    if (isRemovedMember(meta.state(), identity.index)) {
      throw new Expelled('removed', config.self.name, data, 'its own copy of the member list')
    }
    const partitions = meta.state()?.partitions ?? config.cluster.partitions
    const disk = new CopyDisk({
      ...deps,
      place: () => placeAmongDataMembers(state(), identity.index),
      log,
    })
    const copies = await Copies.open(join(data, 'files'), partitions, disk)
    known = meta
    const parts = { knownTime: memory, log, store, seed, meta, metaLink, copies, mint, partitions }
    return { deps, opened: { time, identity, members, heard, isNewcomer, ...parts } }
  } catch (error) {
    await closeNodeData({ log, store })
    throw error
  }
}

/** The lock of the log comes first: identity and store of a node that runs must not be touched. */
async function takeFolder(
  config: NodeConfig,
  deps: NodeDeps,
): Promise<NodeData & { readonly identity: Identity }> {
  const { data } = config.self
  const disk = new NodeDisk(logFolder(data), deps.metrics)
  await whenFree(deps.space, () => disk.lock())
  try {
    const identity = takeIdentity(config, deps.keys.clusterKey, deps.clock.now())
    const opened = await openNodeData(config, {
      ...deps,
      self: identity.index,
      openLog: (onFatal) => SegmentedLog.openOn(disk, logOptions(config, deps, onFatal)),
      openStore: (fatal) => LevelStore.open(storeFolder(data), storeOptions(config, deps, fatal)),
    })
    return { ...opened, identity }
  } catch (error) {
    await disk.close()
    throw error
  }
}
