import type { Edits } from './edits.ts'
import type { Span } from './seq-ranges.ts'
import type { TopicState } from './topic-state.ts'

const none: readonly Span[] = []

/**
 * The last answer for each topic with edits, and all that it depends on. It takes a pass over all edits, and a run of
 * refused publishes would make hundreds in one step.
 */
const answers = new WeakMap<Edits, { readonly asked: string; readonly spans: readonly Span[] }>()

/** What members wanted to be gone by `now` (ms), and no delete transaction says yet. Edits share the fate of their messages. */
export function expiredIn(s: TopicState, now: number): readonly Span[] {
  const over = s.times.expired(s.head, now)
  if (over === null) return none
  const edits = s.rareIfAny?.edits
  if (edits === undefined || edits.count === 0) return [over]
  const asked = [...over, s.head.seq, s.head.deletions, edits.count].join()
  const last = answers.get(edits)
  if (last?.asked === asked) return last.spans
  const trimmed: Span = [1, s.head.kept]
  const spans = edits.expiring(over, [[trimmed], ...s.deletions.listsOf('')])
  answers.set(edits, { asked, spans })
  return spans
}
