import { parseUserId } from '../ids/user-id.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { Row } from './entity.ts'
import { longestLeap } from './last-seq.ts'
import type { Write } from './outcome.ts'
import { ifReadable } from './row-bytes.ts'
import type { Span } from './seq-ranges.ts'
import { TopicState } from './topic-state.ts'
import { UserRecord } from './user-record.ts'

export interface Leap {
  /** So many numbers are left out, of messages and of delete transactions; at most {@link longestLeap}. */
  readonly by: number
  /** True: `by` is known or was asked for, and no guess. All of them are left out. */
  readonly isExact?: boolean
  /** Wall time, ms. */
  readonly now: number
}

/** A topic may have got so many messages in each second of the first week since the backup. */
const numbersPerSecond = 100
const weekS = 7 * 86_400
const leastLeap = 1_000_000

/**
 * How many numbers each topic leaves out: more than it can have used since the backup, so that whoever has seen later
 * messages does not take new ones for old. After a week it grows by one a second, or a month would take all numbers of every
 * topic (last-seq.ts). It must still grow: clients may have seen the numbers of an earlier restore of this backup.
 */
export function leapAfter(at: number, now: number): number {
  const ageS = Math.max(0, Math.ceil((now - at) / 1_000))
  return leastLeap + numbersPerSecond * Math.min(ageS, weekS) + Math.max(0, ageS - weekS)
}

/**
 * The rows of a topic or user that change when they are restored from a backup. Clients may have seen
 * more than the backup has, and ask for what came after that. So the numbers of a topic go on behind
 * everything that it can have reached, the gap counts as deleted for everybody, and all descriptions
 * count as changed now. `rows`: all tables below messages. If one cannot be parsed, none changes: no owner opens them either.
 */
export function leapRows(name: string, rows: readonly Row[], leap: Leap): readonly Write[] {
  if (parseUserId(name) !== null) return userRows(rows, leap)
  // The row of a search text stands where topics have their head, and has no numbers.
  return kindOf(name as TopicName) === 'fnd' ? [] : topicRows(name as TopicName, rows, leap)
}

function userRows(rows: readonly Row[], leap: Leap): readonly Write[] {
  const record = ifReadable(() => new UserRecord(rows))
  if (record === undefined || record.account === null) return []
  const { account } = record
  const { leap: earlier = 0 } = account
  account.leap = earlier + lengthOf(leap, earlier)
  account.leastSerial = Math.floor(leap.now / 1_000)
  account.updated = leap.now
  account.privateUpdated = leap.now
  record.touchAccount()
  return record.takeWrites()
}

function topicRows(name: TopicName, rows: readonly Row[], leap: Leap): readonly Write[] {
  const s = ifReadable(() => new TopicState(name, rows))
  if (s === undefined) return []
  const { head } = s
  if (head.state === 'none') return []
  const { now } = leap
  leaveOut(s, lengthOf(leap, head.seq))
  for (const member of s.members.all()) {
    member.updated = now
    s.members.touch(member)
  }
  s.description.updated = now
  s.touchDescription()
  return s.takeWrites(false) // the rows that it would remove may be written after these
}

function lengthOf({ by, isExact }: Leap, seq: number): number {
  return isExact ? by : Math.min(by, longestLeap(seq))
}

/** The next `by` numbers of the topic are never used, and count as deleted for everybody. */
export function leaveOut(s: TopicState, by: number): void {
  const { head } = s
  const gap: Span = [head.seq + 1, head.seq + by + 1]
  head.seq += by
  head.deletions += by
  s.times.leap(gap)
  if (s.lastReaction > 0) s.rare.reactions.skipTo(s.lastReaction + by)
  s.hide('', [gap])
}
