import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { splitAddress } from '../../config/address.ts'
import { ConfigRefused } from '../../config/cluster-file.ts'
import type { ClusterFile, NodeSeed } from '../../config/cluster-file.ts'
import { readClusterFile, resolveCluster } from '../../config/config.ts'
import type { Overrides } from '../../config/config.ts'
import type { Options } from '../../config/options.ts'
import { createSecretFile } from '../../config/secrets.ts'
import { writeDurably } from '../../config/durable-file.ts'
import { readMembership, writeMembership } from '../../config/membership.ts'
import type { Membership } from '../../config/membership.ts'
import { isFreePort } from '../../node/free-ports.ts'
import { readListener } from '../../session/listener-text.ts'
import { makeFolder } from '../../store/make-folder.ts'
import { CommandFailed } from '../exit-codes.ts'
import { clusterFileName } from './find-cluster.ts'
import { joinedNodes } from './joined-nodes.ts'
import { listenersAt } from './other-ports.ts'
import type { OtherListeners } from './other-ports.ts'
import { makeOwnCertificates, ownTlsOptions, tlsFolder } from './own-certificates.ts'

/**
 * The folder of a cluster whose nodes all run on this machine:
 *
 *     cluster.json   a cluster file like any other, with names and addresses
 *     secret         random, mode 0600
 *     tls/           certificates, if it was started with --tls
 *     n1/ n2/ …      data
 *     n1.log …       what the nodes wrote
 *     n1.pid …       the processes that run
 *
 * A node that joined with `--data` inside this folder is started with the others.
 */
export interface ClusterFolder {
  readonly dir: string
  readonly file: string
  /** The nodes with which the cluster began. */
  readonly nodes: readonly NodeSeed[]
  /** Nodes that joined later and have their data in this folder. */
  readonly joined: readonly NodeSeed[]
  readonly drainTimeoutMs: number
  /** Clients connect by TLS. */
  readonly isTls: boolean
  /** Of the first node. */
  readonly listeners: OtherListeners
  /** Somebody has set the option `edges`, be it to 0. */
  readonly saysEdges: boolean
  /** True if the folder was made just now. */
  readonly fresh: boolean
}

export interface FolderOptions {
  readonly dir: string
  /** Undefined: as many as there are, or three. */
  readonly nodes: number | undefined
  /** The first of 4 × nodes ports in a row. Undefined: the first free ones. */
  readonly basePort: number | undefined
  readonly name: string
  /** Of a new cluster. Undefined: the usual number. */
  readonly partitions?: number
  readonly options: Partial<Options>
  /** The whole environment of the nodes. Options in it count more than those of the cluster file. */
  readonly environment: Overrides['environment']
  /**
   * Clients and nodes connect by TLS, with certificates that are made here. A known cluster is switched, but
   * not back. Undefined: as it is.
   */
  readonly tls?: boolean | undefined
}

const host = '127.0.0.1'
const defaultNodes = 3
/** Where the search for free ports begins. Clients of this protocol know this port. */
const firstPort = 6060
/**
 * Above this, the system uses ports for outgoing connections, and one of them might be in the way
 * later.
 */
const lastPort = 32_000
const blockStep = 100
/** With paths from the cluster file on, so that the folder may be moved. */
const tlsOptions = ownTlsOptions('.')

/** Opens the folder, or makes a new one. Throws CommandFailed or ConfigRefused. */
export async function openClusterFolder(requested: FolderOptions): Promise<ClusterFolder> {
  const dir = resolve(requested.dir)
  const file = join(dir, clusterFileName)
  if (!existsSync(file)) return newFolder(dir, file, requested)
  const known = readClusterFile(file)
  if (requested.tls === false && known.options?.['client-tls-cert']) {
    const cure = `leave it out, take the options of TLS out of ${file}, or start another cluster with --dir`
    throw new ConfigRefused(file, [{ at: '--no-tls', says: 'this cluster has TLS', cure }])
  }
  const tls = requested.tls === true ? tlsOptions : {}
  const content = { ...known, options: { ...known.options, ...tls } }
  const { environment } = requested
  const { nodes, options, sources } = resolveCluster(content, file, { environment, flags: {} })
  if (requested.nodes !== undefined && requested.nodes !== nodes.length) {
    throw new ConfigRefused(file, [
      {
        at: '--nodes',
        says: `${requested.nodes} nodes are wanted, and this folder holds a cluster of ${nodes.length}`,
        cure: 'leave --nodes out, or start another cluster with --dir',
      },
    ])
  }
  const joined = joinedNodes(dir)
  const folder = {
    dir,
    file,
    nodes,
    joined,
    drainTimeoutMs: options['drain-timeout-ms'],
    isTls: options['client-tls-cert'] !== '',
    listeners: {
      'grpc-listen': options['grpc-listen'],
      'goim-listen': options['goim-listen'],
      'kim-listen': options['kim-listen'],
    },
    saysEdges: sources.edges !== 'default',
    fresh: false,
  }
  const isSwitch = JSON.stringify(content.options) !== JSON.stringify(known.options ?? {})
  if (isSwitch) await refuseBusy(folder)
  if (requested.tls === true) switchToTls(dir, content, joined)
  if (existsSync(join(dir, tlsFolder))) await makeOwnCertificates(dir, Date.now())
  return folder
}

