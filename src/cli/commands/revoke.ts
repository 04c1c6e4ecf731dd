import type { CommandModule } from 'yargs'
import type { AdminClient } from '../cluster/admin-client.ts'
import { ClusterChange } from '../cluster/change-cluster.ts'
import { findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { printJson, say } from '../output.ts'

type Arguments = Whereabouts & { readonly json: boolean; readonly id: string }

/** The command `revoke <id>` of what `list` shows. `ended`: what is true when it is done. */
export function revokeCommand<T extends object | void>(options: {
  readonly describe: string
  readonly list: string
  revoke(admin: AdminClient, id: string): Promise<T>
  ended(id: string, answer: T): string
}): CommandModule<object, Arguments> {
  const { describe, list } = options
  return {
    command: 'revoke <id>',
    describe,
    builder: (y) =>
      y
        .positional('id', { type: 'string', demandOption: true, describe: `as ${list} shows it` })
        .options(whereaboutsOptions)
        .option('json', { type: 'boolean', default: false, describe: 'print JSON' }) as never,
    handler: async (argv) => {
      const change = new ClusterChange(findCluster(argv), { progress: () => undefined })
      const answer = await change.ask((admin) => options.revoke(admin, argv.id))
      if (argv.json) printJson({ revoked: argv.id, ...answer })
      else say(options.ended(argv.id, answer))
    },
  }
}
