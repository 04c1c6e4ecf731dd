import type { OldPerson } from './archive.ts'

/** What tells people apart in exports without ids. */
export type NameAndAddress = Pick<OldPerson, 'login' | 'email'>

/** The people of earlier runs by their ids, as the latest export that had them named them. */
export type EarlierPeople = ReadonlyMap<string, NameAndAddress>

/**
 * The ids of the people of an export, by their login names. They are an earlier person if name and address are the same,
 * or else if one of both is and fits nobody else. In doubt they are new, so that nobody gets the chats of another.
 */
export function recognize(
  people: readonly NameAndAddress[],
  earlier: EarlierPeople,
): ReadonlyMap<string, string> {
  const ids = new Map<string, string>()
  const free = new Map(earlier)
  for (const marksOf of [bothMarks, eachMark]) {
    const unknown = people.filter(({ login }) => !ids.has(login))
    for (const [login, id] of onlyMatches(unknown, free, marksOf)) {
      ids.set(login, id)
      free.delete(id)
    }
  }
  for (const { login } of people.filter((it) => !ids.has(it.login))) {
    let id = login
    // No login name has a #.
    for (let number = 2; earlier.has(id); number++) id = `${login}#${number}`
    ids.set(login, id)
  }
  return ids
}

function bothMarks({ login, email = '' }: NameAndAddress): string[] {
  return [`${login} ${email.toLowerCase()}`]
}

function eachMark({ login, email }: NameAndAddress): string[] {
  return [`name ${login}`, ...(email === undefined ? [] : [`address ${email.toLowerCase()}`])]
}

/** Pairs of a login name and an earlier id that share a mark with each other, and with nobody else. */
function onlyMatches(
  people: readonly NameAndAddress[],
  earlier: EarlierPeople,
  marksOf: (person: NameAndAddress) => string[],
): [string, string][] {
  const holders = new Map<string, string[]>()
  for (const [id, person] of earlier) {
    for (const mark of marksOf(person)) holders.getOrInsert(mark, []).push(id)
  }
  const fits = people.map((person) => {
    const ids = new Set(marksOf(person).flatMap((mark) => holders.get(mark) ?? []))
    return { login: person.login, ids: [...ids] }
  })
  const claims = new Map<string, number>()
  for (const id of fits.flatMap(({ ids }) => ids)) claims.set(id, (claims.get(id) ?? 0) + 1)
  return fits.flatMap(({ login, ids: [id, ...more] }): [string, string][] =>
    id !== undefined && more.length === 0 && claims.get(id) === 1 ? [[login, id]] : [],
  )
}
