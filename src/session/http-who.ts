import type { IncomingMessage } from 'node:http'
import type { UserId } from '../ids/user-id.ts'
import { cookieOf } from './api-key.ts'
import { stillUnproved } from './accounts.ts'
import { checkSecret, tokenFacts } from './check-secret.ts'
import type { Person } from './check-secret.ts'
import { forRequest } from './deadline.ts'
import { isRefusal, malformed, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import { secretOf } from './secret.ts'
import type { SessionDeps } from './session-deps.ts'

/** The fields of a form in the body of a request. */
export type FormFields = ReadonlyMap<string, string>

export interface Claim {
  readonly scheme: string
  readonly secret: string
}

const unproved = refusal('denied')

/**
 * Finds who sends a plain HTTP request (protocol.md 10.1). The first place with credentials counts:
 * header, query, form, cookies. Null if there are none, or if the user has yet to prove an address:
 * who has mistyped it signs up again, and apps send the first token with the new photo.
 */
export async function whoSends(
  deps: SessionDeps,
  request: IncomingMessage,
  query: URLSearchParams,
  form: FormFields | undefined,
  address: string,
): Promise<Person | Refusal | null> {
  const claim = claimOf(request, query, form)
  const who = claim === null ? null : await whoClaims(deps, claim, address)
  if (who !== null && !isRefusal(who)) deps.newConnections.requestedBy(who.uid, request.socket)
  return who === unproved ? null : who
}

/** The same for somebody who sends a scheme and the base64 of a secret in another way. */
export async function whoClaims(
  deps: SessionDeps,
  claim: Claim,
  address: string,
): Promise<Person | Refusal> {
  const scheme = claim.scheme.toLowerCase()
  const secret = secretOf(claim.secret)
  if (secret === null || (scheme !== 'basic' && scheme !== 'token'))
    return malformed('say Token or Basic, and the base64 of the secret')
  const found = await checkSecret(forRequest(deps), scheme, secret, address)
  return !isRefusal(found) && stillUnproved(deps, found).length > 0 ? unproved : found
}

/**
 * The user to whom the token of a request was issued. It may have been revoked since, so this gives no rights. Null without a
 * token of this cluster outside the body.
 */
export function tokenUser(
  deps: Pick<SessionDeps, 'tokens' | 'clock'>,
  request: IncomingMessage,
  query: URLSearchParams,
): UserId | null {
  const claim = claimOf(request, query, undefined)
  const secret = claim?.scheme.toLowerCase() === 'token' ? secretOf(claim.secret) : null
  return secret === null ? null : (tokenFacts(deps, secret)?.uid ?? null)
}

function claimOf(
  { headers }: IncomingMessage,
  query: URLSearchParams,
  form: FormFields | undefined,
): Claim | null {
  return (
    inHeader(headers['x-tinode-auth']) ??
    inHeader(headers.authorization) ??
    pair(query.get('auth'), query.get('secret')) ??
    pair(form?.get('auth'), form?.get('secret')) ??
    pair(cookieOf(headers.cookie, 'auth'), cookieOf(headers.cookie, 'secret'))
  )
}

/** `Token <base64>`. Other headers do not count. */
function inHeader(value: string | string[] | undefined): Claim | null {
  const words = typeof value === 'string' ? value.trim().split(/\s+/) : []
  return words.length === 2 ? pair(words[0], words[1]) : null
}

/** If a browser does not escape `+` in a query, it arrives as a space. */
function pair(scheme: string | null | undefined, secret: string | null | undefined): Claim | null {
  return scheme && secret ? { scheme, secret: secret.replaceAll(' ', '+') } : null
}
