import type { TopicName } from '../ids/topic-name.ts'
import { asWritten } from '../wire/exact-numbers.ts'
import type { PageMessage } from '../wire/topic-messages.ts'

/** A message as administrators see it. */
export interface SeenMessage {
  readonly topic: TopicName
  readonly seq: number
  readonly from: string
  /** Wall time, ms. */
  readonly ts: number
  readonly head: unknown
  readonly content: unknown
}

export function seenMessage(
  topic: TopicName,
  [seq, from, ts, head, content]: PageMessage,
): SeenMessage {
  return { topic, seq, from, ts, ...asWritten({ head, content }) }
}
