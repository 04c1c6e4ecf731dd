import type { CommandModule } from 'yargs'
import type { NewToken } from '../../admin/administration.ts'
import { ClusterChange } from '../cluster/change-cluster.ts'
import { askAll, askAny, findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { allMembers, askForNodes } from '../cluster/members.ts'
import { zoneFlag } from '../cluster/zones.ts'
import { durationText, parseDuration } from '../duration.ts'
import { CommandFailed } from '../exit-codes.ts'
import { printJson, printList, printNeeded, say } from '../output.ts'
import { revokeCommand, unlessEnded } from './revoke.ts'

type Asked = Whereabouts & { readonly json: boolean }

const jsonOption = { type: 'boolean', default: false, describe: 'print JSON' } as const
const silent = { progress: () => undefined }

/** How long a token is valid. All commands that make one take this option. */
export const validOption = {
  type: 'string',
  default: '1h',
  requiresArg: true,
  describe: 'how long it lets nodes join: 30s, 15m, 1h, 7d; 30d at most',
} as const

const newCommand: CommandModule<object, Asked & { valid: string }> = {
  command: 'new',
  describe: 'make a token with which new nodes may join until it expires',
  builder: (y) =>
    y.options(whereaboutsOptions).option('valid', validOption).option('json', jsonOption) as never,
  handler: async (argv) => {
    const nodes = findCluster(argv)
    const { made, join } = await newJoin(nodes, argv.valid)
    if (argv.json) {
      printJson({ ...made, expires: new Date(made.expiresAtMs).toISOString(), join })
      return
    }
    say(`valid for ${durationText(made.expiresAtMs - Date.now())}, for any number of nodes;`)
    say(
      `flotilla token revoke ${made.id} ends it, and so does a new secret. It is shown this once. On the new machine:\n`,
    )
    printNeeded(join)
  },
}

const listCommand: CommandModule<object, Asked> = {
  command: 'list',
  describe: 'list the tokens that are valid',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async (argv) => {
    const tokens = await askAny(findCluster(argv), (admin) => admin.tokens())
    const shown = tokens.map(({ id, expiresAtMs }) => ({
      id,
      expiresAtMs,
      expires: new Date(expiresAtMs).toISOString(),
    }))
    if (argv.json) {
      printJson({ tokens: shown })
      return
    }
    printList(
      ['id', 'expires', 'in'],
      shown.map((it) => [it.id, it.expires, durationText(it.expiresAtMs - Date.now())]),
      'no token is valid; flotilla token new makes one',
    )
  },
}

export const tokenCommand: CommandModule = {
  command: 'token <command>',
  describe: 'make, list and revoke tokens with which nodes join the cluster',
  builder: (y) =>
    y
      .command(newCommand)
      .command(listCommand)
      .command(
        revokeCommand({
          describe: 'end a token before it expires; nodes that have joined with it stay',
          list: 'token list',
          revoke: (where, id) => revokeToken(findCluster(where), id),
          ended: (id) => `${id} lets nobody join any more`,
        }),
      )
      .demandCommand(1, 'Say what to do: new, list or revoke.'),
  handler: () => {},
}

/**
 * A new token, and the command that has it. The token is made last: a failure after that would leave one that nobody has
 * seen. `leaving`: a node that will soon be gone. Throws CommandFailed.
 */
export async function newJoin(
  nodes: readonly KnownNode[],
  valid: string,
  leaving = '',
): Promise<{ readonly made: NewToken; readonly join: string }> {
  const validForMs = parseDuration(valid)
  if (validForMs === undefined) {
    throw new CommandFailed('usage', '--valid takes a number and s, m, h or d: 30s, 15m, 1h, 7d')
  }
  const commandWith = await joinCommand(nodes, leaving)
  const made = await new ClusterChange(nodes, silent).askForSecret('token', (admin) =>
    admin.newToken(validForMs),
  )
  return { made, join: commandWith(made.token) }
}

/** A node that is behind does not know a token that is valid. So only one that has listed it can tell that it has ended. */
export async function revokeToken(nodes: readonly KnownNode[], id: string): Promise<void> {
  const lists = await askAll(nodes, async (admin) => ({ admin, tokens: await admin.tokens() }))
  const knowing = lists.flatMap((it) =>
    'value' in it && it.value.tokens.some((token) => token.id === id) ? [it.value.admin] : [],
  )
  await new ClusterChange(nodes, silent).ask((admin) =>
    unlessEnded<unknown>(
      admin.revokeToken(id),
      'token-unknown',
      knowing.includes(admin) ? {} : undefined,
    ),
  )
}

/**
 * The command to type on the new machine. With more than one address it can join even if a node is
 * down. `leaving`: a node that will soon be gone. It is named only if no other can be asked.
 */
export async function joinCommand(
  known: readonly KnownNode[],
  leaving = '',
): Promise<(token: string) => string> {
  const all = await allMembers(known)
  const others = all.filter(({ name }) => name !== leaving)
  const members = others.some((it) => it.vitals !== null && it.admins.length > 0) ? others : all
  const live = members.toSorted((a, b) => Number(a.vitals === null) - Number(b.vitals === null))
  const addresses = live.flatMap(({ admins }) => admins.slice(0, 1)).slice(0, maxJoinAddresses)
  // Shells take the brackets of an IPv6 address for a pattern of file names, and zsh then refuses the command.
  const joins = addresses.map(
    ({ address }) => `--join ${address.startsWith('[') ? `"${address}"` : address}`,
  )
  const { nodes } = await askForNodes(known)
  return (token) => `flotilla serve ${joins.join(' ')} --token ${token}${zoneFlag(nodes, leaving)}`
}

const maxJoinAddresses = 3
