import { readFileSync } from 'node:fs'
import { CouldNotRun } from '../could-not-run.ts'

export const commandNames = ['kill', 'terminate', 'restart', 'pause', 'resume'] as const
export type NodeCommandName = (typeof commandNames)[number]
export type NodeCommands = Partial<Record<NodeCommandName, string>>

/** The file of `attach --cluster`; README.md explains it. */
export interface AttachFile {
  /** Missing: the key of clusters with the development profile. */
  readonly apiKey?: string
  /** PEM file of the authority behind the nodes' certificates. With it clients connect by TLS. */
  readonly ca?: string
  /** The code of `flotilla invite new`, for a cluster that wants one of new accounts. */
  readonly invitation?: string
  /** Of a partition, for nodes that are too old to tell; missing: 3. */
  readonly replicas?: number
  /** Run by a shell; `{node}` stands for the node's name. A node may have its own. */
  readonly commands?: NodeCommands
  readonly nodes: readonly ({
    readonly name: string
    /** `host:port`. */
    readonly client: string
    readonly admin: string
  } & NodeCommands)[]
}

/** Throws CouldNotRun, saying what is wrong with the file. */
export function readAttachFile(path: string): AttachFile {
  try {
    const file = JSON.parse(readFileSync(path, 'utf8')) as AttachFile
    checkFields('the file', file, ['apiKey', 'ca', 'invitation'], ['replicas', 'commands', 'nodes'])
    checkFields('`commands`', file.commands ?? {}, commandNames)
    checkNodes(file.nodes)
    return file
  } catch (error) {
    throw new CouldNotRun(`${path}: ${(error as Error).message}`)
  }
}

function checkNodes(nodes: AttachFile['nodes']): void {
  if (!Array.isArray(nodes) || nodes.length === 0) throw new CouldNotRun('there are no `nodes`')
  const needed = ['name', 'client', 'admin'] as const
  for (const [i, node] of nodes.entries()) {
    checkFields(`nodes[${i}]`, node, [...needed, ...commandNames])
    for (const field of needed)
      if (node[field] === undefined) throw new CouldNotRun(`nodes[${i}] has no text \`${field}\``)
    for (const address of [node.client, node.admin]) splitAddress(address)
    for (const other of nodes.slice(0, i)) {
      if (other.name === node.name) throw new CouldNotRun(`there are two nodes ${node.name}`)
      // What is read "on every node" would be read wherever that address leads.
      if (other.client === node.client)
        throw new CouldNotRun(
          `${other.name} and ${node.name} have the same \`client\`. Give each the address of its own machine, not one that leads to all`,
        )
    }
  }
}

/** No field is overlooked: if a node's own command is misspelt, the common one would run in its place. */
function checkFields(
  what: string,
  value: unknown,
  texts: readonly string[],
  others: readonly string[] = [],
): void {
  if (typeof value !== 'object' || value === null) throw new CouldNotRun(`${what} is no object`)
  const known = [...texts, ...others]
  for (const [field, content] of Object.entries(value)) {
    if (!known.includes(field))
      throw new CouldNotRun(
        `${what} has the unknown field \`${field}\`; known: ${known.join(', ')}`,
      )
    if (texts.includes(field) && typeof content !== 'string')
      throw new CouldNotRun(`${what} has no text \`${field}\``)
  }
}

/** Throws CouldNotRun. */
export function splitAddress(address: string): [host: string, port: number] {
  const [, host, port] = /^\[?([^\]/]+)\]?:(\d+)$/.exec(address) ?? []
  if (host === undefined || port === undefined)
    throw new CouldNotRun(`"${address}" is not host:port`)
  return [host, Number(port)]
}
