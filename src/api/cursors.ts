import type { TopicName } from '../ids/topic-name.ts'
import { actAs } from './acting.ts'
import type { ActingUser } from './acting.ts'
import type { Api } from './operation.ts'

/** The number before the first message behind `after` that the user sees, and that was written at `time` (ms) or later. `last` at most. */
export async function cursorAt(
  api: Api,
  { user, id, topic, last }: { user: ActingUser; id: string; topic: TopicName; last: number },
  time: number,
  after: number,
): Promise<number> {
  if (after >= last) return last
  const data = { time, since: after + 1, before: last + 1, limit: 1 }
  const query = { what: ['data'], data } as const
  const { params } = await actAs(api.topics, user, id, topic, { kind: 'get', query })
  return params['seq'] === undefined ? last : Number(params['seq']) - 1
}
