import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { CommandModule } from 'yargs'
import { environmentName, optionNames, optionRow, shownOptions } from '../../config/options.ts'
import type { CertificateRemark } from '../../config/certificates.ts'
import { loadCluster } from '../../config/config.ts'
import type { ResolvedCluster } from '../../config/config.ts'
import { clusterFileSchema } from '../../config/cluster-file.ts'
import type { Profile } from '../../config/cluster-file.ts'
import { changeMembership, memberConfig, membershipFile } from '../../config/membership.ts'
import { checkForStart } from '../cluster/config-check.ts'
import { CommandFailed } from '../exit-codes.ts'
import { optionFlags, overridesOf } from '../option-flags.ts'
import { optionReference } from '../option-reference.ts'
import { print, printJson, printTable } from '../output.ts'

interface ConfigArguments {
  readonly config: string
  readonly json: boolean
}

const fileOption = {
  type: 'string',
  demandOption: true,
  requiresArg: true,
  describe: 'cluster file',
} as const
const jsonOption = { type: 'boolean', default: false, describe: 'print JSON' } as const

const dataOption = {
  type: 'string',
  requiresArg: true,
  describe: 'data folder of a node that has joined',
} as const

interface CheckArguments {
  readonly config: string | undefined
  readonly data: string | undefined
  readonly json: boolean
}

const checkCommand: CommandModule<object, CheckArguments> = {
  command: 'check',
  describe:
    'check a cluster file or a node that has joined, the environment and the flags as serve would; start nothing',
  builder: (y) =>
    y
      .option('config', { ...fileOption, demandOption: false, conflicts: 'data' })
      .option('data', dataOption)
      .option('json', jsonOption)
      .options(optionFlags()) as never,
  handler: async (argv) => {
    const source = argv.config ?? argv.data
    if (source === undefined) throw new CommandFailed('usage', 'say --config FILE or --data DIR')
    const overrides = overridesOf({ ...argv })
    const config =
      argv.config === undefined
        ? memberConfig(source, {}, overrides)
        : { ...loadCluster(source, overrides), joined: null }
    const { cluster, nodes } = config
    const remarks = await checkForStart(config)
    if (argv.json) {
      const names = nodes.map((node) => node.name)
      return printJson({ ok: true, cluster: cluster.name, nodes: names, remarks })
    }
    const which = config.joined === null ? `${nodes.length} node(s)` : `in ${cluster.profile}`
    print(`${source} is good: cluster ${cluster.name}, ${which}`)
    printRemarks(remarks)
  },
}

interface SetArguments {
  readonly data: string
  readonly profile: Profile | undefined
  readonly json: boolean
}

const setCommand: CommandModule<object, SetArguments> = {
  command: 'set',
  describe: 'store a profile or options for the next start of a node that has joined',
  builder: (y) =>
    y
      .option('data', { ...dataOption, demandOption: true })
      .option('profile', {
        choices: ['development', 'production'] as const,
        requiresArg: true,
        describe: 'the one that the cluster file has now',
      })
      .option('json', jsonOption)
      .options(optionFlags()) as never,
  handler: async (argv) => {
    const overrides = overridesOf({ ...argv })
    if (argv.profile === undefined && Object.keys(overrides.flags).length === 0) {
      throw new CommandFailed('usage', 'say what to set: --profile production, or an option')
    }
    refuseOtherUser(join(argv.data, membershipFile))
    const { config, remarks } = await changeMembership(
      argv.data,
      argv.profile,
      overrides,
      checkForStart,
    )
    const { self, cluster } = config
    if (argv.json) return printJson({ node: self.name, profile: cluster.profile, remarks })
    print(`stored; ${self.name} has it from its next start, in ${cluster.profile}. Restart it`)
    printRemarks(remarks)
  },
}

function printRemarks(remarks: readonly CertificateRemark[]): void {
  for (const { at, says, cure } of remarks) print(`  ${at}: ${says}\n      cure: ${cure}`)
}

/** The new file would belong to this user, and the node could not read it. */
function refuseOtherUser(path: string): void {
  const owner = statSync(path, { throwIfNoEntry: false })?.uid
  if (owner === undefined || owner === (process.getuid?.() ?? owner)) return
  const cure = `Run this as the user of the node: sudo -u '#${owner}' flotilla config set …`
  throw new CommandFailed('usage', `${path} belongs to another user. ${cure}`)
}

const printCommand: CommandModule<object, ConfigArguments> = {
  command: 'print',
  describe: 'print the configuration as it would be used, and where each value comes from',
  builder: (y) =>
    y.option('config', fileOption).option('json', jsonOption).options(optionFlags()) as never,
  handler: (argv) => {
    const loaded = loadCluster(argv.config, overridesOf({ ...argv }))
    const resolved = { ...loaded, options: shownOptions(loaded.options) }
    if (argv.json) printJson(shown(resolved))
    else show(resolved)
  },
}

const schemaCommand: CommandModule = {
  command: 'schema',
  describe: 'print the JSON schema of cluster files',
  builder: (y) => y.option('json', { ...jsonOption, describe: 'it is JSON anyway' }),
  handler: () => print(JSON.stringify(clusterFileSchema, null, 2)),
}

const referenceCommand: CommandModule = {
  command: 'reference',
  describe: 'print what every option means, as Markdown',
  handler: () => print(optionReference().trimEnd()),
}

export const configCommand: CommandModule = {
  command: 'config <command>',
  describe: 'check or print a configuration, or change that of a node that has joined',
  builder: (y) =>
    y
      .command(printCommand)
      .command(checkCommand)
      .command(setCommand)
      .command(schemaCommand)
      .command(referenceCommand)
      .demandCommand(1, 'Say what to do: print, check, set, schema or reference.'),
  handler: () => {},
}

/** Everything except the secret. */
function shown({ cluster, nodes, options, sources }: ResolvedCluster): object {
  const secret =
    cluster.secret.kind === 'file' ? { secretFile: cluster.secret.path } : { secret: '[redacted]' }
  return { cluster: { ...cluster, secret: undefined, ...secret }, nodes, options, sources }
}

function show({ cluster, nodes, options, sources }: ResolvedCluster): void {
  print(`cluster ${cluster.name} (${cluster.profile})`)
  print(
    `  partitions ${cluster.partitions}, replication factor ${cluster.replicationFactor}, virtual nodes ${cluster.virtualNodes}`,
  )
  print(`  secret ${cluster.secret.kind === 'file' ? cluster.secret.path : '[redacted]'}\n`)
  printTable(
    ['node', 'client', 'peer', 'admin', 'data', 'zone'],
    nodes.map((n) => [n.name, n.client, n.peer, n.admin, n.data, n.zone ?? '–']),
  )
  print()
  printTable(
    ['option', 'value', 'unit', 'from', 'environment'],
    optionNames.map((name) => {
      const row = optionRow(name)
      return [
        name,
        String(options[name]),
        row.type === 'number' ? row.unit : '',
        sources[name],
        environmentName(name),
      ]
    }),
  )
}
