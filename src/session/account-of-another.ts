import { Unanswered } from '../edge/topics.ts'
import type { UserId } from '../ids/user-id.ts'
import { refuseRevoked } from './accounts.ts'
import { malformed, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { Session } from './session.ts'
import type { AccBody } from './verbs/acc.ts'

const onlyStatus = refusal('not-implemented', {
  cure: 'root changes only the status of another account, and by itself. For the rest: flotilla users reset-password, flotilla admin grant',
})

/** `{acc}` for more than one's own login: root suspends or resumes a user (protocol.md 2.4). */
export async function administerAccount(
  session: Session,
  uid: UserId,
  { id, status, scheme, cred, authlevel }: AccBody,
): Promise<Refusal | void> {
  if (session.level !== 'root') return refusal('denied')
  if (!status || scheme || authlevel || cred?.length) return onlyStatus
  if (status !== 'ok' && status !== 'susp') return malformed('status is susp or ok')
  if (uid === session.uid) return malformed('say in user whose status changes; not your own')
  const revoked = await refuseRevoked(session)
  if (revoked !== null) return revoked
  const order = { kind: 'set-state', state: status, admin: session.uid } as const
  const answer = await session.deps.topics.order(uid, order)
  if (answer instanceof Unanswered) return refusal(answer.why)
  if (answer === null) return refusal('user-not-found')
  if (answer === false) session.reply(id ?? undefined, undefined, 304, 'not modified')
  else session.reply(id ?? undefined, undefined, 200, 'ok')
}
