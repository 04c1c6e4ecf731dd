import { readFile } from 'node:fs/promises'
import type * as jose from 'jose'
import type { JSONWebKeySet, JWTPayload, JWTVerifyGetKey, JWTVerifyOptions } from 'jose'
import type { Json } from '../chat/command.ts'
import { notPastExit } from '../config/not-past-exit.ts'
import { jsonInFile, readJsonFile } from '../config/settings-file.ts'
import { tlsCureFor } from '../config/tls-cure.ts'
import { SeldomLines } from '../limits.ts'
import type { Clock, Logger } from '../ports.ts'
import type { ProvedLogin } from '../session/login-providers.ts'
import { malformed, refusal } from '../session/refusal.ts'
import type { Refusal } from '../session/refusal.ts'
import { otherSystem } from './other-system.ts'
import type { JwtSettings } from './settings.ts'

/** Longest token that is looked at, bytes. */
const maxTokenBytes = 16 * 1024
const defaultAlgorithms = ['RS256', 'PS256', 'ES256', 'EdDSA']
const defaultSkewS = 30
/** A key set is fetched again when it is so old, ms; for an unknown key at once, but not more often than the second. */
const keySetAgeMs = 600_000
const keySetPauseMs = 10_000
const fetchMs = 3_000
/** Keys that are tried for one token. Further ones that fit it do not count. */
const maxTriedKeys = 4

type Jose = typeof jose

/** `coolingDown`: the key set was fetched a moment ago, so an unknown key is not looked for. */
type FindKey = JWTVerifyGetKey & { readonly coolingDown?: boolean }

interface Issuer extends JwtSettings {
  /** Rejects if the keys cannot be had now. */
  find(jose: Jose): Promise<FindKey>
}

/** Checks tokens that other systems have signed (RFC 7519), with the keys of each (RFC 7517). */
export class JwtLogins {
  readonly #issuers = new Map<string, Issuer>()
  readonly #lines: SeldomLines
  readonly #clock: Clock
  readonly #logger: Logger

  /** Throws an Error if a key set in a file cannot be read. */
  constructor(settings: readonly JwtSettings[], clock: Clock, logger: Logger) {
    this.#clock = clock
    this.#logger = logger
    this.#lines = new SeldomLines(clock)
    for (const one of settings) {
      const find = isUrl(one.keys) ? keysAt(one.keys) : keysIn(one.keys, clock, logger)
      this.#issuers.set(one.issuer, { ...one, find })
    }
  }

  /** A 401 says what is wrong, so that the app knows whether another token helps. */
  async check(secret: Buffer): Promise<ProvedLogin | Refusal> {
    if (secret.length > maxTokenBytes)
      return malformed(`a token has at most ${maxTokenBytes} bytes`)
    const library = await import('jose') // loaded with the first login
    const token = secret.toString('utf8')
    const issuer = this.#issuers.get(issuerIn(library, token))
    if (issuer === undefined) return refused('issuer')
    const { audience, algorithms = defaultAlgorithms, clockSkewS = defaultSkewS } = issuer
    let mayBeNew = false
    try {
      const keys = await issuer.find(library)
      mayBeNew = keys.coolingDown === true
      const payload = await verified(library, token, keys, {
        issuer: issuer.issuer,
        audience,
        algorithms: [...algorithms],
        clockTolerance: clockSkewS,
        currentDate: new Date(this.#clock.now()),
        requiredClaims: ['sub', 'exp'],
      })
      return isSubject(payload.sub) ? provedBy(issuer.source, payload) : refused('sub')
    } catch (error) {
      // The issuer may have a new key since. A 401 would make the app forget a good token.
      const isUnknownKey = error instanceof library.errors.JWKSNoMatchingKey
      if (isUnknownKey && mayBeNew) return refusal('provider-away')
      const why = refusalOf(library, error)
      if (why.error === 'provider-away') this.#warn(issuer, error as NodeJS.ErrnoException)
      return why
    }
  }

  #warn(issuer: Issuer, { message, code }: NodeJS.ErrnoException): void {
    if (!this.#lines.isDue(issuer)) return
    // A URL may hold a secret.
    const why = isUrl(issuer.keys) ? message.replaceAll(issuer.keys, 'keys') : message
    const facts = { source: issuer.source, why, code, cure: tlsCureFor(code) }
    this.#logger.warn(facts, 'a key set cannot be used: its logins get 503')
  }
}

/** A token need not name its key, and then several fit it while the issuer changes keys. */
async function verified(
  { jwtVerify, errors }: Jose,
  token: string,
  keys: FindKey,
  options: JWTVerifyOptions,
): Promise<JWTPayload> {
  try {
    return (await jwtVerify(token, keys, options)).payload
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
    let tried = 0
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload
      } catch (why) {
        // Also a key that is unfit, as a short one of RSA, says nothing of the next.
        const isOfKey =
          why instanceof errors.JWSSignatureVerificationFailed || why instanceof TypeError
        if (!isOfKey) throw why
      }
      if (++tried === maxTriedKeys) break
    }
    throw error
  }
}

