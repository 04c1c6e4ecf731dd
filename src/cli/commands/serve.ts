import { write } from 'node:fs'
import { isatty } from 'node:tty'
import type { CommandModule } from 'yargs'
import { isAddress } from '../../config/address.ts'
import { ConfigRefused } from '../../config/cluster-file.ts'
import type { Addresses } from '../../config/cluster-file.ts'
import { loadCluster, nodeConfig } from '../../config/config.ts'
import type { NodeConfig } from '../../config/config.ts'
import { draftConfig, memberConfig, rememberAddresses } from '../../config/membership.ts'
import type { DraftMembership } from '../../config/membership.ts'
import type { NodeRun } from '../../node/run-node.ts'
import type { StartNode } from '../../node/running-node.ts'
import { CommandFailed } from '../exit-codes.ts'
import { optionFlags, overridesOf } from '../option-flags.ts'
import { print, printTable, strong } from '../output.ts'
import { wholeNumber } from '../whole-number.ts'

interface ServeArguments {
  readonly config: string | undefined
  readonly node: string | undefined
  readonly join: readonly string[] | undefined
  readonly token: string | undefined
  readonly data: string | undefined
  readonly name: string | undefined
  readonly zone: string | undefined
  readonly role: 'data' | 'edge' | undefined
  readonly peer: string | undefined
  readonly client: string | undefined
  readonly admin: string | undefined
  readonly api: string | undefined
  readonly 'listen-peer': string | undefined
  readonly 'listen-client': string | undefined
  readonly 'listen-admin': string | undefined
  readonly explain: boolean
  readonly 'ready-fd': number | undefined
  readonly 'until-stdin-ends': boolean
  readonly 'beside-data-node': boolean
}

export const serveCommand: CommandModule<object, ServeArguments> = {
  command: 'serve',
  describe: 'run one node of a cluster in this process, until SIGTERM or SIGINT',
  // yargs lays out the help of every command that runs, which takes long with all options.
  builder: (y, isHelp?: boolean) =>
    y
      .option('config', {
        type: 'string',
        requiresArg: true,
        conflicts: Object.keys(joinFlags),
        describe: 'for a founder: cluster file; cluster-config/ has examples',
      })
      .option('node', {
        type: 'string',
        requiresArg: true,
        describe: 'name of the founder to run; may be left out when the file lists one',
      })
      .options(joinFlags)
      .option('explain', {
        type: 'boolean',
        default: false,
        describe: 'check the configuration, print the start and the stop plan, start nothing',
      })
      .option('ready-fd', {
        ...wholeNumber(
          '--ready-fd',
          'descriptor that gets a line when the node is ready',
          [3, 1_023],
        ),
        hidden: true,
      })
      .option('until-stdin-ends', { type: 'boolean', default: false, hidden: true })
      .option('beside-data-node', { type: 'boolean', default: false, hidden: true })
      .options(optionFlags({ hidden: !isHelp })) as never,
  handler: async (argv) => {
    const config = await configOf(argv)
    const { NodeRun } = await import('../../node/run-node.ts') // loaded only here, so that other commands start faster
    const isBeside = argv['beside-data-node']
    const run = new NodeRun(
      config,
      startNode,
      argv.explain ? noProcess : process,
      undefined,
      isBeside,
    )
    if (argv.explain) {
      explain(run)
      return
    }
    // In a terminal, SIGHUP says that it was closed, and the node ends with it.
    if (!isatty(1) && !isatty(2)) run.lifecycle.ignoreHangUps()
    if (argv['until-stdin-ends']) stopWithParent(run)
    await run.start()
    run.manageMemory()
    rememberAddresses(config)
    const readyFd = argv['ready-fd'] // the parent has the deadline
    if (readyFd !== undefined && (await run.untilReady(Infinity))) tellParent(readyFd)
  },
}

const joinGroup = 'Joining a running cluster:'
const joinFlags = {
  join: {
    type: 'string',
    array: true,
    requiresArg: true,
    group: joinGroup,
    describe: 'admin address of a member, host:port; several make it survive the loss of one',
  },
  token: {
    type: 'string',
    requiresArg: true,
    implies: 'join',
    group: joinGroup,
    describe: 'from flotilla token new (FLOTILLA_JOIN_TOKEN)',
  },
  data: {
    type: 'string',
    requiresArg: true,
    group: joinGroup,
    describe: 'data folder; alone it starts a node that has joined [./NAME]',
  },
  name: {
    type: 'string',
    requiresArg: true,
    group: joinGroup,
    describe: 'name of the new node, for ever [the name of this machine]',
  },
  zone: {
    type: 'string',
    requiresArg: true,
    group: joinGroup,
    describe: 'failure zone of the new node; say it for every node or for none',
  },
  role: {
    choices: ['data', 'edge'] as const,
    requiresArg: true,
    implies: 'join',
    group: joinGroup,
    describe: 'edge: the new node serves clients and never holds anything [data]',
  },
  peer: {
    type: 'string',
    requiresArg: true,
    group: joinGroup,
    describe: 'address for other nodes, host:port [free ports]',
  },
  client: { type: 'string', requiresArg: true, group: joinGroup, describe: 'address for clients' },
  admin: { type: 'string', requiresArg: true, group: joinGroup, describe: 'address for admins' },
  api: {
    type: 'string',
    requiresArg: true,
    group: joinGroup,
    describe: 'where to listen for programs of the operator (docs/api.md) [nowhere]',
  },
  'listen-peer': {
    type: 'string',
    requiresArg: true,
    group: joinGroup,
    describe:
      'where to listen instead, as 0.0.0.0:6062 in a container; a founder has listen in its file',
  },
  'listen-client': { type: 'string', requiresArg: true, group: joinGroup, describe: 'the same' },
  'listen-admin': { type: 'string', requiresArg: true, group: joinGroup, describe: 'the same' },
} as const

