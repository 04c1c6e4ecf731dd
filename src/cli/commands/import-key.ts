import type { AppRequest, KnownApp, NewApp } from '../../admin/apps.ts'
import type { ImportKey, ImportProgress } from '../../import/import-progress.ts'
import { ImportRefused } from '../../import/import-refused.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { say } from '../output.ts'
import { askPeople } from './people-call.ts'
import { unlessEnded } from './revoke.ts'

const scopes: AppRequest['scopes'] = ['send', 'read', 'users', 'groups']
/** By this the keys of imports are known. Up to 0.4.0 their notes had no mark. */
const noteOfImports = /^flotilla import( [0-9a-f]{16})?$/

/** An attempt whose answer is lost leaves a key that nobody has. By this note the import knows it as its own. */
async function ownNote(progress: ImportProgress): Promise<string> {
  return `flotilla import ${await progress.mark()}`
}

function listApps(where: Whereabouts): Promise<KnownApp[]> {
  return askPeople(where, (admin) => admin.people<KnownApp[]>('GET', ['apps']))
}

/** That of the run before, if it was interrupted: then the cluster knows what it has had already. */
export async function keyFor(where: Whereabouts, progress: ImportProgress): Promise<ImportKey> {
  const known = await progress.app()
  if (known !== undefined) {
    const apps = await listApps(where)
    if (apps.some(({ id }) => id === known.id)) return known
    say(
      'The cluster does not know the key of the interrupted run. Its messages are recognised. But a group or an account that it was just making may come twice: the first group stays empty, and the second account has a number behind its login name.',
    )
  }
  const body = { note: await ownNote(progress), scopes, as: '', perSecond: 100_000 }
  const made = await askPeople(where, (admin) => admin.people<NewApp>('POST', ['apps'], { body }))
  await progress.knowApp(made)
  return made
}

/** Another import may bring the same archive, and have no group yet that shows it. Each makes its key first, so one of two sees the other. */
export async function refuseBesideOther(
  where: Whereabouts,
  progress: ImportProgress,
  own: ImportKey,
): Promise<void> {
  const note = await ownNote(progress)
  const apps = await listApps(where)
  const other = apps.find(
    (it) => noteOfImports.test(it.note) && it.note !== note && it.id !== own.id,
  )
  if (other === undefined) return
  const revoking = apps
    .filter((it) => it.note === other.note && it.id !== own.id)
    .map(({ id }) => `flotilla app revoke ${id}`)
  throw new ImportRefused(
    `another import is under way or was interrupted, and both might bring the same people and messages. Let it finish, or go on from where it ended: say --progress with its folder (ARCHIVE.import). If this is another archive, say --progress with a new folder. If you give it up, whoever it has brought may get a second account: ${revoking.join(' && ')}`,
  )
}

/** Ends those that lost answers have left, too: later imports would take them for an interrupted one. */
export async function endKey(
  where: Whereabouts,
  progress: ImportProgress,
  own: ImportKey,
): Promise<void> {
  const note = await ownNote(progress)
  const left = (await listApps(where)).filter((it) => it.note === note && it.id !== own.id)
  for (const { id } of [...left, own]) {
    await askPeople(where, (admin) =>
      unlessEnded(admin.people('DELETE', ['apps', id]), 'no-such-app', {}),
    )
  }
  await progress.forgetApp()
}
