import { ApiRefused, isLocalRefusal, onlyOnce } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'

/** Who cannot come in loses what they wrote, and no later run could add it. So the import ends. */
class GroupFull extends Error {
  constructor(topic: string, { message }: ApiRefused) {
    super(
      `${topic} is full: ${message}. Raise max-subscriber-count for the cluster above the members of the largest channel, and restart its nodes`,
    )
  }
}

/** Adds and removes the members of one group. */
export class GroupMembers {
  readonly #calls: Pick<ApiCalls, 'call'>
  readonly #topic: string
  readonly #path: string
  readonly #restricted: ReadonlySet<string>

  /** `restricted`: who is banned, or must not write. To add them would undo that. */
  constructor(calls: Pick<ApiCalls, 'call'>, topic: string, restricted: readonly string[] = []) {
    this.#restricted = new Set(restricted)
    this.#calls = calls
    this.#topic = topic
    this.#path = `/v1/groups/${topic}/members`
  }

  /** Returns the refusal, if they cannot be one: restricted, suspended, deleted, or in too many topics. Throws GroupFull. */
  async add(uid: string, rights?: string): Promise<ApiRefused | undefined> {
    if (this.#restricted.has(uid)) {
      const detail = 'an admin has banned them from the group here, or forbidden them to write'
      return new ApiRefused({ status: 403, error: 'denied', detail })
    }
    const refusal = await this.#put(uid, rights)
    if (refusal?.message.includes('max-subscriber-count')) throw new GroupFull(this.#topic, refusal)
    return refusal
  }

  async #put(uid: string, rights: string | undefined): Promise<ApiRefused | undefined> {
    try {
      await this.#calls.call('PUT', `${this.#path}/${uid}`, onlyOnce({ rights }))
      return undefined
    } catch (error) {
      if (isLocalRefusal(error)) return error
      throw error
    }
  }

  /** Who has blocked the group cannot be removed, and could come back. They lose their rights. */
  async remove(uid: string): Promise<void> {
    try {
      await this.#calls.call('DELETE', `${this.#path}/${uid}`, onlyOnce())
    } catch (error) {
      if (!isLocalRefusal(error) || (await this.#put(uid, 'N')) !== undefined) throw error
    }
  }
}

interface GuestsDeps {
  readonly members: GroupMembers
  /** Who is a member anyway. */
  readonly own: ReadonlySet<string>
  /** Undefined: those of the group. */
  readonly rights: string | undefined
  /** Remembers who may be a guest, in case this run ends. */
  readonly know: (uids: readonly string[]) => Promise<void>
}

/** Those who write or react in a group without being members of it any more. By that `users erase` finds their messages. */
export class Guests {
  readonly #deps: GuestsDeps
  readonly #entered = new Set<string>()
  readonly #refused = new Map<string, ApiRefused>()

  constructor(deps: GuestsDeps) {
    this.#deps = deps
  }

  /** Returns the refusal, if they cannot come in. */
  async let(uid: string): Promise<ApiRefused | undefined> {
    if (this.#deps.own.has(uid) || this.#entered.has(uid)) return undefined
    if (this.#refused.has(uid)) return this.#refused.get(uid)
    const refusal = await this.#enter(uid).catch(async (error: unknown) => {
      if (!(error instanceof GroupFull) || this.#entered.size === 0) throw error
      await this.leave()
      return this.#enter(uid)
    })
    if (refusal !== undefined) this.#refused.set(uid, refusal)
    return refusal
  }

  async #enter(uid: string): Promise<ApiRefused | undefined> {
    const { members, rights, know } = this.#deps
    await know([...this.#entered, uid])
    const refusal = await members.add(uid, rights)
    if (refusal === undefined) this.#entered.add(uid)
    else await know([...this.#entered])
    return refusal
  }

  async leave(): Promise<void> {
    if (this.#entered.size === 0) return
    for (const uid of this.#entered) await this.#deps.members.remove(uid)
    this.#entered.clear()
    await this.#deps.know([])
  }
}
