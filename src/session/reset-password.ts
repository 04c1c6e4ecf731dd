import { Unanswered } from '../edge/topics.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import { deadlineOf, endLogins, passwordToStore } from './accounts.ts'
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
  session: Session,
  code: string | null | undefined,
  secret: string | null | undefined,
): Promise<Refusal | null> {
  const { topics, options, codes } = session.deps
  const failed = refusal('auth-failed', { what: 'auth' })
  const text = secretOf(code)
  const bytes = secretOf(secret)
  const parts = bytes === null ? null : loginAndPassword(bytes)
  if (codes === null) return failed
  if (text === null || parts === null)
    return malformed('tmpsecret is the base64 of CODE:METHOD:ADDRESS, and secret that of :PASSWORD')
  const fault = faultOfPassword(parts.password, options.minPasswordLength)
  if (fault !== null) return policyRefusal(fault, { what: 'auth' })
  const until = deadlineOf(session.deps)
  const hashed = await passwordToStore(session.deps, parts.password, session.address, until)
  if (hashed === undefined) return refusal('queue-full')
  const who = await codes.whoResets(text.toString('utf8'), session.sid)
  if (isRefusal(who)) return who
  if (parts.login !== '' && parts.login !== who.login) return failed
  const order = { kind: 'login-change', uid: who.uid, secret: hashed, by: '' } as const
  const changed = await topics.order(uniqueNameKey(`basic:${who.login}`), order)
  if (changed instanceof Unanswered) return refusal(changed.why)
  if (changed !== 'ok') return failed
  const login = await endLogins(topics, { ...who, secret: hashed })
  if (login === false) return refusal('denied', { reason: resetMeanwhile })
  return login === null ? refusal('no-answer') : null
}
