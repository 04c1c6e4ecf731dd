import { existsSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { ConfigRefused, optionFaults, unknownKeyCure } from './cluster-file.ts'
import type { Addresses, Complaint, NodeSeed, Profile } from './cluster-file.ts'
import { resolveOptions } from './config.ts'
import type { FirstMember, NodeConfig, Overrides } from './config.ts'
import { optionContradictions, profileDangers } from './contradictions.ts'
import { writeDurably } from './durable-file.ts'
import { EditedFileRefused, parseEditedJson, readEditedText } from './edited-file.ts'
import { optionNames } from './options.ts'
import type { Options } from './options.ts'

/**
 * What `serve --data` needs to know about a node that joined. A join writes this file last, so a
 * folder that has it is complete.
 */
export interface Membership {
  readonly format: 1
  readonly clusterId: string
  readonly index: number
  readonly cluster: {
    readonly name: string
    readonly profile: Profile
    readonly partitions: number
    readonly replicationFactor: number
    readonly virtualNodes: number
  }
  readonly self: Addresses & {
    readonly name: string
    readonly zone: string
    /** For ever. Missing: the node may hold partitions. */
    readonly role?: 'edge'
    /** As in a cluster file. */
    readonly listen?: Partial<Addresses>
    readonly api?: string
  }
  /** As they were at the join; those to dial when nothing newer is known. */
  readonly members: readonly FirstMember[]
  /**
   * You may edit these. They count at the next start, unless the environment or the command line
   * says otherwise.
   */
  readonly options: Partial<Options>
}

export const membershipFile = 'membership.json'
export const secretFile = 'secret'

/**
 * Undefined if no node has joined a cluster from this folder. Throws ConfigRefused if the file
 * cannot be read.
 */
export function readMembership(data: string): Membership | undefined {
  const path = join(data, membershipFile)
  if (!existsSync(path)) return undefined
  const refuse = (says: string): never => {
    const cure = `correct it, or take ${membershipFile} from a backup of this folder`
    throw new ConfigRefused(path, [{ at: 'the file', says, cure }])
  }
  let value: Membership
  try {
    value = parseEditedJson(readEditedText(path)) as Membership
  } catch (error) {
    if (error instanceof EditedFileRefused) throw new ConfigRefused(path, [error])
    throw error
  }
  const isWhole =
    value?.format === 1 &&
    Number.isInteger(value.index) &&
    typeof value.clusterId === 'string' &&
    typeof value.self?.name === 'string' &&
    typeof value.cluster?.name === 'string' &&
    Array.isArray(value.members)
  if (!isWhole) return refuse('it is not what a join writes')
  // People edit it, and any other word would leave the stock API key valid.
  const isKnown = ['development', 'production'].includes(value.cluster.profile)
  return isKnown ? value : refuse('cluster.profile is neither development nor production')
}

const addressKeys = ['peer', 'client', 'admin']
/** By the part of the file. `optionFaults` knows those of the options. */
const knownKeys = {
  '': ['format', 'clusterId', 'index', 'cluster', 'self', 'members', 'options'],
  cluster: ['name', 'profile', 'partitions', 'replicationFactor', 'virtualNodes'],
  self: ['name', 'zone', 'role', 'listen', 'api', ...addressKeys],
  'self.listen': addressKeys,
}

/** Keys that count for nothing where they stand. They are not refused: a newer version may have written them. */
export function membershipSlips(data: string): Complaint[] {
  const known = readMembership(data)
  if (known === undefined) return []
  const parts = { '': known, ...known, 'self.listen': known.self.listen }
  return Object.entries(knownKeys).flatMap(([part, keys]) =>
    Object.keys(parts[part as keyof typeof knownKeys] ?? {})
      .filter((key) => !keys.includes(key))
      .map((key) => ({
        at: join(data, membershipFile),
        says: `"${key}" counts for nothing ${part === '' ? 'at the top' : `in "${part}"`}`,
        cure: `"profile" belongs in "cluster", and options in "options"; else ${unknownKeyCure(key, keys)}`,
      })),
  )
}

export function writeMembership(data: string, membership: Membership): void {
  writeDurably(join(data, membershipFile), `${JSON.stringify(membership, null, 2)}\n`)
}

/**
 * Makes the configuration of a node that has joined, with changed `addresses` and `listen` addresses.
 * It writes nothing. Throws ConfigRefused.
 */
export function memberConfig(
  data: string,
  addresses: Partial<Addresses> & { readonly api?: string },
  overrides: Overrides,
  listen: Partial<Addresses> = {},
): NodeConfig {
  const folder = resolve(data)
  return configOf(membershipIn(folder), folder, addresses, overrides, listen)
}

/** What a node would have as its membership if it joined now. */
export type DraftMembership = Pick<Membership, 'cluster' | 'self' | 'options'>

/** As `memberConfig`, for a node that has not joined yet. It is good for checks only: it has no index. */
export function draftConfig(
  draft: DraftMembership,
  data: string,
  addresses: Partial<Addresses> & { readonly api?: string },
  overrides: Overrides,
  listen: Partial<Addresses>,
): NodeConfig {
  const known = { format: 1, clusterId: '', index: 0, members: [], ...draft } as const
  try {
    return configOf(known, resolve(data), addresses, overrides, listen)
  } catch (error) {
    if (!(error instanceof ConfigRefused)) throw error
    throw new ConfigRefused('the configuration of the new node', error.complaints) // no file has it yet
  }
}

/**
 * Stores a profile and the options of `overrides.flags` for the next start. Throws ConfigRefused, and changes
 * nothing, if the node would refuse the result or `check` does.
 */
export async function changeMembership<Remarks>(
  data: string,
  profile: Profile | undefined,
  overrides: Overrides,
  check: (config: NodeConfig) => Promise<Remarks>,
): Promise<{ readonly config: NodeConfig; readonly remarks: Remarks }> {
  const folder = resolve(data)
  const known = membershipIn(folder)
  const cluster = { ...known.cluster, profile: profile ?? known.cluster.profile }
  const given = optionNames.filter((name) => overrides.flags[name] !== undefined)
  const kept = { ...known.options }
  for (const name of given) delete kept[name] // a wrong value must not be in the way of its cure
  const config = configOf({ ...known, cluster, options: kept }, folder, {}, overrides, {})
  const remarks = await check(config)
  const changed = Object.fromEntries(given.map((name) => [name, config.options[name]]))
  writeMembership(folder, { ...known, cluster, options: { ...kept, ...changed } })
  return { config, remarks }
}

function membershipIn(folder: string): Membership {
  const known = readMembership(folder)
  const path = join(folder, membershipFile)
  if (known === undefined) {
    statSync(path, { throwIfNoEntry: false }) // throws if the folder cannot be entered
    if (statSync(folder, { throwIfNoEntry: false })?.isFile() === true)
      throw new Error(`${folder} is a file, and no folder`)
    const says = 'there is no such file: no node has joined a cluster from this folder'
    const cure =
      'join with --join HOST:PORT --token T; a founder starts with --config FILE --node NAME'
    throw new ConfigRefused(path, [{ at: 'the file', says, cure }])
  }
  return known
}

function configOf(
  known: Membership,
  folder: string,
  addresses: Partial<Addresses> & { readonly api?: string },
  overrides: Overrides,
  listen: Partial<Addresses>,
): NodeConfig {
  const path = join(folder, membershipFile)
  const ownOptions = known.options ?? {}
  const complaints: Complaint[] = optionFaults(ownOptions)
  const { options } = resolveOptions(ownOptions, folder, overrides, complaints)
  complaints.push(...optionContradictions(options))
  complaints.push(...profileDangers(options, known.cluster.profile))
  if (complaints.length > 0) throw new ConfigRefused(path, complaints)
  const heard = { ...known.self.listen, ...listen }
  const self = {
    ...known.self,
    ...addresses,
    ...(Object.keys(heard).length === 0 ? {} : { listen: heard }),
  }
  const { index, clusterId, cluster, members } = known
  const { zone, role, ...places } = self
  const seed: NodeSeed = { ...places, data: folder, ...(zone === '' ? {} : { zone }) }
  return {
    cluster: { ...cluster, secret: { kind: 'file', path: join(folder, secretFile) } },
    nodes: [seed],
    self: seed,
    options,
    joined: { index, clusterId, firstMembers: members, ...(role === undefined ? {} : { role }) },
  }
}

/** Keeps the addresses of a node that has joined for its next start. Call it when the node has started with them. */
export function rememberAddresses({ joined, self: { data, ...seed } }: NodeConfig): void {
  const known = joined === null ? undefined : readMembership(data)
  if (known === undefined) return
  const self = { ...known.self, ...seed }
  const isMoved = JSON.stringify(self) !== JSON.stringify(known.self)
  if (isMoved) writeMembership(data, { ...known, self })
}

/** For an edge beside a node, which has the profile of that node. Does nothing before the edge has joined. */
export function rememberProfile(data: string, profile: Profile): void {
  const known = readMembership(data)
  if (known === undefined || known.cluster.profile === profile) return
  writeMembership(data, { ...known, cluster: { ...known.cluster, profile } })
}
