import { sometimes, unreachable } from '../assert.ts'
import type { UserId } from '../ids/user-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { limits, ownJson } from '../limits.ts'
import { isRequestOf } from './entity-requests.ts'
import type { EntityResponse, EntityRequest, LoginRecord } from './ask.ts'
import { erasedEpoch } from './claim-request.ts'
import type { AuthLevel } from './command.ts'
import type { Entity, Env, Row, EntityResult } from './entity.ts'
import type { Fact } from './fact.ts'
import type { Outcome, Write } from './outcome.ts'
import { draft, replies, respond } from './replies.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/** The row of a unique name. */
export interface Held {
  readonly holder: UserId | TopicName
  /** Only for login names. */
  readonly secret?: string
  readonly level?: AuthLevel
  /** A reset has set the secret, and no session. */
  readonly isReset?: boolean
  /** The request that claimed it. The same key again is a retry, not a rival. */
  readonly key?: string
  /**
   * The last epoch of the holder in which it was claimed; missing: 0. That of a login name is a serial of the account.
   * What was asked for under a lower one changes nothing, however late it arrives.
   */
  readonly epoch?: number
  /** As in `name-claim`. */
  readonly restores?: true
}

/** The entity of a login name. */
export function loginNameOf(login: string): string {
  return `nam:basic:${login}`
}

/** What the row of a login name says. Null: it is none. */
export function loginOf(row: Uint8Array | null | undefined): LoginRecord | null {
  return row === null || row === undefined ? null : loginRecord(fromJsonRow(row) as Held)
}

/** Undefined: the row is of another kind of entity. */
export function holderInRow(row: Uint8Array): string | undefined {
  return (fromJsonRow(row) as Partial<Held>).holder
}

function loginRecord(held: Held | null): LoginRecord | null {
  if (held?.secret === undefined) return null
  const { holder, secret, level = 'auth', epoch } = held
  return { uid: holder as UserId, secret, level, ...(epoch === undefined ? {} : { epoch }) }
}

/** A unique name (`nam:basic:alice`, `nam:alias:alice`): decides who holds it. */
export class Name implements Entity {
  readonly name: string
  #held: Held | null = null
  #dirty = false

  constructor(name: string, rows: readonly Row[]) {
    this.name = name
    const row = rows[0]
    if (row !== undefined) this.#held = fromJsonRow(row.value) as Held
  }

  evaluate(): Outcome {
    return draft(replies.topicNotFound)
  }

