import type { Span } from './seq-ranges.ts'
import type { TopicState } from './topic-state.ts'

const none: readonly Span[] = []

/** What members wanted to be gone by `now` (ms), and no delete transaction says yet. Edits share the fate of their messages. */
export function expiredIn(s: TopicState, now: number): readonly Span[] {
  const over = s.times.expired(s.head, now)
  if (over === null) return none
  const hidden = [[[1, s.head.kept] as const], ...s.deletions.listsOf('')]
  return s.rareIfAny?.edits.expired(over, hidden, s.head.clear) ?? [over]
}
