import { relative } from 'node:path'

/** Constants that no seeded run reaches, by file, with values that most runs do. */
const small: Readonly<Record<string, Readonly<Record<string, number>>>> = {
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

/** With `SMALL_BOUNDS` vitest loads the source through this. So the product needs no options for these constants. */
export const smallBounds = {
  name: 'small-bounds',
  enforce: 'pre',
  transform(code: string, id: string): string {
    const file = relative(`${import.meta.dirname}/../src`, id)
    return Object.entries(small[file] ?? {}).reduce((text, [name, value]) => {
      const line = new RegExp(`const ${name} = .*`)
      if (!line.test(text)) throw new Error(`${file} has no ${name} any more`)
      return text.replace(line, `const ${name} = ${value}`)
    }, code)
  },
} as const
