import type { PageMessage } from '../wire/topic-messages.ts'
import type { MessageSearch } from './message-search.ts'
import type { Steps } from './long-answers.ts'
import { refusalIn } from './reads.ts'
import type { FirstPage, HistoryPage } from './reads.ts'
import { ctrlMessage, noOwnerMessage, replyMessage } from './render.ts'
import { ServerMessage } from './server-message.ts'

/** Messages in a row that may be removed just before the owner reads them. Above: 503, and the client asks again. */
const maxRemoved = 16

/**
 * Finds the first message that the reader may see and that was written at `time` (ms) or later, and sends its number. It
 * halves the history with each question to the owner, so a million messages take 20. A far owner gets several at once.
 */
export async function* findMessageAt(
  search: MessageSearch,
  time: number,
  first: () => Promise<FirstPage>,
): Steps {
  const { to, ts, asked } = search
  const page = await first()
  if (page === undefined) return yield [noOwnerMessage(to, ts)]
  const kept = page === 'dropped' ? undefined : paidNewest(search, page)
  const last = kept ?? (await newestBefore(search, asked.before ?? 0))
  if (last instanceof ServerMessage) return yield [last]
  if (last === null || last[2] < time) return yield [ctrlMessage(to, 204, ts, { what: 'data' })]
  let found = last[0]
  let low = Math.max(asked.since ?? 1, 1)
  while (low < found) {
    const count = Math.min(search.batches.size, found - low)
    const stride = (found - low) / (count + 1)
    const places = Array.from({ length: count }, (_, i) => low + Math.floor((i + 1) * stride))
    const newest = await search.batches.run(() =>
      Promise.all(places.map((place) => newestBefore(search, place + 1))),
    )
    for (const [i, before] of newest.entries()) {
      if (before instanceof ServerMessage) return yield [before]
      if (before !== null && before[2] >= time) {
        found = before[0]
        break
      }
      low = (places[i] as number) + 1
    }
  }
  yield [ctrlMessage(to, 200, ts, { what: 'data', seq: found })]
}

/** The newest message below `before` that the reader may see. Null: there is none. Otherwise the error with which the answer ends. */
async function newestBefore(
  search: MessageSearch,
  before: number,
): Promise<PageMessage | null | ServerMessage> {
  const { to, ts, asked, more } = search
  for (let removed = 0; removed <= maxRemoved; removed++) {
    const answer = await more({ ...asked, before })
    if (answer === undefined) break
    const refusal = refusalIn(answer)
    if (refusal !== undefined) return replyMessage(to, refusal, ts)
    const message = answer.page && paidNewest(search, answer.page)
    const named = answer.parts.find((part) => part.kind === 'history')?.ranges[0]
    if (message !== undefined || named === undefined) return message ?? null
    before = named[0] // its row was removed after the topic had named it
  }
  return noOwnerMessage(to, ts)
}

/** The client gets none of these messages, but each has come whole. */
function paidNewest({ charge }: MessageSearch, page: HistoryPage): PageMessage | undefined {
  for (const [, , , head, content] of page.messages) charge(1, (head?.length ?? 0) + content.length)
  return page.messages[0]
}
