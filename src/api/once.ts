import { createHash, createHmac } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { keyEntities, keyEntityName } from '../chat/idempotency-keys.ts'
import type { KeyedRequest } from '../chat/idempotency-keys.ts'
import { crc32 } from 'node:zlib'
import type { Json } from '../chat/command.ts'
import type { IdempotencyKey } from '../chat/sent-keys.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { murmur3 } from '../ids/routing-key.ts'
import type { Clock, Logger } from '../ports.ts'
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
    mint: () => string | Promise<string>,
    carryOut: (id: string) => Promise<Json>,
  ): Promise<{ readonly answer: Json; readonly repeated: boolean }> {
    const { app, idempotencyKey, text, appSecret } = request
    if (idempotencyKey === undefined)
      return { answer: await carryOut(await mint()), repeated: false }
    const key = hashOf(`${app} ${idempotencyKey}`)
    const entity = keyEntityName(murmur3(key, 0) % keyEntities)
    const own = { key, request: hashOf(text, appSecret), id: await mint(), at: this.#clock.now() }
    const first = await this.#topics.order(entity, { kind: 'key-begin', first: own })
    if (first instanceof Unanswered) throw new Problem(first.why)
    const { request: known, id, answer: stored } = first as KeyedRequest
    // Nodes of 0.3.8 store the hash without a secret.
    if (known !== own.request && known !== hashOf(text)) throw new Problem('key-of-another-request')
    if (stored !== undefined) return { answer: stored, repeated: true }
    const answer = await carryOut(id)
    this.#end(entity, key, answer)
    return { answer, repeated: id !== own.id }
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

  /** Nobody waits for it: if it is lost, a repetition works with the same id and comes to the same answer. */
  #end(entity: string, key: string, answer: Json): void {
    this.#topics.order(entity, { kind: 'key-end', key, answer }).catch((error: unknown) => {
      this.#logger.error({ error: String(error) }, 'an answer could not be kept')
    })
  }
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

/** 128 bits of SHA-256, or of its HMAC under `secret`, hexadecimal. */
function hashOf(text: string, secret?: string): string {
  const hash = secret === undefined ? createHash('sha256') : createHmac('sha256', secret)
  return hash.update(text).digest('hex').slice(0, 32)
}
