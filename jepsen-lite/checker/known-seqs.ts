import { firstAckTime } from './topic-log.ts'
import type { Publish, TopicLog } from './topic-log.ts'

/**
 * A message whose place in the topic is known: by an ack, or because it was seen later. It took
 * effect between the invocation of `publish` and `ackedAt`.
 */
export interface Placed {
  /** Its first attempt. */
  readonly publish: Publish
  readonly attempts: readonly Publish[]
  /** When its first ack came, ns; Infinity if none did. */
  readonly ackedAt: number
  readonly seq: number
}

/** The messages of a topic with their seqs. An unknown outcome that shows up in a read or a delivery did happen. */
export function placedPublishes(log: TopicLog): Placed[] {
  const seqOf = new Map<string, number>()
  for (const { id, seq } of log.deliveries) seqOf.set(id, seq)
  for (const { messages } of log.finals) for (const { id, seq } of messages) seqOf.set(id, seq)
  const placed: Placed[] = []
  for (const [id, attempts] of log.byId) {
    const [publish] = attempts
    const acked = attempts.find((attempt) => attempt.seq !== undefined)
    const seq = acked?.seq ?? seqOf.get(id)
    if (publish !== undefined && seq !== undefined)
      placed.push({ publish, attempts, ackedAt: firstAckTime(attempts), seq })
  }
  return placed
}
