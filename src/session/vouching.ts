import type { LoginRecord } from '../chat/ask.ts'
import type { NewAccount } from '../chat/fact.ts'
import { newUserDefaults } from '../chat/rights.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import type { UserId } from '../ids/user-id.ts'
import { Unanswered } from '../edge/topics.ts'
import type { UserCard } from '../chat/command.ts'
import { cardOf, cardSoon, hasOtherLogin, isLoginRecord } from './accounts.ts'
import { forRequest } from './deadline.ts'
import type { RequestDeps } from './deadline.ts'
import { isNobodysPassword, nobodysPassword } from './password.ts'
import { isRefusal, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { SessionDeps } from './session-deps.ts'
import { minted } from './session-deps.ts'
import { lowerLevel, validatedFeature } from './token.ts'

/** A token that is used at once is good for this long, ms. */
const tokenMs = 60_000

/**
 * Gives login tokens for users for whom something else speaks than their password, such as the signature
 * of the app's own server. Who asks has checked that.
 */
export class Vouching {
  readonly #deps: SessionDeps

  constructor(deps: SessionDeps) {
    this.#deps = deps
  }

  /** `makes`: an account without a password is made if there is none. */
  async forUser(uid: UserId, makes: boolean): Promise<{ token: string } | Refusal> {
    const deps = forRequest(this.#deps)
    const card = await cardOf(deps, uid)
    if (card === null && makes) {
      const account = this.#accountOf(uid, '')
      const answer = await deps.topics.order(uid, { kind: 'account-create', account })
      if (answer instanceof Unanswered) return refusal(answer.why)
      this.#deps.metrics.accounts.add()
      return this.#issue(await cardSoon(deps, uid, 0), '')
    }
    return this.#issue(card, '')
  }

  /** The same for the user with this login name, in lower case. */
  async forLogin(
    login: string,
    makes: boolean,
    which: { readonly onlyWithoutPassword?: boolean | undefined } = {},
    deps = forRequest(this.#deps),
  ): Promise<{ token: string } | Refusal> {
    const found = await this.#recordOf(deps, login)
    if (found !== null) {
      if (isRefusal(found)) return found
      if (which.onlyWithoutPassword && !isNobodysPassword(found.secret)) return refusal('denied')
      return this.#issue(await cardSoon(deps, found.uid, 0), login)
    }
    if (!makes) return refusal('user-not-found')
    const made = minted(() => this.#deps.mint.user(), this.#deps.logger)
    if (made === null) return refusal('no-id')
    const account = this.#accountOf(made, login)
    const secret = nobodysPassword({
      costLog2: this.#deps.options.passwordCostLog2,
      blockSize: 8,
      parallel: 1,
    })
    const order = { kind: 'login-create', account, secret, key: made } as const
    const answer = await deps.topics.order(uniqueNameKey('basic:' + login), order)
    if (answer instanceof Unanswered) return refusal(answer.why)
    if (answer !== 'ok') return this.forLogin(login, false, which, deps) // somebody else was faster
    this.#deps.metrics.accounts.add()
    return this.#issue(await cardSoon(deps, made, 0), login)
  }

  /** Null: nobody has this login name. */
  async userOf(login: string): Promise<{ uid: UserId | null } | Refusal> {
    const found = await this.#recordOf(forRequest(this.#deps), login)
    return found !== null && isRefusal(found) ? found : { uid: found?.uid ?? null }
  }

  async #recordOf({ topics }: RequestDeps, login: string): Promise<LoginRecord | null | Refusal> {
    const found = await topics.ask(uniqueNameKey('basic:' + login), { kind: 'login-find' })
    if (found === undefined) return refusal('no-owner')
    return isLoginRecord(found) ? found : null
  }

  #accountOf(uid: UserId, login: string): NewAccount {
    const { options, clock } = this.#deps
    return {
      uid,
      level: 'auth',
      at: clock.now(),
      ...(login === '' ? {} : { login, public: { fn: login } }),
      defacs: newUserDefaults,
      tags: login !== '' && options.loginAsTag ? ['basic:' + login] : [],
    }
  }

  #issue(card: UserCard | null | undefined, login: string): { token: string } | Refusal {
    if (card === undefined) return refusal('no-owner')
    // An account appears after its login name.
    if (card === null) return refusal(login === '' ? 'user-not-found' : 'no-owner')
    if (login !== '' && hasOtherLogin(card, login)) return refusal('user-not-found')
    const { uid, serial } = card
    // Administrators log in with their password.
    const level = lowerLevel('auth', card.level)
    const expires = this.#deps.clock.now() + tokenMs
    const facts = { uid, level, serial, login, expires, features: validatedFeature }
    return { token: this.#deps.tokens.issue(facts) }
  }
}
