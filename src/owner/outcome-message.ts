import type { Outcome } from '../chat/outcome.ts'
import type { CtrlPart } from '../chat/replies.ts'
import type { Term } from '../raft/entry.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Accepted, AcceptedRun, AnswerMessage, Attached } from '../wire/topic-messages.ts'

/** What the edge is told of an outcome. `reach`: how many sessions and watchers get events of it. */
export function outcomeMessage(
  call: number,
  now: number,
  outcome: Outcome,
  term: Term,
  reach: number,
): AnswerMessage {
  return [
    topicKinds.answer,
    call,
    now,
    outcome.parts,
    attachedBy(outcome, term),
    outcome.detach === true,
    outcome.needs ?? null,
    outcome.claims ?? null,
    outcome.outbox.length,
    reach,
    outcome.tookMs ?? 0,
  ]
}

/** The same for a publish or a note. Most publishes are stored, and their answer needs only the number of the message. */
export function talkMessage(
  call: number,
  now: number,
  outcome: Outcome,
  term: Term,
  reach: number,
): Accepted | AnswerMessage {
  const params = acceptedParams(outcome)
  const seq = params?.['seq']
  if (typeof seq !== 'number') return outcomeMessage(call, now, outcome, term, reach)
  return [topicKinds.accepted, call, seq, now, reach, params?.['repeated'] === true]
}

/** The same for a run. Null: not each of its publishes was stored now, so they need answers of their own. */
export function acceptedRun(
  calls: readonly number[],
  now: number,
  each: readonly Outcome[],
  reach: number,
): AcceptedRun | null {
  const first = acceptedParams(each[0]!)?.['seq']
  if (typeof first !== 'number') return null
  const isWhole = each.every(
    (outcome, i) => outcome.events.length > 0 && acceptedParams(outcome)?.['seq'] === first + i,
  )
  return isWhole ? [topicKinds.acceptedRun, calls, first, now, reach] : null
}

function acceptedParams({ parts }: Outcome): CtrlPart['params'] {
  const part = parts[0]
  return part?.kind === 'ctrl' && part.code === 202 ? part.params : undefined
}

/** What the edge must know of a session that is attached now. Null: none is. */
function attachedBy({ attach }: Outcome, term: Term): Attached | null {
  if (attach === undefined) return null
  const { want, given, seq, asChan = false, isAnother = false, isChannel = false } = attach
  return [want, given, seq, asChan, term, isAnother, isChannel, attach.clear ?? 0]
}
