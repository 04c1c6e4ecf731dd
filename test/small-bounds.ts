import { relative } from 'node:path'

type Bounds = Readonly<Record<string, Readonly<Record<string, number>>>>

/** Constants that no seeded run reaches, by file, with values that most runs do. */
const small: Bounds = {
  'edge/attached-sessions.ts': { maxUnsorted: 2 },
  'edge/attachment.ts': { maxHeldEvents: 6, maxHeldBytes: 1_000 },
  'edge/backlog.ts': { maxBacklog: 12 },
  'edge/ended-producers.ts': { maxEnding: 1 },
  'edge/large-events.ts': { ownBytes: 0, maxOvertaken: 5 },
  'edge/lost-changes.ts': { maxQuestions: 1 },
  'edge/lost-deletions.ts': { maxQuestions: 1 },
  'edge/pulls.ts': { maxPages: 1 },
  'edge/reports.ts': { maxReports: 1 },
  'edge/watch-calls.ts': { maxWatchCalls: 2 },
  'owner/grace.ts': { maxDueAtOnce: 1 },
  'owner/history-reads.ts': { maxPages: 2 },
  'owner/owner-topics.ts': { maxHearingAtOnce: 1 },
  'partition/entity-memory.ts': { maxLoads: 2 },
  'partition/outbox.ts': { maxMessagesInFlight: 2 },
  'partition/removed-rows.ts': { maxSpans: 2 },
}

/** With these a dozen people are a large group, and a few topics are many. */
const few: Bounds = {
  'chat/large-group.ts': { maxSmallGroup: 4 },
  'chat/open.ts': { rowsPerStep: 3 },
  'chat/unsubscribe.ts': { maxUnlisted: 4 },
  'chat/user-set.ts': { maxStateTopics: 1 },
  'edge/group-counts.ts': { uncheckedSubs: 2 },
  'edge/list-rows.ts': { rowsAtOnce: 2, maxRowsAtOnce: 2, maxRowsUnderWay: 8 },
  'edge/me-list.ts': { timesAtOnce: 2, maxTimesAtOnce: 2 },
  'edge/member-rights.ts': { spareMembers: 0 },
  'edge/reports.ts': { maxReports: 1 },
  'edge/watch-calls.ts': { maxWatchCalls: 4 },
  'edge/watches.ts': { topicsPerTurn: 1 },
  'limits.ts': { maxListRows: 3 },
  'owner/grace.ts': { maxDueAtOnce: 1 },
  'owner/owner-topics.ts': { maxHearingAtOnce: 1, portionChars: 128 },
  'partition/outbox.ts': { maxMessagesInFlight: 2 },
}

/** Vitest loads the source through this. So the product needs no options for these constants. */
function pluginOf(bounds: Bounds) {
  return {
    name: 'small-bounds',
    enforce: 'pre',
    transform(code: string, id: string): string {
      const file = relative(`${import.meta.dirname}/../src`, id)
      return Object.entries(bounds[file] ?? {}).reduce((text, [name, value]) => {
        const line = new RegExp(`(const ${name} = |^  ${name}: )[^,\n]*`, 'm')
        if (!line.test(text)) throw new Error(`${file} has no ${name} any more`)
        return text.replace(line, (_, start: string) => `${start}${value}`)
      }, code)
    },
  } as const
}

/** For all tests, with `SMALL_BOUNDS`. */
export const smallBounds = pluginOf(small)
/** For test/topic/drawn-throngs.test.ts. */
export const fewAreMany = pluginOf(few)
