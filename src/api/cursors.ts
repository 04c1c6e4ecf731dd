import { Unanswered } from '../edge/topics.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { actAs } from './acting.ts'
import type { ActingUser } from './acting.ts'
import type { Api } from './operation.ts'
import { Problem } from './problem.ts'

/** The number before the first message that was written at `time` (ms) or later. */
export async function cursorAt(
  api: Api,
  { user, id, topic }: { user: ActingUser; id: string; topic: TopicName },
  time: number,
  last: number,
): Promise<number> {
  const query = { what: ['data'], data: { time, limit: 1 } } as const
  const { params } = await actAs(api.topics, user, id, topic, { kind: 'get', query })
  return params['seq'] === undefined ? last : Number(params['seq']) - 1
}

/**
 * The number before the first message behind `after` that is not gone for everybody; `last` at most. Millions may be gone in a row:
 * by retention, or by the leap of a restore.
 */
export async function cursorBehindGone(
  api: Api,
  topic: TopicName,
  after: number,
  last: number,
): Promise<number> {
  if (after >= last) return after
  const page = await api.hub.inspection.messages(topic, after + 1, last + 1)
  if (page instanceof Unanswered) throw new Problem(page.why)
  return (page[0]?.[0] ?? last + 1) - 1
}
