import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { splitAddress } from '../../config/address.ts'
import type { Overrides } from '../../config/config.ts'
import { environmentName, optionNames, optionRow } from '../../config/options.ts'
import type { OptionName, Options } from '../../config/options.ts'
import { isFreePort } from '../../node/free-ports.ts'
import { readListener } from '../../session/listener-text.ts'
import { say } from '../output.ts'

/** The options that say where to listen. */
const placeOptions = ['grpc-listen', 'goim-listen', 'kim-listen', 'edge-base-port'] as const

/**
 * What a new node keeps of the options of the node that let it in. It keeps a place to listen only if it can listen
 * there: the two may share a machine, or the address may be one of the other machine. `peer`: its own address.
 * `file`: where the node stores them.
 */
export async function inheritedOptions(
  offered: Partial<Options>,
  peer: string,
  overrides: Overrides,
  file: string,
): Promise<Partial<Options>> {
  const kept = { ...offered, ...ownPaths(offered, overrides) }
  for (const name of placeOptions) {
    const value = offered[name]
    if (value === undefined) continue
    // Nothing is tried then: an edge beside a node would get the very listener of the other edges, and their clients.
    const hasOwn = ownValue(name, overrides) !== undefined
    const places =
      typeof value === 'number' ? [{ ...splitAddress(peer), port: value }] : value.map(readListener)
    if (!hasOwn && (await areFree(places))) continue
    delete kept[name]
    if (hasOwn) continue
    say(`this node cannot listen at ${String(value)}, and so goes without the cluster's ${name}`)
    say(`  to give it its own: --${name}, or the options in ${file}`)
  }
  return kept
}

/**
 * The paths that the node is given in place of offered ones that this machine lacks, so that it starts again without
 * its flags. Where it is given none, the offered one stays, and a person is told: a node must not go without TLS unasked.
 */
function ownPaths(offered: Partial<Options>, overrides: Overrides): Partial<Options> {
  const paths: Record<string, string> = {}
  for (const name of optionNames) {
    const path = String(offered[name] ?? '')
    if (optionRow(name).type !== 'path' || path === '' || existsSync(path)) continue
    const own = ownValue(name, overrides)
    if (own !== undefined) {
      paths[name] = own === '' ? '' : resolve(own)
      continue
    }
    const bring =
      name === 'backup-folder'
        ? 'mount the share there, or this node makes a folder on its own disk'
        : 'put the file there'
    say(`the node that let this one in has ${name} at ${path}; this user finds nothing there`)
    say(`  cure: ${bring}; or name another path with --${name}`)
  }
  return paths
}

function ownValue(name: OptionName, { environment, flags }: Overrides): string | undefined {
  return (flags[name] ?? environment[environmentName(name)])?.toString()
}

async function areFree(places: readonly { host: string; port: number }[]): Promise<boolean> {
  for (const { host, port } of places) if (!(await isFreePort(port, host))) return false
  return true
}
