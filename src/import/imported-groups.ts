import { onlyAdmins } from '../chat/writers.ts'
import { isLocalRefusal, onlyOnce } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { Archive, Chat, OldPerson } from './archive.ts'
import { GroupMembers, Guests } from './group-members.ts'
import type { ImportProgress } from './import-progress.ts'
import type { ImportedPeople } from './imported-people.ts'
import { makeOnce } from './make-once.ts'
import { someAtOnce } from '../limits.ts'

export interface GroupsDeps {
  readonly archive: Archive
  readonly calls: Pick<ApiCalls, 'call'>
  readonly progress: ImportProgress
  readonly people: ImportedPeople
  readonly leaveOut: (why: string) => void
}

/** A group as the cluster tells of it. */
interface Group {
  readonly topic: string
  readonly owner: string
  readonly tags: readonly string[]
  readonly members: readonly string[]
  readonly restricted?: readonly string[]
}

const membersAtOnce = 16
const maxTags = 16
/** What may be a tag begins with a letter or digit (protocol.md 8.7). */
const tagsInName = /[\p{L}\p{N}][\p{L}\p{M}\p{N}\-_+.!?#@]*/gu
/** Owns the groups that have no members. Nobody can log in to this account, and no archive has such an id. */
const nobody = '(nobody)'
/** The rights of guests in a private group. */
const writeOnly = 'JW'
const adminRights = 'JRWPASD'

/** Makes the groups of an archive, and members of them. */
export class ImportedGroups {
  readonly #deps: GroupsDeps
  /** By their ids. */
  readonly #active: ReadonlyMap<string, OldPerson>
  #deactivated: ReadonlySet<string> | undefined

  constructor(deps: GroupsDeps) {
    this.#deps = deps
    const active = deps.archive.people.filter(({ isActive }) => isActive)
    this.#active = new Map(active.map((person) => [person.id, person]))
  }

  /** Makes the group, unless an earlier run has, and brings what has changed since. Then its messages may come. */
  async bring(chat: Chat): Promise<{ readonly topic: string; readonly guests: Guests }> {
    const { progress, calls, people } = this.#deps
    const { staying, unsettled } = await this.#noteChanges(chat)
    const { topic: earlier } = await progress.chat(chat.id)
    const topic = earlier ?? (await this.#make(chat))
    const read = (): Promise<Group> => calls.call<Group>('GET', `/v1/groups/${topic}`)
    let group = await read()
    if (earlier === undefined && chat.isOpen && group.tags.length === 0) {
      const name = JSON.stringify(chat.name)
      this.#deps.leaveOut(
        `tag: ${name} makes none, so nobody finds ${topic} until its owner gives it one`,
      )
    }
    const members = new GroupMembers(calls, topic, group.restricted)
    const noted = await progress.isPrivate(chat.id)
    const isOpen = chat.isOpen && noted !== true
    const isClosing = !isOpen && noted !== true
    // Anybody may have joined a group that was open. Of those of earlier versions only the tags tell.
    const wasOpen = isClosing && (noted === false || group.tags.length > 0)
    if (isOpen || wasOpen) await progress.knowPrivate(chat.id, false)
    const leftOf = (present: readonly string[]): string[] => {
      const standIns = [...this.#uids([nobody]), ...people.formerOf([...staying, ...unsettled])]
      const known = wasOpen ? present : [...this.#uids(unsettled), ...among(standIns, present)]
      return without(known, this.#uids(chat.members))
    }
    // New accounts come in before the former ones go, which tell that they belong here.
    const present = new Set(group.members)
    const renewed = chat.members.filter((id) => people.formerOf([id]).some((it) => present.has(it)))
    const owner = await this.#keepOwned({ ...chat, isOpen }, group, leftOf(group.members))
    if (isClosing) {
      await calls.call('PATCH', `/v1/groups/${topic}`, { json: { byInvitation: true, tags: [] } })
      group = await read() // until now people could join
    }
    const unadmitted = await this.#admit(chat, renewed, members, present)
    const stale = await progress.guests(chat.id)
    const gone = without([...new Set([...leftOf(group.members), ...stale])], [owner])
    await someAtOnce(membersAtOnce, gone, (uid) => members.remove(uid))
    if (isClosing) await progress.knowPrivate(chat.id, true)
    const own = new Set([...without([...present], gone), owner])
    const refused = await this.#admit(chat, without(chat.members, staying), members, own)
    await progress.knowMembers(chat.id, without(chat.members, [...refused, ...unadmitted]))
    const know = (uids: readonly string[]): Promise<void> => progress.knowGuests(chat.id, uids)
    await know([])
    const rights = isOpen ? undefined : writeOnly
    return { topic, guests: new Guests({ members, own, rights, know }) }
  }

  /** Notes who comes or goes before anybody does, because the next run may have another export. */
  async #noteChanges(chat: Chat): Promise<{ staying: string[]; unsettled: string[] }> {
    const { progress } = this.#deps
    const before = await progress.members(chat.id)
    const staying = among(before, chat.members)
    const all = new Set([...before, ...(await progress.unsettled(chat.id)), ...chat.members])
    const unsettled = without([...all], staying)
    await progress.knowMembers(chat.id, staying, unsettled)
    return { staying, unsettled }
  }

  /** Adds them to the group, and to `own`. Returns who was refused: the next run tries again. */
  async #admit(
    { admins = [] }: Chat,
    ids: readonly string[],
    members: GroupMembers,
    own: Set<string>,
  ): Promise<string[]> {
    const refused: string[] = []
    await someAtOnce(membersAtOnce, ids, async (id) => {
      const { uid } = await this.#deps.people.bringUnlisted(id)
      const rights = admins.includes(id) ? adminRights : undefined
      const refusal = own.has(uid) ? undefined : await members.add(uid, rights)
      if (refusal === undefined) return void own.add(uid)
      refused.push(id)
      this.#deps.leaveOut(`members: ${refusal.message}`)
    })
    return refused
  }

  /** An owner cannot be removed, and nobody writes in the group of a suspended one. Returns who owns it now. */
  async #keepOwned(
    chat: Chat,
    { topic, owner, restricted = [] }: Group,
    left: readonly string[],
  ): Promise<string> {
    if (!left.includes(owner) && !this.#isDeactivated(owner)) return owner
    const { calls } = this.#deps
    for (const unfit = [...restricted]; ;) {
      const heir = await this.#ownerOf(chat, unfit)
      if (heir === owner) return heir
      await new GroupMembers(calls, topic).add(heir)
      try {
        await calls.call('PUT', `/v1/groups/${topic}/owner/${heir}`)
        return heir
      } catch (error) {
        if (!isLocalRefusal(error) || unfit.includes(heir)) throw error
        unfit.push(heir) // they have blocked the group here
      }
    }
  }

  async #make(chat: Chat): Promise<string> {
    const { archive, progress } = this.#deps
    const about = chat.about === undefined ? {} : { note: chat.about }
    // People find open groups by their tags.
    const tags = chat.isOpen ? (chat.name.match(tagsInName) ?? []) : []
    const json = {
      owner: await this.#ownerOf(chat),
      public: { fn: chat.name, ...about },
      tags: tags.slice(0, maxTags),
      ...(chat.isOpen ? {} : { byInvitation: true }),
    }
    // The cluster refuses a key that came with something else before, even if that failed.
    const key = `${archive.system} chat ${chat.id} ${JSON.stringify(json)}`
    const { topic, sent } = await makeOnce(this.#deps, `chat ${chat.id}`, '/v1/groups', {
      json,
      key,
    })
    // First: a known group without this note would pass for one of 0.2.0, whose members stay when it is closed.
    await progress.knowPrivate(chat.id, sent.byInvitation === true)
    await progress.knowChat(chat.id, { topic })
    return topic
  }

  /** The first candidate who can look after it. */
  async #ownerOf(chat: Chat, restricted: readonly string[] = []): Promise<string> {
    const { people } = this.#deps
    for (const id of this.#candidates(chat)) {
      const person = await people.bringUnlisted(id)
      if (restricted.includes(person.uid)) continue
      if (!this.#isDeactivated(person.uid) && (await people.canAct(person))) return person.uid
    }
    return (await people.bringUnlisted(nobody)).uid
  }

  /** Who may own it, the fittest first. An owner reads everything, so no outsider gets a private one, and no guest any that they were not in. */
  *#candidates({ owner = '', admins = [], members, isOpen }: Chat): Iterable<string> {
    const having = (role: OldPerson['role'], ids: readonly string[]): string[] =>
      ids.filter((id) => this.#active.has(id) && this.#active.get(id)?.role === role)
    const adminsFirst = (ids: readonly string[]): string[] => [
      ...having('admin', ids),
      ...having(undefined, ids),
    ]
    yield* adminsFirst(among([owner], members))
    yield* adminsFirst(admins)
    yield* adminsFirst(members)
    if (isOpen) {
      yield* adminsFirst([owner])
      yield* adminsFirst([...this.#active.keys()])
    }
    yield* having('guest', members)
    yield* members // also those who cannot log in
  }

  #isDeactivated(uid: string): boolean {
    this.#deactivated ??= new Set(this.#uids(this.#deps.people.deactivated().map(({ id }) => id)))
    return this.#deactivated.has(uid)
  }

  #uids(ids: readonly string[]): string[] {
    return ids.flatMap((id) => this.#deps.people.find(id)?.uid ?? [])
  }

  /** Nobody writes there any more. */
  async close({ id }: Chat, topic: string): Promise<void> {
    await this.#deps.progress.knowClosed(id, true)
    await this.#deps.calls.call('PUT', `/v1/groups/${topic}/writers`, onlyOnce({ who: onlyAdmins }))
  }

  /** Undoes `close`, but not what an admin has done here. */
  async reopen({ id }: Chat, topic: string): Promise<void> {
    const { calls, progress } = this.#deps
    if (!(await progress.isClosed(id))) return
    await calls.call('PUT', `/v1/groups/${topic}/writers`, onlyOnce({ who: 'all' }))
    await progress.knowClosed(id, false)
  }
}

function without(ids: readonly string[], others: readonly string[]): string[] {
  const unwanted = new Set(others)
  return ids.filter((id) => !unwanted.has(id))
}

function among(ids: readonly string[], others: readonly string[]): string[] {
  return without(ids, without(ids, others))
}
