import { join } from 'node:path'
import { freePorts } from './free-ports.ts'

/** Addresses of one node, `host:port`. */
export interface NodeAddresses {
  readonly name: string
  readonly peer: string
  readonly client: string
  readonly admin: string
}

/** The API key of clusters with the development profile. */
export const developmentApiKey = 'AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K'

/** The cluster file that all nodes are started with; the only place that knows its format. */
export function clusterConfig(
  nodes: readonly NodeAddresses[],
  folder: string,
  options: {
    readonly partitions: number
    readonly replicas: number
    readonly secretFile: string
    readonly zones: readonly string[]
  },
): unknown {
  return {
    cluster: {
      name: 'jepsen-lite',
      partitions: options.partitions,
      replicationFactor: options.replicas,
      profile: 'development',
      secretFile: options.secretFile,
    },
    nodes: nodes.map((node, i) => ({
      ...node,
      data: join(folder, node.name),
      zone: options.zones[i],
    })),
    options: {},
  }
}

/** Free ones on this machine. */
export async function newAddresses(names: readonly string[]): Promise<NodeAddresses[]> {
  const ports = await freePorts(names.length * 3)
  const address = (i: number): string => `127.0.0.1:${ports[i]}`
  return names.map((name, i) => ({
    name,
    peer: address(i * 3),
    client: address(i * 3 + 1),
    admin: address(i * 3 + 2),
  }))
}
