import type { Outcome } from '../chat/outcome.ts'
import type { Term } from '../raft/entry.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Accepted, AnswerMessage, Attached } from '../wire/topic-messages.ts'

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
  const part = outcome.parts[0]
  const params = part?.kind === 'ctrl' && part.code === 202 ? part.params : undefined
  const seq = params?.['seq']
  if (typeof seq !== 'number') return outcomeMessage(call, now, outcome, term, reach)
  return [topicKinds.accepted, call, seq, now, reach, params?.['repeated'] === true]
}

/** What the edge must know of a session that is attached now. Null: none is. */
function attachedBy({ attach }: Outcome, term: Term): Attached | null {
  if (attach === undefined) return null
  const { want, given, seq, asChan = false, isAnother = false } = attach
  return [want, given, seq, asChan, term, isAnother]
}
