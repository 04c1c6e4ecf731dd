import { existsSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { whyUnanswered } from '../../admin/admin-call.ts'
import { ConfigRefused } from '../../config/cluster-file.ts'
import type { NodeSeed } from '../../config/cluster-file.ts'
import { loadCluster, noOverrides } from '../../config/config.ts'
import type { FirstMember, ResolvedCluster, SecretSource } from '../../config/config.ts'
import { withCure } from '../../config/machine-cure.ts'
import { currentSecrets } from '../../config/secret-versions.ts'
import { accessKeys, readSecret } from '../../config/secrets.ts'
import { knownMembersFile, readKnownMembers } from '../../placement/known-members.ts'
import { CommandFailed } from '../exit-codes.ts'
import {
  AdminClient,
  AdminRefused,
  AdminUnanswered,
  AdminUnclear,
  refusesToken,
} from './admin-client.ts'
import type { Credentials } from './admin-client.ts'
import { despiteBreaks, isBreak } from './admin-failures.ts'
import { joinedNodes } from './joined-nodes.ts'

/** How commands find a running cluster, and prove that they may change it. */
export interface Whereabouts {
  readonly admin?: string | undefined
  readonly dir?: string | undefined
  readonly config?: string | undefined
  readonly 'secret-file'?: string | undefined
  readonly 'admin-token'?: string | undefined
}

export const defaultDir = '.flotilla'
export const clusterFileName = 'cluster.json'
/** Where a cluster file of a machine is that runs a node as a service. */
const machineFile = '/etc/flotilla/cluster.json'

/** The options that say where the cluster is, for yargs. */
export const whereaboutsOptions = {
  admin: {
    type: 'string',
    describe: 'admin address of a node, host:port',
    conflicts: ['dir', 'config'],
    requiresArg: true,
  },
  dir: {
    type: 'string',
    describe: `folder of a cluster that was started with up (default: ${defaultDir})`,
    conflicts: 'config',
    requiresArg: true,
  },
  config: {
    type: 'string',
    describe: `cluster file that the cluster was founded with (without a folder of up: ${machineFile})`,
    requiresArg: true,
  },
  'secret-file': {
    type: 'string',
    describe: 'secret of the cluster, when neither folder nor cluster file tells it',
    requiresArg: true,
  },
  'admin-token': {
    type: 'string',
    describe: 'admin token of the cluster, instead of its secret (FLOTILLA_ADMIN_TOKEN)',
    requiresArg: true,
  },
} as const

export interface KnownNode {
  /** Null if only the address is known. */
  readonly name: string | null
  readonly admin: AdminClient
  /** As its file says. The cluster may know better. */
  readonly zone?: string | undefined
}

/** The nodes to ask. Throws CommandFailed `unreachable` if nothing says where they are. */
export function findCluster(where: Whereabouts): KnownNode[] {
  if (where.admin !== undefined) {
    if (!/^[^/]*:\d+$/.test(where.admin)) {
      throw new CommandFailed('usage', '--admin takes host:port, without http://')
    }
    const credentials = credentialsOf(where, undefined)
    return [{ name: null, admin: new AdminClient(where.admin, undefined, credentials) }]
  }
  const file = clusterFileOf(where, '--admin')
  const { cluster, nodes } = loadCluster(file, noOverrides)
  const all = [...nodes, ...joinedBeside(nodes, cluster.name)]
  const folders = all.map(({ data }) => data)
  const credentials = credentialsOf(where, cluster.secret, folders)
  return all.map((node) => ({
    name: node.name,
    zone: node.zone,
    admin: new AdminClient(node.admin, undefined, credentials, () =>
      whyRemoved(node, nodes, folders),
    ),
  }))
}

interface MemberList {
  readonly file: string
  readonly writtenMs: number
  readonly members: readonly FirstMember[]
}

/** Empty if the folder tells nothing. Commands must work without the right to read data, and beside a disk that fails. */
function memberListIn(folder: string): MemberList[] {
  try {
    const members = readKnownMembers(folder)
    const file = join(folder, knownMembersFile)
    return members === null ? [] : [{ file, writtenMs: statSync(file).mtimeMs, members }]
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error
    return []
  }
}

/** The others may be of a cluster that was lost, whose backup this one is to get. */
function newestMemberList(folders: readonly string[]): MemberList | undefined {
  return folders.flatMap(memberListIn).toSorted((a, b) => b.writtenMs - a.writtenMs)[0]
}

/**
 * Says so if the newest list of members here lacks this founder, and no member has taken its address. It stays in the file
 * for ever. Whoever has its address now is not even asked for facts: they could name another address to which the token would go.
 */
function whyRemoved(
  node: NodeSeed,
  founders: readonly NodeSeed[],
  folders: readonly string[],
): string | undefined {
  const index = founders.indexOf(node) + 1
  if (index === 0) return undefined
  const newest = newestMemberList(folders)
  if (newest === undefined) return undefined
  if (newest.members.some((it) => it.index === index || it.peer === node.peer)) return undefined
  return `not asked, because ${newest.file} says that ${node.name} was removed. If that folder is of an earlier cluster, move it away or say --admin`
}

/**
 * The nodes with an address of this kind that may get a password or an app key: the founders that were not removed.
 * If none is left, the members that have joined beside them.
 */
export function nodesServing(
  kind: 'client' | 'api',
  { cluster, nodes }: ResolvedCluster,
): NodeSeed[] {
  const joined = joinedBeside(nodes, cluster.name)
  const folders = [...nodes, ...joined].map(({ data }) => data)
  const left = nodes.filter((it) => it[kind] && whyRemoved(it, nodes, folders) === undefined)
  if (left.length > 0) return left
  const members = newestMemberList(folders)?.members ?? []
  return joined.filter((it) => it[kind] && members.some(({ peer }) => peer === it.peer))
}

/**
 * Nodes that joined with a folder beside those of the file. After the first machines were replaced, only they
 * answer.
 */
function joinedBeside(nodes: readonly NodeSeed[], cluster: string): NodeSeed[] {
  const folders = new Set(nodes.map(({ data }) => dirname(data)))
  return [...folders].flatMap((folder) => {
    try {
      return joinedNodes(folder, cluster)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EACCES') return [] // facts need no right to read data
      throw error
    }
  })
}

/** The cluster file that somebody named, or that is in its place. `flag`: names a node instead. */
export function clusterFileOf(
  where: Pick<Whereabouts, 'dir' | 'config'>,
  flag: '--admin' | '--node',
): string {
  const own = where.config ?? join(where.dir ?? defaultDir, clusterFileName)
  const isNamed = where.config !== undefined || where.dir !== undefined
  const file = isNamed || existsSync(own) ? own : machineFile
  if (!existsSync(file)) {
    refuseHidden(file)
    const places = file === own ? `no ${own}` : `neither ${own} nor ${file}`
    throw new CommandFailed(
      'unreachable',
      `there is ${places}. Start a cluster with: flotilla up; or name a node with ${flag} HOST:PORT`,
    )
  }
  return file
}

/** A file in a folder that this user may not enter looks like none. Throws CommandFailed. */
function refuseHidden(file: string): void {
  try {
    statSync(file)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') {
      throw new CommandFailed('config', withCure(error))
    }
  }
}

