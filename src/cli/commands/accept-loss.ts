import type { CommandModule } from 'yargs'
import { loadCluster, nodeConfig } from '../../config/config.ts'
import type { NodeConfig } from '../../config/config.ts'
import { storedIdentity } from '../../config/identity.ts'
import { memberConfig } from '../../config/membership.ts'
import { CommandFailed } from '../exit-codes.ts'
import { overridesOf } from '../option-flags.ts'
import { print, printJson, printTable, say } from '../output.ts'

interface LossArguments {
  readonly config: string | undefined
  readonly node: string | undefined
  readonly data: string | undefined
  readonly yes: boolean
  readonly json: boolean
}

/**
 * For a cluster of one node whose log has lost its end. No other node has what it lost, so it
 * refuses to start until a person accepts the loss.
 */
export const acceptLossCommand: CommandModule<object, LossArguments> = {
  command: 'accept-loss',
  describe: 'for the only node of a cluster that lost the end of its log: go on with what is left',
  builder: (y) =>
    y
      .option('config', {
        type: 'string',
        requiresArg: true,
        conflicts: 'data',
        describe: 'cluster file of a founder',
      })
      .option('node', { type: 'string', requiresArg: true, describe: 'name of the founder' })
      .option('data', {
        type: 'string',
        requiresArg: true,
        describe: 'data folder of a node that has joined',
      })
      .option('yes', {
        type: 'boolean',
        default: false,
        describe: 'acknowledged messages may be gone, and their numbers are given out again',
      })
      .option('json', { type: 'boolean', default: false, describe: 'print JSON' }) as never,
  handler: async (argv) => {
    const config = configOf(argv)
    if (!argv.yes) {
      throw new CommandFailed(
        'usage',
        'acknowledged messages may be lost for good by this. Put back a complete copy of the data folder if there is one; otherwise say --yes',
      )
    }
    const identity = storedIdentity(config.self.data)
    if (identity === undefined) {
      throw new CommandFailed('config', `${config.self.data} is no data folder of a node`)
    }
    const { acceptNodeLoss } = await import('../../placement/lost-tail.ts')
    const accepted = await acceptNodeLoss(config, identity.index)
    if (argv.json) return printJson({ accepted })
    if (accepted.length === 0) {
      return print(
        'nothing to accept: nothing is lost here, or other nodes must refill it. If they cannot: docs/operating/lost-majority.md',
      )
    }
    printTable(
      ['group', 'kept to entry'],
      accepted.map(({ group, keptTo }) => [group, keptTo]),
    )
    const doubtful = accepted.filter((it) => it.isDoubtful).map(({ group }) => group)
    if (doubtful.length > 0) {
      say(
        `The store may have lost writes, too, as by a loss of power. In these groups rows may be missing also before that entry: ${doubtful.join(', ')}. A backup is whole.`,
      )
    }
    say(
      'Logins that had been ended may be valid again: run flotilla secret rotate when the node is up.',
    )
    say(
      'If the cluster has other data nodes, accounts may have lost their names: take a backup then, and restore it into a new cluster (docs/operating/running.md).',
    )
    say('If the cluster has edges: remove them and let new ones join. They know of what is lost.')
  },
}

function configOf(argv: LossArguments): NodeConfig {
  const overrides = overridesOf({})
  if (argv.data !== undefined) return memberConfig(argv.data, {}, overrides)
  if (argv.config === undefined) {
    throw new CommandFailed('usage', 'say which node: --config FILE --node NAME, or --data DIR')
  }
  return nodeConfig(loadCluster(argv.config, overrides), argv.node, argv.config)
}
