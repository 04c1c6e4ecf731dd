import { createHash, createHmac, randomUUID } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { keyEntities, keyEntityName } from '../chat/idempotency-keys.ts'
import type { KeyedRequest } from '../chat/idempotency-keys.ts'
import { crc32 } from 'node:zlib'
import type { Json } from '../chat/command.ts'
import type { IdempotencyKey } from '../chat/sent-keys.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { murmur3 } from '../ids/routing-key.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { Clock, Logger } from '../ports.ts'
import type { Accounts } from './accounts.ts'
import type { ApiCall, Operation } from './operation.ts'
import { Problem } from './problem.ts'

const maxKeyLength = 255

/** A write as its caller names it. */
export interface WriteRequest {
  /** The app whose idempotency key it is. */
  readonly app: string
  /** Undefined if the caller sent none: then a repetition is another write. */
  readonly idempotencyKey: string | undefined
  /** Method, address and body. */
  readonly text: string
  /**
   * Set if the text has a password. Its hash is stored and goes into backups, so it is made with this secret, which every
   * attempt brings and the cluster does not keep.
   */
  readonly appSecret?: string | undefined
}

/** The answer to an upload. `etag` stands for the content. */
export type StoredUpload = { readonly etag: string; readonly [key: string]: Json }

/**
 * Carries out writes once for each idempotency key, through whichever node repetitions come. The first attempt
 * stores an id under the key; every attempt works with that id, and the owners of users and topics carry out
 * one request for each id. So it does not matter how far an attempt came before its node died.
 */
export class OnceOnly {
  readonly #topics: Pick<Topics, 'order'>
  readonly #clock: Clock
  readonly #logger: Logger

  constructor(deps: { topics: Pick<Topics, 'order'>; clock: Clock; logger: Logger }) {
    this.#topics = deps.topics
    this.#clock = deps.clock
    this.#logger = deps.logger
  }

  /** `repeated`: the answer is that of an earlier attempt. */
  async run(
    request: WriteRequest,
    mint: () => string,
    carryOut: (id: string) => Promise<Json>,
  ): Promise<{ readonly answer: Json; readonly repeated: boolean }> {
    const own = mint()
    if (request.idempotencyKey === undefined)
      return { answer: await carryOut(own), repeated: false }
    const { key, id, answer: stored } = await this.#begin(request, own)
    if (stored !== undefined) return { answer: stored, repeated: true }
    const answer = await carryOut(id)
    this.#end(key, answer)
    return { answer, repeated: id !== own }
  }

  /** What the first attempt had as `what`. If this is the first: `own`. It is stored under a further key, for one more commit. */
  async asAtFirst(request: WriteRequest, what: string, own: string): Promise<string> {
    if (request.idempotencyKey === undefined) return own
    const idempotencyKey = `${request.idempotencyKey}\n${what}` // no header has a line break
    return (await this.#begin({ ...request, idempotencyKey }, own)).id
  }

  /**
   * A name may pass to somebody else. So the parts of a path come back with the id of the user whom the first attempt found.
   * For a call that deletes, to find nobody is a success, and so is stored, too.
   */
  async withFirstUser(
    request: WriteRequest,
    params: ApiCall<never>['params'],
    { ifGone }: Operation,
    accounts: Accounts,
  ): Promise<ApiCall<never>['params']> {
    const [{ idempotencyKey }, { user }] = [request, params]
    if (idempotencyKey === undefined || user === undefined || parseUserId(user) !== null)
      return params
    const found = await accounts.holder(user)
    if (found === null && ifGone === undefined) return params
    return { ...params, user: await this.asAtFirst(request, 'user', found ?? '') }
  }

  /** Each attempt has stored a file, and all answer with the first. That answer is its id, so the two are kept in one step. */
  firstUpload(request: WriteRequest, stored: StoredUpload): ReturnType<OnceOnly['run']> {
    const named = { ...request, text: request.text + stored.etag }
    return this.run(
      named,
      () => JSON.stringify(stored),
      async (id) => JSON.parse(id) as Json,
    )
  }

  /** What the first attempt has stored. If this is the first: `id`. */
  async #begin(request: WriteRequest, id: string): Promise<KeyedRequest> {
    const { app, idempotencyKey, text, appSecret } = request
    const key = hashOf(`${app} ${idempotencyKey}`)
    const own = { key, request: hashOf(text, appSecret), id, at: this.#clock.now() }
    const answer = await this.#topics.order(entityOf(key), { kind: 'key-begin', first: own })
    if (answer instanceof Unanswered) throw new Problem(answer.why)
    const first = answer as KeyedRequest
    // Nodes of 0.3.8 store the hash without a secret.
    if (first.request === own.request || first.request === hashOf(text)) return first
    throw new Problem('key-of-another-request')
  }

  /** Nobody waits for it: if it is lost, a repetition works with the same id and comes to the same answer. */
  #end(key: string, answer: Json): void {
    this.#topics.order(entityOf(key), { kind: 'key-end', key, answer }).catch((error: unknown) => {
      this.#logger.error({ error: String(error) }, 'an answer could not be kept')
    })
  }
}

/**
 * For names in other places than `{user}`. Throws a Problem if the first attempt has found others under them. There may be a
 * thousand, so only a hash is stored.
 */
export async function keepToFirst(
  { asAtFirst }: Pick<ApiCall<never>, 'asAtFirst'>,
  said: readonly (string | undefined)[],
  found: readonly string[],
): Promise<void> {
  if (said.every((it) => it === undefined || parseUserId(it) !== null || found.includes(it))) return
  const own = hashOf(found.join())
  if ((await asAtFirst('names', own)) === own) return
  throw new Problem('user-not-found', 'a name has passed to somebody else since the first attempt')
}

/**
 * For a deletion, of which nothing is left that could know a repetition. Call it before the deletion. True if an earlier attempt has
 * found what is to go: then it is the work of this call that it is gone.
 */
export async function wasFoundEarlier(
  { asAtFirst }: Pick<ApiCall<never>, 'asAtFirst'>,
  isFound: boolean,
): Promise<boolean> {
  const own = isFound ? randomUUID() : ''
  return ![own, ''].includes(await asAtFirst('found', own))
}

/** Undefined: the caller has sent none. */
export function keyIn(headers: IncomingHttpHeaders): string | undefined {
  const key = headers['idempotency-key']
  if (key === undefined) return undefined
  if (typeof key === 'string' && key !== '' && key.length <= maxKeyLength) return key
  throw new Problem('malformed', `an Idempotency-Key has 1 to ${maxKeyLength} characters`)
}

/** For topics, which remember keys themselves. `id`: one that nobody else has, for calls without a key. */
export function keyForTopic(
  { app, idempotencyKey, text }: WriteRequest,
  id: string,
): IdempotencyKey {
  const whole = hashOf(idempotencyKey === undefined ? id : `${app} ${idempotencyKey}`)
  return { key: whole.slice(0, 16), request: crc32(text) }
}

/** The same for a call whose attempts have one `id`. */
export function keyOfId(id: string): IdempotencyKey {
  return { key: hashOf(id).slice(0, 16), request: 0 }
}

function entityOf(key: string): string {
  return keyEntityName(murmur3(key, 0) % keyEntities)
}

/** 128 bits of SHA-256, or of its HMAC under `secret`, hexadecimal. */
function hashOf(text: string, secret?: string): string {
  const hash = secret === undefined ? createHash('sha256') : createHmac('sha256', secret)
  return hash.update(text).digest('hex').slice(0, 32)
}
