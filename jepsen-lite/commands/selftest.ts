import type { CommandModule } from 'yargs'
import { CouldNotRun } from '../could-not-run.ts'
import { exitCodeOf } from '../exit-code.ts'
import type { SelftestArguments } from '../selftest/selftest.ts'
import { findFaultyServer } from '../world/faulty-server.ts'
import { storeOption } from './path-options.ts'

export const selftestCommand: CommandModule<object, SelftestArguments> = {
  command: 'selftest',
  describe: 'plant bugs in the server, one after the other, and see that each is caught',
  builder: (y) =>
    y
      .option('only', {
        type: 'string',
        default: '',
        describe: 'bugs, with commas; all when empty',
      })
      .option('seed', { type: 'number', default: 1, describe: 'of the first run of each bug' })
      .option('max-runs', {
        type: 'number',
        default: 6,
        describe: 'a bug that survives so many has survived',
      })
      .option('max-seconds', { type: 'number', default: 240, describe: 'of one bug' })
      .option('store', storeOption)
      .option('json', {
        type: 'boolean',
        default: false,
        describe: 'the hunts as JSON; progress goes to stderr',
      }) as never,
  handler: async (argv) => {
    const server = findFaultyServer()
    if (server.path === undefined) throw new CouldNotRun(server.why)
    // An installed package has no selftest, as it has no source to plant anything in.
    const { selftest } = await import('../selftest/selftest.ts')
    process.exitCode = exitCodeOf((await selftest(argv)) ? 'valid' : 'invalid')
  },
}
