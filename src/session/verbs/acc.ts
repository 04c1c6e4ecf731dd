import type { AuthLevel } from '../../chat/command.ts'
import type { Proved } from '../../chat/proved-addresses.ts'
import type { NewAccount } from '../../chat/fact.ts'
import { firstSerial } from '../../chat/user-record.ts'
import { parseUserId } from '../../ids/user-id.ts'
import type { UserId } from '../../ids/user-id.ts'
import { mayBeDone, Unanswered } from '../../edge/topics.ts'
import type { Topics } from '../../edge/topics.ts'
import { administerAccount } from '../account-of-another.ts'
import {
  admission,
  cardAfter,
  cardOf,
  cardSoon,
  hasOtherLogin,
  isLoginRecord,
  loginKey,
  passwordToStore,
  refuseLesserLogin,
  refuseOldPassword,
  refuseRevoked,
  stillUnproved,
} from '../accounts.ts'
import { askerOf } from '../addressing.ts'
import { cures } from '../cures.ts'
import { forRequest, inTime } from '../deadline.ts'
import type { RequestDeps } from '../deadline.ts'
import type { Extra, VerbHandler } from '../dispatch.ts'
import { describe, newAccountOf } from '../new-account.ts'
import { isRefusal, malformed, policyRefusal, refusal } from '../refusal.ts'
import type { Refusal } from '../refusal.ts'
import { resetPassword } from '../reset-password.ts'
import { credential, desc, flag, list, shape, text } from '../schema.ts'
import type { CredBody, DescBody, Maybe } from '../schema.ts'
import { faultOfLogin, faultOfPassword, loginAndPassword, secretOf } from '../secret.ts'
import { minted } from '../session-deps.ts'
import type { SignUpRequest } from '../sign-up.ts'
import type { Session } from '../session.ts'

export interface AccBody {
  id?: Maybe<string>
  user?: Maybe<string>
  tmpscheme?: Maybe<string>
  tmpsecret?: Maybe<string>
  status?: Maybe<string>
  authlevel?: Maybe<string>
  scheme?: Maybe<string>
  secret?: Maybe<string>
  login?: Maybe<boolean>
  tags?: Maybe<Maybe<string>[]>
  cred?: Maybe<CredBody[]>
  desc?: Maybe<DescBody>
}

/** `serial`: after a repetition, the one that the account had while the password was right. */
type MadeAccount = NewAccount & { readonly serial?: number }

/** A sign-up may be repeated for so long, and leads to the same account, ms. */
const repeatedWithinMs = 10 * 60_000
/** What is left of a request's time when it stops waiting for such an account, so that the password can be checked, ms. */
const checkingMs = 1_500
const taken = refusal('taken', { what: 'auth' })
const noLogin = refusal('denied', {
  what: 'auth',
  reason:
    'this account has no login name, and cannot get one; make a new account with scheme basic',
})

/** Creates an account, or changes one (protocol.md 2.4, 8.4, 8.6). */
export const acc: VerbHandler = {
  isWellFormed: shape({
    id: text,
    user: text,
    tmpscheme: text,
    tmpsecret: text,
    status: text,
    authlevel: text,
    scheme: text,
    secret: text,
    login: flag,
    tags: list(text),
    cred: list(credential),
    desc,
  }),
  run(session, body: AccBody, extra) {
    const id = body.id ?? undefined
    const against = refusalOf(session, body)
    if (against !== null) return against
    const deps = forRequest(session.deps)
    if (isNew(body)) return create(deps, session, id, body, extra)
    if (body.tmpscheme) return reset(deps, session, id, body)
    const from = askerOf(session, extra)
    if (isRefusal(from)) return from
    const uid = body.user ? parseUserId(body.user) : from.uid
    if (uid === null) return malformed('user is an id as usr…, or new')
    if (uid !== from.uid && from.level !== 'root') return refusal('denied')
    const isOwn = uid === session.uid && from.uid === session.uid
    if (!isOwn || body.status || body.authlevel) return administerAccount(deps, session, uid, body)
    if (body.scheme?.toLowerCase() === 'basic') return changePassword(deps, session, id, body)
    if (!body.scheme && body.cred?.length) return addCredentials(deps, session, id, body)
    return malformed('only the login and password can change: scheme basic') // others have no secret that could change
  },
}

