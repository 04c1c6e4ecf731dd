import type { ApiCalls } from './api-calls.ts'
import type { ImportProgress } from './import-progress.ts'
import { isDeleted } from './imported-people.ts'
import { someAtOnce } from '../limits.ts'

const accountsAtOnce = 16

/** Login name, first password and name of all who got a password, unless they have left there or were deleted here. */
export async function firstLogins(
  calls: Pick<ApiCalls, 'call'>,
  progress: ImportProgress,
): Promise<string[][]> {
  const rows = new Map<string, string[]>()
  for (const { uid, name, login, password, isSuspended } of (await progress.people()).values()) {
    if (login === undefined || password === undefined || isSuspended === true) continue
    rows.set(uid, [login, password, withoutFormulas(name)])
  }
  await someAtOnce(accountsAtOnce, [...rows.keys()], async (uid) => {
    try {
      const { state } = await calls.call<{ state: string }>('GET', `/v1/users/${uid}`)
      if (state === 'del') rows.delete(uid)
    } catch (error) {
      if (!isDeleted(error)) throw error
      rows.delete(uid)
    }
  })
  return [...rows.values()]
}

/** People choose their names, and a spreadsheet would run one beside all passwords. Some begin a cell at `;` or a tab, too. */
function withoutFormulas(name: string): string {
  return name.replaceAll(/(?<=^|[;\t\r\n])(?=[\s"]*[=+@-])/g, "'")
}
