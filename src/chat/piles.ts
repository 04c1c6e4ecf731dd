import { maxSpansOfMembers } from './deletion-log.ts'
import { maxEditSpans, maxEdits } from './edits.ts'
import type { ChatLimits } from './entity.ts'
import { policy } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { firstEndingAbove, isIn } from './seq-ranges.ts'
import type { TopicState } from './topic-state.ts'

const noMemory = policy(
  'this topic has as many reactions, edits and attachments as its server has memory for; delete old messages',
)
const tooManyEdits = policy(
  `a topic has at most ${maxEdits} edits; leave head.replace out, or delete edited messages`,
)
const tooManyRanges = policy(
  `this topic remembers ${maxSpansOfMembers} deleted ranges, and takes no edit while aux.keep is set; leave head.replace out`,
)
const tooManyOutliving = policy(
  `${maxEditSpans} edits of messages from before aux.keep stand between others that will expire; leave head.replace out`,
)

/** Why the topic takes no further reaction, edit or attachment: all of them are in memory while it is open. Null: it does. */
export function refuseToPile(s: TopicState, limits: ChatLimits): CtrlPart | null {
  return s.rare.bytesAboutMessages >= (limits.maxBytesAboutMessages ?? Infinity) ? noMemory : null
}

/**
 * The same for an edit of the message `edited`. Edits also cut what expires into ranges. An expiry cannot be refused, and
 * takes one step and one entry, so this is the place to bound them.
 */
export function refuseToPileEdit(
  s: TopicState,
  edited: number,
  limits: ChatLimits,
): CtrlPart | null {
  const { edits } = s.rare
  if (edits.count >= maxEdits) return tooManyEdits
  const { concerned, expiresFrom } = s.times
  if (concerned !== null && s.deletions.spans >= maxSpansOfMembers) return tooManyRanges
  // This is asked without aux.keep, too. Otherwise `edits` would go on collecting them for one that has ended.
  const from = concerned?.from ?? Infinity
  const outliving = edits.outliving(from)
  const cuts = outliving.length - firstEndingAbove(outliving, expiresFrom)
  if (cuts >= maxEditSpans && (edited < from || isIn(outliving, edited))) return tooManyOutliving
  return refuseToPile(s, limits)
}
