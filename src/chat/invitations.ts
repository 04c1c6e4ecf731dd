import type { UserId } from '../ids/user-id.ts'
import { isRequestOf } from './entity-requests.ts'
import type { EntityRequest, EntityResponse } from './ask.ts'
import { audited } from './audit.ts'
import type { Entity, EntityResult, Env, Row } from './entity.ts'
import type { Outcome, Write } from './outcome.ts'
import { draft, replies, respond } from './replies.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import { tables } from './tables.ts'

/** The one entity that holds the invitations of the cluster. */
export const invitationsName = 'inv:all'

/** Invitations that are open. Above: a new one is refused. */
export const maxInvitations = 1_024
/** Accounts that one invitation may make. */
export const maxInvitationUses = 1_000

/** Digits of a hash by which people name an invitation. */
const idDigits = 12

/** Lets people sign up. Whoever has the code may use it; only its hash is stored. */
export interface Invitation {
  /** SHA-256 of the code, the first 32 hex digits. */
  readonly hash: string
  readonly uses: number
  /** Wall time, ms. */
  readonly createdAt: number
  readonly expiresAt: number
  /** What for, in the words of whoever made it. */
  readonly note: string
  /** Accounts that were made with it. */
  readonly usedBy: readonly UserId[]
}

export function invitationId(hash: string): string {
  return hash.slice(0, idDigits)
}

/** What the cluster asks of the invitations. `admin`: for the audit log; nodes up to 0.3.9 neither send nor note it. */
export type InvitationRequest =
  /** Invitations: adds one. → boolean: there was room */
  | { readonly kind: 'invitation-create'; readonly invitation: Invitation; readonly admin?: string }
  /** Invitations: those that have not expired. → Invitation[] */
  | { readonly kind: 'invitation-list' }
  /** Invitations: ends one. → Invitation[]: it, as it was at its end, or none. Owners up to 0.3.9 answer a boolean. */
  | { readonly kind: 'invitation-revoke'; readonly hash: string; readonly admin?: string }
  /** Invitations: what `invitation-use` would answer. Owners up to 0.3.7 answer null. */
  | { readonly kind: 'invitation-check'; readonly hash: string; readonly uid: UserId }
  /** Invitations: `uid` signs up with one. → boolean: it is good for that */
  | { readonly kind: 'invitation-use'; readonly hash: string; readonly uid: UserId }
  /** Invitations: the account of `uid` was not made after all. → boolean */
  | { readonly kind: 'invitation-return'; readonly hash: string; readonly uid: UserId }

const encoder = new TextEncoder()

/** The invitations of a cluster whose sign-up needs one. */
export class Invitations implements Entity {
  readonly name: string
  readonly #open = new Map<string, Invitation>()
  readonly #dirty = new Set<string>()

  constructor(name: string, rows: readonly Row[]) {
    this.name = name
    for (const { value } of rows) {
      const invitation = fromJsonRow(value) as Invitation
      this.#open.set(invitation.hash, invitation)
    }
  }

  evaluate(): Outcome {
    return draft(replies.topicNotFound)
  }

  ask(ask: EntityRequest, { now }: Env): EntityResult {
    if (!isRequestOf('invitations', ask)) return respond(null)
    switch (ask.kind) {
      case 'invitation-create':
        return this.#create(ask.invitation, ask.admin, now)
      case 'invitation-list':
        return respond([...this.#open.values()].filter(({ expiresAt }) => expiresAt > now))
      case 'invitation-revoke':
        return this.#revoke(ask.hash, ask.admin, now)
      case 'invitation-check':
        return respond(isGoodFor(this.#open.get(ask.hash), ask.uid, now))
      case 'invitation-use':
        return respond(this.#use(ask.hash, ask.uid, now))
      case 'invitation-return':
        return respond(this.#return(ask.hash, ask.uid))
    }
  }

  fact(): EntityResult {
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    const writes = [...this.#dirty].map((hash): Write => {
      const invitation = this.#open.get(hash)
      const value = invitation === undefined ? null : jsonRow(invitation)
      return { table: tables.entry, key: encoder.encode(hash), value }
    })
    this.#dirty.clear()
    return writes
  }

  weight(): number {
    return 400 * (1 + this.#open.size)
  }

  #create(invitation: Invitation, admin = 'operator', now: number): EntityResult {
    for (const { hash, expiresAt } of this.#open.values()) if (expiresAt <= now) this.#remove(hash)
    if (this.#open.has(invitation.hash)) return respond(true) // a repeated request
    if (this.#open.size >= maxInvitations) return respond(false)
    this.#set(invitation)
    const { hash, uses, note } = invitation
    const detail = `for ${uses}${note && `: ${note}`}`
    return respond(true, [audited({ now }, admin, 'create invitation', invitationId(hash), detail)])
  }

  /** From now on only the audit log knows who came by it. */
  #revoke(hash: string, admin = 'operator', now: number): EntityResult {
    const invitation = this.#open.get(hash)
    if (invitation === undefined) return respond([])
    this.#remove(hash)
    const detail = `used by ${invitation.usedBy.join(' ') || 'nobody'}`
    const entry = audited({ now }, admin, 'revoke invitation', invitationId(hash), detail)
    return respond([invitation], [entry])
  }

  #use(hash: string, uid: UserId, now: number): EntityResponse {
    const invitation = this.#open.get(hash)
    if (invitation === undefined || !isGoodFor(invitation, uid, now)) return false
    const { usedBy } = invitation
    if (!usedBy.includes(uid)) this.#set({ ...invitation, usedBy: [...usedBy, uid] })
    return true
  }

  /** The account did not come into being. */
  #return(hash: string, uid: UserId): EntityResponse {
    const invitation = this.#open.get(hash)
    if (invitation === undefined) return false
    this.#set({ ...invitation, usedBy: invitation.usedBy.filter((it) => it !== uid) })
    return true
  }

  #set(invitation: Invitation): void {
    this.#open.set(invitation.hash, invitation)
    this.#dirty.add(invitation.hash)
  }

  #remove(hash: string): void {
    this.#open.delete(hash)
    this.#dirty.add(hash)
  }
}

/** The same user again is a repeated request. */
function isGoodFor(invitation: Invitation | undefined, uid: UserId, now: number): boolean {
  if (invitation === undefined || invitation.expiresAt <= now) return false
  return invitation.usedBy.includes(uid) || invitation.usedBy.length < invitation.uses
}
