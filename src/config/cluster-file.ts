import { Ajv } from 'ajv'
import type { ErrorObject } from 'ajv'
import { EditedFileRefused, parseEditedJson } from './edited-file.ts'
import { optionNames, optionRow } from './options.ts'
import type { OptionRow } from './option-row.ts'
import type { Options } from './options.ts'

/**
 * A cluster file: the JSON file with which all nodes of a cluster start for the first time. Paths
 * in it are relative to the file.
 */
export interface ClusterFile {
  readonly cluster: ClusterSection
  readonly nodes: readonly NodeSeed[]
  readonly options?: Partial<Options>
}

export type Profile = 'development' | 'production'

export interface ClusterSection {
  readonly name: string
  /** A power of two. The first start fixes it for ever. */
  readonly partitions?: number
  /** How many nodes hold each partition. If there are fewer nodes, each holds all. */
  readonly replicationFactor?: number
  /** Points of each node on the ring. */
  readonly virtualNodes?: number
  readonly profile?: Profile
  /** A file of 32 or more random bytes, mode 0600, the same on every node. */
  readonly secretFile?: string
  /** The same bytes in base64url. For tests. */
  readonly secret?: string
}

/** One `host:port` each for other nodes, clients and administrators. */
export interface Addresses {
  readonly peer: string
  readonly client: string
  readonly admin: string
}

/** A node as the cluster file describes it. Others reach it at these addresses. */
export interface NodeSeed extends Addresses {
  readonly name: string
  /**
   * The addresses at which it listens if they differ, as in a container or behind NAT:
   * `0.0.0.0:6060`.
   */
  readonly listen?: Partial<Addresses>
  /** Where it listens for programs of the operator (docs/api.md). Missing: it does not. */
  readonly api?: string
  /** The folder of its data. */
  readonly data: string
  readonly zone?: string
}

export const clusterDefaults = {
  partitions: 64,
  replicationFactor: 3,
  virtualNodes: 128,
  profile: 'development',
} as const satisfies Partial<ClusterSection>

/**
 * A mistake in a configuration that prevents the start: where it is, what is wrong, and how to
 * repair it.
 */
export interface Complaint {
  readonly at: string
  readonly says: string
  readonly cure: string
}

/** The configuration cannot be used. The message lists every complaint. */
export class ConfigRefused extends Error {
  override readonly name = 'ConfigRefused'
  readonly complaints: readonly Complaint[]

  constructor(source: string, complaints: readonly Complaint[]) {
    const lines = complaints.map((c) => `  ${c.at}: ${c.says}\n      cure: ${c.cure}`)
    super(`${source} cannot be used:\n${lines.join('\n')}`)
    this.complaints = complaints
  }
}

/**
 * Reads the text of a cluster file. Throws ConfigRefused. `config.ts` looks for values that
 * contradict each other.
 */
export function parseClusterFile(text: string, source: string): ClusterFile {
  let value: unknown
  try {
    value = parseEditedJson(text)
  } catch (error) {
    if (!(error instanceof EditedFileRefused)) throw error
    throw new ConfigRefused(source, [error])
  }
  const options = schemaFor((value as { readonly options?: unknown } | null)?.options)
  const properties = { ...clusterFileSchema.properties, options }
  const faults = faultsOf({ ...clusterFileSchema, properties }, value)
  if (faults.length > 0) throw new ConfigRefused(source, faults)
  return value as ClusterFile
}

const address = '^(\\[[0-9a-fA-F:.]+\\]|[A-Za-z0-9._-]+):[0-9]{1,5}$'
const auto = 'auto'
const nodeName = '^[a-z0-9][a-z0-9-]{0,31}$'

/** The JSON schema (draft 7) of a cluster file. `cluster-config/schema.json` is a copy of it. */
export const clusterFileSchema = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: 'Flotilla cluster file',
  type: 'object',
  additionalProperties: false,
  required: ['cluster', 'nodes'],
  properties: {
    $schema: { type: 'string' },
    cluster: {
      type: 'object',
      additionalProperties: false,
      required: ['name'],
      properties: {
        name: { type: 'string', pattern: nodeName },
        partitions: {
          type: 'integer',
          minimum: 1,
          maximum: 4_096,
          default: clusterDefaults.partitions,
        },
        replicationFactor: {
          type: 'integer',
          minimum: 1,
          maximum: 7,
          default: clusterDefaults.replicationFactor,
        },
        virtualNodes: {
          type: 'integer',
          minimum: 1,
          maximum: 4_096,
          default: clusterDefaults.virtualNodes,
        },
        profile: { enum: ['development', 'production'], default: clusterDefaults.profile },
        secretFile: { type: 'string', minLength: 1 },
        secret: { type: 'string', pattern: '^[A-Za-z0-9_-]{43,}$' },
      },
    },
    nodes: {
      type: 'array',
      minItems: 1,
      maxItems: 1_024,
      items: {
        type: 'object',
        additionalProperties: false,
        required: ['name', 'peer', 'client', 'admin', 'data'],
        properties: {
          name: { type: 'string', pattern: nodeName },
          peer: { type: 'string', pattern: address },
          client: { type: 'string', pattern: address },
          admin: { type: 'string', pattern: address },
          api: { type: 'string', pattern: address },
          data: { type: 'string', minLength: 1 },
          zone: { type: 'string', pattern: nodeName },
          listen: {
            type: 'object',
            additionalProperties: false,
            properties: {
              peer: { type: 'string', pattern: address },
              client: { type: 'string', pattern: address },
              admin: { type: 'string', pattern: address },
            },
          },
        },
      },
    },
    options: {
      type: 'object',
      additionalProperties: false,
      properties: Object.fromEntries(
        optionNames.map((name) => [name, optionSchema(optionRow(name))]),
      ),
    },
  },
}

