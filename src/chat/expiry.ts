import { R } from './access-mode.ts'
import type { Env } from './entity.ts'
import type { PresEvent } from './event.ts'
import { keptFrom } from './retention.ts'
import type { Retention } from './retention.ts'
import { joinSpans, wireRanges } from './seq-ranges.ts'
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

/** What decides how long messages stay, besides the time. */
export interface Keeping extends Pick<Env, 'isTimeInDoubt'> {
  readonly limits: Retention
}

/** The first message that the operator's limits keep by `now` (ms). By a clock in doubt none is too old. */
export function keptBy({ name, head, times }: TopicState, now: number, env: Keeping): number {
  return keptFrom(name, head, times, env.isTimeInDoubt === true ? -Infinity : now, env.limits)
}

/** What members or the operator wanted to be gone by now, and no delete transaction says yet. The sweep of an idle topic may come late. */
export function dueIn(s: TopicState, env: Env): readonly Span[] {
  const [kept, expired] = [keptBy(s, env.now, env), expiredIn(s, env.now)]
  return kept === s.head.kept ? expired : joinSpans([[s.head.kept, kept], ...expired])
}

/** Apps ask only for what is behind the last deletion of which they have heard. So those that are attached must hear of this one. */
export function expiryNotice(clear: number, spans: readonly Span[]): PresEvent {
  const delseq = wireRanges(spans)
  return {
    kind: 'pres',
    to: 'attached',
    what: 'del',
    clear,
    delseq,
    isExpiry: true,
    needs: R,
    anyOf: 0,
  }
}
