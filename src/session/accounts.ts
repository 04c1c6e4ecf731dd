import type { EntityResponse } from '../chat/ask.ts'
import type { LoginRecord } from '../chat/ask.ts'
import type { Json, UserCard } from '../chat/command.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Person } from './check-secret.ts'
import { inTime } from './deadline.ts'
import type { RequestDeps } from './deadline.ts'
import { refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { SessionDeps } from './session-deps.ts'
import type { Session } from './session.ts'
import { limitedFeature, validatedFeature } from './token.ts'

/** An account appears a moment after its login name. Pause between attempts to read it, ms. */
const cardRetryMs = 20
/** What is left of a request's time when it stops waiting for that, unless it says otherwise, ms. */
const afterCardMs = 1_000
/** What is left of a request's time when a password has been hashed, so that the cluster can store it, ms. */
const storingMs = 500
/** How often a reset ends all logins while these go on changing the password. Above: its outcome is unknown. */
const maxResetRounds = 3

/** The user's card. Null if there is no such user. Undefined if no answer comes in time. */
export async function cardOf(
  deps: Pick<RequestDeps, 'topics'>,
  uid: UserId,
): Promise<UserCard | null | undefined> {
  const answer = await deps.topics.ask(uid, { kind: 'card' })
  return answer === null || answer === undefined || isCard(answer) ? answer : undefined
}

/** Like cardOf, for a user whose login name exists. Waits while the account is being created, until `spareMs` before the deadline. */
export async function cardSoon(
  deps: RequestDeps,
  uid: UserId,
  spareMs = afterCardMs,
): Promise<UserCard | null | undefined> {
  for (;;) {
    const card = await cardOf(deps, uid)
    if (card !== null || deps.clock.monotonic() >= deps.until - spareMs) return card
    await new Promise<void>((resolve) => deps.timers.after(cardRetryMs, resolve))
  }
}

/**
 * Reads the user's card when everything issued under `serial` is revoked; the order to revoke it is
 * on its way. Undefined if that is not so before the deadline.
 */
export async function cardAfter(
  deps: RequestDeps,
  uid: UserId,
  serial: number,
): Promise<UserCard | undefined> {
  while (deps.clock.monotonic() < deps.until) {
    const card = await cardOf(deps, uid)
    if (card && card.serial > serial) return card
    await new Promise<void>((resolve) => deps.timers.after(cardRetryMs, resolve))
  }
  return undefined
}

/** A new password that no session of the user sets. */
export interface Reset {
  readonly uid: UserId
  readonly login: string
  readonly secret: string
  /** That of the account when the reset was allowed. If another reset ends before this one arrives, the name refuses it. */
  readonly serial: number | undefined
  /** Who does it, for the audit log. */
  readonly admin?: string
}

/**
 * The first step of a reset. If the name refuses it: the card as it is now. With another serial something has overtaken this reset;
 * with the same, the name does not lead to that user.
 */
export async function giveSecret(
  topics: Pick<Topics, 'order'>,
  { login, serial, ...change }: Reset,
): Promise<'ok' | UserCard | null | Unanswered> {
  const order = { kind: 'login-change', ...change, by: '' } as const
  const changed = await topics.order(loginKey(login), serial ? { ...order, serial } : order)
  if (changed === 'ok' || changed instanceof Unanswered) return changed
  const card = await topics.order(change.uid, { kind: 'card' })
  if (card instanceof Unanswered) return new Unanswered('no-owner') // nothing was changed yet
  if (!isCard(card)) return null
  if (card.serial !== serial) return card
  // With the same serial no reset has come in between. A rescue may have set the account back behind its name.
  const again = await topics.order(loginKey(login), order)
  return again === 'ok' || again instanceof Unanswered ? again : card
}

/**
 * Ends all logins after a reset has given `secret` to the name `login`, and has the name refuse what they have still under way.
 * One of them may have changed password or name just before it ended: then the password is set again, and the next round ends
 * whoever has used theirs. → the login name that has the password. False: a later reset has set another one, and ends the logins
 * in its turn. Null: nobody knows whether the reset holds.
 */
export async function endLogins(
  topics: Pick<Topics, 'order'>,
  { uid, login, secret }: { uid: UserId; login: string; secret: string },
): Promise<string | false | null> {
  for (let round = 0; round < maxResetRounds; round++) {
    const revoked = await topics.order(uid, { kind: 'revoke', by: '', endsReset: true })
    const card = typeof revoked === 'number' ? await topics.order(uid, { kind: 'card' }) : revoked
    if (card instanceof Unanswered || !isCard(card)) return null
    const name = card.login ?? login
    const change = { kind: 'login-change', uid, secret, by: '', epoch: card.serial } as const
    const answer = await topics.order(loginKey(name), change)
    if (answer instanceof Unanswered) return null
    if (answer === 'ok') return name
    if (answer === 'taken') return false
  }
  return null
}

/**
 * Refuses sessions with a lower level than their account, or a limited token; programs make such tokens. They could change
 * the password, or prove an address and ask for another one, and then log in with the whole level, and for good.
 */
export function refuseLesserLogin(
  { level, limit }: Pick<Person, 'level' | 'limit'>,
  card: UserCard,
): Refusal | null {
  if (level === card.level && limit === undefined) return null
  const reason =
    'this login has a lower level than the account, or a token that is not renewable; log in with the password'
  return refusal('denied', { reason })
}

/** For what an administrator does past the owners of topics. This node may not have heard that the login is void, so the account is asked. */
export async function refuseRevoked(
  deps: RequestDeps,
  { uid, serial }: Session,
): Promise<Refusal | null> {
  const card = await cardOf(deps, uid)
  if (card === undefined) return refusal('no-owner')
  return card?.serial === serial ? null : refusal('denied')
}

/** The text to store for a password. Undefined if it cannot be made early enough to be stored before the deadline. */
export function passwordToStore(
  deps: RequestDeps,
  password: string,
  address: string,
): Promise<string | undefined> {
  return inTime(deps, deps.passwords.hash(password, address), storingMs)
}

/** What the user must prove, as far as it is still required here. */
export function stillUnproved(
  { codes }: Pick<SessionDeps, 'codes'>,
  { unproved = [] }: Person,
): readonly string[] {
  return unproved.filter((meth) => codes?.required.includes(meth) === true)
}

/** The params of a successful login, with a new token (protocol.md 8.2). */
export function admission(
  deps: Omit<SessionDeps, 'topics'>,
  who: Person,
): { readonly [key: string]: Json } {
  const { limit = Infinity } = who
  const expires = Math.min(limit, deps.clock.now() + deps.options.tokenLifetimeS * 1_000)
  const features = validatedFeature | (limit === Infinity ? 0 : limitedFeature)
  const token = deps.tokens.issue({ ...who, expires, features })
  return { user: who.uid, authlvl: who.level, token, expires }
}

export function loginKey(login: string): string {
  return uniqueNameKey(`basic:${login}`)
}

/**
 * True if a login name leads to an account that has another one. The account decides: a name that the user has given up is
 * freed only a moment later, and one that stood in a row that could not be parsed never is.
 */
export function hasOtherLogin(card: UserCard | null | undefined, login: string): boolean {
  return (card?.login ?? login) !== login
}

/**
 * To be called when a password was right and the card has been read. The password may have changed during the check, and the
 * card may be newer than the password: then the answer is `changed`. Null: it is still the same.
 */
export async function refuseOldPassword(
  { topics }: Pick<RequestDeps, 'topics'>,
  login: string,
  checked: Pick<LoginRecord, 'secret'>,
  changed: Refusal,
): Promise<Refusal | null> {
  const still = await topics.ask(loginKey(login), { kind: 'login-find' })
  if (still === undefined) return refusal('no-owner')
  return isLoginRecord(still) && still.secret === checked.secret ? null : changed
}

export function isLoginRecord(answer: EntityResponse | undefined): answer is LoginRecord {
  return typeof answer === 'object' && answer !== null && 'secret' in answer
}

function isCard(answer: EntityResponse): answer is UserCard {
  return typeof answer === 'object' && answer !== null && 'serial' in answer
}
