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

const resetMeanwhile = refusal('denied', {
  reason:
    'another reset has set the password at the same time; log in with that, or ask for a new code',
})

/** What a reset is answered if it fails. */
interface ResetRefusals {
  /** The name does not lead to the user. */
  readonly notTheirs: Refusal
  /** Another reset, or a new name, came before this one had set its password. */
  readonly overtaken: Refusal
  /** Another reset came after that. */
  readonly undone: Refusal
}

/**
 * Sets a new password for whoever has the code that was sent to their address (protocol.md 8.6). `code`:
 * `123456:email:a@b.com`, `secret`: `:password`; both in base64. An unknown address takes about as long as a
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
  // The reset that has overtaken this one has ended its code.
  const refusals = { notTheirs: failed, overtaken: failed, undone: resetMeanwhile }
  return replacePassword(deps, { uid, login, serial, secret: hashed }, refusals)
}

/**
 * Gives `secret` to the login name, and ends all logins of its user.
 * Half a reset would leave a thief their chance, so it goes on after the deadline.
 */
export async function replacePassword(
  deps: RequestDeps,
  reset: Reset,
  refusals: ResetRefusals,
): Promise<Refusal | null> {
  const work = replace(deps.unhurried.topics, reset, refusals)
  const why = await inTime(deps, deps.owed.until(work, { request: 'revoke', entity: reset.uid }))
  return why === undefined ? refusal('no-answer') : why
}

async function replace(
  topics: Pick<Topics, 'order'>,
  reset: Reset,
  { notTheirs, overtaken, undone }: ResetRefusals,
): Promise<Refusal | null> {
  const given = await giveSecret(topics, reset)
  if (given instanceof Unanswered) return refusal(given.why)
  if (given !== 'ok') return given?.serial === reset.serial ? notTheirs : overtaken
  const name = await endLogins(topics, reset)
  if (name === false) return undone
  return name === null ? refusal('no-answer') : null
}