/**
 * The configuration of a node of the first start, of one that joins now, or of one that has joined.
 * Throws CommandFailed or ConfigRefused.
 */
async function configOf(argv: ServeArguments): Promise<NodeConfig> {
  const overrides = overridesOf({ ...argv })
  if (argv.config !== undefined) {
    return nodeConfig(loadCluster(argv.config, overrides), argv.node, argv.config)
  }
  refuseBadAddresses(argv)
  const given = (prefix: '' | 'listen-'): Partial<Addresses> =>
    Object.fromEntries(
      (['peer', 'client', 'admin'] as const).flatMap((kind) => {
        const address = argv[`${prefix}${kind}`]
        return address === undefined ? [] : [[kind, address]]
      }),
    )
  const addresses = given('')
  const withApi = { ...addresses, ...(argv.api === undefined ? {} : { api: argv.api }) }
  const listen = given('listen-')
  const { join: members, token, name, data, zone } = argv
  const role = argv.role === 'edge' ? 'edge' : undefined
  if (members === undefined) {
    if (data !== undefined) {
      const config = memberConfig(data, withApi, overrides, listen)
      refuseOtherNode(argv, config)
      return config
    }
    const ways = '--config FILE --node NAME, --join HOST:PORT --token T, or --data DIR'
    throw new CommandFailed('usage', `say what to serve: ${ways}`)
  }
  if (argv.explain) throw new CommandFailed('usage', '--explain does not go with --join')
  const { joinHere } = await import('../cluster/join-here.ts')
  const { checkNewNode } = await import('../cluster/config-check.ts')
  // An edge beside a node has the options of that node, which runs, and shares its ports with other edges.
  const check = argv['beside-data-node']
    ? undefined
    : async (draft: DraftMembership, home: string) =>
        checkNewNode(draftConfig(draft, home, withApi, overrides, listen), addresses)
  const wanted = { members, token, name, data, zone, addresses, overrides }
  const folder = await joinHere({ ...wanted, role, check })
  return memberConfig(folder, withApi, overrides, listen)
}

const addressFlags = [
  'peer',
  'client',
  'admin',
  'api',
  'listen-peer',
  'listen-client',
  'listen-admin',
] as const

/** Before a join: afterwards the cluster would have a member that does not run. */
function refuseBadAddresses(argv: ServeArguments): void {
  const faults = addressFlags
    .filter((flag) => argv[flag] !== undefined && !isAddress(argv[flag]))
    .map((flag) => ({
      at: `--${flag}`,
      says: `${JSON.stringify(argv[flag])} is not host:port`,
      cure: 'use a host name or address and a port from 1 to 65535',
    }))
  if (faults.length > 0) throw new ConfigRefused('the command line', faults)
}

/** Name and zone are given when a node joins. To say them again is allowed. */
function refuseOtherNode(argv: ServeArguments, { self }: NodeConfig): void {
  for (const flag of ['name', 'zone'] as const) {
    if (argv[flag] === undefined || argv[flag] === (self[flag] ?? '')) continue
    const has = self[flag] === undefined ? `no ${flag}` : `the ${flag} ${self[flag]}`
    throw new CommandFailed(
      'usage',
      `the node in ${self.data} has joined with ${has}. Leave --${flag} out, or join as a new node with an empty folder`,
    )
  }
}

const startNode: StartNode = async (config, deps) => {
  const { FlotillaNode } = await import('../../node/node.ts')
  return FlotillaNode.start(config, deps)
}

const noProcess = { on: () => undefined, exit: () => undefined }

function explain(run: NodeRun): void {
  const { self, cluster } = run.config
  print(
    `${self.name} of ${cluster.name}: client ${self.client}, peer ${self.peer}, admin ${self.admin}, data ${self.data}`,
  )
  for (const [title, steps] of [
    ['start plan', run.startPlan()],
    ['stop plan', run.stopPlan()],
  ] as const) {
    print(`\n${strong(title)}`)
    printTable(
      ['step', 'does', 'at most ms'],
      steps.map((step) => [step.name, step.says, step.deadlineMs]),
    )
  }
}

/**
 * When the parent process ends, for whatever reason, this stream closes. The node then drains as
 * after a signal.
 */
function stopWithParent(run: NodeRun): void {
  process.stdin.resume()
  process.stdin.on('error', () => run.lifecycle.signal('parent gone'))
  process.stdin.on('end', () => run.lifecycle.signal('parent gone'))
}

/** Tells the parent process by an empty line that the node is ready. */
function tellParent(fd: number): void {
  write(fd, '\n', () => {
    // It fails only if the parent has ended, and then the node stops.
  })
}
