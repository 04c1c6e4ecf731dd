import type { CommandModule } from 'yargs'
import { maxProfileS } from '../../admin/profile.ts'
import type { ProfileKind } from '../../admin/profile.ts'
import { writeDurably } from '../../config/durable-file.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { askAny, findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { allMembers } from '../cluster/members.ts'
import { CommandFailed } from '../exit-codes.ts'
import { print, printJson, say } from '../output.ts'
import { refuseUnwritable } from '../result-file.ts'
import { jsonOption } from './people-call.ts'
import { wholeNumber } from '../whole-number.ts'

type Arguments = Whereabouts & {
  readonly node: string | undefined
  readonly seconds: number
  readonly heap: boolean
  readonly file: string | undefined
  readonly json: boolean
}

export const profileCommand: CommandModule<object, Arguments> = {
  command: 'profile [node]',
  describe: 'write a CPU or heap profile of a running node into a file',
  builder: (y) =>
    y
      .positional('node', {
        type: 'string',
        describe: 'name of the node; not needed if there is one',
      })
      .options(whereaboutsOptions)
      .option('seconds', { ...wholeNumber('--seconds', 'how long', [1, maxProfileS]), default: 10 })
      .option('heap', {
        type: 'boolean',
        default: false,
        describe: 'what is allocated meanwhile and stays in use, instead of the CPU time',
      })
      .option('file', {
        type: 'string',
        requiresArg: true,
        describe: 'where to write it (default: NODE.cpuprofile or NODE.heapprofile)',
      })
      .option('json', jsonOption) as never,
  handler: async ({ node, seconds, heap, file, json, ...where }) => {
    const { name, admin } = await nodeCalled(node, findCluster(where))
    const kind: ProfileKind = heap ? 'heap' : 'cpu'
    const path = file ?? `${name}.${kind}profile`
    refuseUnwritable(path, '--file')
    say(`looking at ${name} for ${seconds} s …`)
    const profile = await askAny([{ name, admin }], (it) => it.profile(kind, seconds))
    writeDurably(path, JSON.stringify(profile))
    if (json) return printJson({ node: name, kind, seconds, file: path })
    print(path)
    say('Chrome (DevTools, Performance or Memory, Load profile) and VS Code open it.')
  },
}

/** With --admin, or in a cluster of one, nobody need say the name. */
async function nodeCalled(
  said: string | undefined,
  known: readonly KnownNode[],
): Promise<{ readonly name: string; readonly admin: AdminClient }> {
  const members = await allMembers(known)
  const isOnly = said === undefined && known.length === 1
  const found = members.find(({ name, admins }) =>
    isOnly ? admins.includes(known[0]!.admin) : name === said,
  )
  const [admin] = found?.admins ?? []
  if (found !== undefined && admin !== undefined) return { name: found.name, admin }
  const names = members.map(({ name }) => name).join(', ')
  throw new CommandFailed('usage', `say which node: ${names}`)
}