/**
 * Reads the secret only when a node asks for the token. So nobody needs the right to read it just
 * to see facts. `folders`: the data folders of the nodes. Those on this machine know whether it was changed.
 */
function credentialsOf(
  where: Whereabouts,
  known: SecretSource | undefined,
  folders: readonly string[] = [],
): Credentials {
  const given = (where['admin-token'] ?? process.env['FLOTILLA_ADMIN_TOKEN'])?.trim()
  const path = where['secret-file']
  const secret: SecretSource | undefined = path === undefined ? known : { kind: 'file', path }
  return (clusterName) => {
    if (given !== undefined && given !== '' && path === undefined) return [given]
    if (secret === undefined) return []
    const secrets = currentSecrets(readSecret(secret), path === undefined ? folders : [])
    return secrets.map((it) => accessKeys(it, clusterName).adminToken)
  }
}

/**
 * Returns the first answer that a node gives. Throws CommandFailed `refused` if a node refuses the request, or all that
 * answer refuse the token; `unreachable` with the reason of each node.
 */
export async function askAny<T>(
  nodes: readonly KnownNode[],
  ask: (admin: AdminClient) => Promise<T>,
): Promise<T> {
  const errors: unknown[] = []
  let unaccepted: string | undefined
  for (const { admin } of nodes) {
    try {
      return await ask(admin)
    } catch (error) {
      if (error instanceof ConfigRefused) throw error // about a file here, not about the node
      if (refusesToken(error)) unaccepted ??= reasonOf(error)
      else if (error instanceof AdminRefused) throw new CommandFailed('refused', error.message)
      if (error instanceof AdminUnclear && error.isFinal)
        throw new CommandFailed('refused', error.reason)
      errors.push(error)
    }
  }
  if (unaccepted !== undefined) throw new CommandFailed('refused', unaccepted)
  throw new NobodyAnswered(nodes, errors)
}

