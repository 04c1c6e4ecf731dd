import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createSecureContext } from 'node:tls'
import type { SecureContext } from 'node:tls'
import type { CommandModule } from 'yargs'
import { isAddress } from '../../config/address.ts'
import { loadCluster, noOverrides } from '../../config/config.ts'
import type { ResolvedCluster } from '../../config/config.ts'
import { writeDurably } from '../../config/durable-file.ts'
import type { ApiCalls, ApiPlace } from '../../import/api-calls.ts'
import type { ImportReport } from '../../import/importer.ts'
import type { ImportProgress } from '../../import/import-progress.ts'
import { ImportRefused } from '../../import/import-refused.ts'
import { makeFolder } from '../../store/make-folder.ts'
import { syncName } from '../../store/sync-path.ts'
import { examinePort } from '../cluster/client-port.ts'
import { caOption, clientTargetOf, trusting } from '../cluster/client-target.ts'
import { clusterFileOf, nodesServing, whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed, endSignals } from '../exit-codes.ts'
import { printJson, ProgressLine, say } from '../output.ts'
import { endKey, keyFor, refuseBesideOther } from './import-key.ts'
import { jsonOption } from './people-call.ts'

type ImportArguments = Whereabouts & {
  readonly archive: string
  readonly api?: readonly string[]
  readonly ca?: string
  readonly 'dry-run': boolean
  readonly 'same-logins': boolean
  readonly 'external-id'?: string
  readonly files: boolean
  readonly 'skip-failing-files': boolean
  readonly progress?: string
  readonly json: boolean
}

/** How often progress is shown, ms: to people, and in a file. */
const showEveryMs = process.stderr.isTTY ? 1_000 : 10_000

/** Brings the people, groups and messages of another chat system. */
export const importCommand: CommandModule<object, ImportArguments> = {
  command: 'import <archive>',
  describe: 'bring people, groups and messages from an export of Slack or Mattermost',
  builder: (y) =>
    y
      .positional('archive', {
        type: 'string',
        demandOption: true,
        describe: 'the zip, or a folder with its content',
      })
      .options(whereaboutsOptions)
      .option('api', {
        type: 'string',
        array: true,
        requiresArg: true,
        describe:
          'where nodes serve the API, host:port or https://host:port, if no cluster file here says it',
      })
      .option('ca', caOption)
      .option('dry-run', {
        type: 'boolean',
        default: false,
        describe: 'read everything, tell what is in it, and change nothing',
      })
      .option('same-logins', {
        type: 'boolean',
        default: false,
        describe: 'whoever has the same login name in the cluster is the same person',
      })
      .option('external-id', {
        type: 'string',
        requiresArg: true,
        describe: 'for logins of your own: who people are there, as corp:{email}; no passwords',
      })
      .option('files', {
        type: 'boolean',
        default: true,
        describe: 'with pictures and files; those of Slack are fetched from there',
      })
      .option('skip-failing-files', {
        type: 'boolean',
        default: false,
        describe: 'go on without a file that keeps failing; no later run adds it',
      })
      .option('progress', {
        type: 'string',
        requiresArg: true,
        describe: 'folder that remembers what was done (default: ARCHIVE.import)',
      })
      .option('json', jsonOption) as never,
  handler: async ({ archive: path, json, ...said }) => {
    const folder = resolve(said.progress ?? `${path.replace(/\/+$/, '')}.import`)
    const { ArchiveUnusable } = await import('../../import/archive.ts')
    const { ApiUnanswered, isKeyRefused } = await import('../../import/api-calls.ts')
    try {
      if (said['dry-run']) await tell(path, `${folder}.dry-run`, json)
      else await bring({ ...said, path, folder, json })
    } catch (error) {
      if (error instanceof ArchiveUnusable) throw new CommandFailed('failed', error.message)
      if (isKeyRefused(error))
        throw new CommandFailed('failed', 'its app key was revoked. Run the command again to go on')
      if (error instanceof ApiUnanswered) {
        const cure = 'Look at the nodes with flotilla doctor, and at the address of their API'
        throw new CommandFailed('unreachable', `${error.message}. ${cure}`)
      }
      throw error
    }
  },
}

