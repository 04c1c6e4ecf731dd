import { isIPv4 } from 'node:net'
import { clusterDefaults } from './cluster-file.ts'
import type { ClusterFile, Complaint, NodeSeed, Profile } from './cluster-file.ts'
import { isEveryNetwork } from './address.ts'
import type { Options } from './options.ts'
import { protocolContradictions, protocolDangers } from './protocol-contradictions.ts'
import { shownUrl } from './url-password.ts'
import { isIceUrl } from '../session/ice-servers.ts'
import { isNetwork } from '../session/client-address.ts'

/**
 * An event loop often stalls for 20 to 40 ms. An election timeout near that would cause elections
 * for nothing.
 */
const minElectionTimeoutMs = 150

/** Values that are legal alone and contradict each other. Empty: none. */
export function contradictions(file: ClusterFile, options: Options): Complaint[] {
  return [...ofCluster(file, options), ...ofNodes(file.nodes), ...optionContradictions(options)]
}

function ofCluster(file: ClusterFile, options: Options): Complaint[] {
  const found: Complaint[] = []
  const { partitions, replicationFactor, profile, secret } = { ...clusterDefaults, ...file.cluster }
  if ((partitions & (partitions - 1)) !== 0) {
    const below = 2 ** Math.floor(Math.log2(partitions))
    found.push({
      at: 'cluster.partitions',
      says: `${partitions} is not a power of two`,
      cure: `use ${below} or ${below * 2}`,
    })
  }
  found.push(...profileDangers(options, profile))
  if (profile !== 'production') return found
  if (secret !== undefined) {
    found.push({
      at: 'cluster.secret',
      says: 'a production cluster keeps no secret in its file',
      cure: 'put it into a file of mode 0600 and name that in secretFile',
    })
  }
  // Left out, it is no mistake: with each node that joins there are more replicas, up to the default.
  if (file.cluster.replicationFactor !== undefined && file.nodes.length < replicationFactor) {
    found.push({
      at: 'cluster.replicationFactor',
      says: `${replicationFactor} replicas do not fit on ${file.nodes.length} node(s)`,
      cure: `list ${replicationFactor} nodes, or leave replicationFactor out: then there are as many replicas as nodes, and three when others have joined`,
    })
  }
  return found
}

/** Options of development that would let anybody in. */
export function profileDangers(options: Options, profile: Profile): Complaint[] {
  const found = protocolDangers(options, profile)
  if (profile === 'production' && options['debug-code'] !== 0) {
    found.push({
      at: 'options.debug-code',
      says: 'with a code that everybody knows anybody could take over accounts',
      cure: 'leave it out; it is for development',
    })
  }
  return found
}

function ofNodes(nodes: readonly NodeSeed[]): Complaint[] {
  const found: Complaint[] = []
  const taken = new Map<string, string>()
  const claim = (thing: string, value: string, by: string) => {
    const other = taken.get(`${thing} ${value}`)
    if (other === undefined) taken.set(`${thing} ${value}`, by)
    else
      found.push({
        at: by,
        says: `its ${thing} ${value} is also that of ${other}`,
        cure: `give each its own ${thing}`,
      })
  }
  for (const [i, node] of nodes.entries()) {
    claim('name', node.name, `nodes.${i}`)
    for (const kind of ['peer', 'client', 'admin', 'api'] as const) {
      const address = node[kind]
      if (address === undefined) continue
      // Nobody is sent to the address of the API, so it may mean every network, on every machine.
      if (kind !== 'api' || !isEveryNetwork(address)) {
        claim('address', address, `nodes.${i}.${kind}`)
      }
      const port = Number(address.slice(address.lastIndexOf(':') + 1))
      if (port < 1 || port > 65_535) {
        found.push({
          at: `nodes.${i}.${kind}`,
          says: `there is no port ${port}`,
          cure: 'use a port from 1 to 65535',
        })
      }
      const host = hostOf(address)
      if (/^[\d.]+$/.test(host) && !isIPv4(host)) {
        found.push({
          at: `nodes.${i}.${kind}`,
          says: `${host} is no address`,
          cure: 'write four numbers from 0 to 255, as in 10.0.0.1',
        })
      }
      if (kind !== 'api' && isEveryNetwork(address)) {
        found.push({
          at: `nodes.${i}.${kind}`,
          says: `nobody can connect to ${address}`,
          cure: `write the address that others reach it under, and this one into listen.${kind}`,
        })
      }
    }
    // Nodes on two machines may have the same path. On one machine their addresses have the same
    // host.
    claim('data folder', `${hostOf(node.peer)} ${node.data}`, `nodes.${i}.data`)
  }
  const zoned = nodes.filter((node) => node.zone !== undefined).length
  if (zoned !== 0 && zoned !== nodes.length) {
    found.push({
      at: 'nodes',
      says: 'some nodes have a zone and some have none',
      cure: 'give every node a zone, or none',
    })
  }
  return found
}