/** The checks that need no other node, in the order of protocol.md 8.4. Null if all pass. */
function refusalOf(session: Session, body: AccBody): Refusal | null {
  const isIn = session.state === 'auth'
  const scheme = (body.scheme ?? '').toLowerCase()
  if (body.tmpscheme) {
    if (isIn) return refusal('already-authenticated')
    const isReset = body.tmpscheme.toLowerCase() === 'code' && scheme === 'basic' && !isNew(body)
    return isReset ? null : refusal('auth-failed', { what: 'auth' })
  }
  if (isNew(body)) {
    if (body.login === true && isIn) return refusal('already-authenticated')
    if (scheme !== 'basic' && scheme !== 'anonymous')
      return malformed('scheme is basic, with login and password, or anonymous')
    return body.status ? refusal('denied', { what: 'state' }) : null
  }
  return isIn ? null : refusal('auth-required')
}

/** A forgotten password: somebody proves by a code who they are. */
async function reset(
  deps: RequestDeps,
  session: Session,
  id: string | undefined,
  body: AccBody,
): Promise<Refusal | void> {
  const why = await resetPassword(deps, session, body.tmpsecret, body.secret)
  if (why !== null) return why
  session.reply(id, undefined, 200, 'ok')
}

/** Sends a code to each address (protocol.md 8.6). */
async function addCredentials(
  deps: RequestDeps,
  session: Session,
  id: string | undefined,
  { cred }: AccBody,
): Promise<Refusal | void> {
  const { codes } = deps
  for (const one of cred ?? []) {
    const why = await codes?.set(session, one ?? {}, session)
    if (why !== null) return why ?? malformed('no codes are sent here, so no address can be proved')
  }
  session.reply(id, undefined, 200, 'ok')
}

function isNew(body: AccBody): boolean {
  return body.user?.startsWith('new') === true
}

async function create(
  deps: RequestDeps,
  session: Session,
  id: string | undefined,
  body: AccBody,
  extra: Extra,
): Promise<Refusal | void> {
  const isBasic = (body.scheme ?? '').toLowerCase() === 'basic'
  const secret = isBasic ? basicSecret(session, body) : { login: '', password: '' }
  if (isRefusal(secret)) return secret
  const { login, password } = secret
  const request: SignUpRequest = {
    address: session.address,
    isAnonymous: !isBasic,
    isByRoot: session.level === 'root',
    credentials: body.cred ?? [],
  }
  const against = request.isByRoot
    ? await refuseRevoked(deps, session)
    : deps.signUp.refuses(request, deps.clock.monotonic())
  if (against !== null) return against
  if (!(await deps.signUp.pay(request, deps))) return refusal('queue-full')
  const level: AuthLevel = isBasic ? 'auth' : 'anon'
  const uid = minted(() => deps.mint.user(), deps.logger)
  if (uid === null) return refusal('no-id')
  const uninvited = await deps.signUp.refuseUninvited(request, { uid, login }, deps)
  if (uninvited !== null) return uninvited
  const addresses = isBasic ? (deps.codes?.given(body.cred ?? [], request.isByRoot) ?? []) : []
  if (isRefusal(addresses)) return addresses
  const needs = isBasic && !request.isByRoot ? (deps.codes?.required ?? []) : []
  const who = { uid, level, login, at: deps.clock.now(), needs, addresses }
  const account = newAccountOf(body, who, deps.options, extra)
  if (isRefusal(account)) return account
  const by = request.isByRoot ? { admin: session.uid } : {}
  const made = await make(deps, session, request, { ...account, ...by }, password)
  if (isRefusal(made)) return made
  if (addresses.length > 0) sendCodes(session, made.uid, addresses)
  if (body.login === true) return admitNew(deps, session, id, made)
  const params = { user: made.uid, authlvl: level, desc: describe(made) }
  session.reply(id, undefined, 201, 'created', params)
}

