import { onlyAdmins } from '../chat/writers.ts'
import { ApiRefused } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { Archive, Chat } from './archive.ts'
import type { ImportProgress } from './import-progress.ts'
import type { ImportedPeople } from './imported-people.ts'
import { someAtOnce } from './some-at-once.ts'

export interface GroupsDeps {
  readonly archive: Archive
  readonly calls: Pick<ApiCalls, 'call'>
  readonly progress: ImportProgress
  readonly people: ImportedPeople
}

/** Members with whom a group begins. The others follow. */
const firstMembers = 100
const membersAtOnce = 16
const maxTags = 16
/** Owns the groups that have no members. Nobody can log in to this account, and no archive has such an id. */
const nobody = '(nobody)'

/** Makes the groups of an archive, and members of them. */
export class ImportedGroups {
  readonly #deps: GroupsDeps
  readonly #active: ReadonlySet<string>

  constructor(deps: GroupsDeps) {
    this.#deps = deps
    const active = deps.archive.people.filter(({ isActive }) => isActive)
    this.#active = new Set(active.map(({ id }) => id))
  }

  /** Makes the group, unless an earlier run has, and brings who has joined or left since. */
  async bring(chat: Chat): Promise<string> {
    const { progress, calls } = this.#deps
    const known = await progress.chat(chat.id)
    const before = await progress.members(chat.id)
    const topic = known.topic ?? (await this.#make(chat))
    const added = without(chat.members, before)
    const late =
      known.topic === undefined ? this.#uids(added).slice(firstMembers) : this.#uids(added)
    await someAtOnce(membersAtOnce, late, (uid) =>
      calls.call('PUT', `/v1/groups/${topic}/members/${uid}`, { json: {} }),
    )
    if (known.topic === undefined) await progress.knowChat(chat.id, { topic })
    const left = without(before, chat.members)
    if (left.length > 0) await this.#dismiss(chat, topic, this.#uids(left))
    if (added.length + left.length > 0) await progress.knowMembers(chat.id, chat.members)
    return topic
  }

  /** They must not read what was written after they left. An owner cannot be removed, so the group gets another one first. */
  async #dismiss(chat: Chat, topic: string, uids: readonly string[]): Promise<void> {
    const { calls } = this.#deps
    const group = `/v1/groups/${topic}`
    const { owner } = await calls.call<{ owner: string }>('GET', group)
    const heir = uids.includes(owner) ? await this.#ownerOf(chat) : owner
    if (heir !== owner) {
      await calls.call('PUT', `${group}/members/${heir}`, { json: {} })
      await calls.call('PUT', `${group}/owner/${heir}`)
    }
    const others = uids.filter((uid) => uid !== heir)
    await someAtOnce(membersAtOnce, others, (uid) =>
      calls.call('DELETE', `${group}/members/${uid}`),
    )
  }

  async #make(chat: Chat): Promise<string> {
    const about = chat.about === undefined ? {} : { note: chat.about }
    // People find open groups by their tags.
    const tags = chat.isOpen ? chat.name.split(/[\s:]+/).filter((it) => it !== '') : []
    const json = {
      owner: await this.#ownerOf(chat),
      public: { fn: chat.name, ...about },
      tags: tags.slice(0, maxTags),
      ...(chat.isOpen ? {} : { byInvitation: true }),
      members: this.#uids(chat.members).slice(0, firstMembers),
    }
    const key = `${this.#deps.archive.system} chat ${chat.id}`
    const made = await this.#deps.calls.call<{ topic: string }>('POST', '/v1/groups', { json, key })
    return made.topic
  }

  /** Who made it there, if they can still look after it. An owner reads everything, so no outsider gets a private one. */
  async #ownerOf({ owner = '', members, isOpen }: Chat): Promise<string> {
    const inside = members.includes(owner) ? [owner, ...members] : members
    const [anybody = ''] = this.#active
    const best = isOpen ? [...inside, owner, anybody] : inside
    const id = best.find((it) => this.#active.has(it)) ?? inside[0] ?? nobody
    return (await this.#deps.people.bringUnlisted(id)).uid
  }

  #uids(ids: readonly string[]): string[] {
    return ids.flatMap((id) => this.#deps.people.find(id)?.uid ?? [])
  }

  /** Those who had left when the archive was made are members while their messages come. */
  async guests(chat: Chat, topic: string): Promise<Guests> {
    const { calls, progress } = this.#deps
    const own = [...this.#uids(chat.members), await this.#ownerOf(chat)]
    const before = await progress.guests(chat.id)
    const know = (uids: readonly string[]): Promise<void> => progress.knowGuests(chat.id, uids)
    return new Guests({ calls, members: `/v1/groups/${topic}/members`, own, before, know })
  }

  /** Nobody writes there any more. */
  async close(topic: string): Promise<void> {
    await this.#deps.calls.call('PUT', `/v1/groups/${topic}/writers`, { json: { who: onlyAdmins } })
  }
}

function without(ids: readonly string[], others: readonly string[]): string[] {
  const unwanted = new Set(others)
  return ids.filter((id) => !unwanted.has(id))
}

interface GuestsDeps {
  readonly calls: Pick<ApiCalls, 'call'>
  /** The path of the members. */
  readonly members: string
  readonly own: readonly string[]
  /** Who still was a guest when an earlier run ended. */
  readonly before: readonly string[]
  readonly know: (uids: readonly string[]) => Promise<void>
}

/** Those who write or react in a group without being members of it any more. */
export class Guests {
  readonly #deps: GuestsDeps
  readonly #own: ReadonlySet<string>
  /** Whoever may be a member, also because of an earlier run. */
  readonly #guests: Set<string>
  /** Whom this run has made members. */
  readonly #entered = new Set<string>()

  constructor(deps: GuestsDeps) {
    this.#deps = deps
    this.#own = new Set(deps.own)
    this.#guests = new Set(deps.before.filter((uid) => !this.#own.has(uid)))
  }

  async let(uid: string): Promise<void> {
    if (this.#own.has(uid) || this.#entered.has(uid)) return
    try {
      await this.#enter(uid)
    } catch (error) {
      if (!(error instanceof ApiRefused) || this.#guests.size === 1) throw error
      await this.leave() // the group is full
      await this.#enter(uid)
    }
  }

  async #enter(uid: string): Promise<void> {
    const { calls, members, know } = this.#deps
    this.#guests.add(uid)
    await know([...this.#guests])
    await calls.call('PUT', `${members}/${uid}`, { json: {} })
    this.#entered.add(uid)
  }

  async leave(): Promise<void> {
    if (this.#guests.size === 0) return
    const { calls, members, know } = this.#deps
    for (const uid of this.#guests) {
      try {
        await calls.call('DELETE', `${members}/${uid}`)
      } catch (error) {
        const isOwner = error instanceof ApiRefused && error.status === 403
        if (!isOwner) throw error
      }
    }
    this.#guests.clear()
    this.#entered.clear()
    await know([])
  }
}
