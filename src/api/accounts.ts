import type { AccountFacts } from '../chat/admin-views.ts'
import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import type { AppKey } from '../chat/app-keys.ts'
import type { UserCard } from '../chat/command.ts'
import { normalName } from '../chat/spelling.ts'
import type { Hub } from '../edge/hub.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { nullIfUnreadable, Unanswered } from '../edge/topics.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import { nobodyOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { hasExternalSource, isExternalId } from '../session/external-ids.ts'
import type { ActingUser } from './acting.ts'
import { Problem } from './problem.ts'

/** Users whom calls name, and how long this node believes what it read of them, ms. */
const maxKnown = 10_000
const knownMs = 2_000

/** No session has this id, so none is spared by a revocation. */
const noSession = 'api'

/** Users of an app are made by it, when they sign up there or first open the chat. */
export function noUser(who: string): Problem {
  const cure = isExternalId(who) ? '; POST /v1/users makes one' : ''
  return new Problem('user-not-found', `there is no user ${who}${cure}`)
}

/** Finds users, and asks the entities of the cluster. Whatever fails is a Problem. */
export class Accounts {
  readonly #hub: Pick<Hub, 'order' | 'isRevoked'>
  readonly #known = lruCache<UserId, ActingUser>(maxKnown, knownMs)
  readonly #names = lruCache<string, UserId>(maxKnown, knownMs)

  constructor(hub: Pick<Hub, 'order' | 'isRevoked'>) {
    this.#hub = hub
  }

  async order(entity: string, request: EntityRequest): Promise<EntityResponse> {
    const answer = await this.#hub.order(entity, request)
    if (answer instanceof Unanswered) throw new Problem(answer.why)
    return answer
  }

  /** As `order`, for one of many: null also if the entity cannot be read (P11). */
  async orderIfReadable(entity: string, request: EntityRequest): Promise<EntityResponse> {
    const answer = await this.#hub.order(entity, request)
    if (nullIfUnreadable(answer) === null) return null
    if (answer instanceof Unanswered) throw new Problem(answer.why)
    return answer
  }

  /** `who`: a user id, an external id (`shop:42`) or a login name. */
  async find(who: string): Promise<UserId> {
    const holder = await this.holder(who)
    if (holder === null) throw noUser(who)
    return holder
  }

  /** As `find`. Null: there is no such user. */
  async holder(who: string): Promise<UserId | null> {
    const uid = parseUserId(who)
    if (uid !== null) return uid
    const name = uniqueNameKey(hasExternalSource(who) ? who : `basic:${normalName(who)}`)
    const found = await this.order(name, { kind: 'name-find' })
    return typeof found === 'string' ? parseUserId(found) : null
  }

  /**
   * Why a unique name (`shop:42`, `basic:ann`, `alias:lunch`) cannot be given again: with the id of its holder, if the app
   * could also find it by that id.
   */
  async taken(name: string, { scopes, as }: AppKey): Promise<Problem> {
    const shown = name.replace(/^basic:/, '')
    const holder = await this.order(uniqueNameKey(name), { kind: 'name-find' })
    if (typeof holder !== 'string')
      return new Problem('taken', `${shown} was taken a moment ago, and is free again; try again`)
    const isUser = parseUserId(holder) !== null
    if (isUser && scopes.includes('users'))
      return new Problem('taken', `there is a user ${shown} already: ${holder}`, { user: holder })
    if (!isUser && scopes.includes('groups') && as === undefined)
      return new Problem('taken', `there is a group ${shown} already: ${holder}`, { topic: holder })
    return new Problem('taken', `somebody else has ${shown}; choose another`)
  }

  /** As `find`, but an answer counts for 2 s. If the call then fails, `forget` the name and try again. */
  async recall(who: string): Promise<UserId> {
    const known = this.#names.get(who)
    if (known !== undefined) return known
    const uid = await this.find(who)
    if (uid !== who) this.#names.set(who, uid)
    return uid
  }

  /** Returns false if nothing was remembered of it. */
  forget(who: string): boolean {
    return this.#names.delete(who)
  }

  async facts(who: string): Promise<AccountFacts> {
    const facts = await this.order(await this.find(who), { kind: 'account' })
    if (facts === null) throw noUser(who)
    return facts as AccountFacts
  }

  /**
   * The user in whose name the app acts: the one of its key, or whom it names. Suspended and deleted users do
   * nothing. What was read a moment ago counts, unless `isFresh` is asked for or this node has heard that logins
   * were revoked since.
   */
  async acting({ as }: AppKey, who: string | undefined, isFresh = false): Promise<ActingUser> {
    const uid = who === undefined ? as : await this.find(who)
    if (uid === undefined) throw new Problem('malformed', 'say in "from" who sends it')
    if (as !== undefined && uid !== as) throw new Problem('denied', `this key acts as ${as} only`)
    const known = this.#known.get(uid)
    const isOld = known === undefined || this.#hub.isRevoked(uid, known.serial, noSession)
    if (!isOld && !isFresh) return known
    const card = await this.#card(uid, who)
    if (card.state !== 'ok') throw new Problem('denied', `${who ?? uid} is suspended`)
    const user = actingUser(card)
    this.#known.set(uid, user)
    return user
  }

  /** The same in a topic. There it may be the owner of an open group, who is nobody and has no account. */
  async actingIn(topic: TopicName, app: AppKey, who: string): Promise<ActingUser> {
    const uid = nobodyOf(topic)
    if (who === uid && app.as === undefined) return { uid, serial: 0, level: 'auth' }
    return this.acting(app, who)
  }

  /** As `actingIn`, only to read. A key that is no bot's also sees what a suspended user would. */
  readingIn(topic: TopicName, app: AppKey, uid: UserId): Promise<ActingUser> {
    return this.#evenIfSuspended(app, uid, this.actingIn(topic, app, uid))
  }

  /** As `acting`, to see and remove what a user has left waiting. A key that is no bot's may also while they are suspended. */
  lookingAfter(app: AppKey, who: string): Promise<ActingUser> {
    return this.#evenIfSuspended(app, who, this.acting(app, who))
  }

  async #evenIfSuspended(
    app: AppKey,
    who: string,
    acting: Promise<ActingUser>,
  ): Promise<ActingUser> {
    try {
      return await acting
    } catch (error) {
      const isDenied = error instanceof Problem && error.error === 'denied'
      if (!isDenied || app.as !== undefined) throw error
      return actingUser(await this.#card(await this.find(who)))
    }
  }

  async #card(uid: UserId, who: string = uid): Promise<UserCard> {
    const card = (await this.order(uid, { kind: 'card' })) as UserCard | null
    if (card === null || card.state === 'del') throw noUser(who)
    return card
  }
}

function actingUser({ uid, serial, level }: UserCard): ActingUser {
  return { uid, serial, level: level === 'anon' ? level : 'auth' }
}
