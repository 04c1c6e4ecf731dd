import type { EntityRequest } from '../chat/ask.ts'
import { providedTags } from '../chat/tag-list.ts'
import { mayBeDone, Unanswered } from '../edge/topics.ts'
import type { UserId } from '../ids/user-id.ts'
import { cardSoon } from './accounts.ts'
import type { Person } from './check-secret.ts'
import { inTime } from './deadline.ts'
import type { RequestDeps } from './deadline.ts'
import { accountOf, beginAccount, holderOf } from './external-ids.ts'
import type { ExternalId, UserProfile } from './external-ids.ts'
import { insist } from './insist.ts'
import { accountSuspended, isRefusal, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import { minted } from './session-deps.ts'
import { maxTagLength, minTagLength } from './session-options.ts'

/** Who has logged in at another system. */
export type ProvedLogin = {
  /** The other system has disabled the user: the account is suspended. */
  readonly isDisabled: boolean
} & (
  | { readonly externalId: ExternalId; readonly profile: UserProfile }
  /** The other system knows our ids. */
  | { readonly uid: UserId }
  /** It wants to hear the id of the new account. */
  | { readonly profile: UserProfile; link(uid: UserId): Promise<Refusal | null> }
)

/** Other systems that say who somebody is. */
export interface LoginProviders {
  /** Login schemes besides `basic` and `token`. */
  readonly schemes: readonly string[]
  /** `address`: that of the client. */
  check(scheme: string, secret: Buffer, address: string): Promise<ProvedLogin | Refusal>
}

/** An account may be about to appear, or its name about to be free. Attempts, and the pause between them, ms. */
const attempts = 20
const pauseMs = 100

/** Finds the account of somebody who has logged in at another system. The first login makes it. */
export async function personOf(deps: RequestDeps, proved: ProvedLogin): Promise<Person | Refusal> {
  const uid = await userOf(deps, proved)
  if (typeof uid === 'object') return uid
  const card = await cardSoon(deps, uid)
  // An account appears after its external id. Only an id that the other system names may be nobody's.
  if (card === undefined || (card === null && !('uid' in proved))) return refusal('no-owner')
  if (card === null || card.state === 'del') return refusal('user-not-found')
  if (proved.isDisabled && card.state === 'ok') {
    const order: EntityRequest = { kind: 'set-state', state: 'susp', admin: 'login provider' }
    const answer = await deps.topics.order(uid, order)
    if (answer instanceof Unanswered) return refusal(answer.why)
  }
  if (proved.isDisabled || card.state !== 'ok') return accountSuspended
  return { uid, level: 'auth', login: card.login ?? '', serial: card.serial }
}

async function userOf(deps: RequestDeps, proved: ProvedLogin): Promise<UserId | Refusal> {
  if ('uid' in proved) return proved.uid
  if ('link' in proved) return proved.isDisabled ? accountSuspended : linked(deps, proved)
  for (let attempt = 0; attempt < attempts; attempt++) {
    const known = await holderOf(deps.topics, proved.externalId)
    if (known !== null) {
      if (isRefusal(known)) return known
      const card = await cardSoon(deps, known.uid)
      if (!card) return refusal('no-owner')
      if (card.state !== 'del') return known.uid
      // The account was deleted, and its name will be free in a moment.
      await new Promise<void>((resolve) => deps.timers.after(pauseMs, resolve))
      continue
    }
    if (proved.isDisabled) return accountSuspended
    const uid = minted(() => deps.mint.user(), deps.logger)
    if (uid === null) return refusal('no-id')
    const account = accountOf(uid, proved.externalId, proved.profile, deps.clock.now())
    const begun = await beginAccount(deps.topics, account, uid)
    if (begun === 'ok') {
      deps.metrics.accounts.add()
      return uid
    }
    if (begun.error !== 'taken') return begun // otherwise another login of theirs was first
  }
  return refusal('no-owner')
}

/** The other system learns the id before the user is let in. If it refuses, the account goes again. */
async function linked(
  deps: RequestDeps,
  proved: Extract<ProvedLogin, { link: unknown }>,
): Promise<UserId | Refusal> {
  const uid = minted(() => deps.mint.user(), deps.logger)
  if (uid === null) return refusal('no-id')
  const { maxTagCount } = deps.options
  const tags = providedTags(proved.profile.tags ?? [], { maxTagCount, minTagLength, maxTagLength })
  const profile = { ...proved.profile, tags }
  const { externalId: _, ...account } = accountOf(uid, '', profile, deps.clock.now())
  const begun = await deps.topics.order(uid, { kind: 'account-create', account })
  const close = () => insist(deps, uid, { kind: 'close', admin: 'login provider' })
  if (mayBeDone(begun)) void close() // the other system will never hear of it
  if (begun instanceof Unanswered) return refusal(begun.why)
  const why = await proved.link(uid)
  if (why === null) {
    deps.metrics.accounts.add()
    return uid
  }
  // Without an answer it may have stored the id all the same, and would name a deleted account for ever.
  if (why.error === 'provider-away') return why
  await inTime(deps, close())
  return why
}
