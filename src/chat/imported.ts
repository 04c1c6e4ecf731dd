import type { PubCommand } from './command.ts'
import { policy } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import type { TopicState } from './topic-state.ts'

/**
 * Messages that come from another system keep the time at which they were written. Times of a topic rise with its
 * numbers, because days are found and old messages removed by that. So old messages come in their order, and before
 * people write there. Everybody counts as having read them, and nobody gets a notice.
 */

/** Why the message cannot be stored with its time. Null: it can, or has none. */
export function refuseImport(
  s: TopicState,
  { writtenAt }: PubCommand,
  now: number,
): CtrlPart | null {
  if (writtenAt === undefined) return null
  if (writtenAt < 0 || writtenAt > now) {
    return policy('an imported message was written between 1970 and now')
  }
  if (writtenAt >= s.head.touched || isEmpty(s)) return null
  return policy(
    'a newer message is here already: import the oldest first, and before people write here',
  )
}

/** The topic is about to store a message of that time. */
export function beginImport(s: TopicState, writtenAt: number): void {
  const { head } = s
  // Until now this was the time of the creation, or of a message that is gone.
  if (writtenAt < head.touched) {
    head.touched = writtenAt
    s.times.forgetMarks()
  }
  head.imported = head.seq + 1
}

/** It may have used numbers all the same: in an earlier life, for messages that are deleted, or in the leap of a restore. */
function isEmpty(s: TopicState): boolean {
  return s.countHidden('', 1, s.head.seq + 1) === s.head.seq
}
