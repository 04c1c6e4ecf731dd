import type { AuthLevel, UserCard } from '../chat/command.ts'
import type { UserId } from '../ids/user-id.ts'
import {
  cardOf,
  cardSoon,
  hasOtherLogin,
  isLoginRecord,
  loginKey,
  refuseOldPassword,
} from './accounts.ts'
import { cures } from './cures.ts'
import { forRequest, inTime } from './deadline.ts'
import type { RequestDeps } from './deadline.ts'
import { personOf } from './login-providers.ts'
import { accountSuspended, isRefusal, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import { loginAndPassword, maxLoginLength } from './secret.ts'
import type { SessionDeps } from './session-deps.ts'
import { limitedFeature, lowerLevel, noLoginFeature } from './token.ts'
import type { ReadToken } from './token.ts'

/** A user who has proved who they are. */
export interface Person {
  readonly uid: UserId
  readonly level: AuthLevel
  /** The login name; empty if the user has none. */
  readonly login: string
  /** The account's serial when it was read. Everything issued under a lower one is void. */
  readonly serial: number
  /** They came with a token that is not to be renewed, and ends then: wall clock, ms. */
  readonly limit?: number | undefined
  /** Methods by which the user must prove an address before the login counts. */
  readonly unproved?: readonly string[]
}

/**
 * Finds whose secret this is (protocol.md 8.1). If the answer may change in a moment it is 503.
 * `address`: that of the client, to limit guessing.
 */
export async function checkSecret(
  deps: RequestDeps,
  scheme: string,
  secret: Buffer,
  address: string,
): Promise<Person | Refusal> {
  if (scheme === 'token') return token(deps, secret)
  const found =
    scheme === 'basic' ? basic(deps, secret, address) : elsewhere(deps, scheme, secret, address)
  return (await inTime(deps, found)) ?? refusal('queue-full')
}

/** True for the schemes that {@link checkSecret} knows here. */
export function isLoginScheme({ providers }: SessionDeps, scheme: string): boolean {
  return scheme === 'basic' || scheme === 'token' || providers?.schemes.includes(scheme) === true
}

async function elsewhere(
  deps: RequestDeps,
  scheme: string,
  secret: Buffer,
  address: string,
): Promise<Person | Refusal> {
  const proved = (await deps.providers?.check(scheme, secret, address)) ?? refusal('unknown-scheme')
  // However slow the other system was, a first login makes its account, and the next one finds it.
  return isRefusal(proved) ? proved : personOf(forRequest(deps.unhurried), proved)
}

async function basic(
  deps: RequestDeps,
  secret: Buffer,
  address: string,
): Promise<Person | Refusal> {
  const said = loginAndPassword(secret)
  if (said === null) return cures.notBasic
  const { login, password } = said
  if (login.length > 2 * maxLoginLength) return refusal('auth-failed')
  const answer = await deps.topics.ask(loginKey(login), { kind: 'login-find' })
  if (answer === undefined) return refusal('no-owner')
  const record = isLoginRecord(answer) ? answer : undefined
  const isGood = await deps.passwords.check({ address, login, password }, record?.secret)
  if (typeof isGood === 'string') return refusal(isGood)
  if (!isGood || record === undefined) return refusal('auth-failed')
  const card = await cardSoon(deps, record.uid)
  if (card && hasOtherLogin(card, login)) {
    const isOnItsWay = card.serial <= (record.epoch ?? 0)
    return refusal(isOnItsWay ? 'no-owner' : 'auth-failed')
  }
  const refused = await refuseOldPassword(deps, login, record, refusal('auth-failed'))
  if (card === null) return refused ?? refusal('no-owner') // the account is on its way
  return refused ?? personBehind(card, record.level, login)
}

/** What a token of this cluster says, if it has not expired. Otherwise null. It may have been revoked. */
export function tokenFacts(
  { tokens, clock }: Pick<SessionDeps, 'tokens' | 'clock'>,
  secret: Buffer,
): ReadToken | null {
  const now = clock.now()
  // Programs of gRPC send bytes, and some send those of the text that they got.
  const inText = (): Buffer => Buffer.from(secret.toString('latin1'), 'base64')
  return tokens.read(secret, now) ?? tokens.read(inText(), now)
}

async function token(deps: RequestDeps, secret: Buffer): Promise<Person | Refusal> {
  const facts = tokenFacts(deps, secret)
  if (facts === null || (facts.features & noLoginFeature) !== 0) return refusal('auth-failed')
  const card = await cardOf(deps, facts.uid)
  if (card && card.serial !== facts.serial) return refusal('auth-failed')
  if (card?.level === 'root' && facts.isOfOlderSecret === true) return refusal('auth-failed')
  const who = personBehind(card, facts.level, facts.login || (card?.login ?? ''))
  const isLimited = (facts.features & limitedFeature) !== 0
  return isLimited && !isRefusal(who) ? { ...who, limit: facts.expires } : who
}

function personBehind(
  card: UserCard | null | undefined,
  level: AuthLevel,
  login: string,
): Person | Refusal {
  if (card === undefined) return refusal('no-owner')
  if (card === null) return refusal('user-not-found')
  if (card.state !== 'ok') return card.state === 'susp' ? accountSuspended : refusal('denied')
  const { uid, serial, unproved } = card
  const missing = unproved === undefined ? {} : { unproved }
  return { uid, level: lowerLevel(level, card.level), login, serial, ...missing }
}