/** Makes the account. If this is a repetition, the answer is the account that was made before. */
async function make(
  deps: RequestDeps,
  session: Session,
  request: SignUpRequest,
  account: NewAccount,
  password: string,
): Promise<MadeAccount | Refusal> {
  const before = await madeBefore(deps, session, account, password)
  if (before !== null && isRefusal(before)) return before
  // Only now: an invitation that is used up has let anybody come this far who knows a login name that was made with it.
  const held = await deps.codes?.refuseTaken(account.addresses ?? [], (before ?? account).uid)
  if (held) return held
  if (before !== null) return before
  const { uid, login } = account
  // Hashing is expensive and many names are taken, so it comes behind the look. It takes long, so it comes before the invitation.
  const secret = login === undefined ? '' : await passwordToStore(deps, password, session.address)
  if (secret === undefined) return refusal('queue-full') // nothing was changed yet
  const giveBack = await deps.signUp.take(request, uid, deps)
  // An earlier attempt may have used the invitation while this one hashed.
  if (typeof giveBack === 'object')
    return (await madeBefore(deps, session, account, password)) ?? giveBack
  const claim = { kind: 'login-create', account, secret, key: uid } as const
  const answer =
    login === undefined
      ? await deps.topics.order(uid, { kind: 'account-create', account })
      : await deps.topics.order(loginKey(login), claim)
  // Where nobody knows whether there is an account now, the invitation stays used.
  if (answer !== 'ok' && !mayBeDone(answer)) giveBack()
  if (answer instanceof Unanswered) return refusal(answer.why)
  if (answer !== 'ok') return (await madeBefore(deps, session, account, password)) ?? taken
  deps.metrics.accounts.add()
  return account
}

/**
 * Clients that heard nothing, or that nobody knows what became of their account, sign up again. Whoever has the password of an account
 * that has just begun is the one who made it. Null: the login name is free.
 */
async function madeBefore(
  deps: RequestDeps,
  session: Session,
  account: NewAccount,
  password: string,
): Promise<MadeAccount | Refusal | null> {
  const { address } = session
  const { login, at } = account
  if (login === undefined) return null
  const known = await deps.topics.ask(loginKey(login), { kind: 'login-find' })
  if (known === undefined) return refusal('no-owner') // nothing was changed yet
  if (!isLoginRecord(known)) return null
  const freed = await expire(deps, known.uid)
  if (freed === true) return null
  if (mayBeDone(freed)) return refusal('no-owner') // the name may be free now, and a 409 would be final
  const card = await cardSoon(deps, known.uid, checkingMs)
  if (card && (card.state !== 'ok' || at - card.created > repeatedWithinMs)) return taken
  if (hasOtherLogin(card, login)) return taken
  const checked = deps.passwords.check({ address, login, password }, known.secret)
  const isRight = (await inTime(deps, checked)) ?? 'queue-full'
  if (typeof isRight === 'string') return refusal(isRight)
  if (!isRight) return taken
  if (!card) return refusal('no-owner') // their account is late, and a 409 would be final
  const refused = await refuseOldPassword(deps, login, known, taken)
  return refused ?? { ...account, uid: known.uid, at: card.created, serial: card.serial }
}

/** The account appears a moment after the answer. It knows its addresses, so a later login sends a code that is refused now. */
function sendCodes(session: Session, uid: UserId, addresses: readonly Proved[]): void {
  const { deps } = session
  const work = async (): Promise<void> => {
    if (!(await cardSoon(forRequest(deps), uid, 0))) return
    for (const address of addresses) await deps.codes?.begin(uid, address, session)
  }
  deps.owed.until(work(), { request: 'code-create', entity: uid }).catch((error: unknown) => {
    deps.logger.error({ error: String(error) }, 'codes for a new account could not be sent')
  })
}

/** Whoever never proved the address that is required here does not keep a login name for ever. */
async function expire(deps: RequestDeps, holder: UserId): ReturnType<Topics['order']> {
  const required = deps.codes?.required ?? []
  return required.length > 0 && deps.topics.order(holder, { kind: 'expire', required })
}

