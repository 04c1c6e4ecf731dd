import { sep } from 'node:path'
import type { Complaint } from './cluster-file.ts'
import type { NodeConfig } from './config.ts'
import { membershipSlips } from './membership.ts'
import { optionNames, optionRow } from './options.ts'

/**
 * What counts as it is written, but was hardly meant so. A node only warns of it, because it may have run with it
 * for long: its data may be in a folder called `~`.
 */
export function slipsOf(config: Omit<NodeConfig, 'self'>): Complaint[] {
  const { cluster, nodes, options, joined } = config
  const paths = optionNames.filter((name) => optionRow(name).type === 'path')
  return [
    ...(cluster.secret.kind === 'file' ? pathSlips('the secret', cluster.secret.path) : []),
    ...nodes.flatMap(({ name, data }) => pathSlips(`the data of ${name}`, data)),
    ...paths.flatMap((name) => pathSlips(`options.${name}`, String(options[name]))),
    ...(joined === null ? [] : nodes.flatMap(({ data }) => membershipSlips(data))),
  ]
}

const oddParts = [
  [/^(~|\$\{?[A-Z_]+\}?|%[A-Z_]+%)$/, 'is taken as a name: ~ and variables are not replaced'],
  [/^\s|\s$|[\p{Cc}\p{Cf}]/u, 'has a character that you cannot see'],
] as const

function pathSlips(at: string, path: string): Complaint[] {
  const cure =
    'write the path out in full; if something is there already, stop the node and move it'
  return oddParts.flatMap(([odd, why]) => {
    const part = path.split(sep).find((it) => odd.test(it))
    if (part === undefined) return []
    return [{ at, says: `in ${JSON.stringify(path)}, ${JSON.stringify(part)} ${why}`, cure }]
  })
}
