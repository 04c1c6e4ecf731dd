import { dirname, resolve } from 'node:path'
import { asError } from '../errors.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { clusterDefaults, ConfigRefused, nearest, parseClusterFile } from './cluster-file.ts'
import type { ClusterFile, ClusterSection, Complaint, NodeSeed, Profile } from './cluster-file.ts'
import { contradictions } from './contradictions.ts'
import { EditedFileRefused, readEditedText } from './edited-file.ts'
import { defaultOptions, environmentName, optionNames, optionRow } from './options.ts'
import type { OptionName, Options } from './options.ts'

/** What one node starts with: file, environment and command line together, checked. */
export interface NodeConfig {
  readonly cluster: ClusterConfig
  /**
   * In the order of the file. These are the members of the first start, and get their node indexes
   * in this order.
   */
  readonly nodes: readonly NodeSeed[]
  /** This node. Its `data` is an absolute path. */
  readonly self: NodeSeed
  readonly options: Options
  /** Null for a node with which the cluster began. A node that joined later has this. */
  readonly joined: Joined | null
}

/** What the cluster told a node when it let it in. Everything else comes from the other members. */
export interface Joined {
  readonly index: NodeIndex
  readonly clusterId: string
  /** Members to connect to until the committed list of members has come. */
  readonly firstMembers: readonly FirstMember[]
  /** Missing: the node may hold partitions. */
  readonly role?: 'edge'
}

export interface FirstMember {
  readonly index: NodeIndex
  readonly name: string
  readonly peer: string
  /** As in Joined. */
  readonly role?: 'edge'
}

export interface ClusterConfig {
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly virtualNodes: number
  readonly profile: Profile
  readonly secret: SecretSource
}

export type SecretSource =
  | { readonly kind: 'file'; readonly path: string }
  | { readonly kind: 'inline'; readonly bytes: Uint8Array }

/** Where the value of an option came from. `config print` shows it. */
export type Source = 'default' | 'file' | 'environment' | 'command line'

export interface Overrides {
  readonly environment: Readonly<Record<string, string | undefined>>
  /** By name of the option, as text or as a value. */
  readonly flags: Readonly<Record<string, string | number | boolean | undefined>>
}

export interface ResolvedCluster {
  readonly cluster: ClusterConfig
  readonly nodes: readonly NodeSeed[]
  readonly options: Options
  readonly sources: Readonly<Record<OptionName, Source>>
}

export const noOverrides: Overrides = { environment: {}, flags: {} }

/**
 * Reads the cluster file at `path`, applies the overrides, and checks the result. Throws
 * ConfigRefused.
 */
export function loadCluster(path: string, overrides: Overrides): ResolvedCluster {
  return resolveCluster(readClusterFile(path), path, overrides)
}

/** Throws ConfigRefused. */
export function readClusterFile(path: string): ClusterFile {
  let text: string
  try {
    text = readEditedText(path)
  } catch (error) {
    if (error instanceof EditedFileRefused) throw new ConfigRefused(path, [error])
    const says = asError(error).message
    const cure = 'give the path of a cluster file; cluster-config/ has examples'
    throw new ConfigRefused(path, [{ at: 'the file', says, cure }])
  }
  return parseClusterFile(text, path)
}

/** Throws ConfigRefused. `path`: the file; paths in it are relative to its folder. */
export function resolveCluster(
  file: ClusterFile,
  path: string,
  overrides: Overrides,
): ResolvedCluster {
  const folder = dirname(resolve(path))
  const complaints: Complaint[] = []
  const { options, sources } = resolveOptions(file.options ?? {}, folder, overrides, complaints)
  const nodes = file.nodes.map((node) => ({ ...node, data: resolve(folder, node.data) }))
  const cluster = clusterConfig(file.cluster, folder, complaints)
  complaints.push(...contradictions({ ...file, nodes }, options))
  if (complaints.length > 0) throw new ConfigRefused(path, complaints)
  return { cluster, nodes, options, sources }
}

/**
 * The configuration of the node `name`. You may leave out the name if the file lists one node.
 * Throws ConfigRefused.
 */
