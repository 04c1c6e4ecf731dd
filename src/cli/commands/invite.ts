import type { CommandModule } from 'yargs'
import { invitationNamed } from '../../admin/sign-up-invitations.ts'
import type { RevokedInvitation } from '../../admin/sign-up-invitations.ts'
import { ClusterChange } from '../cluster/change-cluster.ts'
import { findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { durationText, parseDuration } from '../duration.ts'
import { CommandFailed } from '../exit-codes.ts'
import { noteOption } from '../note-option.ts'
import { printJson, printList, printNeeded, say } from '../output.ts'
import { revokeCommand, unlessEnded } from './revoke.ts'
import { wholeNumber } from '../whole-number.ts'

type Asked = Whereabouts & { readonly json: boolean }

const jsonOption = { type: 'boolean', default: false, describe: 'print JSON' } as const
const silent = { progress: () => undefined }

const newCommand: CommandModule<object, Asked & { uses: number; valid: string; note: string }> = {
  command: 'new',
  describe: 'make a code with which people sign up where that needs an invitation',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('uses', {
        ...wholeNumber('--uses', 'accounts that it makes', [1, 1_000]),
        default: 1,
      })
      .option('valid', {
        type: 'string',
        default: '7d',
        requiresArg: true,
        describe: 'how long it is good for: 15m, 12h, 7d; a year at most',
      })
      .option('note', noteOption)
      .option('json', jsonOption) as never,
  handler: async (argv) => {
    const validForMs = parseDuration(argv.valid)
    if (validForMs === undefined) {
      throw new CommandFailed('usage', '--valid takes a number and s, m, h or d: 15m, 12h, 7d')
    }
    const { uses, note } = argv
    const made = await new ClusterChange(findCluster(argv), silent).askForSecret(
      'invite',
      (admin) => admin.invite({ uses, validForMs, note }),
    )
    if (argv.json) {
      printJson({ ...made, expires: new Date(made.expiresAtMs).toISOString() })
      return
    }
    const people = uses === 1 ? 'one person' : `${uses} people`
    say(
      `for ${people}, valid for ${durationText(validForMs)}; flotilla invite revoke ${made.id} ends it.`,
    )
    say('It is shown this once. Apps without a field for it take it as e-mail address:\n')
    printNeeded(made.code)
    say(`\n${made.code}@invite`)
  },
}

const listCommand: CommandModule<object, Asked> = {
  command: 'list',
  describe: 'list the invitations that are open, and who came by them',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async (argv) => {
    const invitations = await new ClusterChange(findCluster(argv), silent).ask((admin) =>
      admin.invitations(),
    )
    if (argv.json) {
      printJson({ invitations })
      return
    }
    printList(
      ['id', 'used', 'of', 'expires in', 'note', 'used by'],
      invitations.map((it) => [
        it.id,
        it.usedBy.length,
        it.uses,
        durationText(it.expiresAtMs - Date.now()),
        it.note,
        it.usedBy.join(' '),
      ]),
      'no invitation is open; flotilla invite new makes one',
    )
  },
}

/** Nodes up to 0.3.9 answer with nothing. */
async function revokeInvitation(
  where: Whereabouts,
  said: string,
): Promise<Partial<RevokedInvitation>> {
  const change = new ClusterChange(findCluster(where), silent)
  const open = invitationNamed(await change.ask((admin) => admin.invitations()), said)
  const seen = open && ({ id: open.id, usedBy: open.usedBy, mayBeMore: true } as const)
  return change.ask((admin) =>
    unlessEnded(admin.people('DELETE', ['invitations', said]), 'no-such-invitation', seen),
  )
}

function endedText(id: string, { usedBy = [], mayBeMore }: Partial<RevokedInvitation>): string {
  const came = usedBy.length === 0 ? '' : `. These came by it, and stay: ${usedBy.join(' ')}`
  const more = '\nSomebody may have come by it at the last moment; flotilla admin audit names all'
  return `nobody signs up with ${id} any more${came}${mayBeMore ? more : ''}`
}

export const inviteCommand: CommandModule = {
  command: 'invite <command>',
  describe: 'make, list and revoke invitations to sign up',
  builder: (y) =>
    y
      .command(newCommand)
      .command(listCommand)
      .command(
        revokeCommand({
          describe: 'end an invitation, named by id or code; accounts that were made with it stay',
          list: 'invite list',
          revoke: revokeInvitation,
          ended: endedText,
        }),
      )
      .demandCommand(1, 'Say what to do: new, list or revoke.'),
  handler: () => {},
}
