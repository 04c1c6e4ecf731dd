import { readFileSync, statSync } from 'node:fs'
import type { Argv } from 'yargs'
import type { BackupManifest } from '../../backup/manifest.ts'
import { Repository } from '../../backup/repository.ts'
import { BackupUnusable, minKeyBytes, Seal } from '../../backup/seal.ts'
import { openStorage } from '../../backup/storage.ts'
import { isNoSpace, NewerFormat } from '../../errors.ts'
import { realClock } from '../../node/system.ts'
import { AdminRefused, AdminUnanswered, AdminUnclear } from '../cluster/admin-client.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { findCluster, inRounds, NobodyAnswered } from '../cluster/find-cluster.ts'
import type { KnownNode, Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed, endSignals } from '../exit-codes.ts'
import { say } from '../output.ts'

export interface PlaceArguments {
  readonly place: string
  readonly 'key-file'?: string
  readonly json: boolean
}
export type OneBackup = PlaceArguments & { readonly id: string }

/** Options of all commands. */
export function withPlace(y: Argv) {
  return y
    .positional('place', {
      type: 'string',
      demandOption: true,
      describe: 'folder, or s3:FILE with the settings of a bucket (as for file-s3)',
    })
    .option('key-file', {
      type: 'string',
      requiresArg: true,
      describe: 'encrypt with what this file holds: at least 32 random bytes',
    })
    .option('json', { type: 'boolean', default: false, describe: 'print JSON' })
}

export function oneOf(y: Argv) {
  return withPlace(y).positional('id', {
    type: 'string',
    default: 'latest',
    describe: 'as backup list shows it',
  })
}

export function openRepository(
  place: string,
  keyFile: string | undefined,
  onStep?: () => void,
): Repository {
  // A variable that is not set would put the backups wherever cron starts its commands.
  if (place === '')
    throw new CommandFailed('usage', 'the place is empty. Name a folder, or s3:FILE')
  if (place.startsWith('s3:')) refuseMissingSettings(place.slice('s3:'.length))
  return new Repository(
    openStorage(place),
    new Seal(keyFile === undefined ? null : keyIn(keyFile)),
    onStep,
  )
}

/** After a signal the work has so long to come to its next step and to tidy up, ms. Above: the signal ends the process. */
const tidyMs = 5_000

/** Runs `write` as the only writer in a place. It takes its mark away after Ctrl-C as well, so that the next one need not wait. */
export async function aloneIn<T>(place: Repository, write: () => Promise<T>): Promise<T> {
  const stop = new AbortController()
  const stopListening = (): void => {
    for (const signal of endSignals) process.off(signal, interrupt)
  }
  let late: NodeJS.Timeout | undefined
  const interrupt = (signal: NodeJS.Signals): void => {
    stop.abort(new CommandFailed('failed', 'it was interrupted. Run the command again'))
    late ??= setTimeout(() => {
      stopListening()
      process.kill(process.pid, signal)
    }, tidyMs)
  }
  // Not `once`: npx passes on a Ctrl-C that the terminal has sent here, too.
  for (const signal of endSignals) process.on(signal, interrupt)
  try {
    return await place.alone(realClock, write, stop.signal)
  } finally {
    clearTimeout(late)
    stopListening()
  }
}

/** Other programs write a bucket as `s3://bucket`. */
function refuseMissingSettings(file: string): void {
  if (statSync(file, { throwIfNoEntry: false }) !== undefined) return
  throw new CommandFailed(
    'usage',
    `there is no file ${file}. s3:FILE names a JSON file with the endpoint and keys of the bucket: docs/operating/files.md`,
  )
}

function keyIn(file: string): Buffer {
  let secret: Buffer
  try {
    secret = readFileSync(file)
  } catch (error) {
    const why = (error as Error).message
    throw new CommandFailed(
      'usage',
      `${file} cannot be read (${why}). --key-file takes the file with the key of these backups`,
    )
  }
  if (secret.length >= minKeyBytes) return secret
  throw new CommandFailed(
    'usage',
    `${file} is too short for a key. Name the file with the key of these backups. For a new place, make one in a new file: flotilla key new --secret-file NEW`,
  )
}

/** The first node that answers. */
export async function nodeOf(where: Whereabouts): Promise<AdminClient> {
  const nodes = findCluster(where)
  return inRounds(() => firstReady(nodes))
}

async function firstReady(nodes: readonly KnownNode[]): Promise<AdminClient> {
  const errors: unknown[] = []
  for (const { admin } of nodes) {
    try {
      if ((await admin.ready()).ready) return admin
      errors.push('it is not ready; flotilla doctor says why')
    } catch (error) {
      errors.push(error)
    }
  }
  throw new NobodyAnswered(nodes, errors, 'no node is ready')
}

/**
 * Says so if a backup goes into another cluster than it came from. That may be meant: whoever has lost a cluster
 * founds a new one.
 */
export async function tellOrigin(
  { cluster: origin }: Pick<BackupManifest, 'cluster'>,
  admin: Pick<AdminClient, 'status'>,
): Promise<void> {
  const { cluster } = await admin.status()
  if (origin === undefined || origin.id === cluster.id) return
  // The id does not tell which of these differs (config/identity.ts).
  const which =
    origin.name === cluster.name
      ? 'that began with other nodes, partitions, replicas or another secret'
      : `called ${origin.name}`
  say(
    `this backup is of a cluster ${which}, and goes into ${cluster.name}. People stay logged in if both have the same name and secret`,
  )
}

/** A cluster that is founded anew takes its first secret again, also if that was changed because somebody had copied it. */
export async function tellOldSecret(
  { secretVersion: before = 1 }: Pick<BackupManifest, 'secretVersion'>,
  admin: Pick<AdminClient, 'secret'>,
): Promise<void> {
  if (before === 1) return
  const { version } = await admin.secret()
  if (version >= before) return
  say(
    `the cluster of this backup had changed to secret ${before}, and here secret ${version} counts. If that is one of its old ones, whoever has a copy can log in as anybody again. Before you let people in: flotilla secret rotate`,
  )
}

/** How things are when the node of a command fails to answer on the way, and the cure. */
export const brokenOff = {
  create: 'The backup is not finished. Run the command again when a node is ready',
  erase: 'Nobody was erased from the backups. Run the command again when a node is ready',
  restore:
    'The restore may be half done. Run it again with the same backup when the node is back: it goes on, or says what is left to do',
} as const

/** Gives errors that people can do something about their exit codes. `ifUnanswered`: for work that asks a node. */
export async function explained<T>(work: () => Promise<T>, ifUnanswered?: string): Promise<T> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof NewerFormat) throw new CommandFailed('format', error.message)
    if (error instanceof BackupUnusable) throw new CommandFailed('failed', error.message)
    if (error instanceof AdminRefused) throw new CommandFailed('refused', error.message)
    const isUnanswered = error instanceof AdminUnanswered || error instanceof AdminUnclear
    if (isUnanswered && ifUnanswered !== undefined) {
      throw new CommandFailed('unreachable', `${error.message}\n${ifUnanswered}`)
    }
    if (isNoSpace(error)) {
      throw new CommandFailed(
        'failed',
        'there is no room left for the backup. Make some, or keep fewer backups (--keep, backup-keep), and start it again. Those that are kept are whole',
      )
    }
    throw error
  }
}
