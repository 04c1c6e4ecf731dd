import { sysTopic } from '../ids/topic-name.ts'
import { isRequestOf } from './entity-requests.ts'
import type { EntityRequest } from './ask.ts'
import type { Actor, Command } from './command.ts'
import type { Entity, EntityResult, Env, Row } from './entity.ts'
import type { Fact } from './fact.ts'
import type { OutboxItem, Outcome, Write } from './outcome.ts'
import { draft, replies, respond } from './replies.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/** One thing that an administrator did. */
export interface AuditEntry {
  /** Wall time, ms. */
  readonly at: number
  /** A user id, or `operator NAME` for whoever has the secret of the cluster. */
  readonly by: string
  /** `suspend`, `erase` and the like. */
  readonly what: string
  /** The user or topic that it was done to. */
  readonly whom: string
  readonly detail?: string
  /** In lists only: its place in the month, from 1. Owners up to 0.3.9 do not say it. */
  readonly number?: number
}

/** The entity with the entries of that month: `aud:2026-12`. */
export function auditName(at: number): string {
  return `aud:${new Date(at).toISOString().slice(0, 7)}`
}

/** Leaves in the same commit as what it tells of, so neither is there without the other. */
export function audited(
  { now }: Pick<Env, 'now'>,
  by: string,
  what: string,
  whom: string,
  detail?: string,
): OutboxItem {
  const entry = { at: now, by, what, whom, ...(detail === undefined ? {} : { detail }) }
  return { to: auditName(now), fact: { kind: 'audit', entry } }
}

/** True if root or a program is behind a command, in whoever's name. */
export function isByAdmin(actor: Actor, command: Command): boolean {
  return (
    actor.level === 'root' ||
    actor.realUser !== undefined ||
    ('admin' in command && command.admin !== undefined)
  )
}

/** Adds what root or a program did to something of somebody else, if it was done. Reading and talking are left out. */
export function withAudit(
  outcome: Outcome,
  actor: Actor,
  command: Command,
  whom: string,
  env: Env,
): Outcome {
  if (command.kind !== 'set' && command.kind !== 'del') return outcome
  const behind = command.admin ?? actor.realUser
  const by = behind ?? (isAsRoot(actor, command, whom) ? actor.uid : undefined)
  if (by === undefined) return outcome
  const isDone = outcome.parts.some(
    (part) => part.kind === 'ctrl' && part.code < 300 && part.isRepeated !== true,
  )
  if (!isDone) return outcome
  const what = command.kind === 'del' ? `delete ${command.what}` : 'set'
  const member = command.kind === 'set' ? command.sub?.user : command.user
  const about = member === undefined ? '' : `, member ${member}`
  const detail = behind === undefined ? member && `member ${member}` : `as ${actor.uid}${about}`
  return { ...outcome, outbox: [...outcome.outbox, audited(env, by, what, whom, detail)] }
}

/** A group begins with a badge. That stands in the log as if it had been set afterwards. */
export function auditedBadge({ uid, realUser }: Actor, group: string, env: Env): OutboxItem {
  return audited(env, realUser ?? uid, 'set', group, realUser && `as ${uid}`)
}

/** In groups and chats root is a member like others, except that it gives badges. */
function isAsRoot({ level, uid }: Actor, command: Command, whom: string): boolean {
  if (level !== 'root' || whom === uid) return false
  if (whom === sysTopic || whom.startsWith('usr')) return true
  return command.kind === 'set' && command.desc?.trusted !== undefined
}

export type AuditQuery = Extract<EntityRequest, { kind: 'audit-list' }>

export function isAuditName(name: string): boolean {
  return name.startsWith('aud:')
}

/** The keys [gte, lt) of the entries that are asked for, of a month that has `count`. */
export function auditPageKeys(
  { skip, below, limit }: AuditQuery,
  count: number,
): readonly [Uint8Array, Uint8Array] {
  const end = Math.max(0, below ? Math.min(count, below - 1) : count - skip)
  return [keyAt(Math.max(0, end - limit)), keyAt(end)]
}

export function auditEntryOf(row: Pick<Row, 'key' | 'value'>): AuditEntry {
  return { ...(fromJsonRow(row.value) as AuditEntry), number: numberOf(row) }
}

/** Of the entry that has so many before it. */
function keyAt(before: number): Uint8Array {
  const key = new Uint8Array(4)
  new DataView(key.buffer).setUint32(0, before)
  return key
}

function numberOf({ key }: Pick<Row, 'key'>): number {
  return new DataView(key.buffer, key.byteOffset, key.length).getUint32(0) + 1
}

/**
 * What administrators did in one month. Entries are only added: nothing changes or removes one, so
 * nobody edits what is said about them. A busy program makes millions, so this only counts them, and the owner reads a page
 * from the store.
 */
export class AuditLog implements Entity {
  readonly name: string
  #count: number
  readonly #writes: Write[] = []

  /** `rows`: the last one is enough. */
  constructor(name: string, rows: readonly Row[]) {
    this.name = name
    const last = rows.at(-1)
    this.#count = last === undefined ? 0 : numberOf(last)
  }

  evaluate(): Outcome {
    return draft(replies.topicNotFound)
  }

  ask(ask: EntityRequest): EntityResult {
    if (!isRequestOf('audit', ask)) return respond(null)
    if (ask.kind === 'audit-list') return respond(this.#count)
    this.#add(ask.entry)
    return respond(true)
  }

  fact(fact: Fact): EntityResult {
    if (fact.kind === 'audit') this.#add(fact.entry)
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    return this.#writes.splice(0)
  }

  weight(): number {
    return 300
  }

  #add(entry: AuditEntry): void {
    this.#writes.push({ table: tables.entry, key: keyAt(this.#count++), value: jsonRow(entry) })
  }
}