export function nodeConfig(
  resolved: ResolvedCluster,
  name: string | undefined,
  path: string,
): NodeConfig {
  const { cluster, nodes, options } = resolved
  const names = nodes.map((node) => node.name).join(', ')
  const self =
    name === undefined && nodes.length === 1 ? nodes[0] : nodes.find((node) => node.name === name)
  if (self === undefined) {
    const says = name === undefined ? 'the file lists several nodes' : `there is no node "${name}"`
    const cure = `say --node with one of: ${names}. A further node is not added to this file: it joins, with flotilla token new and flotilla serve --join`
    throw new ConfigRefused(path, [{ at: 'nodes', says, cure }])
  }
  return { cluster, nodes, self, options, joined: null }
}

function clusterConfig(
  section: ClusterSection,
  folder: string,
  complaints: Complaint[],
): ClusterConfig {
  const { secretFile, secret, ...rest } = section
  if (secretFile !== undefined && secret !== undefined) {
    complaints.push({
      at: 'cluster',
      says: 'it has both secret and secretFile',
      cure: 'keep secretFile, remove secret',
    })
  }
  const source: SecretSource =
    secret === undefined
      ? { kind: 'file', path: resolve(folder, secretFile ?? 'secret') }
      : { kind: 'inline', bytes: Buffer.from(secret, 'base64url') }
  return { ...clusterDefaults, ...rest, secret: source }
}

/** `folder`: what paths in `file` are relative to. */
export function resolveOptions(
  file: Partial<Options>,
  folder: string,
  overrides: Overrides,
  complaints: Complaint[],
): { options: Options; sources: Record<OptionName, Source> } {
  const options: Record<string, unknown> = { ...defaultOptions(), ...file }
  const sources: Record<string, Source> = {}
  complaints.push(...misspelt(overrides.environment))
  for (const name of optionNames) {
    sources[name] = file[name] === undefined ? 'default' : 'file'
    if (optionRow(name).type === 'path' && file[name]) {
      options[name] = resolve(folder, String(file[name]))
    }
    const environment = overrides.environment[environmentName(name)]
    if (environment !== undefined) {
      options[name] = parseValue(name, environment, environmentName(name), complaints)
      sources[name] = 'environment'
    }
    const flag = overrides.flags[name]
    if (flag !== undefined) {
      options[name] = parseValue(name, String(flag), `--${name}`, complaints)
      sources[name] = 'command line'
    }
  }
  return {
    options: options as unknown as Options,
    sources: sources as Record<OptionName, Source>,
  }
}

/** Variables that are almost an option. Others may belong to anybody: Kubernetes makes some for each service. */
function misspelt(environment: Overrides['environment']): Complaint[] {
  const known = optionNames.map(environmentName)
  return Object.keys(environment).flatMap((at) => {
    if (!at.startsWith('FLOTILLA_') || known.includes(at)) return []
    const meant = nearest(at, known)
    const cure = `did you mean ${meant}? otherwise give it another name`
    return meant === undefined ? [] : [{ at, says: 'there is no such option', cure }]
  })
}

/** Reads a value from text. If it is wrong, it adds a complaint and returns the default. */
function parseValue(
  name: OptionName,
  text: string,
  at: string,
  complaints: Complaint[],
): number | boolean | string | readonly string[] {
  const row = optionRow(name)
  const refuse = (cure: string) => {
    complaints.push({ at, says: `${JSON.stringify(text)} is no value of ${name}`, cure })
    return row.default
  }
  switch (row.type) {
    case 'number': {
      if (row.orAuto && text === 'auto') return text
      const value = /^\d+$/.test(text) ? Number(text) : Number.NaN
      if (value >= row.min && value <= row.max) return value
      const orAuto = row.orAuto ? ', or auto' : ''
      return refuse(`use a whole number from ${row.min} to ${row.max} (${row.unit})${orAuto}`)
    }
    case 'boolean':
      if (text === 'true' || text === 'false') return text === 'true'
      return refuse('use true or false')
    case 'choice':
      return row.choices.includes(text) ? text : refuse(`use one of: ${row.choices.join(', ')}`)
    case 'list':
      return text.split(/[\s,]+/).filter((item) => item !== '')
    case 'path':
      return text === '' ? '' : resolve(text)
  }
}
