import type { ReplyPart } from '../chat/outcome.ts'
import type { MessageSearch } from './message-search.ts'
import type { Steps } from './long-answers.ts'
import type { HistoryPage } from './reads.ts'
import { ctrlMessage, errorMessage, noOwnerMessage } from './render.ts'

/**
 * Finds the first message that the reader may see and that was written at `time` (ms) or later, and sends its number. It
 * halves the history with each question to the owner, so a million messages take 20.
 */
export async function* findMessageAt(
  { to, ts, asked, more }: MessageSearch,
  time: number,
  newest: () => Promise<HistoryPage | undefined>,
): Steps {
  const page = await newest()
  if (page === undefined) return yield [noOwnerMessage(to, ts)]
  const [last] = page.messages
  if (last === undefined || last[2] < time)
    return yield [ctrlMessage(to, 204, ts, { what: 'data' })]
  let found = last[0]
  let low = Math.max(asked.since ?? 1, 1)
  while (low < found) {
    const middle = Math.floor((low + found) / 2)
    const answer = await more({ ...asked, before: middle + 1 })
    if (answer === undefined) return yield [noOwnerMessage(to, ts)]
    const before = answer.page?.messages[0]
    if (before !== undefined && before[2] >= time) found = before[0]
    else if (answer.page === null && !isNothing(answer.parts))
      return yield [errorMessage(to, 'denied', ts)]
    else low = middle + 1
  }
  yield [ctrlMessage(to, 200, ts, { what: 'data', seq: found })]
}

/** There are no messages, or none that the reader may see. Otherwise the reader has lost the right to read. */
function isNothing([part]: readonly ReplyPart[]): boolean {
  return part?.kind === 'ctrl' && part.code === 204
}
