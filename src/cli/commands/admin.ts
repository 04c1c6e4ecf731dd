import { randomUUID } from 'node:crypto'
import type { CommandModule } from 'yargs'
import type { MessagesPage } from '../../admin/people.ts'
import { ReportDigest } from '../../admin/report-digest.ts'
import type { ReportLine } from '../../admin/report-digest.ts'
import type { AuditEntry } from '../../chat/audit.ts'
import { askAny, findCluster, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { print, printJson, printJsonPages, printListInPages } from '../output.ts'
import { askForPassword, askPeople, jsonOption } from './people-call.ts'
import { showPassword, userCommand } from './users.ts'
import type { PeopleArguments } from './people-call.ts'
import { anyNumber, wholeNumber } from '../whole-number.ts'

const createCommand: CommandModule<object, PeopleArguments & { login: string }> = {
  command: 'create <login>',
  describe: 'make an account that may administer from any app, with a new password',
  builder: (y) =>
    y
      .positional('login', { type: 'string', demandOption: true, describe: 'login name' })
      .options(whereaboutsOptions)
      .option('json', jsonOption) as never,
  handler: async ({ login, json, ...where }) => {
    const body = { login: login.toLowerCase() }
    const key = randomUUID()
    const made = await askForPassword(where, ['administrators'], { body, key })
    showPassword(made, json)
  },
}

const tokenCommand: CommandModule<object, PeopleArguments> = {
  command: 'token',
  describe: 'print the admin token, with which the console in the browser may change things',
  builder: (y) => y.options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async ({ json, ...where }) => {
    const token = await askAny(findCluster(where), (admin) => admin.token())
    if (token === undefined) {
      throw new CommandFailed('refused', 'name the secret of the cluster with --secret-file')
    }
    if (json) printJson({ token })
    else print(token)
  },
}

const levels = {
  grant: {
    describe: 'make a user an administrator; they log in again',
    method: 'POST',
    path: ['level'],
    body: { level: 'root' },
    done: 'is an administrator, and logs in again',
    already: 'was an administrator already',
  },
  withdraw: {
    describe: 'make an administrator a user like others; they log in again',
    method: 'POST',
    path: ['level'],
    body: { level: 'auth' },
    done: 'is no administrator any more, and is logged out everywhere',
    already: 'was no administrator',
  },
} as const

const reportsCommand: CommandModule<object, PeopleArguments & { since: number }> = {
  command: 'reports',
  describe: 'show what people reported (messages to the topic sys)',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('since', {
        ...wholeNumber('--since', 'number of the first report', [1, anyNumber]),
        default: 1,
      })
      .option('json', jsonOption) as never,
  handler: async ({ since, json, ...where }) => {
    const pages = reportPages(where, since)
    if (json) return printJsonPages('reports', pages)
    await printListInPages(
      ['number', 'time', 'from', 'says'],
      digested(pages),
      ({ seq, ts, from, says }) => [String(seq), time(ts), from, says],
      `nobody has reported anything${since > 1 ? ` since number ${since}` : ''}`,
    )
  },
}

async function* digested(pages: ReportPages): AsyncGenerator<ReportLine[]> {
  const digest = new ReportDigest()
  for await (const page of pages) yield page.flatMap((report) => digest.add(report))
  yield digest.endDay()
}

type ReportPages = AsyncGenerator<MessagesPage['messages']>

/** None is empty. Anybody can send more reports than memory holds, so each page is printed before the next is asked for. */
async function* reportPages(where: Omit<PeopleArguments, 'json'>, since: number): ReportPages {
  for (let next: number | null = since; next !== null;) {
    const query: Record<string, string> = { since: String(next) }
    const page: MessagesPage = await askPeople(where, (admin) =>
      admin.people('GET', ['topics', 'sys', 'messages'], { query }),
    )
    if (page.messages.length > 0) yield page.messages
    next = page.next
  }
}

function time(ms: number): string {
  return new Date(ms).toISOString().slice(0, 19).replace('T', ' ')
}

const auditCommand: CommandModule<object, PeopleArguments & { month: string }> = {
  command: 'audit',
  describe: 'show what administrators did in a month, the newest first',
  builder: (y) =>
    y
      .options(whereaboutsOptions)
      .option('month', {
        type: 'string',
        default: '',
        requiresArg: true,
        describe: 'for example 2026-12; default: this month',
      })
      .option('json', jsonOption) as never,
  handler: async ({ month, json, ...where }) => {
    if (!/^(\d{4}-(0[1-9]|1[0-2]))?$/.test(month)) {
      throw new CommandFailed('usage', '--month takes a year and a month, as 2026-12')
    }
    const pages = auditPages(where, month)
    if (json) return printJsonPages('entries', pages)
    await printListInPages(
      ['time', 'who', 'did', 'to', 'detail'],
      pages,
      (it) => [time(it.at), it.by, it.what, it.whom, it.detail ?? ''],
      `administrators did nothing in ${month || 'this month'} (UTC); for another: --month YYYY-MM`,
    )
  },
}

/** None is empty. A busy program makes more entries than memory holds. `month` '': this one, also if it ends meanwhile. */
async function* auditPages(where: Whereabouts, month: string): AsyncGenerator<AuditEntry[]> {
  // New entries move what `skip` means, so it is only for nodes up to 0.3.9.
  for (let below = 0, skip = 0; ;) {
    const query = { month, below: String(below), skip: String(skip) }
    const page = await askPeople(where, (admin) =>
      admin.people<AuditEntry[]>('GET', ['audit'], { query }),
    )
    const last = page.at(-1)
    if (last === undefined) return
    yield page
    month ||= new Date(last.at).toISOString().slice(0, 7)
    below = last.number ?? 0
    skip += page.length
  }
}

export const adminCommand: CommandModule = {
  command: 'admin <command>',
  describe: 'make administrators; read reports, and who did what',
  builder: (y) =>
    y
      .command(createCommand)
      .command(tokenCommand)
      .command(userCommand('grant', levels.grant))
      .command(userCommand('withdraw', levels.withdraw))
      .command(reportsCommand)
      .command(auditCommand)
      .demandCommand(1, 'Say what to do: create, token, grant, withdraw, reports or audit.'),
  handler: () => {},
}
