import { indexesOf } from '../operations.ts'
import type { Checker } from './checker.ts'
import { placedPublishes } from './known-seqs.ts'
import type { Placed } from './known-seqs.ts'
import { topicLogs } from './topic-log.ts'
import { Findings } from './verdict.ts'

/** A sender is one connection: a client that reconnects goes on under another sender's name. A producer outlives connections. */
export const fifo: Checker = {
  name: 'fifo',
  says: 'I6: two messages of one sender, on one connection or under one producer, keep their order.',
  check(history) {
    const findings = new Findings('fifo')
    for (const log of history.derived(topicLogs).values()) {
      const lastOf = new Map<string, Placed>()
      const inOrder = placedPublishes(log).toSorted((a, b) => a.seq - b.seq)
      for (const placed of inOrder) {
        const sender = senderOf(placed)
        if (sender === undefined) continue
        findings.count('messages')
        const { n, id } = placed.publish
        const before = lastOf.get(sender)
        if (before !== undefined && before.publish.n > n)
          findings.anomaly({
            kind: 'sender-reordered',
            invariant: 'I6',
            key: log.topic,
            says: `${sender} sent ${id} (number ${n}) before ${before.publish.id} (number ${before.publish.n}), but their seqs are ${placed.seq} and ${before.seq}`,
            ops: [...indexesOf(placed.publish.operation), ...indexesOf(before.publish.operation)],
          })
        else lastOf.set(sender, placed)
      }
    }
    return findings.verdict()
  },
}

/**
 * In whose order the message stands. Without a producer that is the connection of its first attempt,
 * unless another one may have stored it: then only `real-time` knows where it belongs.
 */
function senderOf({ publish, attempts, ackedAt }: Placed): string | undefined {
  if (publish.producer !== undefined) return `producer ${publish.producer}`
  const mayHaveStored = attempts
    .slice(1)
    .some(({ operation }) => operation.outcome !== 'fail' && operation.invoke.time <= ackedAt)
  return mayHaveStored ? undefined : publish.sender
}
