import { splitAddress } from '../../config/address.ts'
import type { Overrides } from '../../config/config.ts'
import { membershipFile } from '../../config/membership.ts'
import { environmentName } from '../../config/options.ts'
import type { Options } from '../../config/options.ts'
import { isFreePort } from '../../node/free-ports.ts'
import { readListener } from '../../session/listener-text.ts'
import { say } from '../output.ts'

/** The options that say where to listen. */
const placeOptions = ['grpc-listen', 'goim-listen', 'kim-listen', 'edge-base-port'] as const

/**
 * What a new node keeps of the options of the node that let it in. It keeps a place to listen only if it can listen
 * there: the two may share a machine, or the address may be one of the other machine. `peer`: its own address.
 */
export async function inheritedOptions(
  offered: Partial<Options>,
  peer: string,
  { environment, flags }: Overrides,
): Promise<Partial<Options>> {
  const kept = { ...offered }
  for (const name of placeOptions) {
    const value = offered[name]
    if (value === undefined) continue
    // Nothing is tried then: an edge beside a node would get the very listener of the other edges, and their clients.
    const hasOwn = (flags[name] ?? environment[environmentName(name)]) !== undefined
    const places =
      typeof value === 'number' ? [{ ...splitAddress(peer), port: value }] : value.map(readListener)
    if (!hasOwn && (await areFree(places))) continue
    delete kept[name]
    if (hasOwn) continue
    say(`this node cannot listen at ${String(value)}, and so goes without the cluster's ${name}`)
    say(`  to give it its own: --${name}, or the options in its ${membershipFile}`)
  }
  return kept
}

async function areFree(places: readonly { host: string; port: number }[]): Promise<boolean> {
  for (const { host, port } of places) if (!(await isFreePort(port, host))) return false
  return true
}
