import { isOddlySpelled, normalName } from '../chat/spelling.ts'
import type { ApiCalls } from './api-calls.ts'
import { ApiRefused, isLocalRefusal } from './api-calls.ts'
import type { Archive, OldPerson } from './archive.ts'
import type { ImportProgress, KnownPerson } from './import-progress.ts'
import { ImportRefused } from './import-refused.ts'
import { makeOnce } from './make-once.ts'
import type { EarlierPeople } from './recognize.ts'
import { RolledBack } from './rolled-back.ts'
import { someAtOnce } from '../limits.ts'

export interface PeopleOptions {
  /** Whoever has the same login name here is the same person. */
  readonly sameLogins: boolean
  /** Who people are for the system with which they will log in, as `corp:{email}`. Missing: they get passwords. */
  readonly externalId?: string | undefined
}

export interface ImportedPeopleDeps {
  readonly archive: Archive
  readonly calls: Pick<ApiCalls, 'call'>
  readonly progress: ImportProgress
  readonly options: PeopleOptions
  /** Somebody has a new account. */
  made(): void
}

const accountsAtOnce = 16
const placeholders = /\{(id|login|email)\}/g

/** Whom the reader should know again. If people log in elsewhere, only what they log in with says whose an account is. */
export async function earlierPeople(
  progress: ImportProgress,
  externalId = '',
): Promise<EarlierPeople> {
  if (/\{(id|login)\}/.test(externalId)) return new Map()
  const earlier = new Map(await progress.identities())
  if (!externalId.includes('{email}')) return earlier
  for (const [id, { email }] of earlier) {
    if (email !== undefined) earlier.set(id, { login: '', email })
  }
  return earlier
}

/** The people of an archive, and their accounts. */
export class ImportedPeople {
  readonly #deps: ImportedPeopleDeps
  #known = new Map<string, KnownPerson>()
  /** The accounts that earlier runs have given to somebody. */
  #earlierUids = new Set<string>()
  readonly #underWay = new Map<string, Promise<KnownPerson>>()
  readonly #states = new Map<string, string>()
  /** How many people of the archive would get each login name. Different names there may be the same here. */
  readonly #peopleByLogin = new Map<string, number>()

  constructor(deps: ImportedPeopleDeps) {
    this.#deps = deps
    for (const login of deps.archive.people.map((person) => loginFrom(person.login))) {
      this.#peopleByLogin.set(login, (this.#peopleByLogin.get(login) ?? 0) + 1)
    }
  }

  /** What was done in another cluster, or behind a backup that was restored, says nothing of this one. */
  async begin(): Promise<void> {
    const { externalId: pattern } = this.#deps.options
    if (pattern !== undefined && pattern.search(placeholders) < 0) throw new SameExternalId()
    this.#checkNamesakes()
    await this.#checkSource()
    this.#known = await this.#deps.progress.people()
    this.#earlierUids = new Set([...this.#known.values()].map(({ uid }) => uid))
    const missing: string[] = []
    await someAtOnce(accountsAtOnce, [...this.#known.values()], async ({ uid, name }) => {
      try {
        await this.#deps.calls.call('GET', `/v1/users/${uid}`)
      } catch (error) {
        if (!(error instanceof ApiRefused) || error.status !== 404) throw error
        missing.push(name) // an account that was deleted is still found
      }
    })
    if (missing.length === 0) return
    if (missing.length === this.#known.size) throw new OtherCluster()
    throw new RolledBack(`the account of ${JSON.stringify(missing[0])}`)
  }

  /** Two people of Slack may have one login name. With one account, each would read the chats of the other. */
  #checkNamesakes(): void {
    const holders = new Map<string, OldPerson>()
    for (const person of this.#deps.archive.people) {
      const externalId = this.#externalIdOf(person)
      if (externalId === undefined) continue
      const first = holders.getOrInsert(externalId, person)
      if (first === person || haveOneAddress(first, person)) continue
      throw new ImportRefused(
        `${first.id} and ${person.id} of the archive would get the same account, ${externalId}. Give one of them another name there, or put {email} or {id} into --external-id`,
      )
    }
  }

