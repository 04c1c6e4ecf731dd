import { LRUCache } from 'lru-cache'
import type { UserCard } from '../chat/command.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { ProtocolServices } from '../session/client-protocol.ts'
import { isRefusal } from '../session/refusal.ts'
import type { TranslatedClient } from '../session/translated-client.ts'
import { loginOfKim } from './tokens.ts'

/** Names that are remembered, and how long, ms: a user may take another login name. */
const maxNames = 16_384
const nameMs = 60_000
/** People of whom something is asked at the same time, for one client. */
const peopleAtOnce = 16

/** KIM calls people by their login name, and those without one by their id. */
export class KimAccounts {
  readonly #services: ProtocolServices
  readonly #names = new LRUCache<UserId, string>({ max: maxNames, ttl: nameMs })
  /** All members of a group need the name of a sender at the same moment. */
  readonly #underWay = new Map<UserId, Promise<string>>()

  constructor(services: ProtocolServices) {
    this.#services = services
  }

  async nameOf(uid: UserId): Promise<string> {
    const known = this.#names.get(uid)
    if (known !== undefined) return known
    return this.#underWay.getOrInsertComputed(uid, () => this.#ask(uid))
  }

  async #ask(uid: UserId): Promise<string> {
    const card = await this.#services.topics.ask(uid, { kind: 'card', short: true })
    this.#underWay.delete(uid)
    const { login = '' } = (card ?? {}) as Partial<UserCard>
    const name = login === '' ? uid : login
    if (card !== undefined) this.#names.set(uid, name)
    return name
  }

  /** The names of all of them. `client` pays for those that are not remembered. */
  async namesOf(
    users: Iterable<UserId>,
    client: TranslatedClient,
  ): Promise<ReadonlyMap<UserId, string>> {
    const pay = (some: readonly UserId[]): Promise<void> =>
      client.paysForQuestions(some.filter((uid) => !this.#names.has(uid)).length)
    return new Map(
      await askEach(new Set(users), pay, async (uid) => [uid, await this.nameOf(uid)] as const),
    )
  }

  /** Null: there is no such account. Undefined: no answer came. */
  async userOf(name: string): Promise<UserId | null | undefined> {
    const uid = parseUserId(name)
    if (uid !== null) return uid
    const found = await this.#services.vouching.userOf(loginOfKim(name))
    return isRefusal(found) ? undefined : found.uid
  }
}

/** Asks about some after the other, in their order: a group may have thousands of members. `pay` comes before each such step. */
export async function askEach<P, R>(
  people: Iterable<P>,
  pay: (some: readonly P[]) => Promise<void>,
  ask: (person: P) => Promise<R>,
): Promise<R[]> {
  const all = [...people]
  const answers: R[] = []
  for (let at = 0; at < all.length; at += peopleAtOnce) {
    const some = all.slice(at, at + peopleAtOnce)
    await pay(some)
    answers.push(...(await Promise.all(some.map(ask))))
  }
  return answers
}
