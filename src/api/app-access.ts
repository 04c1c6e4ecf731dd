import { appKeysName } from '../chat/app-keys.ts'
import type { AppKey, AppScope } from '../chat/app-keys.ts'
import type { Topics } from '../edge/topics.ts'
import type { Clock } from '../ports.ts'
import { isAppSecret, parseAppKey } from '../session/app-key.ts'
import { TokenBucket } from '../session/token-bucket.ts'
import { Problem } from './problem.ts'

/** How old the list of keys may be before it is read again, ms. */
const freshMs = 2_000
/** How long keys count while nobody owns their list, ms. After that, calls get 503. */
const leaseMs = 10_000

/** Finds out which app calls, and whether it may. A revoked key is void everywhere after 2 s, or 10 s if the list has no owner. */
export class AppAccess {
  readonly #topics: Pick<Topics, 'ask'>
  readonly #clock: Clock
  readonly #buckets = new Map<string, TokenBucket>()
  #keys: ReadonlyMap<string, AppKey> = new Map()
  #readAt = -Infinity
  #reading: Promise<boolean> | null = null

  constructor(deps: { topics: Pick<Topics, 'ask'>; clock: Clock }) {
    this.#topics = deps.topics
    this.#clock = deps.clock
  }

  /**
   * `authorization`: the header. Throws a Problem if the key is missing, wrong, too weak or too busy.
   * `known` is called if the key is right, also if it may not make this call.
   */
  async admit(
    authorization: string | undefined,
    scope: AppScope,
    known?: () => void,
  ): Promise<AppKey> {
    const said = appKeyIn(authorization)
    if (said === null) {
      throw new Problem(
        'auth-required',
        'send "Authorization: Bearer fk_…"; flotilla app new makes a key',
      )
    }
    const key = await this.#find(said.id)
    if (key === undefined || !isAppSecret(said.secret, key.hash)) throw noKey()
    known?.()
    demandScope(key, scope)
    this.#take(key)
    return key
  }

  /** Throws a Problem if a key that was admitted has been revoked since. */
  async confirm({ id }: AppKey): Promise<void> {
    if ((await this.#find(id)) === undefined) throw noKey()
  }

  async #find(id: string): Promise<AppKey | undefined> {
    const age = this.#clock.monotonic() - this.#readAt
    if (!this.#keys.has(id)) await this.#lookFor(id)
    else if (age > freshMs) await (this.#reading ??= this.#read())
    if (this.#clock.monotonic() - this.#readAt > leaseMs) throw new Problem('no-owner')
    return this.#keys.get(id)
  }

  /** The key may have been made a moment ago, and a 401 is final. So only a list that was asked for after the call came may lack it. */
  async #lookFor(id: string): Promise<void> {
    if (this.#reading !== null && !(await this.#reading)) throw new Problem('no-owner')
    if (this.#keys.has(id)) return
    if (!(await (this.#reading ??= this.#read()))) throw new Problem('no-owner')
  }

  /** False: no answer came. */
  async #read(): Promise<boolean> {
    const at = this.#clock.monotonic()
    const found = await this.#topics.ask(appKeysName, { kind: 'app-key-list' })
    this.#reading = null
    if (!Array.isArray(found)) return false
    this.#keys = new Map((found as readonly AppKey[]).map((key) => [key.id, key]))
    this.#readAt = at
    for (const id of this.#buckets.keys()) if (!this.#keys.has(id)) this.#buckets.delete(id)
    return true
  }

  #take({ id, perSecond }: AppKey): void {
    const now = this.#clock.monotonic()
    let bucket = this.#buckets.get(id)
    if (bucket === undefined) this.#buckets.set(id, (bucket = new TokenBucket(perSecond, now)))
    if (bucket.take(perSecond, now)) return
    throw new Problem('rate-limited', `this key may make ${perSecond} calls a second on each node`)
  }
}

/** `authorization`: the header. Null: it has no app key. */
export function appKeyIn(authorization: string | undefined): ReturnType<typeof parseAppKey> {
  return parseAppKey(/^Bearer +(\S+)$/i.exec(authorization ?? '')?.[1] ?? '')
}

/** Throws a Problem if the key is too weak. */
export function demandScope({ scopes }: AppKey, scope: AppScope): void {
  if (scopes.includes(scope)) return
  throw new Problem('denied', `the key lacks the scope "${scope}"; it has ${scopes.join(', ')}`)
}

function noKey(): Problem {
  return new Problem('auth-failed', 'there is no such app key, or it was revoked')
}