  ask(ask: EntityRequest, env: Env): EntityResult {
    if (!isRequestOf('name', ask)) return respond(null)
    switch (ask.kind) {
      case 'login-find':
        return respond(loginRecord(this.#held))
      case 'login-create':
        return this.#create(ask)
      case 'login-change':
        return this.#change(ask)
      case 'login-move':
        return this.#move(ask)
      case 'name-claim':
        return respond(this.#claim(ask, env.now))
      case 'name-find':
        return respond(this.#held?.holder ?? null)
      default:
        return unreachable(ask)
    }
  }

  fact(fact: Fact): EntityResult {
    if (fact.kind === 'login-level' && this.#held?.holder === fact.holder) {
      this.#set({ ...this.#held, level: fact.level })
    }
    if (fact.kind !== 'name-free' || this.#held?.holder !== fact.holder) return respond(null)
    const { epoch: claimed = 0, secret } = this.#held
    const isLate = claimed > (fact.epoch ?? (secret === undefined ? 0 : claimed))
    sometimes(isLate, 'chat: a name was given up and claimed again before its entity heard of it')
    if (!isLate) this.#set(null)
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    if (!this.#dirty) return []
    this.#dirty = false
    const value = this.#held === null ? null : jsonRow(this.#held)
    return [{ table: tables.self, key: new Uint8Array(0), value }]
  }

  weight(): number {
    return 400
  }

  /** The account begins in the commit that claims the name, so neither exists without the other. */
  #create(ask: Extract<EntityRequest, { kind: 'login-create' }>): EntityResult {
    const { account, secret, key } = ask
    if (this.#held !== null) return respond(this.#held.key === key ? 'ok' : 'taken')
    this.#set({ holder: account.uid, secret, level: account.level, key })
    return respond('ok', [{ to: account.uid, fact: { kind: 'account', account } }])
  }

  #change(ask: Extract<EntityRequest, { kind: 'login-change' }>): EntityResult {
    const { uid, secret, by, admin, serial = Infinity, epoch } = ask
    const held = this.#held
    if (held === null || held.holder !== uid || held.secret === undefined) return respond('denied')
    const before = held.epoch ?? 0
    if (serial < before) return respond('denied')
    if (held.secret === secret) {
      // Nothing has come in between, so this is the latest word. It may be lower: a rescue can set an account back.
      if (epoch !== undefined) this.#set({ ...held, epoch })
      return respond('ok')
    }
    // Two resets that each set theirs again would never end.
    if (epoch !== undefined && held.isReset === true) return respond('taken')
    const isReset = by === ''
    this.#set({
      ...held,
      secret,
      isReset,
      ...(epoch !== undefined && epoch > before ? { epoch } : {}),
    })
    return respond(epoch === undefined ? 'ok' : 'again', [
      { to: uid, fact: { kind: 'secret-changed', by, ...(admin === undefined ? {} : { admin }) } },
    ])
  }

  #move(ask: Extract<EntityRequest, { kind: 'login-move' }>): EntityResult {
    const { uid, level, secret, by, serial, epoch, admin } = ask
    if (this.#held !== null && this.#held.holder !== uid) return respond('taken')
    // A restore goes on: an account that could not be parsed was deleted without giving up its names.
    if (this.#held !== null && by !== '') {
      if (epoch === undefined) return respond('ok')
      if (epoch <= (this.#held.epoch ?? 0)) return respond('stale')
    }
    // The password that the name has is never older than that of a backup.
    const kept = by === '' && admin === undefined ? this.#held?.secret : undefined
    const held = { holder: uid, secret: kept ?? secret, level }
    this.#set(epoch === undefined ? held : { ...held, epoch })
    const basic = loginNameOf('')
    const name = this.name.startsWith(basic)
      ? { login: this.name.slice(basic.length), ...(serial === undefined ? {} : { serial }) }
      : { externalId: this.name.slice('nam:'.length) }
    const asker = admin === undefined ? { by } : { by, admin }
    return respond('ok', [{ to: uid, fact: { kind: 'secret-changed', ...asker, ...name } }])
  }

  #claim(ask: Extract<EntityRequest, { kind: 'name-claim' }>, now: number): EntityResponse {
    const { holder, epoch, takesOver, takesFrom, restores } = ask
    const held = this.#held
    const claimed = held?.epoch ?? 0
    if (held?.holder === holder) {
      if (epoch > claimed || restores)
        this.#set({ holder, epoch: Math.max(epoch, claimed), ...(restores && { restores }) })
      return 'ok'
    }
    const isVoid =
      takesFrom !== undefined &&
      takesFrom.holder === held?.holder &&
      claimed < takesFrom.before &&
      (!held.restores || takesFrom.before === erasedEpoch)
    // A claim that has travelled for long must not undo a later login. An epoch in the future is that of a wrong clock.
    if (takesOver && epoch < claimed && claimed <= Math.min(now, ask.now ?? now)) return 'later'
    // A free name cannot tell whether there was one. A node that still waits for so old a claim sends it again, with its time.
    const mayBeGivenUp = ask.now === undefined && epoch <= now - limits.requestDeadlineMs
    if (takesOver && held === null && mayBeGivenUp) return 'later'
    if (held !== null && !takesOver && !isVoid) return 'taken'
    this.#set({ holder, epoch, ...(restores && { restores }) })
    return 'ok'
  }

  #set(held: Held | null): void {
    this.#held = ownJson(held)
    this.#dirty = true
  }
}
