import type { AccountFacts } from '../chat/admin-views.ts'
import { normalName } from '../chat/spelling.ts'
import { isImmutable, isUnique } from '../chat/tag-list.ts'
import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { hasExternalSource } from '../session/external-ids.ts'
import type { AdminAnswer } from './administration.ts'
import { refusalOf, refusalOfUnanswered } from './admin-refusals.ts'

/** Carriers of a tag that are looked at. Above: the others do not count. */
const maxCarriers = 100

/** The user whom an administrator names: by id, login name, external id, or a tag that only one user should have. */
export async function namedUser(
  topics: Pick<Topics, 'order'>,
  who: string,
): Promise<AdminAnswer<UserId>> {
  const uid = parseUserId(who)
  const found = uid === null ? await holdersOf(topics, who) : [uid]
  if (found instanceof Unanswered) return refusalOfUnanswered(found.why, `the name ${who}`)
  const [value, second] = found
  if (value === undefined) return refusalOf('no-such-user', who)
  if (second === undefined) return { ok: true, value }
  return refusalOf('bad-request', `both ${value} and ${second} have ${who}. Name one by its id`)
}

/** Two at most. A login service can give one tag to several accounts. */
async function holdersOf(
  topics: Pick<Topics, 'order'>,
  who: string,
): Promise<readonly UserId[] | Unanswered> {
  if (hasExternalSource(who)) {
    const known = await topics.order(uniqueNameKey(who), { kind: 'name-find' })
    if (known instanceof Unanswered) return known
    if (typeof known === 'string') return usersAmong([known])
  }
  const said = normalName(who)
  // Anybody may set `shop:42` as a tag, and would get what is meant for that user.
  if (said.includes(':') && !isUnique(said) && !isImmutable(said)) return []
  const isTag = said.includes(':')
  const name = uniqueNameKey(isTag ? said : `basic:${said}`)
  const holder = await topics.order(name, { kind: 'name-find' })
  if (holder instanceof Unanswered) return holder
  if (!isTag) return typeof holder === 'string' ? usersAmong([holder]) : []
  const listed = await topics.order(`tag:${said}`, { kind: 'tag-find', limit: maxCarriers })
  if (listed instanceof Unanswered) return listed
  const carriers = usersAmong((listed ?? []) as readonly string[])
  // A tag hears late that somebody has given it up, so the name decides. Tags from a login provider have none.
  if (holder !== null) return carriers.filter((it) => it === holder)
  const found: UserId[] = []
  for (const uid of carriers) {
    const account = await topics.order(uid, { kind: 'account' })
    if (account instanceof Unanswered) return account
    if ((account as AccountFacts | null)?.tags.includes(said) === true) found.push(uid)
    if (found.length === 2) break
  }
  return found
}

function usersAmong(names: readonly string[]): UserId[] {
  return names.flatMap((it) => parseUserId(it) ?? [])
}