/** What an import would bring. */
async function tell(path: string, folder: string, json: boolean): Promise<void> {
  const { readArchive } = await import('../../import/read-archive.ts')
  const line = new ProgressLine()
  makeFolder(folder)
  try {
    const archive = await readArchive(path, folder)
    const { system, people, chats } = archive
    const leftOut = new Map(archive.unread)
    let [messages, reactions, files] = [0, 0, 0]
    for (const chat of chats) {
      for await (const message of archive.messages(chat)) {
        message.text(() => undefined)
        files += message.files.length
        for (const why of message.files.flatMap(({ lack }) => (lack ? `files: ${lack}` : []))) {
          leftOut.set(why, (leftOut.get(why) ?? 0) + 1)
        }
        reactions += message.reactions.length
        if (++messages % 10_000 === 0) line.progress(`${messages} messages`, archive.done(), 1)
      }
    }
    await archive.close()
    line.end()
    const active = people.filter(({ isActive }) => isActive).length
    const found = {
      system,
      people: people.length,
      active,
      chats: chats.length,
      messages,
      reactions,
      files,
    }
    if (json) return printJson({ ...found, leftOut: Object.fromEntries(leftOut) })
    say(
      `${system}: ${found.people} people (${active} still there), ${found.chats} chats, ${messages} messages, ${reactions} reactions, ${files} files`,
    )
    sayLeftOut(leftOut)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

interface Bringing extends Omit<ImportArguments, 'archive'> {
  readonly path: string
  readonly folder: string
}

async function bring(said: Bringing): Promise<void> {
  const { path, folder, json } = said
  const [
    { readArchive },
    { ApiCalls },
    { refuseRepetition },
    { Importer },
    { earlierPeople, OtherCluster, OtherSource },
  ] = await Promise.all([
    import('../../import/read-archive.ts'),
    import('../../import/api-calls.ts'),
    import('../../import/brought-before.ts'),
    import('../../import/importer.ts'),
    import('../../import/imported-people.ts'),
  ])
  const { maxMembers, ...place } = await apiOf(said)
  const line = new ProgressLine()
  line.progress(`reading ${path}…`)
  await using opened = new AsyncDisposableStack()
  const progress = opened.adopt(await openProgress(join(folder, 'done')), (it) => it.close())
  const earlier = await earlierPeople(progress, said['external-id'])
  const archive = opened.adopt(await readArchive(path, folder, earlier), (it) => it.close())
  const interrupted = await progress.app()
  const app = await keyFor(said, progress)
  const calls = new ApiCalls({ ...place, key: app.key })
  try {
    if (said.progress === undefined && (await progress.people()).size === 0) {
      await refuseBesideOther(said, progress, app)
      await refuseRepetition({ archive, calls })
    }
    const importer = new Importer({
      archive,
      calls,
      progress,
      options: {
        sameLogins: said['same-logins'],
        externalId: said['external-id'],
        withFiles: said.files,
        skipFailingFiles: said['skip-failing-files'],
        maxMembers,
      },
      shown: showingIn(line),
    })
    const report = await runAndTell(importer, line)
    const logins = await writeLogins(folder, calls, progress)
    await endKey(said, progress, app)
    line.end()
    if (json) return printJson({ ...report, leftOut: Object.fromEntries(report.leftOut), logins })
    explain(report, logins, folder)
  } catch (error) {
    line.end()
    if (error instanceof ImportRefused) {
      // Only by its key does the cluster know what an interrupted run had under way.
      if (app.id !== interrupted?.id) await endKey(said, progress, app)
      if (interrupted !== undefined) await progress.knowApp(interrupted) // it may be of another cluster
      const isOther = error instanceof OtherCluster || error instanceof OtherSource
      const cure = isOther ? `: say --progress with another folder than ${folder}` : ''
      throw new CommandFailed('refused', error.message + cure)
    }
    say('The same command goes on from here.')
    throw error
  } finally {
    calls.close()
  }
}

function showingIn(line: ProgressLine): (report: ImportReport) => void {
  let showAt = performance.now() + showEveryMs
  return ({ people, messages, done }) => {
    if (performance.now() < showAt) return
    showAt = performance.now() + showEveryMs
    const parts = `${people} people, ${messages} messages, ${Math.floor(100 * done)}% read`
    line.progress(parts, done, 1)
  }
}

async function openProgress(folder: string): Promise<ImportProgress> {
  const { ImportProgress } = await import('../../import/import-progress.ts')
  makeFolder(folder)
  const progress = new ImportProgress(folder)
  await progress.open()
  syncName(join(folder, 'CURRENT')) // LevelDB renames a file to it at each opening, and syncs no folder then
  return progress
}

/** The next run does not come to the same messages again, so one that ends early tells what it has left out. */
async function runAndTell(
  importer: { readonly leftOut: ReadonlyMap<string, number>; run(): Promise<ImportReport> },
  line: ProgressLine,
): Promise<ImportReport> {
  const tellSoFar = (): void => {
    line.end()
    sayLeftOut(importer.leftOut)
  }
  const onSignal = (signal: NodeJS.Signals): void => {
    tellSoFar()
    process.kill(process.pid, signal) // nobody listens any more, so it ends the process
  }
  for (const signal of endSignals) process.once(signal, onSignal)
  try {
    return await importer.run()
  } catch (error) {
    tellSoFar()
    throw error
  } finally {
    for (const signal of endSignals) process.off(signal, onSignal)
  }
}

function sayLeftOut(leftOut: ReadonlyMap<string, number>): void {
  for (const [why, count] of leftOut) say(`left out: ${count} ${why}`)
}

type ApiTarget = Omit<ApiPlace, 'key'> & { readonly maxMembers?: number }

/** The members that serve the API, as the files of this machine name them. */
async function apiOf({ api, ca, ...where }: Bringing): Promise<ApiTarget> {
  const own = ca === undefined ? undefined : trusting(ca)
  if (api !== undefined) return await namedApi(api, own)
  if (where.admin !== undefined) {
    throw new CommandFailed('usage', 'with --admin say also where nodes serve the API: --api')
  }
  const file = clusterFileOf(where, '--admin')
  const cluster = loadCluster(file, noOverrides)
  const nodes = nodesServing('api', cluster)
  const addresses = nodes.flatMap(({ api }) => api ?? [])
  if (addresses.length === 0) {
    throw new CommandFailed(
      'config',
      `no node of ${file} that is still a member serves the API. Give one an "api" address there (docs/api.md), and start it again; or name a node that has joined: --api HOST:PORT`,
    )
  }
  const { secureContext, serverName } = clientTargetOf({ ...cluster, nodes })
  warnOfTrimming(cluster.options)
  const maxMembers = cluster.options['max-subscriber-count']
  return { addresses, secureContext: own ?? secureContext, serverName, maxMembers }
}

/** The cluster takes every message, and drops the old ones without a word. */
function warnOfTrimming(options: ResolvedCluster['options']): void {
  for (const name of ['keep-messages-s', 'keep-messages-per-topic'] as const) {
    if (options[name] === 0) continue
    say(
      `${name} is ${options[name]}. Messages beyond that count as brought, but the cluster removes them, and no later run brings them again. If you need them, keep the archive`,
    )
  }
}

/** Who says whom to trust wants TLS. */
async function namedApi(
  api: readonly string[],
  own: SecureContext | undefined,
): Promise<ApiTarget> {
  const addresses = api.map(hostAndPort)
  if (own !== undefined || api.some((text) => text.startsWith('https://'))) {
    return { addresses, secureContext: own ?? createSecureContext() }
  }
  // A node with TLS only hangs up on a plain call, like one that restarts.
  const ports = await Promise.all(addresses.map(examinePort))
  const address = ports.find(({ certificateEnds }) => certificateEnds !== null)?.address
  if (address === undefined) return { addresses }
  throw new CommandFailed('usage', `${address} speaks TLS: say --api https://${address}`)
}

function hostAndPort(text: string): string {
  const bare = text.replace(/^https?:\/\/|\/$/g, '')
  const address = text.startsWith('https://') && !isAddress(bare) ? `${bare}:443` : bare
  if (isAddress(address)) return address
  throw new CommandFailed('usage', `--api takes host:port or https://host:port, not ${text}`)
}

/** Returns the file with the passwords that people get. Null: nobody does. */
async function writeLogins(
  folder: string,
  calls: ApiCalls,
  progress: ImportProgress,
): Promise<string | null> {
  const { firstLogins } = await import('../../import/first-logins.ts')
  const rows = await firstLogins(calls, progress)
  const file = join(folder, 'logins.csv')
  rmSync(file, { force: true })
  if (rows.length === 0) return null
  const cells = [['login', 'password', 'name'], ...rows].map((row) => row.map(quoted).join(','))
  writeDurably(file, `${cells.join('\n')}\n`)
  return file
}

function quoted(cell: string): string {
  return /[",\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell
}

function explain(report: ImportReport, logins: string | null, folder: string) {
  const { people, chats, messages, reactions, files, leftOut } = report
  say(
    `${people} new people, ${messages} messages, ${reactions} reactions and ${files} files in ${chats} chats`,
  )
  sayLeftOut(leftOut)
  if (logins !== null) say(`Login names and first passwords are in ${logins}`)
  say(
    `After the last import remove ${folder}: it has first passwords, addresses and quoted texts, also of users who are erased later`,
  )
}
