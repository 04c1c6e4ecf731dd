import type { AppRequest, NewApp } from '../../admin/apps.ts'
import type { NewPassword } from '../../admin/people.ts'
import type { AccountFacts } from '../../chat/admin-views.ts'
import { AdminRefused } from '../cluster/admin-client.ts'
import type { AdminClient } from '../cluster/admin-client.ts'
import { ClusterChange } from '../cluster/change-cluster.ts'
import { findCluster } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'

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

/** For a request that makes a new password. Throws CommandFailed. */
export function askForPassword(
  where: Whereabouts,
  request: (admin: AdminClient) => Promise<NewPassword>,
): Promise<NewPassword> {
  return new ClusterChange(findCluster(where), silent).askForSecret('password', request)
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
