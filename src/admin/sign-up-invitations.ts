import { randomInt } from 'node:crypto'
import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import { invitationId, invitationsName, maxInvitationUses } from '../chat/invitations.ts'
import type { Invitation } from '../chat/invitations.ts'
import type { Topics } from '../edge/topics.ts'
import type { Clock } from '../ports.ts'
import { invitationHash } from '../session/sign-up.ts'
import type { AdminAnswer } from './administration.ts'
import { refusalOf } from './admin-refusals.ts'
import { orderFrom } from './order-from.ts'

export interface InvitationsDeps {
  readonly topics: Pick<Topics, 'order'>
  readonly clock: Clock
}

export interface NewInvitation {
  readonly id: string
  /** What people type. It is in this answer and nowhere else. */
  readonly code: string
  readonly uses: number
  readonly expiresAtMs: number
}

export interface KnownInvitation {
  /** The first 12 digits of its hash. */
  readonly id: string
  readonly uses: number
  readonly note: string
  readonly expiresAtMs: number
  /** Users who signed up with it. */
  readonly usedBy: readonly string[]
}

export interface RevokedInvitation extends Pick<KnownInvitation, 'id' | 'usedBy'> {
  /** An earlier attempt has ended it, and `usedBy` is of a moment before. The audit log has all. */
  readonly mayBeMore?: true
}

const minValidMs = 60_000
const maxValidMs = 366 * 24 * 3_600_000
/** Without letters that look like digits. 31^12 codes: nobody guesses one. */
const alphabet = 'abcdefghjkmnpqrstuvwxyz23456789'
const codeGroups = 3
const groupLetters = 4

/** Makes, lists and ends invitations to sign up. */
export class SignUpInvitations {
  readonly #deps: InvitationsDeps

  constructor(deps: InvitationsDeps) {
    this.#deps = deps
  }

  async create(
    {
      uses,
      validForMs,
      note,
    }: { readonly uses: number; readonly validForMs: number; readonly note: string },
    admin: string,
  ): Promise<AdminAnswer<NewInvitation>> {
    if (!(validForMs >= minValidMs && validForMs <= maxValidMs)) return refusalOf('bad-validity')
    if (!(uses >= 1 && uses <= maxInvitationUses)) return refusalOf('bad-uses')
    const code = newCode()
    const hash = invitationHash(code)
    const createdAt = this.#deps.clock.now()
    const expiresAt = createdAt + Math.floor(validForMs)
    const invitation: Invitation = { hash, uses, createdAt, expiresAt, note, usedBy: [] }
    const made = await this.#order({ kind: 'invitation-create', invitation, admin })
    if (!made.ok) return made
    return made.value === true
      ? { ok: true, value: { id: invitationId(hash), code, uses, expiresAtMs: expiresAt } }
      : refusalOf('too-many-invitations')
  }

  async list(): Promise<AdminAnswer<readonly KnownInvitation[]>> {
    const list = await this.#all()
    if (!list.ok) return list
    const known = list.value.map((it) => ({
      id: invitationId(it.hash),
      uses: it.uses,
      note: it.note,
      expiresAtMs: it.expiresAt,
      usedBy: it.usedBy,
    }))
    return { ok: true, value: known }
  }

  /** `said`: its id as in `list`, or its code. Accounts that were made with it stay. */
  async revoke(said: string, admin: string): Promise<AdminAnswer<RevokedInvitation>> {
    const list = await this.#all()
    if (!list.ok) return list
    const withIds = list.value.map((it) => ({ ...it, id: invitationId(it.hash) }))
    const found = invitationNamed(withIds, said)
    if (found === undefined) return refusalOf('no-such-invitation', said)
    const { id, hash } = found
    const revoked = await this.#order({ kind: 'invitation-revoke', hash, admin })
    if (!revoked.ok) return revoked
    // Somebody may have signed up since the list was made.
    const [last] = Array.isArray(revoked.value) ? (revoked.value as Invitation[]) : []
    if (last === undefined)
      return { ok: true, value: { id, usedBy: found.usedBy, mayBeMore: true } }
    return { ok: true, value: { id, usedBy: last.usedBy } }
  }

  async #all(): Promise<AdminAnswer<readonly Invitation[]>> {
    const list = await this.#order({ kind: 'invitation-list' })
    return list.ok ? { ok: true, value: (list.value ?? []) as readonly Invitation[] } : list
  }

  #order(request: EntityRequest): Promise<AdminAnswer<EntityResponse>> {
    return orderFrom(this.#deps.topics, invitationsName, request)
  }
}

/** The one in `list` that `said` names, by its id or its code. */
export function invitationNamed<T extends Pick<KnownInvitation, 'id'>>(
  list: readonly T[],
  said: string,
): T | undefined {
  const ofCode = invitationId(invitationHash(said.replace(/@invite$/i, '')))
  return list.find(({ id }) => id === said || id === ofCode)
}

function newCode(): string {
  const letter = (): string => alphabet[randomInt(alphabet.length)] ?? ''
  const group = (): string => Array.from({ length: groupLetters }, letter).join('')
  return Array.from({ length: codeGroups }, group).join('-')
}