/** Nothing is believed yet: this only says whose keys to try. */
function issuerIn(jose: Jose, token: string): string {
  try {
    return jose.decodeJwt(token).iss ?? ''
  } catch {
    return '' // no token; nobody has issued it
  }
}

/** Anything else gives different people one account: JSON rounds large numbers, and all half characters are stored alike. */
function isSubject(sub: unknown): boolean {
  return typeof sub === 'string' ? /^\P{Surrogate}+$/u.test(sub) : Number.isSafeInteger(sub)
}

function refusalOf({ errors }: Jose, error: unknown): Refusal {
  if (error instanceof errors.JWTExpired) return refused('expired')
  if (error instanceof errors.JWTClaimValidationFailed) return refused(error.claim)
  if (error instanceof errors.JWKSNoMatchingKey) return refused('key')
  if (error instanceof errors.JOSEAlgNotAllowed) return refused('algorithm')
  const isKnown = error instanceof errors.JOSEError && !isFetch(errors, error)
  return isKnown ? refused('signature') : refusal('provider-away')
}

/** The key set could not be fetched: it timed out, or its server answered with an error, or with something else. */
function isFetch(
  errors: Jose['errors'],
  error: InstanceType<Jose['errors']['JOSEError']>,
): boolean {
  if (error instanceof errors.JWKSTimeout || error instanceof errors.JWKSInvalid) return true
  return error.code === 'ERR_JOSE_GENERIC'
}

/** What a signed token or an ID token says of its user. */
export function provedBy(source: string, claims: JWTPayload): ProvedLogin {
  const { sub = '', name, picture, active } = claims as JWTPayload & Record<string, unknown>
  const photo = typeof picture === 'string' ? { photo: { ref: picture, type: 'image' } } : {}
  const shown: Json | undefined = typeof name === 'string' ? { fn: name, ...photo } : undefined
  return {
    externalId: `${source}:${sub}`,
    profile: shown === undefined ? {} : { public: shown },
    isDisabled: active === false,
  }
}

function refused(what: string): Refusal {
  return refusal('auth-failed', { what })
}

function isUrl(keys: string): boolean {
  return keys.includes('://')
}

function keysAt(url: string): Issuer['find'] {
  let find: FindKey | undefined
  return async (jose) =>
    (find ??= jose.createRemoteJWKSet(new URL(url), {
      cacheMaxAge: keySetAgeMs,
      cooldownDuration: keySetPauseMs,
      timeoutDuration: fetchMs,
      [jose.customFetch]: otherSystem(fetchMs),
    }))
}

/** The file is small, and is read for each token. While it is broken no key counts: one may just have been removed. */
function keysIn(path: string, clock: Clock, logger: Logger): Issuer['find'] {
  keySetOf(path, readJsonFile(path))
  const read = readerOf(path, clock, logger)
  let known: { readonly text: string; readonly find: FindKey } | undefined
  return async (jose) => {
    const keys = keySetOf(path, jsonInFile(path, await read()))
    const text = JSON.stringify(keys)
    if (known?.text !== text) known = { text, find: jose.createLocalJWKSet(keys) }
    return known.find
  }
}

/** Callers share the read that is under way. One that hangs cannot be ended, and holds a thread: they all fail until it is over. */
function readerOf(path: string, clock: Clock, logger: Logger): () => Promise<Buffer> {
  let reading: Promise<Buffer> | undefined
  return () =>
    (reading ??= new Promise((resolve, reject) => {
      const late = setTimeout(() => reject(new Error(`no answer within ${fetchMs} ms`)), fetchMs)
      notPastExit(readFile(path), `the key set ${path}`, { clock, logger })
        .finally(() => {
          clearTimeout(late)
          reading = undefined
        })
        .then(resolve, reject)
    }))
}

function keySetOf(path: string, json: unknown): JSONWebKeySet {
  const value = json as Partial<JSONWebKeySet>
  if (Array.isArray(value.keys)) return value as JSONWebKeySet
  throw new Error(`${path} is no JSON Web Key Set: it has no list "keys"`)
}