/** No node has given an answer that is of use. `errors`: of each node, in their order. */
export class NobodyAnswered extends CommandFailed {
  /** Without the cure. */
  readonly reasons: string
  /** Of one node perhaps only the connection has failed. */
  readonly hasBreak: boolean

  constructor(nodes: readonly KnownNode[], errors: readonly unknown[], what = 'no node answered') {
    const reasons = reasonsOf(nodes, errors)
    super('unreachable', `${what}:\n${reasons}\n${howToReach(nodes, errors)}`)
    this.reasons = reasons
    this.hasBreak = errors.some(isBreak)
  }
}

/** A round over all nodes is begun again for so long after the first, ms. Above: they count as not answering. */
const roundsMs = 15_000

/** Repeats a round over all nodes that a broken connection has left without an answer. That must do no harm. */
export function inRounds<T>(round: () => Promise<T>): Promise<T> {
  const end = performance.now() + roundsMs
  return despiteBreaks(
    round,
    (error) => error instanceof NobodyAnswered && error.hasBreak && performance.now() < end,
  )
}

/** A line for each node. */
export function reasonsOf(nodes: readonly KnownNode[], errors: readonly unknown[]): string {
  return nodes.map(({ admin }, at) => `  ${admin.address}: ${reasonOf(errors[at])}`).join('\n')
}

function howToReach(nodes: readonly KnownNode[], errors: readonly unknown[]): string {
  if (!errors.every((error) => error instanceof AdminUnanswered && error.isAbsent)) {
    return 'If this lasts, look at the log of the node, or name another address with --admin HOST:PORT'
  }
  // A node that is known only by its address may be one of many that run.
  return nodes.every(({ name }) => name === null)
    ? 'Start that node, or name another with --admin HOST:PORT'
    : 'Start the nodes: systemctl start flotilla, or flotilla serve. Only for a cluster that up has made: flotilla up'
}

export type NodeAnswer<T> = { readonly value: T } | { readonly error: string }

/** Returns the answer of each node, in their order, or the reason why there is none. */
export function askAll<T>(
  nodes: readonly KnownNode[],
  ask: (admin: AdminClient) => Promise<T>,
): Promise<NodeAnswer<T>[]> {
  return Promise.all(
    nodes.map(({ admin }) =>
      ask(admin).then(
        (value) => ({ value }),
        (error: unknown) => ({ error: reasonOf(error) }),
      ),
    ),
  )
}

export function reasonOf(error: unknown): string {
  if (error instanceof AdminUnclear || error instanceof AdminUnanswered) return error.reason
  return whyUnanswered(error)
}
