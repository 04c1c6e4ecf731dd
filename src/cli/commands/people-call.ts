import type { AppRequest, NewApp } from '../../admin/apps.ts'
import type { NewPassword } from '../../admin/people.ts'
import { randomPassword } from '../../admin/random-password.ts'
import type { AccountFacts } from '../../chat/admin-views.ts'
import { AdminRefused } from '../cluster/admin-client.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { UnknownRequest } from '../cluster/admin-failures.ts'
import { ClusterChange } from '../cluster/change-cluster.ts'
import { findCluster } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { sentChanges } from '../cluster/sent-changes.ts'
import { say } from '../output.ts'

export type PeopleArguments = Whereabouts & { readonly json: boolean }

export const jsonOption = { type: 'boolean', default: false, describe: 'print JSON' } as const
const silent = { progress: () => undefined }

/** Asks whichever node can do it. Throws CommandFailed. */
export function askPeople<T>(
  where: Whereabouts,
  request: (admin: AdminClient) => Promise<T>,
): Promise<T> {
  return new ClusterChange(findCluster(where), silent).ask(request)
}

/**
 * Gives an account a new password. All attempts carry the same, so one that arrives late sets it once more. Nodes up to 0.4.0 know
 * no PUT. They get a POST and make the password themselves, so only with them may a late attempt set another. Throws CommandFailed.
 */
export async function askForPassword(
  where: Whereabouts,
  path: readonly string[],
  request: { query?: Record<string, string>; body?: object; key?: string },
): Promise<NewPassword> {
  const body = { ...request.body, password: randomPassword() }
  const { inDoubt } = sentChanges
  let metOlderNode = false
  const made = await askPeople(where, async (admin) => {
    await admin.ready() // only a node gets the password, and no other service at its address
    try {
      return await admin.people<NewPassword>('PUT', path, { ...request, body })
    } catch (error) {
      if (!(error instanceof UnknownRequest)) throw error
      metOlderNode = true
      return admin.people<NewPassword>('POST', path, request)
    }
  })
  if (metOlderNode && sentChanges.inDoubt > inDoubt) {
    say(
      'An attempt got no answer, and a node is older than this command. If the attempt still arrives, it replaces this password: then run flotilla users reset-password.',
    )
  }
  return made
}

/** Makes a key. Throws CommandFailed. */
export function newApp(where: Whereabouts, body: AppRequest): Promise<NewApp> {
  return new ClusterChange(findCluster(where), silent).askForSecret('app', (admin) =>
    admin.people<NewApp>('POST', ['apps'], { body }),
  )
}

/** What administrators see of a topic or user. Null: it cannot be read, which need not keep them from deleting it. */
export function lookAt<T>(
  where: Whereabouts,
  path: readonly string[],
  query: Record<string, string> = {},
): Promise<T | null> {
  return askPeople(where, (admin) =>
    admin.people<T>('GET', path, { query }).catch((error: unknown) => {
      if (error instanceof AdminRefused && error.code === 'internal') return null
      throw error
    }),
  )
}

/** Whom a change is to name. By the time it is repeated, a name may be nobody's, or somebody else's. */
export async function lastingName(where: Whereabouts, who: string): Promise<string> {
  return (await lookAt<AccountFacts>(where, ['users', who]))?.uid ?? who
}
