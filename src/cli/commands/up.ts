import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import type { CommandModule } from 'yargs'
import { environmentName } from '../../config/options.ts'
import { LocalCluster } from '../cluster/local-cluster.ts'
import type { ClusterListener } from '../cluster/local-cluster.ts'
import type { NodeProcess } from '../cluster/node-process.ts'
import { defaultDir } from '../cluster/find-cluster.ts'
import { CommandFailed, exitCodes } from '../exit-codes.ts'
import { optionFlags, overridesOf } from '../option-flags.ts'
import { print, printTable, say, strong } from '../output.ts'
import { wholeNumber } from '../whole-number.ts'

interface UpArguments {
  readonly nodes: number | undefined
  readonly dir: string
  readonly 'base-port': number | undefined
  readonly tls: boolean | undefined
  readonly json: boolean
}

const tailLines = 12
/**
 * Apps offer calls only if a server for them is named. People on one machine call each other without one, so nobody
 * needs to listen there.
 */
const upOptions = { 'ice-servers': ['stun:127.0.0.1:3478'] } as const

export const upCommand: CommandModule<object, UpArguments> = {
  command: 'up',
  describe: 'start a whole cluster on this machine, three processes if not told otherwise',
  builder: (y) =>
    y
      .option('nodes', wholeNumber('--nodes', 'how many nodes (first start: 3)', [1, 15]))
      .option('dir', {
        type: 'string',
        default: defaultDir,
        requiresArg: true,
        describe: 'folder of its data, addresses and logs',
      })
      .option(
        'base-port',
        wholeNumber('--base-port', 'first of the ports to use (first start only)', [1_024, 65_000]),
      )
      .option('tls', {
        type: 'boolean',
        describe: 'encrypt all connections, with certificates that are made here; stays on',
      })
      .option('json', {
        type: 'boolean',
        default: false,
        describe: 'print one line of JSON when ready',
      })
      .options(optionFlags({ hidden: true })) // too many to list here
      .epilogue(
        'All options of nodes count for each of them, such as --hooks FILE (docs/config.md).',
      ) as never,
  handler: async (argv) => {
    const environment = { ...process.env }
    for (const [name, value] of Object.entries(overridesOf(argv).flags))
      environment[environmentName(name)] = String(value)
    const cluster = await LocalCluster.open(
      {
        dir: argv.dir,
        nodes: argv.nodes,
        basePort: argv['base-port'],
        name: 'local',
        options: upOptions,
        environment,
        tls: argv.tls,
      },
      teller,
      availableParallelism(),
    )
    const { folder, nodes, edges } = cluster
    say(
      `${folder.fresh ? 'new' : 'known'} cluster of ${nodes.length} in ${relative('', folder.dir) || '.'}; starting…`,
    )
    if (edges > 0) say(`  beside each node ${edges} processes take its clients`)
    const stopped = stopOnSignal(cluster)
    try {
      await Promise.race([cluster.start(), stopped])
    } catch (error) {
      await cluster.stop()
      throw error instanceof CommandFailed
        ? error
        : new CommandFailed('failed', (error as Error).message)
    }
    announce(cluster, argv, environment[environmentName('client-tls-cert')])
    await Promise.race([stopped, cluster.allGone()])
    cluster.release()
    throw new CommandFailed('failed', 'no node is left')
  },
}

const teller: ClusterListener = {
  nodeReady: (node, ms) => say(`  ${node.seed.name} is ready (${(ms / 1000).toFixed(1)} s)`),
  nodeRemoved: (node) => say(`  ${node.seed.name} was removed from the cluster, and is left out`),
  nodeDied: (node, how, wasKilled) => {
    const [name, log] = [node.seed.name, relative('', node.logFile)]
    if (wasKilled)
      return say(`\n${name} ${how}: by a person, or for lack of memory. Its log: ${log}`)
    say(`\n${name} ${how}. The end of ${log}:\n`)
    say(node.logTail(tailLines))
    say('')
  },
}

