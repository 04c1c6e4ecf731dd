import { getWords } from '../chat/command.ts'
import type { GetQuery, GetWord, SeqRange } from '../chat/command.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { existingTopic } from './addressing.ts'
import { isRefusal, malformed } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import type { GetParts, RangeBody } from './schema.ts'
import type { Session } from './session.ts'

/**
 * Turns a `{get}` into what the rules expect (protocol.md 5.6): each known word once, times in ms,
 * canonical names. Zero, empty and missing mean the same. A query without a known word is
 * malformed.
 */
export function queryOf(body: GetParts, self: UserId, session: Session): GetQuery | Refusal {
  const now = session.deps.clock.now()
  const what = wordsOf(body.what ?? '')
  if (what.length === 0)
    return malformed(`what has words of ${getWords.join(', ')}, with spaces between`)
  const desc = timeOf(body.desc?.ims)
  const sub = subOf(body.sub, self, now)
  if (desc === null || sub === null)
    return malformed('ims looks like 2026-12-01T00:00:00Z, and user is an id as usr…')
  if (isRefusal(sub)) return sub
  return {
    what,
    ...(desc === undefined ? {} : { desc: { ims: possibleIms(desc, now) } }),
    ...(isEmpty(sub) ? {} : { sub }),
    ...present('data', pageOf(body.data)),
    ...present('del', pageOf(body.del)),
    ...present('react', pageOf(body.react)),
    ...(session.knowsReactions ? { withReactions: true } : {}),
  }
}

/** A missing `hi`, or 0, means the single message `low`. */
export function rangesOf(ranges: readonly RangeBody[]): SeqRange[] {
  return ranges.map(({ low, hi }) => (hi ? { low: low ?? 0, hi } : { low: low ?? 0 }))
}

function wordsOf(what: string): GetWord[] {
  const said = new Set(what.split(' '))
  return getWords.filter((word) => said.has(word))
}

/** A time as clients write it, in ms. Undefined: there is none. Null: it is no time. */
export function timeOf(text: string | null | undefined): number | undefined | null {
  if (text === undefined || text === null || text === '') return undefined
  const ms = timePattern.test(text) ? Date.parse(text) : NaN
  if (Number.isNaN(ms)) return null
  // Date takes 31 February for a day in March.
  return new Date(text.slice(0, 10)).getUTCDate() === Number(text.slice(8, 10)) ? ms : null
}

const timePattern = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d{1,9})?(Z|[+-]\d{2}:\d{2})$/i

/** An `ims` that is further ahead than this comes from a wrong clock, ms. */
const maxImsAheadMs = 300_000

/** Apps keep the latest time that they have ever seen. One in the future would hide all changes until then, so it counts as 1970. */
function possibleIms(ims: number, now: number): number {
  return ims > now + maxImsAheadMs ? 0 : ims
}

type SubQuery = NonNullable<GetQuery['sub']>

function subOf(body: GetParts['sub'], self: UserId, now: number): SubQuery | Refusal | null {
  const ims = timeOf(body?.ims)
  if (ims === null) return null
  const user = body?.user ? parseUserId(body.user) : undefined
  if (user === null) return null
  const address = body?.topic ? existingTopic(body.topic, self) : undefined
  if (address !== undefined && isRefusal(address)) return address
  const page = limitOf(body?.limit)
  return {
    // Whoever asks for pages needs `ims` to get on, also past rows that are dated in the future.
    ...(ims === undefined ? {} : { ims: isEmpty(page) ? possibleIms(ims, now) : ims }),
    ...(user === undefined ? {} : { user }),
    ...(address === undefined ? {} : { topic: address.topic }),
    ...page,
  }
}

interface PageBody {
  readonly since?: number | null | undefined
  readonly before?: number | null | undefined
  readonly limit?: number | null | undefined
  readonly ranges?: RangeBody[] | null | undefined
}

function pageOf(body: PageBody | null | undefined): NonNullable<GetQuery['data']> {
  return {
    ...(body?.since ? { since: body.since } : {}),
    ...(body?.before ? { before: body.before } : {}),
    ...limitOf(body?.limit),
    ...(body?.ranges ? { ranges: rangesOf(body.ranges) } : {}),
  }
}

function present<K extends string, V extends object>(key: K, value: V): { [P in K]?: V } {
  return isEmpty(value) ? {} : ({ [key]: value } as { [P in K]?: V })
}

function isEmpty(value: object): boolean {
  return Object.keys(value).length === 0
}

/** Zero or less is no limit: stock clients compute one from what they have, such as -4. */
function limitOf(limit: number | null | undefined): { limit?: number } {
  return limit !== undefined && limit !== null && limit > 0 ? { limit } : {}
}