/** Logs the new user in. The account appears a moment after its name was claimed. */
async function admitNew(
  deps: RequestDeps,
  session: Session,
  id: string | undefined,
  account: MadeAccount,
): Promise<Refusal | void> {
  const { login = '' } = account
  const card = await cardSoon(deps, account.uid, 0)
  if (!card) return refusal('no-answer') // the account is there, or will be
  const { uid, level, serial = firstSerial } = account
  // A program that hears of new accounts may have suspended this one already.
  if (card.serial !== serial) return refusal('auth-failed')
  const who = { uid, level, login, serial }
  const missing = stillUnproved(deps, { ...who, unproved: card.unproved ?? [] })
  if (missing.length > 0) {
    const params = { ...admission(deps, who), desc: describe(account), cred: [...missing] }
    session.awaitsCode()
    return session.reply(id, undefined, 300, 'validate credentials', params)
  }
  if (!session.identified(who)) return refusal('auth-failed')
  const params = { ...admission(deps, who), desc: describe(account) }
  session.reply(id, undefined, 200, 'ok', params)
}

/**
 * Changes the password, and the login name if one is given (protocol.md 8.6). The answer comes when
 * all other sessions and all tokens are void everywhere. It holds a new token for this session.
 */
async function changePassword(
  deps: RequestDeps,
  session: Session,
  id: string | undefined,
  body: AccBody,
): Promise<Refusal | void> {
  const { uid, level, serial } = session
  const parts = secretParts(body)
  if (parts === null) return cures.notBasic
  if (session.login === '') return noLogin
  const login = parts.login || session.login
  const { minLoginLength, minPasswordLength } = deps.options
  const isMove = login !== session.login
  const fault =
    (isMove ? faultOfLogin(login, minLoginLength) : null) ??
    faultOfPassword(parts.password, minPasswordLength)
  if (fault !== null) return policyRefusal(fault, { what: 'auth' })
  const secret = await passwordToStore(deps, parts.password, session.address)
  if (secret === undefined) return refusal('queue-full')
  // A session that was revoked, and does not know it yet, must not take over the account.
  const card = await cardOf(deps, uid)
  if (card === undefined) return refusal('no-owner')
  if (card?.serial !== serial || card.state !== 'ok') return refusal('denied')
  const lesser = refuseLesserLogin(session, card)
  if (lesser !== null) return lesser
  if (hasOtherLogin(card, session.login)) {
    // An earlier change of this session got no answer in time, and has happened since.
    session.login = card.login ?? ''
    return changePassword(deps, session, id, body)
  }
  const kind = isMove ? 'login-move' : 'login-change'
  // An owner of 0.3.0 would free the name in whatever epoch it is taken back.
  const epoch = isMove && card.login !== undefined ? { epoch: serial + 1 } : {}
  const order = { kind, uid, level, serial, secret, by: session.sid, ...epoch } as const
  const answer = await deps.topics.order(loginKey(login), order)
  if (answer instanceof Unanswered) return refusal(answer.why)
  if (answer === 'stale') return refusal('no-owner') // an earlier change is on its way to the account
  if (answer !== 'ok') return answer === 'taken' ? taken : refusal('denied')
  const after = await cardAfter(deps, uid, serial)
  if (after === undefined) return refusal('no-answer')
  // Somebody else has raised the serial, so this session is revoked and gets no token.
  if (hasOtherLogin(after, login)) return refusal('denied')
  // The serial may be that of a reset. Then the password is not this one any more.
  const lost = await refuseOldPassword(deps, login, { secret }, refusal('denied'))
  if (lost !== null) return lost.error === 'denied' ? lost : refusal('no-answer')
  session.login = login
  const who = { uid, level, login, serial: after.serial }
  session.reply(id, undefined, 200, 'ok', admission(deps, who))
}

/** Reads login and password of a new account, and applies the rules for both. */
function basicSecret(
  session: Session,
  body: AccBody,
): { login: string; password: string } | Refusal {
  const parts = secretParts(body)
  if (parts === null) return cures.notBasic
  const { minLoginLength, minPasswordLength } = session.deps.options
  const fault =
    faultOfLogin(parts.login, minLoginLength) ?? faultOfPassword(parts.password, minPasswordLength)
  return fault === null ? parts : policyRefusal(fault, { what: 'auth' })
}

function secretParts(body: AccBody): { login: string; password: string } | null {
  const secret = secretOf(body.secret)
  return secret === null ? null : loginAndPassword(secret)
}
