import { setTimeout as pause } from 'node:timers/promises'
import type { CommandModule } from 'yargs'
import { maxKeepLoginsDays } from '../../admin/admin-changes.ts'
import type { SecretReport } from '../../admin/secret-rotation.ts'
import { askAll, askAny, findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { otherToken } from '../cluster/admin-client.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { copySecrets } from '../cluster/diagnosis.ts'
import { parseDuration } from '../duration.ts'
import { CommandFailed } from '../exit-codes.ts'
import { printJson, say } from '../output.ts'

type Asked = Whereabouts & { readonly json: boolean }

const jsonOption = { type: 'boolean', default: false, describe: 'print JSON' } as const
/** Nodes that run have the new secret within a second or two, ms. */
const spreadsMs = 6_000
const lookEveryMs = 200

const rotateCommand: CommandModule<object, Asked & { 'keep-logins': string }> = {
  command: 'rotate',
  describe: 'give all nodes a new secret while they run; the old one opens nothing afterwards',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('keep-logins', {
        type: 'string',
        default: '0s',
        requiresArg: true,
        describe: `how long what the old secret signed still logs users in, for example 14d, ${maxKeepLoginsDays}d at most; not if somebody may have copied it`,
      })
      .option('json', jsonOption) as never,
  handler: async (argv) => {
    const keepLoginsMs = parseDuration(argv['keep-logins'])
    if (keepLoginsMs === undefined) {
      throw new CommandFailed('usage', '--keep-logins takes a number and s, m, h or d: 0s, 1h, 14d')
    }
    if (keepLoginsMs > maxKeepLoginsDays * 86_400_000) {
      throw new CommandFailed('usage', `--keep-logins takes ${maxKeepLoginsDays}d at most`)
    }
    const { admin, report: before } = await bestInformed(findCluster(argv))
    const { version } = before
    try {
      await askAny([{ name: null, admin }], () => admin.rotateSecret(version, keepLoginsMs))
    } catch (error) {
      // The node may also say that it does not know the token of the secret before.
      const isRefused = error instanceof CommandFailed && error.exit === 'refused'
      if (!isRefused || (await admin.secret()).version === version) throw error
      throw new CommandFailed(
        'refused',
        'somebody else changed the secret at the same moment. Theirs counts: flotilla secret status',
      )
    }
    const report = await spread(admin)
    show(argv, report)
    refuseUnfinished(report)
  },
}

const statusCommand: CommandModule<object, Asked> = {
  command: 'status',
  describe: 'tell which secret counts, and which nodes lack it',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async (argv) => {
    const { report } = await bestInformed(findCluster(argv))
    show(argv, report)
    refuseUnfinished(report)
  },
}

const endCommand: CommandModule<object, Asked> = {
  command: 'end',
  describe: 'accept the newest secret only, although some nodes lack it: they are shut out',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async (argv) => {
    const { admin } = await bestInformed(findCluster(argv))
    show(argv, await askAny([{ name: null, admin }], () => admin.endSecrets()))
  },
}

export const secretCommand: CommandModule = {
  command: 'secret <command>',
  describe: 'change the secret of a running cluster',
  builder: (y) =>
    y
      .command(rotateCommand)
      .command(statusCommand)
      .command(endCommand)
      .demandCommand(1, 'Say what to do: rotate, status or end.'),
  handler: () => {},
}

/**
 * The node with the newest secret; of several, the one that hears most others. A node that was shut out takes its own
 * secret for the one that counts. Throws CommandFailed.
 */
async function bestInformed(
  nodes: readonly KnownNode[],
): Promise<{ readonly admin: AdminClient; readonly report: SecretReport }> {
  const ask = async (admin: AdminClient) => ({ admin, report: await admin.secret() })
  const answers = await askAll(nodes, ask)
  const [best] = answers
    .flatMap((answer) => ('value' in answer ? [answer.value] : []))
    .toSorted(
      ({ report: a }, { report: b }) =>
        b.version - a.version || a.missing.length - b.missing.length,
    )
  if (best === undefined) return askAny(nodes, ask) // says why
  // Whoever has only an old secret is refused by all but the nodes that were shut out, and those are not ready.
  const isRefused = answers.some((answer) => 'error' in answer && answer.error === otherToken)
  if (isRefused && !(await askAny([{ name: null, admin: best.admin }], (it) => it.ready())).ready) {
    throw new CommandFailed('refused', otherToken)
  }
  return best
}

function show({ json }: Asked, report: SecretReport): void {
  if (json) printJson(report)
  else tell(report)
}

/** Waits until all nodes have the new secret, or long enough for those that run. */
async function spread(admin: AdminClient): Promise<SecretReport> {
  const end = performance.now() + spreadsMs
  for (;;) {
    const report = await askAny([{ name: null, admin }], () => admin.secret())
    const isDone = !report.acceptsOlder && report.missing.length === 0
    if (isDone || performance.now() > end) return report
    await pause(lookEveryMs)
  }
}

function tell({ version, missing, acceptsOlder, loginsUntilMs }: SecretReport): void {
  say(`secret ${version} counts${version === 1 ? '; it was never changed' : ''}`)
  if (missing.length > 0) say(`these nodes do not have it yet: ${missing.join(', ')}`)
  if (acceptsOlder) say('until then nodes accept the one before from each other')
  if (loginsUntilMs !== null) {
    say(`users stay logged in with what older secrets signed until ${dateText(loginsUntilMs)}`)
  }
  if (version > 1) {
    say(
      'administrators on other machines need secrets.json from the data folder of a node (--secret-file)',
    )
  }
}

function refuseUnfinished({ missing, acceptsOlder }: SecretReport): void {
  if (missing.length === 0 && !acceptsOlder) return
  const names = missing.join(', ')
  if (!acceptsOlder) {
    throw new CommandFailed(
      'unhealthy',
      `no sign that ${names} ${missing.length === 1 ? 'has' : 'have'} this secret. Start a node that is down. For one of these that says "the cluster secrets differ": ${copySecrets}`,
    )
  }
  throw new CommandFailed(
    'unhealthy',
    `${names} did not take the new secret. Start ${names}, and the change ends by itself; or shut out who lacks it: flotilla secret end. For a node that was shut out before, a start is not enough: ${copySecrets}`,
  )
}

function dateText(ms: number): string {
  return new Date(ms).toISOString().slice(0, 16).replace('T', ' ')
}
