import { limits } from '../limits.ts'
import type { Env } from './entity.ts'
import { joinSpans, withoutSpans } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import type { TopicState } from './topic-state.ts'

/** Conversation: the first messages of [low, high) that are not gone for everybody, as many as a page holds. → Shown */
export interface ShownRequest {
  readonly kind: 'shown'
  readonly low: number
  readonly high: number
}

export interface Shown {
  readonly spans: readonly Span[]
}

/** Looks through ever longer stretches, because a topic may remember very many deletions. */
export function oldestShown(s: TopicState, { low, high }: ShownRequest, env: Env): Shown {
  const end = Math.min(high, s.head.seq + 1)
  const spans: Span[] = []
  let left: number = limits.maxHistoryPage
  for (let from = Math.max(low, s.head.kept), size = left; from < end && left > 0; size *= 2) {
    const to = Math.min(from + size, end)
    for (const [first, behind] of withoutSpans([[from, to]], s.goneFor('', from, to, env))) {
      if (left === 0) break
      const count = Math.min(behind - first, left)
      spans.push([first, first + count])
      left -= count
    }
    from = to
  }
  return { spans: joinSpans(spans) }
}
