import type { Api } from './operation.ts'
import { Problem } from './problem.ts'

/** A list may be so long whatever `max-tag-count` says, because programs such as the import do not know that option. */
const alwaysTaken = 16

/** The schema of the tags in a body. `checkTags` bounds their number. */
export const tagsInBody = {
  type: 'array',
  items: { type: 'string' },
  description: `up to ${alwaysTaken}, or the option max-tag-count if that is more. Those above the option are dropped`,
} as const

/** Throws a Problem if there are too many. */
export function checkTags({ maxTagCount }: Api, tags: readonly string[] = []): void {
  const most = Math.max(alwaysTaken, maxTagCount)
  if (tags.length > most) throw new Problem('malformed', `"tags" has at most ${most} items`)
}
