import { Unanswered } from '../edge/topics.ts'
import type { UserId } from '../ids/user-id.ts'
import { cardOf, passwordToStore, refuseRevoked } from './accounts.ts'
import { cures } from './cures.ts'
import type { RequestDeps } from './deadline.ts'
import { malformed, policyRefusal, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import { replacePassword } from './reset-password.ts'
import { faultOfPassword, loginAndPassword, secretOf } from './secret.ts'
import type { Session } from './session.ts'
import type { AccBody } from './verbs/acc.ts'

const notOffered = refusal('not-implemented', {
  cure: 'root changes either the status or the password of another account. For the rest: flotilla users reset-password --login, flotilla admin grant',
})
const ofAdministrator = refusal('denied', {
  reason: 'root sets no password for an administrator; use flotilla users reset-password',
})
const withoutLogin = refusal('denied', {
  reason: 'this account has no login name, and so no password',
})
const nameOfAnother = refusal('denied', {
  reason: 'the login name does not lead to this account; use flotilla users reset-password',
})
const overtaken = refusal('denied', {
  reason:
    'somebody else has changed the password or the login name at the same time; repeat this if your password should hold',
})

/** `{acc}` for more than one's own login: root suspends or resumes a user, or sets their password (protocol.md 2.4). */
export async function administerAccount(
  deps: RequestDeps,
  session: Session,
  uid: UserId,
  body: AccBody,
): Promise<Refusal | void> {
  const { status, scheme, cred, authlevel } = body
  if (session.level !== 'root') return refusal('denied')
  if (authlevel || cred?.length) return notOffered
  if (status && !scheme) return setStatus(deps, session, uid, body)
  if (status || scheme?.toLowerCase() !== 'basic') return notOffered
  return setPassword(deps, session, uid, body)
}

async function setStatus(
  deps: RequestDeps,
  session: Session,
  uid: UserId,
  { id, status }: AccBody,
): Promise<Refusal | void> {
  if (status !== 'ok' && status !== 'susp') return malformed('status is susp or ok')
  if (uid === session.uid) return malformed('say in user whose status changes; not your own')
  const revoked = await refuseRevoked(deps, session)
  if (revoked !== null) return revoked
  const order = { kind: 'set-state', state: status, admin: session.uid } as const
  const answer = await deps.topics.order(uid, order)
  if (answer instanceof Unanswered) return refusal(answer.why)
  if (answer === null) return refusal('user-not-found')
  if (answer === false) session.reply(id ?? undefined, undefined, 304, 'not modified')
  else session.reply(id ?? undefined, undefined, 200, 'ok')
}

/** A reset, as an operator makes it, but with the password that root has chosen (protocol.md 8.6). */
async function setPassword(
  deps: RequestDeps,
  session: Session,
  uid: UserId,
  body: AccBody,
): Promise<Refusal | void> {
  const bytes = secretOf(body.secret)
  const said = bytes === null ? null : loginAndPassword(bytes)
  if (said === null) return cures.notBasic
  const fault = faultOfPassword(said.password, deps.options.minPasswordLength)
  if (fault !== null) return policyRefusal(fault, { what: 'auth' })
  const secret = await passwordToStore(deps, said.password, session.address)
  if (secret === undefined) return refusal('queue-full')
  const revoked = await refuseRevoked(deps, session)
  if (revoked !== null) return revoked
  const card = await cardOf(deps, uid)
  if (card === undefined) return refusal('no-owner')
  if (card === null || card.state === 'del') return refusal('user-not-found')
  // With the password of another administrator, root would keep the level after losing it, and under that one's name.
  if (card.level === 'root') return ofAdministrator
  const { login } = card
  if (!login) return withoutLogin
  if (said.login !== '' && said.login !== login) return notOffered
  const change = { uid, login, secret, serial: card.serial, admin: session.uid }
  const refusals = { notTheirs: nameOfAnother, overtaken, undone: overtaken }
  const why = await replacePassword(deps, change, refusals)
  if (why !== null) return why
  session.reply(body.id ?? undefined, undefined, 200, 'ok')
}
