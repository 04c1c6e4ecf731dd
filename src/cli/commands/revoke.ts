import type { CommandModule } from 'yargs'
import type { AdminRefusal } from '../../admin/admin-refusals.ts'
import { AdminRefused } from '../cluster/admin-client.ts'
import { whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { printJson, say } from '../output.ts'

type Arguments = Whereabouts & { readonly json: boolean; readonly id: string }

/**
 * The answer to `request`, or `seen` if the node says `unknown`: it was there a moment ago, so an earlier attempt has ended
 * it, and its answer was lost. `seen` is undefined if it was not there: then the refusal stands.
 */
export async function unlessEnded<T>(
  request: Promise<T>,
  unknown: AdminRefusal,
  seen: T | undefined,
): Promise<T> {
  try {
    return await request
  } catch (error) {
    if (seen !== undefined && error instanceof AdminRefused && error.code === unknown) return seen
    throw error
  }
}

/** The command `revoke <id>` of what `list` shows. `ended`: what is true when it is done. */
export function revokeCommand<T extends object | void>(options: {
  readonly describe: string
  readonly list: string
  revoke(where: Whereabouts, id: string): Promise<T>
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
      const answer = await options.revoke(argv, argv.id)
      if (argv.json) printJson({ revoked: argv.id, ...answer })
      else say(options.ended(argv.id, answer))
    },
  }
}
