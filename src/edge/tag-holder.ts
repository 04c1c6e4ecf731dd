import type { AccountFacts } from '../chat/admin-views.ts'
import type { EntityRequest } from '../chat/ask.ts'
import { isImmutable, isUnique } from '../chat/tag-list.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import type { AskEntity } from './cards.ts'
import type { Subscriber } from './topics.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/** Carriers of a shared tag among which its holder is looked for. If all of them are hidden, there is none. */
const maxTriedCarriers = 16

interface HolderDeps {
  readonly ask: AskEntity
  readonly clock: Clock
  readonly debts: WorkDebts
}

/** Who has one complete tag. Null: nobody whom a search would show. Undefined if an answer is missing. */
export async function holderOfTag(
  tag: string,
  { uid, level }: Subscriber,
  deps: HolderDeps,
): Promise<string | null | undefined> {
  const until = deps.clock.monotonic() + limits.requestDeadlineMs
  const ask = (entity: string, request: EntityRequest) => {
    deps.debts.charge(uid, work.question)
    return deps.ask(entity, request, until, uid)
  }
  const firstShown = async (carriers: readonly string[], carrying: { tag?: string } = { tag }) => {
    for (const carrier of carriers) {
      if (carrier === uid) return carrier
      const row = await ask(carrier, { kind: 'found-row', uid, level, brief: true, ...carrying })
      if (row !== null) return row === undefined ? undefined : carrier
    }
    return null
  }
  // External ids and devices are unique names too, but no tags: users may not look them up.
  const hasName = isUnique(tag) || isImmutable(tag)
  const holder = hasName ? await ask(`nam:${tag}`, { kind: 'name-find' }) : null
  if (holder === undefined) return undefined
  if (typeof holder === 'string') {
    if (!tag.startsWith('basic:')) return firstShown([holder])
    // An account hears late of its login name, so it need not carry that, nor be there yet.
    const serial = level === 'root' ? null : await ask(holder, { kind: 'serial' })
    if (serial === undefined) return undefined
    return serial === null ? holder : firstShown([holder], {})
  }
  const found = await ask(`tag:${tag}`, { kind: 'tag-find', limit: maxTriedCarriers })
  if (found === undefined) return undefined
  const carriers = (found ?? []) as TopicName[]
  if (!hasName) return firstShown(carriers)
  // The index hears late that a tag was given up. But a user may have one from a login provider, without its name.
  const [user] = carriers
  if (user === undefined || kindOf(user) !== 'me') return null
  const account = await ask(user, { kind: 'account' })
  if (account === undefined) return undefined
  deps.debts.charge(uid, JSON.stringify(account).length * work.byteOut)
  return (account as AccountFacts | null)?.tags.includes(tag) === true ? firstShown([user]) : null
}
