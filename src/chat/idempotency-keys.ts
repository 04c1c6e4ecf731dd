import { ownJson } from '../limits.ts'
import { isRequestOf } from './entity-requests.ts'
import type { EntityRequest } from './ask.ts'
import type { Json } from './command.ts'
import type { Entity, EntityResult, Env, Row } from './entity.ts'
import type { Outcome, Write } from './outcome.ts'
import { draft, replies, respond } from './replies.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/** How long an idempotency key is remembered, ms. */
export const keyKeptMs = 24 * 3_600_000
/** Keys in one entity. Above: the oldest is forgotten before its time. */
export const maxKeysKept = 1_024
/** Calls are spread over so many entities. Stored keys are where this number says: never change it. */
export const keyEntities = 4_096

/** `n`: below {@link keyEntities}. */
export function keyEntityName(n: number): string {
  return `idk:${n}`
}

/** A request to the server's API that writes something, by its idempotency key. */
export interface KeyedRequest {
  /** Hash of the idempotency key and whose it is. */
  readonly key: string
  /** Hash of the request. The same key with another request is refused. */
  readonly request: string
  /**
   * An id that the first attempt got: of a producer, a user or a group. Every further attempt works
   * with it, so that nothing is made twice.
   */
  readonly id: string
  /** Wall time of the first attempt, ms. */
  readonly at: number
  /** What was answered. Missing: nobody knows how far it got. */
  readonly answer?: Json
}

/** What the API asks of the idempotency keys. */
export type IdempotencyRequest =
  /** Idempotency keys: a request begins. → KeyedRequest: the first one under its key */
  | { readonly kind: 'key-begin'; readonly first: KeyedRequest }
  /** Idempotency keys: the request was carried out. → boolean: it is known */
  | { readonly kind: 'key-end'; readonly key: string; readonly answer: Json }

const encoder = new TextEncoder()

/** Some of the keyed requests of the last day (`idk:17`), so that a repeated one finds the first. */
export class IdempotencyKeys implements Entity {
  readonly name: string
  /** The oldest is the first. */
  readonly #known = new Map<string, KeyedRequest>()
  readonly #dirty = new Set<string>()

  constructor(name: string, rows: readonly Row[]) {
    this.name = name
    const found = rows.map(({ value }) => fromJsonRow(value) as KeyedRequest)
    for (const one of found.sort((a, b) => a.at - b.at)) this.#known.set(one.key, one)
  }

  evaluate(): Outcome {
    return draft(replies.topicNotFound)
  }

  ask(ask: EntityRequest, { now }: Env): EntityResult {
    if (!isRequestOf('keys', ask)) return respond(null)
    if (ask.kind === 'key-begin') return respond(this.#begin(ask.first, now))
    const known = this.#known.get(ask.key)
    if (known === undefined) return respond(false)
    // Of attempts at the same time the first counts.
    if (known.answer === undefined) this.#set({ ...known, answer: ask.answer })
    return respond(true)
  }

  fact(): EntityResult {
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    const writes = [...this.#dirty].map((key): Write => {
      const one = this.#known.get(key)
      const value = one === undefined ? null : jsonRow(one)
      return { table: tables.entry, key: encoder.encode(key), value }
    })
    this.#dirty.clear()
    return writes
  }

  weight(): number {
    return 300 * (1 + this.#known.size)
  }

  /** The first attempt counts. */
  #begin(request: KeyedRequest, now: number): KeyedRequest {
    const known = this.#known.get(request.key)
    if (known !== undefined) return known
    for (const [key, { at }] of this.#known) {
      if (at > now - keyKeptMs && this.#known.size < maxKeysKept) break
      this.#known.delete(key)
      this.#dirty.add(key)
    }
    this.#set(request)
    return request
  }

  #set(request: KeyedRequest): void {
    const own = ownJson(request) // names in an answer are parts of the call's address
    this.#known.set(own.key, own)
    this.#dirty.add(own.key)
  }
}
