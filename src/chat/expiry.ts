import type { Span } from './seq-ranges.ts'
import type { TopicState } from './topic-state.ts'

const none: readonly Span[] = []

/** What members wanted to be gone by `now` (ms), and no delete transaction says yet. Edits share the fate of their messages. */
export function expiredIn(s: TopicState, now: number): readonly Span[] {
  const over = s.times.expired(s.head, now)
  if (over === null) return none
  const trimmed: Span = [1, s.head.kept]
  return s.rareIfAny?.edits.expiring(over, [[trimmed], ...s.deletions.listsOf('')]) ?? [over]
}
