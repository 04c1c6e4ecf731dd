import type { GetQuery } from '../chat/command.ts'
import type { HistoryPart } from '../chat/outcome.ts'
import { countIds } from '../chat/seq-ranges.ts'
import type { Answer } from './answer.ts'
import type { PageFrames } from './heard-deletions.ts'
import type { Steps } from './long-answers.ts'
import { historyQuery, refusalIn } from './reads.ts'
import type { FirstPage, HistoryPage, ReadAnswer } from './reads.ts'
import { ctrlMessage, dataMessage, noOwnerMessage, replyMessage } from './render.ts'
import type { ServerMessage } from './server-message.ts'

/**
 * The messages, newest first and page by page; then a ctrl with their number. No variable holds a page or its reactions between two
 * steps, because the next one may wait long for the user's debt. `first` and `more` give undefined if no answer comes.
 */
export async function* historySteps(
  { to, ts, onePage }: Answer,
  part: HistoryPart,
  frames: PageFrames,
  first: () => Promise<FirstPage>,
  more: (query: GetQuery) => Promise<ReadAnswer | undefined>,
): Steps {
  const reacted = part.reactions === undefined ? {} : { withReactions: true }
  let { ranges } = part
  let count = 0
  // Messages do not say which request they answer. This tells a client where a full page ends, also if some of it does not come.
  const lowest = countIds(ranges) >= part.limit ? { before: ranges[0]![0] } : {}
  const isComplete = (): boolean => ranges.length === 0 || count >= part.limit
  const counted = (): ServerMessage =>
    count === 0
      ? ctrlMessage(to, 204, ts, { what: 'data' })
      : ctrlMessage(to, 208, ts, { what: 'data', count, ...lowest })

  /** Null: the rest was deleted meanwhile. */
  const show = (page: HistoryPage | null | undefined): ServerMessage[] => {
    const left = below(ranges, page?.cutAt ?? 0)
    // A row may be removed before the owner reads it. That message counts as any other that was deleted meanwhile.
    if (page) count += countIds(ranges) - countIds(left)
    ranges = onePage === true && page?.messages[0] !== undefined ? [] : left
    if (page === undefined) return [noOwnerMessage(to, ts)]
    const reactions = new Map(page?.reactions)
    const shown = (page?.messages ?? []).map(([seq, from, at, head, content]) => {
      const data = { seq, from, ts: at, head, content }
      return frames.add(dataMessage(to.topic ?? '', data, part.anonymous, reactions.get(seq)), seq)
    })
    return isComplete() ? [...shown, counted()] : shown
  }

  /** What was deleted meanwhile counts too, or the client would take this answer for the end of the history. */
  const read = async (): Promise<ServerMessage[]> => {
    const answer = await more({
      ...historyQuery({ ranges, limit: part.limit - count }),
      ...reacted,
    })
    const refusal = refusalIn(answer)
    if (refusal !== undefined) {
      ranges = []
      return [replyMessage(to, refusal, ts)]
    }
    const left = answer?.parts.find((it) => it.kind === 'history')?.ranges ?? ranges
    count += countIds(ranges) - countIds(left)
    ranges = left
    return show(answer?.page)
  }

  yield first().then((page) => (page === 'dropped' ? read() : show(page)))
  while (!isComplete()) yield read()
}

type Range = HistoryPart['ranges'][number]

/** The parts of the ranges below `end`. */
function below(ranges: readonly Range[], end: number): Range[] {
  return ranges.flatMap(([low, high]): Range[] => (low < end ? [[low, Math.min(high, end)]] : []))
}
