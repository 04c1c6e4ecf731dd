import { join } from 'node:path'
import { createHmac, randomBytes } from 'node:crypto'
import type { NodeIndex } from '../ids/node-index.ts'
import { makeFolder } from '../store/make-folder.ts'
import { ConfigRefused } from './cluster-file.ts'
import type { Complaint } from './cluster-file.ts'
import type { NodeConfig } from './config.ts'
import { overwriteDurably, readIfThere, writeDurably } from './durable-file.ts'
import { readMembership } from './membership.ts'
import { readStoredJson } from './stored-json.ts'

const lostCure =
  'the folder is damaged: remove the member (flotilla nodes remove NAME --dead) and join with an empty folder'

/** What a data folder says about its node. */
export interface Identity {
  readonly clusterId: string
  readonly name: string
  readonly index: NodeIndex
  /**
   * Rises with each start. It is the wall clock in ms if that is larger. Other nodes tell by it
   * that an earlier run of this node is over.
   */
  readonly bootId: number
  /**
   * The boot id of the last start before this one that the cluster may have been told of. 0: none.
   * It shows when somebody put back an older copy of the folder.
   */
  readonly previousBoot: number
  /**
   * 32 random hex digits, made with the folder and never changed. They show when somebody emptied
   * the folder.
   */
  readonly incarnation: string
  /** True if the folder is new, so that this node has never voted or acknowledged anything. */
  readonly fresh: boolean
}

export type StoredIdentity = Pick<
  Identity,
  'clusterId' | 'name' | 'index' | 'bootId' | 'incarnation'
> & {
  /** Only while the start with `bootId` does not count: see countStart. */
  readonly previousBoot?: number
}

/**
 * The id of a cluster follows from what it began with and from its first secret. All first nodes have
 * both.
 */
export function clusterIdOf(config: NodeConfig, clusterKey: Uint8Array): string {
  const { name, partitions, replicationFactor, virtualNodes } = config.cluster
  const founders = config.nodes.map((node) => node.name)
  const text = JSON.stringify({ name, partitions, replicationFactor, virtualNodes, founders })
  return createHmac('sha256', clusterKey).update(text).digest('hex').slice(0, 32)
}

/**
 * Takes the data folder for this start. Throws ConfigRefused if it belongs to another node or
 * another cluster, because its votes and its index are then not this node's.
 */
export function takeIdentity(config: NodeConfig, clusterKey: Uint8Array, nowMs: number): Identity {
  const { self, joined } = config
  makeFolder(self.data)
  const clusterId = joined?.clusterId ?? clusterIdOf(config, clusterKey)
  const position = config.nodes.findIndex((node) => node.name === self.name) + 1
  const stored = storedIdentity(self.data)
  // A founder may have been removed, have joined again under its name, and still be started by the cluster file.
  const given = (joined ?? readMembership(self.data))?.index
  const hasJoined = given !== undefined
  const own = { name: self.name, clusterId, index: given ?? position }
  const fault =
    stored === undefined
      ? missing(hasJoined)
      : (foreign(stored, config, clusterId) ?? damaged(stored, own, hasJoined))
  if (fault !== null) throw new ConfigRefused(identityPath(self.data), [fault])
  const previousBoot = stored?.previousBoot ?? stored?.bootId ?? 0
  const identity = {
    ...own,
    bootId: Math.max((stored?.bootId ?? 0) + 1, nowMs),
    previousBoot,
    // Folders of older versions have none. They get one now, and the next announcement tells the
    // cluster.
    incarnation: stored?.incarnation ?? newIncarnation(),
  }
  storeIdentity(self.data, identity)
  return { ...identity, fresh: stored === undefined }
}

/**
 * Call this before the cluster is told of this start. Until then the start does not count as a previous one: if it
 * did, an older copy of a folder that was started once without the others would seem to have missed nothing.
 */
export function countStart(data: string, identity: Identity): void {
  const { clusterId, name, index, bootId, incarnation } = identity
  const path = identityPath(data)
  const text = JSON.stringify({ clusterId, name, index, bootId, incarnation })
  // As long as what it replaces, so that it can be written on a full disk.
  overwriteDurably(path, `${text}\n`.padEnd(readIfThere(path)?.length ?? 0))
}

/**
 * The cluster has refused this start, because the folder is an older copy. The start may count already, if a node that
 * lags has let it in. The next one would then look like one that has missed nothing.
 */
export function takeStartBack(data: string, identity: Identity): void {
  const { clusterId, name, index, bootId, previousBoot, incarnation } = identity
  storeIdentity(data, { clusterId, name, index, bootId, previousBoot, incarnation })
}

/** Undefined if the folder belongs to nobody yet. */
export function storedIdentity(data: string): StoredIdentity | undefined {
  return readStoredJson<StoredIdentity>(identityPath(data), lostCure)
}

export function storeIdentity(data: string, identity: StoredIdentity): void {
  writeDurably(identityPath(data), `${JSON.stringify(identity)}\n`)
}

export function newIncarnation(): string {
  return randomBytes(16).toString('hex')
}

function identityPath(data: string): string {
  return join(data, 'identity.json')
}

/**
 * A node that joins has its identity before it is a member. If it is missing, somebody removed it.
 */
function missing(hasJoined: boolean): Complaint | null {
  if (!hasJoined) return null
  const says = 'it is missing, while the folder says that the node has joined a cluster'
  return { at: 'identity', says, cure: lostCure }
}

function foreign(
  stored: StoredIdentity,
  { self, joined }: NodeConfig,
  clusterId: string,
): Complaint | null {
  if (stored.name !== self.name) {
    const says = `the folder belongs to node "${stored.name}"`
    return { at: 'identity', says, cure: 'give each node a data folder of its own' }
  }
  if (stored.clusterId === clusterId || joined !== null) return null
  return {
    at: 'identity',
    says: 'the folder belongs to a cluster that was founded with another secret, name, founders, partitions, replicationFactor or virtualNodes',
    cure: 'start it with the file and the secret it was founded with, or give the new cluster an empty folder; a running cluster grows by flotilla token new and serve --join, not by its file. If none of these has changed, this file is damaged',
  }
}

/**
 * `own`: what the cluster file says of the node, or membership.json if it `hasJoined`. A join writes both files, and the id of a
 * cluster covers the order of its founders. So only damage makes them differ.
 */
function damaged(
  stored: StoredIdentity,
  own: Pick<Identity, 'clusterId' | 'index'>,
  hasJoined: boolean,
): Complaint | null {
  const key = (['clusterId', 'index'] as const).find((it) => stored[it] !== own[it])
  if (key === undefined) return null
  return {
    at: 'identity',
    says: `its ${key} is ${stored[key]}, and should be ${own[key]} by ${hasJoined ? 'membership.json' : 'the cluster file'}`,
    cure: hasJoined
      ? 'one of the two files is damaged: check the disk, and correct the one that differs from what other nodes say (GET /v1/status)'
      : 'this file is damaged: check the disk, and correct the number',
  }
}
