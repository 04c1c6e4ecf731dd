import { isNews } from '../chat/event.ts'
import type { DataEvent, EvictEvent, ModesEvent, PresEvent, TopicEvent } from '../chat/event.ts'
import type { UserId } from '../ids/user-id.ts'
import type { MemberModes } from '../wire/topic-messages.ts'
import { each, infoKey, passing } from './news-key.ts'

/** There are messages up to `seq`, which nobody on this node may read, for which there was no room, or behind which a session has entered. */
interface PassedEvent {
  readonly kind: 'passed'
  readonly seq: number
}

/** `since`: the first of its transactions, if it lists several. */
type Deletion = PresEvent & { readonly what: 'del'; readonly since?: number }

/** The delete transactions from `since` to `last`, for whose ranges there was no room. The owner is asked for them. */
export interface UnlistedDeletion {
  readonly kind: 'unlisted'
  readonly since: number
  readonly last: number
  readonly onlyUser: UserId | undefined
}

/** What the stream of a topic brings, and what waits at its proxy while missed messages are fetched. */
export type Streamed = TopicEvent | Deletion | PassedEvent | UnlistedDeletion

/** Events that wait while missed messages are fetched. Above: the whole gap is fetched once more. */
export const maxBacklog = 20_000

/** What stays of a full backlog. */
export function thinnedOut(backlog: readonly Streamed[]): Streamed[] {
  return withoutOldNews(withoutMessages(backlog))
}

/**
 * The number of the last message stays: perhaps no later one comes to show the gap. The news of the messages go too, or they alone
 * would fill the backlog. Watchers are told when the gap is fetched. Deletions stay behind the number: the gap also brings what a
 * user has deleted for themselves, and apps would keep a message that came behind its deletion.
 */
export function withoutMessages(backlog: readonly Streamed[]): Streamed[] {
  const last = backlog.filter(isMessage).reduce((most, { seq }) => Math.max(most, seq), 0)
  const others = backlog.filter((event) => !isMessage(event) && !isNews(event))
  if (last === 0) return others
  const before = others.filter((event) => !isDeletion(event))
  return [...before, { kind: 'passed', seq: last }, ...others.filter(isDeletion)]
}

/** Marks and other notes that stay in a full backlog. Above: the oldest go. */
export const maxNotes = maxBacklog / 4

/** Typing goes. Of marks and of who is online only the last word stays. All that changes rights stays, in its order. */
function withoutOldNews(backlog: readonly Streamed[]): Streamed[] {
  const later = new Set<string>()
  let notes = 0
  const stays = (event: Streamed): boolean => {
    const key = keyOf(event)
    if (key === passing || later.has(key)) return false
    if (key !== each) later.add(key)
    return event.kind !== 'info' || ++notes <= maxNotes
  }
  return backlog.toReversed().filter(stays).reverse()
}

/** The owner has said what these users may do now. A change that waits is older, and the one that undid it may be lost. */
export function withoutRightsOf(
  backlog: readonly Streamed[],
  modes: readonly MemberModes[],
): Streamed[] {
  const known = new Set(modes.map(([uid]) => uid))
  return backlog.filter((event) => event.kind !== 'modes' || !known.has(event.uid))
}

/** Events with one key say the same kind of thing to the same people. */
function keyOf(event: Streamed): string {
  if (event.kind === 'info') return infoKey(event.onlyOwn === true ? 'own' : 'all', event)
  if (event.kind !== 'pres') return each
  const what = event.what === 'off' ? 'on' : event.what
  if (what !== 'on' && what !== 'read' && what !== 'recv') return each
  return `${what} ${event.to} ${event.src} ${event.onlyUser} ${event.needs}`
}

function isMessage(event: Streamed): event is DataEvent | PassedEvent {
  return event.kind === 'data' || event.kind === 'passed'
}

export function isDeletion(event: Streamed): event is Deletion {
  return event.kind === 'pres' && event.what === 'del'
}

/** The news that wait of messages below `low`, which are not fetched. Behind those of a later message they would count as old. */
export function newsBelow(backlog: readonly Streamed[] | null, low: number): PresEvent[] {
  return (backlog ?? []).filter(isNews).filter(({ seq = 0 }) => seq < low)
}

/** Visitors of an open group lose their rights by an eviction alone. */
export function changesRights(event: Streamed): event is ModesEvent | EvictEvent {
  return event.kind === 'modes' || event.kind === 'evict'
}
