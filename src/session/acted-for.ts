import { auditName } from '../chat/audit.ts'
import type { UserCard } from '../chat/command.ts'
import type { Verb } from '../chat/verbs.ts'
import { lruCache } from '../edge/lru-cache.ts'
import { Unanswered } from '../edge/topics.ts'
import type { UserId } from '../ids/user-id.ts'
import { cardSoon } from './accounts.ts'
import { forRequest } from './deadline.ts'
import { isRefusal, refusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { Session } from './session.ts'

/** Pairs of administrator and user. Above: the longest unused is forgotten, and will be read and noted again. */
const maxKnown = 100_000
/** How long an account is believed to stay as it was read, unless this node hears of a change, ms. */
const knownMs = 10_000
const dayMs = 86_400_000

/** Nobody writes or joins in the name of a suspended user. An administrator may still look, tidy up, and resume them. */
const notWhileSuspended: ReadonlySet<Verb> = new Set(['pub', 'sub', 'note'])

interface Known extends Pick<UserCard, 'state' | 'serial'> {
  /** Monotonic ms. */
  readonly readAt: number
  /** The audit log has an entry of this day, counted from 1970. */
  readonly notedOn: number
}

/**
 * The users for whom administrators act on this node (`extra.obo`). Each has an account, and stands in the audit log before
 * anything is shown or done in their name. That is one entry a day, because a bot may act for its users without a pause.
 */
export class ActedFor {
  readonly #known = lruCache<string, Known>(maxKnown)

  /** Why the administrator may not send this verb for `uid`; null: they may. A promise if the cluster must be asked first. */
  refuses(session: Session, uid: UserId, verb: Verb): Refusal | null | Promise<Refusal | null> {
    const key = `${session.uid} ${uid}`
    const before = this.#known.get(key)
    if (before !== undefined && isFresh(session, uid, before)) return refusalOf(before, verb)
    return lookUp(session, uid, before).then((known) => {
      if (isRefusal(known)) return known
      this.#known.set(key, known)
      return refusalOf(known, verb)
    })
  }
}

function isFresh({ deps: { clock, topics }, sid }: Session, uid: UserId, known: Known): boolean {
  if (known.notedOn !== dayOf(clock.now())) return false
  return clock.monotonic() < known.readAt + knownMs && !topics.isRevoked(uid, known.serial, sid)
}

async function lookUp(
  session: Session,
  uid: UserId,
  before: Known | undefined,
): Promise<Known | Refusal> {
  const deps = forRequest(session.deps)
  const readAt = deps.clock.monotonic()
  deps.metrics.oboLookUps.add()
  const card = await cardSoon(deps, uid) // a bot may have made it a moment ago
  if (card === undefined) return refusal('no-owner')
  if (card === null || card.state === 'del')
    return refusal('user-not-found', { cure: 'name in extra.obo a user who has an account' })
  const at = deps.clock.now()
  if (before?.notedOn !== dayOf(at)) {
    const entry = { at, by: session.uid, what: 'act as user', whom: uid }
    const noted = await deps.topics.order(auditName(at), { kind: 'audit-add', entry })
    if (noted instanceof Unanswered) return refusal('no-owner') // the request itself has not begun
  }
  return { state: card.state, serial: card.serial, readAt, notedOn: dayOf(at) }
}

function refusalOf({ state }: Known, verb: Verb): Refusal | null {
  if (state === 'ok' || !notWhileSuspended.has(verb)) return null
  return refusal('denied', { reason: 'the user in extra.obo is suspended; resume them first' })
}

function dayOf(wallMs: number): number {
  return Math.floor(wallMs / dayMs)
}
