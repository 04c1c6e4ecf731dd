import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import type { Json } from '../chat/command.ts'
import { weightOf } from './list-rows.ts'
import { work } from './work-debts.ts'

/** Questions whose answers hold what people have written about themselves or a topic. */
const withColumns: ReadonlySet<EntityRequest['kind']> = new Set([
  'card',
  'found-row',
  'row',
  'search-text',
] as const)

/** The price of a question covers an answer up to this weight, such as a card with a small picture, bytes. */
const smallAnswerBytes = 16 * 1024

/**
 * What a large answer costs the user whose request has caused the question, ms. It is charged when it comes, because the
 * client may get nothing of it: it knows the card already, or only a rule needed it (P10).
 */
export function answerWork({ kind }: EntityRequest, answer: EntityResponse): number {
  const bytes = withColumns.has(kind) ? weightOf(answer as Json) : 0
  return bytes > smallAnswerBytes ? bytes * work.byteOut : 0
}
