import type { CommandModule } from 'yargs'
import { appScopes } from '../../admin/apps.ts'
import type { AppRequest, KnownApp } from '../../admin/apps.ts'
import { whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { noteOption } from '../note-option.ts'
import { printJson, printList, printNeeded, say } from '../output.ts'
import { revokeCommand, unlessEnded } from './revoke.ts'
import { askPeople, jsonOption, lastingName, newApp } from './people-call.ts'
import type { PeopleArguments } from './people-call.ts'
import { wholeNumber } from '../whole-number.ts'

type NewArguments = PeopleArguments & {
  readonly note: string
  readonly scope?: readonly AppRequest['scopes'][number][]
  readonly as: string
  readonly rate: number
}

const newCommand: CommandModule<object, NewArguments> = {
  command: 'new',
  describe: 'make a key with which a program of yours calls the API (docs/api.md)',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('scope', {
        type: 'array',
        requiresArg: true,
        choices: appScopes,
        defaultDescription: 'all; with --as: send read groups',
        describe: 'what it may do',
      })
      .option('as', {
        type: 'string',
        default: '',
        requiresArg: true,
        describe: 'the only user in whose name it may act: for a bot',
      })
      .option('rate', {
        ...wholeNumber('--rate', 'calls a second on each node', [1, 100_000]),
        default: 1_000,
      })
      .option('note', { ...noteOption, requiresArg: true })
      .option('json', jsonOption) as never,
  handler: async ({ note, scope, as, rate, json, ...where }) => {
    const scopes = scope ?? (as === '' ? appScopes : ['send', 'read', 'groups'])
    const body = { note, scopes, as: as && (await lastingName(where, as)), perSecond: rate }
    const made = await newApp(where, body)
    if (json) return printJson(made)
    say(`It may ${made.scopes.join(', ')}; flotilla app revoke ${made.id} ends it.`)
    say('It is shown this once. The program sends it as "Authorization: Bearer …":\n')
    printNeeded(made.key)
  },
}

const listCommand: CommandModule<object, PeopleArguments> = {
  command: 'list',
  describe: 'list the keys of programs',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async ({ json, ...where }) => {
    const apps = await askPeople(where, (admin) =>
      admin.people<readonly KnownApp[]>('GET', ['apps']),
    )
    if (json) return printJson({ apps })
    printList(
      ['id', 'may', 'as', 'calls/s', 'made', 'note'],
      apps.map(({ id, scopes, as, perSecond, createdAt, note }) => [
        id,
        scopes.join(' '),
        as ?? 'anybody',
        perSecond,
        new Date(createdAt).toISOString().slice(0, 10),
        note,
      ]),
      'no program has a key; flotilla app new makes one',
    )
  },
}

async function revokeApp(where: Whereabouts, id: string): Promise<object> {
  const apps = await askPeople(where, (admin) => admin.people<readonly KnownApp[]>('GET', ['apps']))
  const seen = apps.some((it) => it.id === id) ? {} : undefined
  return askPeople(where, (admin) =>
    unlessEnded(admin.people<object>('DELETE', ['apps', id]), 'no-such-app', seen),
  )
}

export const appCommand: CommandModule = {
  command: 'app <command>',
  describe: 'make, list and revoke the keys with which your programs call the API',
  builder: (y) =>
    y
      .command(newCommand)
      .command(listCommand)
      .command(
        revokeCommand({
          describe: 'end a key, on every node within seconds',
          list: 'app list',
          revoke: revokeApp,
          ended: (id) => `no program calls with ${id} any more`,
        }),
      )
      .demandCommand(1, 'Say what to do: new, list or revoke.'),
  handler: () => {},
}
