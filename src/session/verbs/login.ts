import type { Json } from '../../chat/command.ts'
import { errors } from '../../errors.ts'
import { admission, stillUnproved } from '../accounts.ts'
import { checkSecret, isLoginScheme } from '../check-secret.ts'
import type { Person } from '../check-secret.ts'
import { cures } from '../cures.ts'
import { forRequest, inTime } from '../deadline.ts'
import type { RequestDeps } from '../deadline.ts'
import { isRefusal, refusal } from '../refusal.ts'
import type { Refusal } from '../refusal.ts'
import { credential, list, shape, text } from '../schema.ts'
import type { CredBody, Maybe } from '../schema.ts'
import type { VerbHandler } from '../dispatch.ts'
import { secretOf } from '../secret.ts'
import type { Session } from '../session.ts'

interface LoginBody {
  id?: Maybe<string>
  scheme?: Maybe<string>
  secret?: Maybe<string>
  cred?: Maybe<Maybe<CredBody>[]>
}

/**
 * Logs in (protocol.md 8.1, 8.2). Apps delete their token after a 4xx, so a 4xx must be final.
 * Whatever may succeed in a moment is 503, which is definite, because a login changes nothing.
 */
export const login: VerbHandler = {
  isWellFormed: shape({ id: text, scheme: text, secret: text, cred: list(credential) }),
  run(session, body: LoginBody) {
    const scheme = (body.scheme ?? '').toLowerCase()
    if (session.state === 'auth' && scheme !== 'reset') return refusal('already-authenticated')
    const secret = secretOf(body.secret)
    const isOffered = isLoginScheme(session.deps, scheme)
    if (isOffered && secret !== null) return logIn(session, body, scheme, secret)
    if (scheme === 'reset' && secret !== null) return reset(session, body, secret)
    if (!isOffered && !notOffered.has(scheme)) return counted(session, refusal('unknown-scheme'))
    const isMalformed = isOffered || (scheme === 'reset' && secret === null)
    return counted(session, isMalformed ? cures.secretAsText : refusal('not-implemented'))
  },
}

/** No way of sending codes is configured. The answer to `reset` is the same for every address. */
const notOffered: ReadonlySet<string> = new Set(['anonymous', 'code', 'reset'])

async function logIn(
  session: Session,
  { id, cred }: LoginBody,
  scheme: string,
  secret: Buffer,
): Promise<Refusal | undefined> {
  const deps = forRequest(session.deps)
  const found = await checkSecret(deps, scheme, secret, session.address)
  if (isRefusal(found)) return counted(session, found)
  const missing = await unprovedAfter(deps, session, found, cred ?? [])
  if (missing.cred.length > 0) {
    const params = { ...admission(deps, found), ...missing }
    session.awaitsCode()
    session.reply(id ?? undefined, undefined, 300, 'validate credentials', params)
    return undefined
  }
  if (!session.identified(found)) return counted(session, refusal('auth-failed'))
  deps.metrics.loginOk.add()
  session.reply(id ?? undefined, undefined, 200, 'ok', admission(deps, found))
  return undefined
}

/** What the user still has to prove, after the codes that came with the login; and which of these was refused, and why. */
async function unprovedAfter(
  deps: RequestDeps,
  session: Session,
  who: Person,
  answers: readonly Maybe<CredBody>[],
): Promise<{ cred: string[]; what?: string; reason?: Json }> {
  const { codes } = deps.unhurried // a code that is stored must be sent, and after a late proof the next login succeeds
  if (codes === null) return { cred: [] }
  const cred: string[] = []
  let refused = {}
  for (const meth of stillUnproved(deps, who)) {
    const code = answers.find((it) => it?.meth === meth)?.resp
    const work = code ? codes.confirm(who, meth, code) : codes.again(who.uid, meth, session)
    const said = await inTime<Refusal | null | void>(deps, work)
    const why = code && said === undefined ? refusal('no-answer') : said
    if (why !== null) cred.push(meth)
    if (why) refused = { what: meth, reason: why.params?.['reason'] ?? errors[why.error].says }
  }
  return { cred, ...refused }
}

/** Anybody may ask for a code for a new password. The answer is the same for every address. */
function reset(session: Session, { id }: LoginBody, secret: Buffer): Refusal | undefined {
  const { codes } = session.deps
  if (codes === null) return refusal('not-implemented')
  const why = codes.beginReset(secret.toString('utf8'), session.address, session.lang)
  if (why !== null) return why
  session.awaitsCode()
  session.reply(id ?? undefined, undefined, 301, 'auth reset')
  return undefined
}

function counted({ deps }: Session, why: Refusal): Refusal {
  const { loginRefused, loginUnavailable } = deps.metrics
  ;(errors[why.error].ctrl < 500 ? loginRefused : loginUnavailable).add()
  return why
}
