import type { LoginRecord } from '../chat/ask.ts'
import type { Json } from '../chat/command.ts'
import type { NewAccount } from '../chat/fact.ts'
import { newUserDefaults } from '../chat/rights.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import type { UserId } from '../ids/user-id.ts'
import { withWholeCharacters } from '../wire/json-text.ts'
import { isLoginRecord } from './accounts.ts'
import { refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'

/**
 * Who somebody is for another system: `shop:42` is user 42 of `shop`. The first part is the name that the
 * operator gives that system; the second is how it calls the user.
 */
export type ExternalId = string

const pattern = /^[a-z][a-z0-9_]{1,15}:[^\s\p{Cc}]{1,200}$/u
/** Names of our own stand before the same colon. */
const reserved = new Set(['basic', 'email', 'tel', 'alias', 'device'])

/** What {@link isExternalId} takes, for whoever sent something else. */
export const externalIdRule =
  'an externalId looks like shop:42. Before the colon: 2 to 16 small letters, digits and _, first a letter, ' +
  `and none of ${[...reserved].join(', ')}. Behind it: 1 to 200 characters, no spaces and no control characters`

/** True for the name of another system. */
export function isExternalSource(name: string): boolean {
  return /^[a-z][a-z0-9_]{1,15}$/.test(name) && !reserved.has(name)
}

/** True if a user may be known by it. The subject of a token may be any text, so this is wider than {@link isExternalId}. */
export function hasExternalSource(text: string): boolean {
  return text.includes(':') && isExternalSource(text.slice(0, text.indexOf(':')))
}

/** True for what the API takes for a new user. */
export function isExternalId(text: string): boolean {
  return pattern.test(text) && hasExternalSource(text)
}

/** What another system says of its user. */
export interface UserProfile {
  /** What others see, in the form of the apps: `{fn: 'Ann'}`. */
  readonly public?: Json
  readonly tags?: readonly string[]
}

/** The account that a user of another system gets at the first login. */
export function accountOf(
  uid: UserId,
  externalId: ExternalId,
  profile: UserProfile,
  at: number,
  admin?: string,
): NewAccount {
  const whole = withWholeCharacters(JSON.stringify(profile)) // links cannot carry half a character
  const { public: shown, tags = [] } = JSON.parse(whole) as UserProfile
  return {
    uid,
    level: 'auth',
    at,
    externalId,
    defacs: newUserDefaults,
    tags,
    ...(shown === undefined ? {} : { public: shown }),
    ...(admin === undefined ? {} : { admin }),
  }
}

/** The user behind the external id. Null if there is none yet. */
export async function holderOf(
  topics: Pick<Topics, 'order'>,
  externalId: ExternalId,
): Promise<LoginRecord | null | Refusal> {
  const found = await topics.order(uniqueNameKey(externalId), { kind: 'login-find' })
  if (found instanceof Unanswered) return refusal(found.why)
  return isLoginRecord(found) ? found : null
}

/** Begins the account. `key`: the same again is a repetition. */
export async function beginAccount(
  topics: Pick<Topics, 'order'>,
  account: NewAccount,
  key: string,
): Promise<'ok' | Refusal> {
  const name = uniqueNameKey(account.externalId ?? '')
  const answer = await topics.order(name, { kind: 'login-create', account, secret: '', key })
  if (answer instanceof Unanswered) return refusal(answer.why)
  return answer === 'ok' ? 'ok' : refusal('taken')
}
