import type { UserId } from '../ids/user-id.ts'
import { isRequestOf } from './entity-requests.ts'
import type { EntityRequest, EntityResponse } from './ask.ts'
import { audited } from './audit.ts'
import type { Entity, EntityResult, Env, Row } from './entity.ts'
import type { Outcome, Write } from './outcome.ts'
import { draft, replies, respond } from './replies.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/** The one entity that holds the app keys of the cluster. */
export const appKeysName = 'app:all'

/** App keys of a cluster. Above: a new one is refused. */
export const maxAppKeys = 1_024

/** What a program of the operator may do with its key. */
export const appScopes = ['send', 'read', 'users', 'groups', 'push'] as const
export type AppScope = (typeof appScopes)[number]

/** Lets a program of the operator call the server's API. Only a hash of its secret is stored. */
export interface AppKey {
  /** What people call it by, and the first part of the key. */
  readonly id: string
  /** SHA-256 of the secret part, hexadecimal. */
  readonly hash: string
  /** What for, in the words of whoever made it. */
  readonly note: string
  readonly scopes: readonly AppScope[]
  /** The only user in whose name it may act: a bot. Missing: any user. */
  readonly as?: UserId
  /** Calls a second, on each node. */
  readonly perSecond: number
  /** Wall time, ms. */
  readonly createdAt: number
}

/** What the cluster asks of the app keys. */
export type AppKeyRequest =
  /** App keys: adds one. → boolean: there was room */
  | { readonly kind: 'app-key-create'; readonly key: AppKey; readonly admin: string }
  /** App keys: → AppKey[] */
  | { readonly kind: 'app-key-list' }
  /** App keys: ends one. → boolean: there was one */
  | { readonly kind: 'app-key-revoke'; readonly id: string; readonly admin: string }

const encoder = new TextEncoder()

/** The keys with which programs of the operator call the server's API. */
export class AppKeys implements Entity {
  readonly name: string
  readonly #keys = new Map<string, AppKey>()
  readonly #dirty = new Set<string>()

  constructor(name: string, rows: readonly Row[]) {
    this.name = name
    for (const { value } of rows) {
      const key = fromJsonRow(value) as AppKey
      this.#keys.set(key.id, key)
    }
  }

  evaluate(): Outcome {
    return draft(replies.topicNotFound)
  }

  ask(ask: EntityRequest, env: Env): EntityResult {
    if (!isRequestOf('apps', ask)) return respond(null)
    switch (ask.kind) {
      case 'app-key-list':
        return respond([...this.#keys.values()])
      case 'app-key-create':
        return this.#create(ask.key, ask.admin, env)
      case 'app-key-revoke': {
        if (!this.#keys.delete(ask.id)) return respond(false)
        this.#dirty.add(ask.id)
        return respond(true, [audited(env, ask.admin, 'revoke app key', ask.id)])
      }
    }
  }

  fact(): EntityResult {
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    const writes = [...this.#dirty].map((id): Write => {
      const key = this.#keys.get(id)
      const value = key === undefined ? null : jsonRow(key)
      return { table: tables.entry, key: encoder.encode(id), value }
    })
    this.#dirty.clear()
    return writes
  }

  weight(): number {
    return 400 * (1 + this.#keys.size)
  }

  /** The same key again is a repeated request. */
  #create(key: AppKey, admin: string, env: Env): EntityResult {
    const known: EntityResponse = this.#keys.get(key.id)?.hash === key.hash
    if (known) return respond(true)
    if (this.#keys.size >= maxAppKeys || this.#keys.has(key.id)) return respond(false)
    this.#keys.set(key.id, key)
    this.#dirty.add(key.id)
    const detail = `${key.scopes.join(' ')}${key.as === undefined ? '' : `, as ${key.as}`}`
    return respond(true, [audited(env, admin, 'create app key', key.id, detail)])
  }
}
