import { indexesOf, returnTime } from '../operations.ts'
import type { History, Operation } from '../operations.ts'
import { answerOf, fields, isRefused, messageOf, topicLogs } from './topic-log.ts'
import type { Message, TopicLog } from './topic-log.ts'
import type { Findings } from './verdict.ts'

/** What must have come through a disaster. */
export interface Owed {
  /** What was acknowledged before this was on every node, ns. */
  readonly keptAt: number
  /** Partitions of which the rescue has said that something is missing. */
  readonly givenUp: ReadonlySet<string>
}

/** A topic as it was found after the procedure. */
interface Survivor {
  readonly log: TopicLog
  readonly messages: readonly Message[]
  /** Those that may have happened, by seq. */
  readonly deletions: ReadonlyMap<number, Operation>
  readonly blame: (kind: string, invariant: string, says: string, ...by: Operation[]) => void
}

/** The part of the checker `recovery` that is about topics. */
export function judgeSurvivors(history: History, owed: Owed, findings: Findings): void {
  const logs = history.derived(topicLogs)
  for (const [key, log] of logs) {
    const named = (f: string) => history.named(f).filter(({ invoke }) => invoke.key === key)
    const [read, write] = [named('found').at(-1), named('go-on').at(-1)]
    if (!read?.complete || !write) {
      findings.doubt(`nobody has tried ${key} after the procedure`)
      continue
    }
    const blame: Survivor['blame'] = (kind, invariant, says, ...by) =>
      findings.anomaly({ kind, invariant, key, says, ops: [read, ...by].flatMap(indexesOf) })
    const failed = [read, write].find(({ outcome }) => outcome !== 'ok')
    if (failed) blame('not-served', 'R5', `${failed.invoke.f}: ${failed.complete?.error}`, failed)
    if (read.outcome !== 'ok') continue
    const { complete } = read
    const rows = fields(complete)['messages'] as Record<string, unknown>[]
    const deleting = named('delete-message').filter(({ outcome }) => outcome !== 'fail')
    const survivor = {
      log,
      blame,
      messages: rows.map((row) => messageOf(complete, row)),
      deletions: new Map(deleting.map((it) => [Number(fields(it.invoke)['seq']), it])),
    }
    findings.count('found', rows.length)
    judgeContent(survivor)
    if (owed.givenUp.has(String(fields(read.invoke)['partition']))) continue
    judgeBeginning(survivor, owed.keptAt, findings)
    judgeNumber(survivor, write, history.named('restore').length > 0)
  }
  const publishes = history.named('publish')
  if (!publishes.some((publish) => returnTime(publish) < owed.keptAt))
    findings.doubt('no message was owed')
}

/** Whatever else is lost: what is there is what somebody has sent. */
function judgeContent({ log, messages, blame }: Survivor): void {
  const seen = new Set<string>()
  for (const { id, seq, damaged } of messages) {
    const attempts = log.byId.get(id) ?? []
    const sent = attempts.map(({ operation }) => operation)
    const acknowledged = attempts.find((attempt) => attempt.seq !== undefined)?.seq ?? seq
    if (damaged) blame('changed', 'R2', `message ${seq} is not what was sent`, ...sent)
    else if (isRefused(attempts)) blame('phantom', 'R2', `${id} at ${seq} was never taken`, ...sent)
    else if (seen.has(id)) blame('twice', 'R2', `${id} is there twice`, ...sent)
    else if (acknowledged !== seq)
      blame('moved', 'R2', `${id} was acknowledged at ${acknowledged}, and is at ${seq}`, ...sent)
    seen.add(id)
  }
}

/** The topic is as it was at one moment: not before `keptAt`, nor before its last message was sent. */
function judgeBeginning(survivor: Survivor, keptAt: number, findings: Findings): void {
  const { log, messages, deletions, blame } = survivor
  const there = new Set(messages.map(({ seq }) => seq))
  const last = messages.at(-1)
  for (const { id, seq, operation } of log.publishes) {
    if (seq === undefined || deletions.has(seq)) continue
    const isOwed = returnTime(operation) < keptAt
    if (isOwed) findings.count('owed')
    if (there.has(seq)) continue
    if (isOwed) blame('lost', 'R1', `${id} at ${seq} was on every node, and is gone`, operation)
    else if (last && seq < last.seq)
      blame('gap', 'R2', `${id} at ${seq} is gone, and ${last.seq} is there`, operation)
    else findings.count('last-moments-lost')
  }
  const lastSentAt = log.byId.get(last?.id ?? '')?.[0]?.operation.invoke.time ?? 0
  for (const [seq, deletion] of deletions) {
    if (returnTime(deletion) >= Math.max(keptAt, lastSentAt)) continue
    findings.count('deletions')
    const invariant = returnTime(deletion) < keptAt ? 'R1' : 'R2'
    if (there.has(seq)) blame('undeleted', invariant, `the deleted ${seq} is back`, deletion)
  }
}

/** After a restore numbers leap over all that a client can have seen. `accept-loss` gives out those of lost messages again. */
function judgeNumber({ log, messages, blame }: Survivor, write: Operation, leaps: boolean): void {
  const { seq } = answerOf(write)
  const used = (leaps ? [...log.publishes, ...messages] : messages).map((it) => it.seq ?? 0)
  const highest = used.reduce((a, b) => Math.max(a, b), 0)
  if (typeof seq === 'number' && seq <= highest)
    blame('number-again', 'R5', `a new message got ${seq}, and ${highest} was given out`, write)
}
