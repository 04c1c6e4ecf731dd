import { createHash } from 'node:crypto'
import { invitationsName } from '../chat/invitations.ts'
import type { UserId } from '../ids/user-id.ts'
import { mayBeDone, Unanswered, type Topics } from '../edge/topics.ts'
import { work } from '../edge/work-debts.ts'
import { limits } from '../limits.ts'
import { isLoginRecord, loginKey } from './accounts.ts'
import { inTime } from './deadline.ts'
import type { RequestDeps } from './deadline.ts'
import { insist } from './insist.ts'
import { AddressGate } from './address-gate.ts'
import { policyRefusal, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { CredBody } from './schema.ts'
import type { SessionOptions } from './session-options.ts'
import { ownLimit } from './shared-limits.ts'

/** Method of a credential that brings an invitation. */
export const invitationMethod = 'invite'
/** Apps that know only e-mail addresses bring an invitation as one of this domain. */
const invitationDomain = '@invite'
/** Sign-ups that wait for the debts of their addresses, and those that have given up but are still in line. Above: no further one waits. */
const maxWaiting = 512
/** What is left of its time when one stops waiting, so that it can make the account, ms. */
const makingMs = limits.requestDeadlineMs / 2
const badInvitation = policyRefusal('this invitation is unknown, used up or expired', {
  what: invitationMethod,
})

/** What is asked for, before anything was done for it. */
export interface SignUpRequest {
  readonly address: string
  readonly isAnonymous: boolean
  /** An administrator makes an account for somebody: no rule of sign-up counts. */
  readonly isByRoot: boolean
  readonly credentials: readonly (CredBody | null | undefined)[]
}

/** Decides who may make an account, and how many from one address. */
export class SignUpPolicy {
  readonly #options: SessionOptions
  readonly #topics: Topics
  readonly #gate: AddressGate
  #waiting = 0

  constructor(options: SessionOptions, topics: Topics, accounts = ownLimit) {
    this.#options = options
    this.#topics = topics
    this.#gate = new AddressGate(options.accountsPerAddress, 60, accounts)
  }

  /** What can be said at once to somebody who is no administrator. Null: nothing speaks against it. `nowMs`: monotonic. */
  refuses(request: SignUpRequest, nowMs: number): Refusal | null {
    const { signUp, anonymousSignUp, countsAnonymousOnly } = this.#options
    if (signUp === 'closed')
      return denied('only administrators make accounts here (sign-up): ask one of them')
    if (request.isAnonymous && (!anonymousSignUp || signUp !== 'open')) {
      return denied('an account needs a name and a password here')
    }
    if (signUp === 'invitation' && invitationIn(request.credentials) === undefined) {
      return policyRefusal('an invitation is needed', { creds: [invitationMethod] })
    }
    if (countsAnonymousOnly && !request.isAnonymous) return null
    return this.#gate.admits(request.address, nowMs) ? null : refusal('rate-limited')
  }

  /**
   * Charges the address for one more account: a new user has no debts, so the user cannot pay. Its sign-ups pay apart from its logins,
   * so that they hold up nobody who has an account. While they are in debt this waits, for half its time at most. False: it was not its turn.
   */
  async pay({ address, isByRoot }: SignUpRequest, deps: RequestDeps): Promise<boolean> {
    if (isByRoot) return true
    const { debts } = this.#topics
    const payer = `sign-ups ${address}`
    if (debts.isInDebt(payer)) {
      if (this.#waiting >= maxWaiting) return false
      this.#waiting++
      const turn = new Promise<true>((resolve) =>
        debts.whenPaid(payer, () => {
          this.#waiting--
          resolve(true)
        }),
      )
      if ((await inTime(deps, turn, makingMs)) === undefined) return false
    }
    debts.charge(payer, work.signUp)
    return true
  }

  /**
   * Strangers must not learn which names and addresses are taken, so this comes before those are refused. An invitation that is
   * used up is still good for the login name that was made with it: a sign-up may be repeated.
   */
  async refuseUninvited(
    request: SignUpRequest,
    { uid, login }: { readonly uid: UserId; readonly login: string },
    { topics }: RequestDeps,
  ): Promise<Refusal | null> {
    const hash = this.#neededInvitation(request)
    if (hash === null) return null
    const known = await topics.ask(loginKey(login), { kind: 'login-find' })
    if (known === undefined) return refusal('no-owner')
    const check = {
      kind: 'invitation-check',
      hash,
      uid: isLoginRecord(known) ? known.uid : uid,
    } as const
    const isGood = await topics.ask(invitationsName, check)
    if (isGood === undefined) return refusal('no-owner')
    return isGood === false ? badInvitation : null
  }

  /** Takes the invitation for `uid`, if one is needed. Call the result if no account comes of it. */
  async take(
    request: SignUpRequest,
    uid: UserId,
    deps: RequestDeps,
  ): Promise<Refusal | (() => void)> {
    const hash = this.#neededInvitation(request)
    if (hash === null) return () => {}
    const use = { kind: 'invitation-use', hash, uid } as const
    const giveBack = () => void insist(deps, invitationsName, { ...use, kind: 'invitation-return' })
    const answer = await deps.topics.order(invitationsName, use)
    if (mayBeDone(answer)) giveBack() // it may be used, and the next attempt has another `uid`
    if (answer instanceof Unanswered) return refusal('no-owner')
    return answer === true ? giveBack : badInvitation
  }

  /** The hash of the one that was brought. Null: none is needed. */
  #neededInvitation({ isByRoot, credentials }: SignUpRequest): string | null {
    if (isByRoot || this.#options.signUp !== 'invitation') return null
    return invitationHash(invitationIn(credentials) ?? '')
  }
}

function denied(reason: string): Refusal {
  return refusal('denied', { what: 'sign-up', reason })
}

/** True if this brings an invitation, and no address of the new user. */
export function isInvitation({ meth, val }: CredBody): boolean {
  return meth === invitationMethod || val?.trim().toLowerCase().endsWith(invitationDomain) === true
}

/** The code that somebody brings, as they typed it. */
function invitationIn(credentials: SignUpRequest['credentials']): string | undefined {
  for (const credential of credentials) {
    const { meth, val } = credential ?? {}
    const code = val?.trim() ?? ''
    if (meth === invitationMethod && code !== '') return code
    if (code.toLowerCase().endsWith(invitationDomain)) {
      return code.slice(0, -invitationDomain.length)
    }
  }
  return undefined
}

/** What is stored of a code. Case, spaces and dashes do not count. */
export function invitationHash(code: string): string {
  const plain = code.toLowerCase().replaceAll(/[^a-z0-9]/g, '')
  return createHash('sha256').update(`flotilla invitation ${plain}`).digest('hex').slice(0, 32)
}
