import { J, R, effective } from '../chat/access-mode.ts'
import type { AccessMode } from '../chat/access-mode.ts'
import type { TopicFacts } from '../chat/admin-views.ts'
import type { MeRow } from '../chat/ask.ts'
import type { TopicPart } from '../chat/moderate.ts'
import {
  isChatOf,
  kindOf,
  looksLikeGroup,
  p2pUsers,
  parseTopicName,
  resolveTopic,
  soleUser,
} from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { ActingUser } from './acting.ts'
import type { Api, ApiCall } from './operation.ts'
import { Problem } from './problem.ts'

/** The topic as `uid` means it. `p2p…` and `slf…`, as our answers name chats of two and notes, are understood as well. */
export async function topicFor(
  api: Api,
  uid: UserId,
  said: string,
  find = (who: string): Promise<UserId> => api.accounts.find(who),
): Promise<TopicName> {
  const name = parseTopicName(said)
  if (name !== null && isChatOf(name, uid)) return name
  if (name !== null && kindOf(name) === 'p2p') throw new Problem('topic-not-found')
  const isTopic = looksLikeGroup(said) || said === 'slf'
  const resolved = resolveTopic(isTopic ? said : await find(said), uid)
  if ('name' in resolved) return resolved.name
  if ('error' in resolved && resolved.error === 'self') {
    throw new Problem(
      'denied',
      'nobody has a chat with themselves; their own notes are the topic slf',
    )
  }
  throw new Problem('topic-not-found', `${uid} has no topic ${said}`)
}

type TopicCall = Pick<ApiCall<never>, 'app' | 'params' | 'query'>

/** The topic of a call, and in whose view it is named: that of "as", or of the bot. Undefined: the name needs none. */
export async function namedTopic(
  api: Api,
  { app, params, query }: TopicCall,
): Promise<[TopicName, UserId | undefined]> {
  const said = params['topic'] ?? ''
  const uid = query['as'] === undefined ? app.as : await api.accounts.find(String(query['as']))
  if (uid !== undefined) return [await topicFor(api, uid, said), uid]
  const name = parseTopicName(said.replace(/^chn/, 'grp'))
  if (name !== null && ['grp', 'p2p', 'slf'].includes(kindOf(name))) return [name, undefined]
  throw new Problem('malformed', 'say in whose view with "as", or name the chat as p2p…')
}

/** The topic of a call, and through whose eyes it is read. */
export async function readerOf(api: Api, call: TopicCall): Promise<[TopicName, ActingUser]> {
  const [topic, said] = await namedTopic(api, call)
  const uid = said ?? soleUser(topic) ?? (await usualReader(api, topic))
  return [topic, await api.accounts.readingIn(topic, call.app, uid)]
}

/** The owner of a group, or the first of the two who can read their chat. */
async function usualReader(api: Api, topic: TopicName): Promise<UserId> {
  const { owner } = await topicFactsOf(api, topic)
  for (const uid of kindOf(topic) === 'p2p' ? p2pUsers(topic) : [owner as UserId]) {
    const rights = await rightsIn(api, topic, { uid, level: 'auth' }) // owners are no visitors
    if ((rights & (J | R)) === (J | R)) return uid
  }
  throw new Problem(
    'denied',
    'say with "as" in whose view: those who own this topic cannot read it',
  )
}

/** What a member, or a visitor of this level, may do there. 0 for all others, and if there is no such topic. */
export async function rightsIn(
  api: Api,
  topic: TopicName,
  { uid, level }: Pick<ActingUser, 'uid' | 'level'>,
): Promise<AccessMode> {
  const ask = { kind: 'row', uid, visitsAs: level } as const
  const row = (await api.accounts.order(topic, ask)) as MeRow | null
  return row === null ? 0 : effective(row.acs.want, row.acs.given)
}

/** Without its members, unless they are asked for. */
export async function topicFactsOf(
  api: Api,
  topic: TopicName,
  part: TopicPart = { withoutMembers: true },
): Promise<TopicFacts> {
  const facts = await api.accounts.order(topic, { kind: 'topic', ...part })
  if (facts === null || facts === false) throw new Problem('topic-not-found')
  return facts as TopicFacts
}
