import type { TopicName } from '../ids/topic-name.ts'
import { limits } from '../limits.ts'
import { actAs } from './acting.ts'
import type { ActingUser, CommandResult } from './acting.ts'
import type { Api } from './operation.ts'

/** A topic as a user sees it. `id`: as for `actAs`. `last`: the number of its latest message. */
interface TopicView {
  readonly user: ActingUser
  readonly id: string
  readonly topic: TopicName
  readonly last: number
}

/** The number before the first message behind `after` that the user sees, and that was written at `time` (ms) or later. `last` at most. */
export async function cursorAt(
  api: Api,
  { user, id, topic, last }: TopicView,
  time: number,
  after: number,
): Promise<number> {
  if (after >= last) return last
  const data = { time, since: after + 1, before: last + 1, limit: 1 }
  const query = { what: ['data'], data } as const
  const { params } = await actAs(api.topics, user, id, topic, { kind: 'get', query })
  return params['seq'] === undefined ? last : Number(params['seq']) - 1
}

/** The messages behind `after`, up to `next`. That is `end`, or less if they do not fit into one answer. */
export async function oldestIn(
  api: Api,
  view: TopicView,
  after: number,
  end: number,
): Promise<Pick<CommandResult, 'messages'> & { readonly next: number }> {
  const { user, id, topic } = view
  const data = { since: after + 1, before: end + 1, limit: limits.maxHistoryPage }
  const query = { what: ['data'], data, withReactions: true } as const
  const command = { kind: 'get', query } as const
  const { messages, isCut } = await actAs(api.topics, user, id, topic, command, api.answerMemory)
  if (isCut !== true) return { messages, next: end }
  // The newest come first. Probably as many of the oldest fit.
  const unread = Number(messages.at(-1)?.get('seq')) - 1
  return oldestIn(api, view, after, Math.min(after + messages.length, unread))
}
