import { randomUUID } from 'node:crypto'
import {
  createWriteStream,
  existsSync,
  fstatSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs'
import { once } from 'node:events'
import { finished } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import type { CommandModule, Options } from 'yargs'
import type { Changed, FoundPage, MessagesPage, NewPassword } from '../../admin/people.ts'
import type { PrivateNote } from '../../admin/private-notes.ts'
import type { AccountFacts, FoundAccount } from '../../chat/admin-views.ts'
import type { SeenScheduled, SeenScheduledPage } from '../../chat/scheduled.ts'
import { fndTopic } from '../../ids/topic-name.ts'
import { someAtOnce } from '../../limits.ts'
import { syncName } from '../../store/sync-path.ts'
import { writeKeptNumbers } from '../../wire/exact-numbers.ts'
import { whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { DeletionUnconfirmed, eraseCommand } from './erase-user.ts'
import { askForPassword, askPeople, jsonOption, lastingName, lookAt } from './people-call.ts'
import type { PeopleArguments } from './people-call.ts'
import { smallRequestsAtOnce, TopicsUnreadable, visitWrittenIn, writtenBy } from './written-in.ts'
import type { OtherVisits } from './written-in.ts'
import { printJson, printList, printNeeded, ProgressLine, say } from '../output.ts'
import { refuseUnwritable } from '../result-file.ts'

const whoOption = {
  type: 'string',
  demandOption: true,
  describe: 'id (usr…), login name, or a tag such as email:anna@example.com',
} as const

/** What is done to one user, and how it is told. `already`: it was so before. */
interface UserAction {
  readonly describe: string
  readonly method: 'POST' | 'DELETE'
  readonly path: readonly string[]
  readonly body?: object
  readonly done: string
  readonly already: string
  /** It cannot be taken back, so it wants `--yes`. */
  readonly isFinal?: true
}

export const userActions = {
  suspend: {
    describe: 'log a user out everywhere, and let them in no more until resume',
    method: 'POST',
    path: ['suspend'],
    done: 'is suspended, and logged out everywhere',
    already: 'was suspended already',
  },
  resume: {
    describe: 'let a suspended user in again',
    method: 'POST',
    path: ['resume'],
    done: 'may log in again',
    already: 'was not suspended',
  },
  'log-out': {
    describe: 'end all sessions of a user; their password stays',
    method: 'POST',
    path: ['log-out'],
    done: 'is logged out everywhere',
    already: 'had no session',
  },
  delete: {
    describe: 'delete a user with what belongs to them, for ever',
    method: 'DELETE',
    path: [],
    done: 'is deleted',
    already: 'was deleted already',
    isFinal: true,
  },
} as const satisfies Record<string, UserAction>

export function userCommand(
  name: string,
  action: UserAction,
): CommandModule<object, PeopleArguments & { who: string; yes?: boolean }> {
  const yes: Options = { type: 'boolean', describe: 'do it: nothing brings the user back' }
  return {
    command: `${name} <who>`,
    describe: action.describe,
    builder: (y) =>
      y
        .positional('who', whoOption)
        .options(whereaboutsOptions)
        .options(action.isFinal === true ? { yes } : {})
        .option('json', jsonOption) as never,
    handler: async ({ who, yes: isSure, json, ...where }) => {
      if (action.isFinal === true && isSure !== true) throw new DeletionUnconfirmed(who)
      const { method, path, body } = action
      const uid = await lastingName(where, who)
      const key = randomUUID()
      const { changed } = await askPeople(where, (admin) =>
        admin.people<Changed>(method, ['users', uid, ...path], { body, key }),
      )
      if (json) return printJson({ who, changed })
      if (changed) say(`${who} ${action.done}`)
      else say(`${who} ${action.already}; flotilla admin audit says who did it`)
    },
  }
}

const findCommand: CommandModule<object, PeopleArguments & { text: string }> = {
  command: 'find [text]',
  describe: 'list users whose id, login or name contains a text',
  builder: (y) =>
    y
      .positional('text', { type: 'string', default: '', describe: 'nothing: all users' })
      .options(whereaboutsOptions)
      .option('json', jsonOption) as never,
  handler: async ({ text, json, ...where }) => {
    const users = await findAll<FoundAccount>(where, 'users', text)
    if (json) return printJson({ users })
    printList(
      ['id', 'login', 'name', 'state', 'level', 'since'],
      users.map((it) => [
        it.uid,
        it.login || it.externalId,
        it.name,
        it.state,
        it.level,
        day(it.created),
      ]),
      text === ''
        ? 'this cluster has no users yet'
        : `no user has "${text}" in id, login or name. Try a part of it; by address: flotilla users show email:anna@example.com`,
    )
  },
}

/** Every page of a search. */
export async function findAll<T>(
  where: Whereabouts,
  what: 'users' | 'topics',
  text: string,
): Promise<T[]> {
  const found: T[] = []
  for (let after: string | null = ''; after !== null;) {
    const query: Record<string, string> = { text, after }
    const page: FoundPage = await askPeople(where, (admin) =>
      admin.people('GET', [what], { query }),
    )
    found.push(...(page.found as readonly T[]))
    after = page.next
  }
  return found
}

export function day(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10)
}

const showCommand: CommandModule<object, PeopleArguments & { who: string }> = {
  command: 'show <who>',
  describe: 'show what the cluster knows about a user, as JSON',
  builder: (y) =>
    y.positional('who', whoOption).options(whereaboutsOptions).option('json', jsonOption) as never,
  handler: async ({ who, json: _json, ...where }) =>
    printJson(await askPeople(where, (admin) => admin.people('GET', ['users', who]))),
}

const passwordCommand: CommandModule<object, PeopleArguments & { who: string; login?: string }> = {
  command: 'reset-password <who>',
  describe: 'give a user a new password, and log them out everywhere',
  builder: (y) =>
    y
      .positional('who', whoOption)
      .options(whereaboutsOptions)
      .option('login', { type: 'string', requiresArg: true, describe: 'another login name, too' })
      .option('json', jsonOption) as never,
  handler: async ({ who, login, json, ...where }) => {
    const user = await lastingName(where, who)
    const query = login === undefined ? {} : { login }
    const made = await askForPassword(where, ['users', user, 'password'], { query })
    showPassword(made, json)
  },
}

export function showPassword(made: NewPassword, json: boolean): void {
  if (json) return printJson(made)
  say(`${made.login} (${made.uid}) logs in with this password. It is shown this once:\n`)
  printNeeded(made.password)
}

/** Writes lines of JSON. The file has its name once it is complete: half an export looks like a whole one. */
async function writeZipped(
  file: string,
  fill: (write: (value: object) => Promise<void>) => Promise<void>,
): Promise<void> {
  if (existsSync(file)) {
    throw new CommandFailed('failed', `${file} is there already. Remove it, or name another: --out`)
  }
  refuseUnwritable(file, '--out')
  const draft = `${file}.part`
  const zip = createGzip()
  rmSync(draft, { force: true }) // another export has left it, or still writes into it
  const fd = openSync(draft, 'wx', 0o600) // now, or it could be made after a failure has removed it
  const { ino } = fstatSync(fd, { bigint: true })
  const isOwn = (): boolean => statSync(draft, { bigint: true, throwIfNoEntry: false })?.ino === ino
  const written = finished(zip.pipe(createWriteStream(draft, { fd, flush: true })))
  written.catch(() => {}) // told below
  try {
    await fill(async (value) => {
      if (!zip.write(`${writeKeptNumbers(value)}\n`))
        await Promise.race([once(zip, 'drain'), written])
    })
    zip.end()
    await written
    if (!isOwn())
      throw new CommandFailed('failed', `another export has taken ${file}. Name another: --out`)
    renameSync(draft, file)
    syncName(file)
  } catch (error) {
    if (isOwn()) rmSync(draft)
    throw error
  }
}

const notExported =
  'Left out: reactions and votes, the content of files (flotilla file list), rights and read marks, descriptions of their groups, addresses that are no tags, password, and tokens of devices'

const exportCommand: CommandModule<object, PeopleArguments & { who: string; out?: string }> = {
  command: 'export <who>',
  describe: "write a user's account, private notes, contacts and messages into a file",
  builder: (y) =>
    y
      .positional('who', whoOption)
      .options(whereaboutsOptions)
      .option('out', { type: 'string', requiresArg: true, describe: 'default: ID.jsonl.gz' })
      .epilogue(notExported)
      .option('json', jsonOption) as never,
  handler: async ({ who, out, json, ...where }) => {
    const line = new ProgressLine()
    const account = await askPeople(where, (a) => a.people<AccountFacts>('GET', ['users', who]))
    const file = out ?? `${account.uid}.jsonl.gz`
    let messages = 0
    let unreadable: readonly string[] = []
    let lacksContacts = false
    await writeZipped(file, async (write) => {
      await write({ kind: 'account', ...account })
      for await (const message of scheduledBy(account.uid, where)) await write(message)
      // Any other topic that cannot be read is found again below.
      for await (const [topic, note] of notesOf(account, where)) {
        if (topic === 'fnd') lacksContacts = note === null
        if (note !== null && note.private !== null) await write({ kind: 'private', topic, ...note })
      }
      unreadable = await visitWrittenIn(account, where, async (topic, others) => {
        for await (const page of inTurn(writtenBy(account.uid, topic, where), others)) {
          for (const message of page) await write({ kind: 'message', ...message })
          messages += page.length
          line.progress(`${messages} messages`)
        }
      })
    })
    line.end()
    if (unreadable.length > 0) throw new TopicsUnreadable(unreadable, `${file} is written, but `)
    if (lacksContacts) {
      const cure = 'The log of its owner says why. Tell the user that they are left out'
      const says = `${file} is written, but the contacts in ${fndTopic(account.uid)} cannot be read`
      throw new CommandFailed('failed', `${says}. ${cure}`)
    }
    if (json) return printJson({ file, user: account.uid, messages })
    say(`${file} has the account of ${account.login || account.uid} and ${messages} messages`)
    say(notExported)
  },
}

/** Null: it cannot be read. */
async function* notesOf(
  { uid, topics }: AccountFacts,
  where: Whereabouts,
): AsyncGenerator<readonly [string, PrivateNote | null]> {
  const all = ['fnd', ...topics]
  for (let at = 0; at < all.length; at += smallRequestsAtOnce) {
    const some = all.slice(at, at + smallRequestsAtOnce)
    const notes = new Map<string, PrivateNote | null>(some.map((topic) => [topic, null]))
    await someAtOnce(smallRequestsAtOnce, some, async (topic) => {
      notes.set(topic, await lookAt(where, ['users', uid, 'private', topic]))
    })
    yield* notes
  }
}

/** Gives the pages of a topic after those of all earlier ones. Until then it reads ahead, up to the second page with messages. */
async function* inTurn(
  pages: AsyncIterable<MessagesPage['messages']>,
  { turn, ended }: OtherVisits,
): AsyncGenerator<MessagesPage['messages']> {
  let held: MessagesPage['messages'] = []
  try {
    for await (const page of pages) {
      ended.throwIfAborted()
      if (page.length === 0) continue
      if (held.length > 0) yield await turn.then(() => held)
      held = page
    }
  } catch (error) {
    if (error instanceof TopicsUnreadable) yield await turn.then(() => held)
    throw error
  }
  if (held.length > 0) yield await turn.then(() => held)
}

async function* scheduledBy(uid: string, where: Whereabouts): AsyncGenerator<SeenScheduled> {
  for (let after: string | null = ''; after !== null;) {
    const query: { after: string } = { after }
    const page = await askPeople(where, (admin) =>
      admin.people<SeenScheduledPage | SeenScheduled[]>('GET', ['users', uid, 'scheduled'], {
        query,
      }),
    )
    if (Array.isArray(page)) return yield* page // nodes up to 0.3.34 give all at once
    yield* page.messages
    after = page.next
  }
}

export const usersCommand: CommandModule = {
  command: 'users <command>',
  describe: 'find users; suspend, log out, delete them; reset a password; hand out their data',
  builder: (y) => {
    y.command(findCommand).command(showCommand)
    for (const [name, action] of Object.entries(userActions)) y.command(userCommand(name, action))
    return y
      .command(passwordCommand)
      .command(exportCommand)
      .command(eraseCommand)
      .demandCommand(1, 'Say what to do: find, show, suspend, resume, log-out, delete and so on.')
  },
  handler: () => {},
}