/** All nodes of the folder start together, so none has to talk to one without TLS. */
function switchToTls(dir: string, content: ClusterFile, joined: readonly NodeSeed[]): void {
  const options = ownTlsOptions(dir)
  writeClusterFile(join(dir, clusterFileName), content)
  for (const { data } of joined) {
    const known = readMembership(data) as Membership
    writeMembership(data, { ...known, options: { ...known.options, ...options } })
  }
  makeFolder(join(dir, tlsFolder))
}

/** The file appears whole or not at all, because a second start may be reading it. */
function writeClusterFile(file: string, content: ClusterFile): void {
  writeDurably(file, `${JSON.stringify(content, null, 2)}\n`)
}

async function newFolder(
  dir: string,
  file: string,
  requested: FolderOptions,
): Promise<ClusterFolder> {
  const count = requested.nodes ?? defaultNodes
  const base = requested.basePort ?? (await freeBlock(4 * count, firstPort))
  const nodes = Array.from({ length: count }, (_, i) => ({
    name: `n${i + 1}`,
    client: `${host}:${base + i}`,
    admin: `${host}:${base + count + i}`,
    peer: `${host}:${base + 2 * count + i}`,
    api: `${host}:${base + 3 * count + i}`,
    data: `n${i + 1}`,
  }))
  const content: ClusterFile = {
    cluster: {
      name: requested.name,
      secretFile: 'secret',
      profile: 'development',
      ...(requested.partitions === undefined ? {} : { partitions: requested.partitions }),
    },
    nodes,
    options: { ...requested.options, ...(requested.tls === true ? tlsOptions : {}) },
  }
  // Before anything is written: a later start keeps the ports and the number of nodes.
  resolveCluster(content, file, { environment: requested.environment, flags: {} })
  const busy = requested.basePort === undefined ? [] : await busyPorts(nodes.flatMap(portsOf))
  if (busy.length > 0) {
    const cure = 'Say another --base-port, or leave it out: then free ports are taken'
    throw new CommandFailed('failed', `another program listens at port ${busy.join(', ')}. ${cure}`)
  }
  makeFolder(dir)
  createSecretFile(join(dir, 'secret'))
  writeClusterFile(file, content)
  return { ...(await openClusterFolder({ ...requested, nodes: undefined })), fresh: true }
}

/** Finds the first of `length` ports in a row that are free now, from `start` on. */
export async function freeBlock(length: number, start: number, on = host): Promise<number> {
  for (let base = start; base + length < lastPort; base += blockStep) {
    const busy = await busyPorts(
      Array.from({ length }, (_, i) => base + i),
      on,
    )
    if (busy.length === 0) return base
  }
  throw new CommandFailed(
    'failed',
    `no ${length} successive free ports were found; choose with --base-port`,
  )
}

/** Throws CommandFailed unless every node of the folder can listen where it is to. */
export async function refuseBusy({ nodes, joined, listeners }: ClusterFolder): Promise<void> {
  const ports = [...nodes, ...joined].flatMap((seed, place) => {
    const others = Object.values(listenersAt(place, listeners)).flat()
    return [...portsOf(seed), ...others.map((text) => readListener(text).port)]
  })
  const busy = await busyPorts(ports)
  if (busy.length === 0) return
  throw new CommandFailed(
    'failed',
    `another program listens at port ${busy.join(', ')}, perhaps a node that was started by hand. Stop that, or start a new cluster with another --dir and without --base-port: it takes free ports`,
  )
}

export function portsOf({ client, admin, peer, api }: NodeSeed): number[] {
  const addresses = [client, admin, peer, ...(api === undefined ? [] : [api])]
  return addresses.map((address) => splitAddress(address).port)
}

/** Those of `ports` on which nobody can listen now. */
export async function busyPorts(ports: readonly number[], on = host): Promise<number[]> {
  const busy = await Promise.all(
    ports.map(async (port) => ((await isFreePort(port, on)) ? [] : [port])),
  )
  return busy.flat()
}
