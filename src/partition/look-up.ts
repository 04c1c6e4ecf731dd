import type { FoundInMessages, MessageLookUp } from '../chat/message-look-up.ts'
import { stepMs } from '../chat/retention.ts'
import type { TimeMark, Vague } from '../chat/retention.ts'
import { joinSpans } from '../chat/seq-ranges.ts'
import type { Span } from '../chat/seq-ranges.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { PartitionRows } from './partition-rows.ts'

type Messages = Pick<PartitionRows, 'ascending'>

/** Pages of messages that one look for marks reads. Above: the next look goes on. It is more than a topic has marks. */
const maxPagesForMarks = 128

/** Reads what a deletion by `uid` must know of the messages of `entity`. */
export async function lookUpMessages(
  rows: Messages,
  entity: Uint8Array,
  uid: UserId,
  { authorOf, ageOf }: MessageLookUp,
): Promise<FoundInMessages> {
  return {
    own: await writtenBy(rows, entity, uid, authorOf),
    youngFrom: ageOf === null ? 1 : await youngFrom(rows, entity, ageOf.span, ageOf.since),
  }
}

/**
 * Makes marks that a topic lacks for a limit of `keepS`, from the times of its messages. `now`: ms. It reads every message
 * that it calls old: a clock may have been set back, and a search by halves would then take young ones along.
 */
export async function lookUpMarks(
  rows: Messages,
  entity: Uint8Array,
  vague: readonly Vague[],
  { keepS, now }: { readonly keepS: number; readonly now: number },
): Promise<TimeMark[]> {
  /** The seq of each mark, by its time. */
  const marks = new Map<number, number>()
  let pages = maxPagesForMarks
  for (const { span, since, by } of vague) {
    let time = Math.max(since, now - keepS * 1000)
    // Mostly the first message shows that no mark is missing.
    for (let [low, high] = span, limit = 1; low < high && time < by && pages-- > 0;) {
      const part = { limit, maxBytes: limits.historyPageBytes }
      const { messages, cutAt } = await rows.ascending(entity, low, high, part)
      for (const { seq, message } of messages) {
        if (message.ts > time) time = message.ts > now ? by : message.ts + stepMs(keepS)
        if (time < by) marks.set(time, seq + 1)
      }
      low = cutAt === null ? high : cutAt + 1
      limit = limits.maxHistoryPage
    }
  }
  return [...marks]
}

/** Which messages of `spans` the user has written. Stops at the first that somebody else has. */
async function writtenBy(
  rows: Messages,
  entity: Uint8Array,
  uid: UserId,
  spans: readonly Span[],
): Promise<Span[]> {
  const own: Span[] = []
  for (const [low, high] of spans) {
    let from = low
    while (from < high) {
      const part = { limit: limits.maxHistoryPage, maxBytes: limits.historyPageBytes }
      const { messages, cutAt } = await rows.ascending(entity, from, high, part)
      for (const { seq, message } of messages) {
        if (message.from !== uid) return joinSpans(own)
        own.push([seq, seq + 1])
      }
      from = cutAt === null ? high : cutAt + 1
    }
  }
  return joinSpans(own)
}

/**
 * The seq behind the last message of [low, high) that was written at `since` (ms) or before; `low` if there is none.
 * Times rise with numbers, so each read halves the range. Mostly the first message is young, and one read is enough.
 */
async function youngFrom(
  rows: Messages,
  entity: Uint8Array,
  [low, high]: Span,
  since: number,
): Promise<number> {
  for (let at = low; low < high; at = Math.floor((low + high) / 2)) {
    const [next] = (await rows.ascending(entity, at, high, { limit: 1 })).messages
    if (next === undefined || next.message.ts > since) high = at
    else low = next.seq + 1
  }
  return low
}