/**
 * Never resolves: the process ends with the cluster. The first signal drains the nodes, the second
 * one kills them.
 */
function stopOnSignal(cluster: LocalCluster): Promise<never> {
  let signals = 0
  const onSignal = () => {
    signals++
    if (signals > 1) {
      say('forced')
      cluster.force()
      cluster.release()
      process.exit(exitCodes.failed.code)
    }
    say('\nstopping: nodes drain (once more: at once)')
    void cluster.stop().then((clean) => {
      say(clean ? 'stopped' : 'stopped; not every node could drain, see the logs')
      process.exit(clean ? exitCodes.ok.code : exitCodes.failed.code)
    })
  }
  process.on('SIGINT', onSignal)
  process.on('SIGTERM', onSignal)
  return new Promise(() => {})
}

/** `certificate`: of this run only; the cluster file does not know it. */
function announce(cluster: LocalCluster, argv: UpArguments, certificate: string | undefined): void {
  const { folder } = cluster
  const nodes = cluster.nodes.filter((node) => node.alive)
  if (argv.json) {
    print(
      JSON.stringify({
        ready: true,
        dir: folder.dir,
        config: folder.file,
        nodes: nodes.map(described),
      }),
    )
    return
  }
  const where = argv.dir === defaultDir ? '' : ` --dir ${argv.dir}`
  const [ws, http] = folder.isTls ? ['wss', 'https'] : ['ws', 'http']
  print()
  printTable(
    ['node', 'client', 'admin', 'pid'],
    nodes.map((node) => [
      node.seed.name,
      `${ws}://${node.seed.client}/v0/channels`,
      `http://${node.seed.admin}`,
      String(node.pid),
    ]),
  )
  for (const [protocol, option] of otherProtocols) {
    const addresses = nodes.flatMap(({ listeners }) => listeners[option])
    if (addresses.length > 0)
      print(`\n${strong(`Clients of ${protocol} connect to:`)} ${addresses.join(' ')}`)
  }
  const [first, second] = nodes.map((node) => `${http}://${node.seed.client}/`)
  print(`\n${strong('Open in a browser and sign up:')} ${first}`)
  if (second !== undefined)
    print(`  a friend can use ${second} in another window: it is one cluster`)
  if (folder.isTls && certificate === undefined) {
    print(`  browsers trust it when they know ${relative('', join(folder.dir, 'tls/ca.pem'))}`)
  }
  print(`${strong('Watch the cluster:')} http://${nodes[0]?.seed.admin}/`)
  const api = nodes[0]?.seed.api
  if (api !== undefined) {
    print(
      `${strong('Call it from your programs:')} ${http}://${api}/openapi.json (docs/integrating.md)`,
    )
  }
  print(`\n${strong('Or in another terminal:')}`)
  const trust = folder.isTls ? ` --ca ${certificate}` : ''
  const chat = certificate === undefined ? where : ` --node ${nodes[0]?.seed.client}${trust}`
  // Where Flotilla is not installed as a package, npx would fetch somebody else's.
  const run = process.env['npm_command'] === undefined ? 'flotilla' : 'npx flotilla'
  print(`  ${run} chat${chat}      sign up and talk; a second one talks with the first`)
  print(`  ${run} status${where}    which nodes are there and what they hold`)
  print(`  ${run} ring${where}      who leads what; kill -9 a node and look again`)
  print(`  ${run} token new${where} how another node joins; flotilla nodes shows it catch up`)
  print('\nCtrl-C drains and stops all nodes. The next start finds the data again.')
}

const otherProtocols = [
  ['gRPC', 'grpc-listen'],
  ['goim', 'goim-listen'],
  ['KIM', 'kim-listen'],
] as const

function described(node: NodeProcess): object {
  const { name, client, admin, peer, api } = node.seed
  const { listeners } = node
  const others = {
    grpc: listeners['grpc-listen'],
    goim: listeners['goim-listen'],
    kim: listeners['kim-listen'],
  }
  return { name, pid: node.pid, client, admin, peer, api, ...others, log: node.logFile }
}