  /** With the export of another server, namesakes would share accounts, and everybody else be suspended. */
  async #checkSource(): Promise<void> {
    const { archive, progress } = this.#deps
    const system = (await progress.system()) ?? archive.system
    if (system !== archive.system)
      throw new OtherSource(`the progress is of an export of ${system}`)
    const missing = archive.people.filter(({ isMissing }) => isMissing === true).length
    const { size } = await progress.identities()
    if (2 * missing <= size) return
    throw new OtherSource(
      `the progress is of another server, or this export is not whole (${missing} of its ${size} people are not in it)`,
    )
  }

  /** Undefined: nobody has brought them. */
  find(id: string): KnownPerson | undefined {
    return this.#known.get(id)
  }

  /** The accounts that these people had before they became active. */
  formerOf(ids: readonly string[]): string[] {
    return ids.flatMap((id) => this.#known.get(id)?.former ?? [])
  }

  /** Makes the account, if there is none yet. */
  async bring(person: OldPerson): Promise<KnownPerson> {
    const { id, name } = person
    const known = this.#known.get(id)
    if (known?.isSuspended === true && person.isActive) return this.#setState(id, known, 'resume')
    if (known !== undefined && (await this.#lacksLogin(person, known))) {
      return this.#make(person, known.uid)
    }
    if (known !== undefined) return known.name === id && name !== id ? this.#named(person) : known
    const begun = this.#underWay.get(id) ?? this.#make(person)
    this.#underWay.set(id, begun)
    return begun
  }

  /** Whom the archive does not list: they are of another workspace, or a program. */
  bringUnlisted(id: string, name = id): Promise<KnownPerson> {
    return this.bring({ id, login: id, name, isActive: false })
  }

  /** False: their account is suspended or deleted. */
  async canAct({ uid }: KnownPerson): Promise<boolean> {
    if (!this.#states.has(uid)) {
      try {
        const { state } = await this.#deps.calls.call<{ state: string }>('GET', `/v1/users/${uid}`)
        this.#states.set(uid, state)
      } catch (error) {
        if (!isDeleted(error)) throw error
      }
    }
    return this.#states.get(uid) === 'ok'
  }

  /** Those who got a password from an earlier run, and have left since. Other logins are not for the import to end. */
  deactivated(): OldPerson[] {
    return this.#deps.archive.people.filter(
      ({ id, isActive }) => !isActive && this.#known.get(id)?.password !== undefined,
    )
  }

  /** After that nothing can be brought in their name. A suspension by an administrator is not remembered, so that no import ends it. */
  async suspend({ id }: OldPerson): Promise<void> {
    const known = this.#known.get(id) as KnownPerson
    const isDue = known.isSuspended === true ? known.isUnsettled : await this.canAct(known)
    if (isDue === true) await this.#setState(id, known, 'suspend')
  }

  /** Noted before the call, because its answer may be lost. */
  async #setState(id: string, known: KnownPerson, how: 'suspend' | 'resume'): Promise<KnownPerson> {
    await this.#know(id, { ...known, isSuspended: true, isUnsettled: true })
    try {
      await this.#deps.calls.call('POST', `/v1/users/${known.uid}/${how}`)
    } catch (error) {
      if (!isDeleted(error)) throw error
    }
    return this.#know(id, { ...known, isSuspended: how === 'suspend', isUnsettled: false })
  }

  /** True if they have become active since they got an account to which nobody can log in. */
  async #lacksLogin(person: OldPerson, { uid, password, lockedId }: KnownPerson): Promise<boolean> {
    const locked = lockedId ?? this.#lockedIdOf(person.id)
    if (!person.isActive || password !== undefined) return false
    if (this.#externalIdOf(person) === locked) return false
    try {
      type Account = { readonly state: string; readonly externalId?: string }
      const { state, externalId } = await this.#deps.calls.call<Account>('GET', `/v1/users/${uid}`)
      return state === 'ok' && externalId === locked
    } catch (error) {
      if (!isLocalRefusal(error)) throw error
      return false // deleted
    }
  }

  async #make(person: OldPerson, former?: string): Promise<KnownPerson> {
    const { id, isActive } = person
    const externalId = this.#externalIdOf(person)
    const account =
      externalId === undefined
        ? await (isActive ? this.#withLogin(person) : this.#withoutLogin(person))
        : await this.#user(person, externalId).then(({ uid, name }) => ({ uid, name }))
    this.#deps.made()
    return this.#know(id, { ...account, ...(former && { former }) })
  }

  /** Only their messages say what they are called. */
  async #named({ id, name }: OldPerson): Promise<KnownPerson> {
    const known = this.#known.get(id) as KnownPerson
    try {
      const json = { public: { fn: name } }
      await this.#deps.calls.call('PATCH', `/v1/users/${known.uid}`, { json })
    } catch (error) {
      if (!isLocalRefusal(error)) throw error
    }
    return this.#know(id, { ...known, name })
  }

  async #know(id: string, person: KnownPerson): Promise<KnownPerson> {
    this.#known.set(id, person)
    await this.#deps.progress.knowPerson(id, person)
    return person
  }

  /** Undefined: they get a login name and a password. */
  #externalIdOf({ id, login, email, isActive }: OldPerson): string | undefined {
    const { externalId: pattern } = this.#deps.options
    if (pattern === undefined || !isActive) return undefined
    if (email === undefined && pattern.includes('{email}')) return undefined
    const values: Readonly<Record<string, string>> = { id, login, email: email ?? '' }
    return pattern.replaceAll(placeholders, (_, name: string) => values[name] ?? '')
  }

  /** For those who cannot log in. Programs are known by any name, but an external id has no spaces, and 200 characters at most. */
  #lockedIdOf(id: string, number = 1): string {
    const source = `${this.#deps.archive.system}${number === 1 ? '' : number}`
    return `${source}:${id.slice(0, 200).replaceAll(/[\s\p{Cc}]/gu, '_')}`
  }

  /** Mattermost has only names, so who has the id already may be of another server. Then the source gets a number. */
  async #withoutLogin(person: OldPerson): Promise<KnownPerson> {
    const { archive, options } = this.#deps
    const logsInByIt = options.externalId?.startsWith(`${archive.system}:`) === true
    const isTheirs = archive.system !== 'mattermost' || options.sameLogins || logsInByIt
    for (let number = 1; ; number++) {
      const lockedId = this.#lockedIdOf(person.id, number)
      const { uid, name, wasThere } = await this.#user(person, lockedId)
      if (!wasThere || isTheirs) return { uid, name, ...(number > 1 && { lockedId }) }
    }
  }

  /** The account with this external id. It is made, unless it was there. */
  async #user(
    { id, name }: OldPerson,
    externalId: string,
  ): Promise<{ uid: string; name: string; wasThere: boolean }> {
    const json = { externalId, public: { fn: name } }
    const key = `${this.#deps.archive.system} user ${id} ${externalId}`
    try {
      const { user, sent } = await makeOnce(this.#deps, key, '/v1/users', { json, key })
      return { uid: user, name: sent.public.fn, wasThere: false }
    } catch (error) {
      if (error instanceof ApiRefused && error.user !== undefined)
        return { uid: error.user, name, wasThere: true }
      throw error
    }
  }

  /** If somebody else has the login name, a number is put behind it. */
  async #withLogin(person: OldPerson): Promise<KnownPerson> {
    const { archive, progress, options } = this.#deps
    const password = await progress.passwordOf(person.id)
    let wanted = loginFrom(person.login)
    for (let number = 1; ; number++) {
      const login = number === 1 ? wanted : `${wanted}${number}`
      if (number > 1 && this.#peopleByLogin.has(login)) continue
      const json = { login, password, public: { fn: person.name } }
      const key = `${archive.system} login ${person.id} ${login}`
      try {
        // With `sameLogins`, the account of a former login name goes to whoever has that name now.
        const what = options.sameLogins ? key : `login ${person.id}`
        const { user, sent } = await makeOnce(this.#deps, what, '/v1/users', { json, key })
        return { uid: user, name: sent.public.fn, login: sent.login, password }
      } catch (error) {
        if (!(error instanceof ApiRefused)) throw error
        if (error.error === 'policy' && !wanted.startsWith('user_')) {
          wanted = `user_${wanted}` // it looks like the id of a user or group
          number = 0
          continue
        }
        if (error.error !== 'taken') throw error
        const isTheirs = options.sameLogins && number === 1 && this.#peopleByLogin.get(login) === 1
        const { user: uid } = error
        if (isTheirs && uid !== undefined && !this.#earlierUids.has(uid))
          return { uid, name: person.name }
      }
    }
  }
}

function haveOneAddress({ email }: OldPerson, other: OldPerson): boolean {
  return email !== undefined && email.toLowerCase() === other.email?.toLowerCase()
}

export function isDeleted(error: unknown): boolean {
  return error instanceof ApiRefused && error.status === 404
}

/** The folder with the progress is of another cluster. */
export class OtherCluster extends ImportRefused {
  override readonly message = 'the progress is of an import into another cluster'
}

/** The folder with the progress is of exports from somewhere else. The message says why. */
export class OtherSource extends ImportRefused {}

/** The pattern for external ids says nothing of the person. */
export class SameExternalId extends ImportRefused {
  override readonly message =
    'everybody would get the same account: --external-id needs {email}, {login} or {id}'
}

/** Their letters look alike, so that a login name may have those of one only. */
const scripts = [/\p{Script=Latin}/gu, /\p{Script=Cyrillic}/gu, /\p{Script=Greek}/gu]

/** Login names here have letters of one script and digits, with `_` and `.` inside. */
export function loginFrom(name: string): string {
  let plain = normalName(name.normalize('NFKC'))
  const [, ...others] = scripts.filter((script) => plain.search(script) >= 0)
  for (const script of others) plain = plain.replaceAll(script, '')
  if (isOddlySpelled(plain))
    plain = plain.replaceAll(/[\p{M}\p{Default_Ignorable_Code_Point}]/gu, '')
  const characters = Array.from(
    normalName(plain)
      .replaceAll(/[^\p{L}\p{M}\p{N}_.]+/gu, '_')
      .replace(/^[_.]+/, ''),
  )
  const login = characters
    .slice(0, 28)
    .join('')
    .replace(/[_.]+$/, '')
  if (login.length >= 2) return login
  // Beside such a letter, `user` would be a second script.
  return /[\p{Script=Cyrillic}\p{Script=Greek}]/u.test(login)
    ? `${login}_1`
    : `user_${login || '1'}`
}
