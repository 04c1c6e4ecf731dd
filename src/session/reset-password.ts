import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { endLogins, giveSecret, passwordToStore } from './accounts.ts'
import type { Reset } from './accounts.ts'
import { inTime } from './deadline.ts'
import type { RequestDeps } from './deadline.ts'
import { isRefusal, malformed, policyRefusal, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import { faultOfPassword, loginAndPassword, secretOf } from './secret.ts'
import type { Session } from './session.ts'

const resetMeanwhile =
  'another reset has set the password at the same time; log in with that, or ask for a new code'

/**
 * Sets a new password for whoever has the code that was sent to their address (protocol.md 8.6). `code`:
 * `123456:email:a@b.com`, `secret`: `:password`; both in base64. An unknown address takes as long as a
 * wrong code. All sessions and tokens of the account end.
 */
export async function resetPassword(
  deps: RequestDeps,
  session: Session,
  code: string | null | undefined,
  secret: string | null | undefined,
): Promise<Refusal | null> {
  const { options, codes } = deps
  const failed = refusal('auth-failed', { what: 'auth' })
  const text = secretOf(code)
  const bytes = secretOf(secret)
  const parts = bytes === null ? null : loginAndPassword(bytes)
  if (codes === null) return failed
  if (text === null || parts === null)
    return malformed('tmpsecret is the base64 of CODE:METHOD:ADDRESS, and secret that of :PASSWORD')
  const fault = faultOfPassword(parts.password, options.minPasswordLength)
  if (fault !== null) return policyRefusal(fault, { what: 'auth' })
  const hashed = await passwordToStore(deps, parts.password, session.address)
  if (hashed === undefined) return refusal('queue-full')
  const who = await codes.whoResets(text.toString('utf8'), session.sid)
  if (isRefusal(who)) return who
  const { uid, login, serial } = who
  if (parts.login !== '' && parts.login !== login) return failed
  return replacePassword(deps, { uid, login, serial, secret: hashed }, failed)
}

/**
 * Gives `secret` to the login name, and ends all logins of its user. `notTheirs`: the answer if the name does not lead to that user.
 * Half a reset would leave a thief their chance, so it goes on after the deadline.
 */
export async function replacePassword(
  deps: RequestDeps,
  reset: Reset,
  notTheirs: Refusal,
): Promise<Refusal | null> {
  const work = replace(deps.unhurried.topics, reset, notTheirs)
  const why = await inTime(deps, deps.owed.until(work, { request: 'revoke', entity: reset.uid }))
  return why === undefined ? refusal('no-answer') : why
}

async function replace(
  topics: Pick<Topics, 'order'>,
  reset: Reset,
  notTheirs: Refusal,
): Promise<Refusal | null> {
  const given = await giveSecret(topics, reset)
  if (given instanceof Unanswered) return refusal(given.why)
  if (!given) return notTheirs
  const name = await endLogins(topics, reset)
  if (name === false) return refusal('denied', { reason: resetMeanwhile })
  return name === null ? refusal('no-answer') : null
}