export function optionContradictions(options: Options): Complaint[] {
  const found: Complaint[] = []
  const election = options['election-ticks']
  const heartbeat = options['heartbeat-ticks']
  if (election < 3 * heartbeat) {
    found.push({
      at: 'options.election-ticks',
      says: `${election} ticks leave no room for a lost heartbeat (every ${heartbeat})`,
      cure: `use at least ${3 * heartbeat}, or a smaller heartbeat-ticks`,
    })
  }
  const electionMs = election * options['tick-ms']
  if (electionMs < minElectionTimeoutMs) {
    found.push({
      at: 'options.tick-ms',
      says: `an election timeout of ${electionMs} ms is within the normal pauses of a process`,
      cure: `keep tick-ms × election-ticks at ${minElectionTimeoutMs} ms or more`,
    })
  }
  if (options['session-queue-bytes'] < options['max-message-size']) {
    found.push({
      at: 'options.session-queue-bytes',
      says: `a message of max-message-size (${options['max-message-size']} bytes) would never fit`,
      cure: 'make it at least max-message-size',
    })
  }
  found.push(...badUrls(options))
  const canSend = options['code-delivery'] !== '' || options['debug-code'] !== 0
  for (const method of options['required-credentials']) {
    if (canSend && ['email', 'tel'].includes(method)) continue
    found.push({
      at: 'options.required-credentials',
      says: canSend ? `${method} is neither email nor tel` : 'nothing here can send codes',
      cure: canSend ? 'use email, tel or both' : 'name a file in the option code-delivery',
    })
  }
  if (options['backup-folder'] !== '' && options['backup-s3'] !== '') {
    found.push({
      at: 'options.backup-s3',
      says: 'the cluster backs itself up to one place',
      cure: 'leave out backup-folder or backup-s3',
    })
  }
  return [...found, ...tlsContradictions(options)]
}

function badUrls(options: Options): Complaint[] {
  const servers = options['ice-servers'].filter((url) => !isIceUrl(url))
  const collectors = options['trace-collectors'].filter((url) => !URL.canParse(url))
  return [
    ...servers.map((url) => ({
      at: 'options.ice-servers',
      says: `${shownUrl(url)} is no address of a STUN or TURN server`,
      cure: 'write stun:HOST:PORT or turn:HOST:PORT?transport=udp, without user and password',
    })),
    ...collectors.map((url) => ({
      at: 'options.trace-collectors',
      says: `${shownUrl(url)} is no URL`,
      cure: 'write it as http://HOST:4318/v1/traces; in a password write / as %2F, ? as %3F and # as %23',
    })),
  ]
}

function tlsContradictions(options: Options): Complaint[] {
  const found: Complaint[] = []
  const half = options['client-tls-cert'] === '' ? 'client-tls-cert' : 'client-tls-key'
  if ((options['client-tls-cert'] === '') !== (options['client-tls-key'] === '')) {
    found.push({
      at: `options.${half}`,
      says: 'the client address has a certificate without a key, or a key without a certificate',
      cure: 'name both client-tls-cert and client-tls-key, or none',
    })
  }
  const peerFiles = (['peer-tls-cert', 'peer-tls-key', 'peer-tls-ca'] as const).filter(
    (name) => options[name] === '',
  )
  if (options['peer-tls'] !== 'off' && peerFiles.length > 0) {
    found.push({
      at: 'options.peer-tls',
      says: `TLS between nodes needs ${peerFiles.join(', ')}`,
      cure: 'name the files; flotilla up --tls shows a cluster that has them',
    })
  }
  found.push(...protocolContradictions(options))
  const proxies = options['trusted-proxies']
  for (const network of proxies) {
    if (isNetwork(network)) continue
    found.push({
      at: 'options.trusted-proxies',
      says: `${JSON.stringify(network)} is neither an address nor a network`,
      cure: 'write addresses such as 10.0.0.7 and networks such as 10.0.0.0/8 or fd00::/8, no names',
    })
  }
  if (options['proxy-protocol'] && proxies.length === 0) {
    found.push({
      at: 'options.proxy-protocol',
      says: 'no proxy is trusted, so no PROXY header would be read',
      cure: 'name the addresses of the proxies in trusted-proxies',
    })
  }
  return found
}

function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'))
}
