import { endTime, indexesOf } from '../operations.ts'
import type { Checker } from './checker.ts'
import { answerOf, attemptIndexes, firstAckTime, topicLogs } from './topic-log.ts'
import type { Publish, TopicLog } from './topic-log.ts'
import { Findings } from './verdict.ts'

/** So many numbers of a producer, and so many producers, a topic must remember (docs/protocol-extensions.md). */
const kept = { numbers: 256, producers: 1_024 } as const

export const ack: Checker = {
  name: 'ack',
  says: 'I9: the seq of an acknowledgement is the seq in the final history, and a repetition gets the same.',
  check(history) {
    const findings = new Findings('ack')
    for (const log of history.derived(topicLogs).values()) {
      const finalSeq = new Map<string, { seq: number; op: number; node: string }>()
      for (const { operation, node, messages } of log.finals)
        for (const { seq, id } of messages)
          finalSeq.set(id, { seq, op: operation.complete?.index ?? operation.invoke.index, node })
      const ackedSeq = new Map<string, number>()
      for (const publish of log.publishes) {
        if (publish.operation.outcome !== 'ok') continue
        findings.count('acks')
        const { id, seq } = publish
        if (seq === undefined) {
          findings.doubt(`the ack at ${publish.operation.complete?.index} carries no seq`)
          continue
        }
        const final = finalSeq.get(id)
        if (final !== undefined && final.seq !== seq)
          findings.anomaly({
            kind: 'ack-seq-differs',
            invariant: 'I9',
            key: log.topic,
            says: `${id} was acknowledged at seq ${seq}, but ${final.node} has it at ${final.seq}`,
            ops: [...indexesOf(publish.operation), final.op],
          })
        const before = ackedSeq.get(id)
        if (before !== undefined && before !== seq)
          findings.anomaly({
            kind: 'two-acks-differ',
            invariant: 'I9',
            key: log.topic,
            says: `${id} was acknowledged at seq ${before} and again at ${seq}`,
            ops: attemptIndexes(log.byId.get(id)),
          })
        ackedSeq.set(id, seq)
      }
      for (const attempts of log.byId.values()) checkRepetitions(log, attempts, findings)
    }
    return findings.verdict()
  },
}

/** What is sent again after its ack may fail like any call, but not because of its key. */
function checkRepetitions(log: TopicLog, attempts: readonly Publish[], findings: Findings): void {
  const ackedAt = firstAckTime(attempts)
  for (const publish of attempts) {
    const { operation, id } = publish
    if (operation.invoke.time <= ackedAt) continue
    findings.count('repetitions')
    const { refusal } = answerOf(operation)
    const isWrong =
      refusal === 'out of order' ||
      refusal === 'key reused' ||
      (refusal === 'key retired' && mustRemember(log, publish))
    if (isWrong)
      findings.anomaly({
        kind: 'repetition-refused',
        invariant: 'I9',
        key: log.topic,
        says: `${id} was acknowledged, and then refused under the same key: ${refusal}`,
        ops: attemptIndexes(attempts),
      })
  }
}

/** Counts all that was sent before the answer, stored or not. A sender without a producer is one himself. */
function mustRemember(log: TopicLog, { operation, producer, n }: Publish): boolean {
  if (producer === undefined) return false
  const sent = log.publishes.filter((it) => it.operation.invoke.time <= endTime(operation))
  const producers = new Set(sent.map((it) => it.producer ?? it.sender))
  const numbers = new Set(
    sent.filter((it) => it.producer === producer && it.n >= n).map((it) => it.n),
  )
  return numbers.size <= kept.numbers && producers.size <= kept.producers
}