function optionSchema(row: OptionRow): object {
  const rest = { default: row.default, description: row.says }
  switch (row.type) {
    case 'number': {
      const range = { minimum: row.min, maximum: row.max }
      if (!row.orAuto) return { type: 'integer', ...range, ...rest }
      return { type: ['integer', 'string'], ...range, pattern: `^${auto}$`, ...rest }
    }
    case 'boolean':
      return { type: 'boolean', ...rest }
    case 'choice':
      return { enum: row.choices, ...rest }
    case 'path':
      return { type: 'string', ...rest }
    case 'list':
      return { type: 'array', items: { type: 'string', minLength: 1 }, maxItems: 1_024, ...rest }
  }
}

/**
 * The schemas are ours and tested. To check them at each start would cost more than everything else
 * here.
 */
const ajvOptions = {
  allErrors: true,
  verbose: true,
  meta: false,
  validateSchema: false,
  allowUnionTypes: true,
  code: { optimize: false },
}

/** What is wrong with the `options` of a file. Empty: nothing. */
export function optionFaults(options: unknown): Complaint[] {
  return faultsOf(schemaFor(options), options)
}

/** The schema of options, with rules only for those that are set: to compile all would hold up each start. */
function schemaFor(options: unknown): object {
  const schema = clusterFileSchema.properties.options
  const isSet = (name: string): boolean => Object.hasOwn(options ?? {}, name)
  const rules = Object.entries(schema.properties).map(([name, rule]) => [
    name,
    !isSet(name) || rule,
  ])
  return { ...schema, properties: Object.fromEntries(rules) as object }
}

function faultsOf(schema: object, value: unknown): Complaint[] {
  const check = new Ajv(ajvOptions).compile(schema) // one that is kept would keep every schema
  return check(value) ? [] : (check.errors ?? []).map(complaint)
}

function complaint(error: ErrorObject): Complaint {
  const at =
    error.instancePath === '' ? 'the file' : error.instancePath.slice(1).replaceAll('/', '.')
  const params = error.params as Record<string, unknown>
  switch (error.keyword) {
    case 'additionalProperties': {
      const key = String(params['additionalProperty'])
      const known = Object.keys((error.parentSchema?.['properties'] as object | undefined) ?? {})
      return { at, says: `unknown key "${key}"`, cure: unknownKeyCure(key, known) }
    }
    case 'required':
      return { at, says: `"${String(params['missingProperty'])}" is missing`, cure: 'add it' }
    case 'pattern':
      return {
        at,
        says: `${JSON.stringify(error.data)} has not the right form`,
        cure: patternCure(error),
      }
    case 'enum':
      return {
        at,
        says: `${JSON.stringify(error.data)} is none of the choices`,
        cure: `use one of: ${(params['allowedValues'] as unknown[]).join(', ')}`,
      }
    default:
      return {
        at,
        says: `${error.message ?? error.keyword}, but is ${JSON.stringify(error.data)}`,
        cure: `${valueCure(error)}, or leave the key out for its default`,
      }
  }
}

interface NumberSchema {
  readonly type?: string
  readonly minimum?: number
  readonly maximum?: number
}

function valueCure({ keyword, instancePath, parentSchema }: ErrorObject): string {
  const { type, minimum, maximum } = (parentSchema ?? {}) as NumberSchema
  if (type === 'boolean') return 'write true or false, without quotation marks'
  if (type === 'array' && keyword === 'type') return 'write a list, such as ["one", "two"]'
  if (minimum === undefined || maximum === undefined) return 'change the value'
  const name = optionNames.find((it) => it === instancePath.split('/').at(-1))
  const row = name === undefined ? undefined : optionRow(name)
  const unit = row?.type === 'number' ? ` (${row.unit})` : ''
  return `use a whole number from ${minimum} to ${maximum}${unit}`
}

function patternCure(error: ErrorObject): string {
  const pattern = String((error.params as Record<string, unknown>)['pattern'])
  if (pattern === address) return 'write it as host:port, for example 127.0.0.1:6060'
  if (pattern === `^${auto}$`) return 'use a whole number, or auto'
  if (pattern === nodeName) return 'use 1 to 32 small letters, digits and dashes'
  return 'use 32 or more random bytes in base64url; better, leave it out and use secretFile'
}

/** Suggests what to write instead of an unknown key: the nearest known one, or all of them. */
export function unknownKeyCure(key: string, known: readonly string[]): string {
  const near = nearest(key, known)
  return near === undefined
    ? `remove it; known keys: ${known.join(', ')}`
    : `did you mean "${near}"? otherwise remove it`
}

/** The known word that somebody may have meant. Undefined: there is none like it. */
export function nearest(key: string, known: readonly string[]): string | undefined {
  const plain = (text: string) => text.toLowerCase().replaceAll(/[-_]/g, '')
  let best: string | undefined
  let bestDistance = 3
  for (const candidate of known) {
    const d = distance(plain(key), plain(candidate))
    if (d < bestDistance) [best, bestDistance] = [candidate, d]
  }
  return best
}

/** Levenshtein's distance, computed one row at a time. */
function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i++) {
    const next = [i]
    for (let j = 1; j <= b.length; j++) {
      const change = row[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1)
      next.push(Math.min(change, row[j]! + 1, next[j - 1]! + 1))
    }
    row = next
  }
  return row[b.length]!
}
