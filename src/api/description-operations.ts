import type { Json, SetDesc } from '../chat/command.ts'
import { clearMark, isObject } from '../chat/json-merge.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { meTopic } from '../ids/topic-name.ts'
import { actAs } from './acting.ts'
import type { ActingUser } from './acting.ts'
import { checkPublic } from './check-public.ts'
import { checkTags, tagsInBody } from './check-tags.ts'
import { invitedOnly, ownGroup } from './group-operations.ts'
import { topicFactsOf } from './named-topics.ts'
import { operation, topicText, userText } from './operation.ts'
import type { Api, Operation } from './operation.ts'
import { Problem } from './problem.ts'

interface ChangeBody {
  readonly public: Json
}

interface GroupChangeBody extends Partial<ChangeBody> {
  readonly tags?: readonly string[]
  readonly byInvitation?: boolean
}

const body = {
  required: ['public'],
  properties: {
    public: {
      description:
        'what others see, as {"fn": "Ann"}. Merged into what is there key by key (RFC 7386): null removes a key',
    },
  },
}
const answer = { changed: { type: 'boolean', description: 'false: it was so already' } }

const changeUser = operation<ChangeBody>({
  method: 'PATCH',
  path: '/v1/users/{user}',
  scope: 'users',
  says: 'Changes what others see of a user: name, picture and so on.',
  params: { user: userText },
  body,
  answer,
  mints: 'session',
  async run(api, call) {
    const user = { ...(await api.accounts.acting(call.app, call.params['user'])), admin: call.by }
    return describe(api, user, meTopic(user.uid), call.id, { public: marked(call.body.public) })
  },
})

const changeGroup = operation<GroupChangeBody>({
  method: 'PATCH',
  path: '/v1/groups/{topic}',
  scope: 'groups',
  says: 'Changes what others see of a group or channel, how they find it, and whether they may join.',
  params: { topic: topicText },
  body: {
    required: [],
    properties: {
      ...body.properties,
      tags: {
        ...tagsInBody,
        description: `in place of those that it has; ${tagsInBody.description}`,
      },
      byInvitation: {
        type: 'boolean',
        description:
          'only true: from now on nobody becomes a member by themselves; who is invited gets the usual rights',
      },
    },
  },
  answer,
  mints: 'session',
  async run(api, call) {
    checkTags(api, call.body.tags)
    const { topic, user } = await ownGroup(api, call)
    const { public: shown, tags, byInvitation } = call.body
    if (Object.keys(call.body).length === 0) {
      throw new Problem('malformed', 'say what changes: "public", "tags" or "byInvitation"')
    }
    // No rule of the schema, because generators of clients stumble over a constant there.
    if (byInvitation === false)
      throw new Problem('malformed', '"byInvitation" is true, or left out')
    const desc = {
      ...(shown === undefined ? {} : { public: marked(shown) }),
      ...(byInvitation === true ? { defacs: invitedOnly } : {}),
    }
    if (tags === undefined) return describe(api, user, topic, call.id, desc)
    // An owner carries out each part by itself. So the tags go when the rest is known to pass, and the rest when they have.
    if (desc.public !== undefined) checkPublic(desc.public, (await topicFactsOf(api, topic)).public)
    const key = await call.asAtFirst('tags', api.mint.session()) // an owner takes one command for each key
    const command = { kind: 'set', tags: tags.length === 0 ? [clearMark] : tags, key } as const
    const { code } = await actAs(api.topics, user, call.id, topic, command)
    const { changed } = await describe(api, user, topic, call.id, desc)
    return { changed: changed || code < 300 }
  },
})

export const descriptionOperations: readonly Operation[] = [changeUser, changeGroup]

async function describe(
  api: Api,
  user: ActingUser,
  topic: TopicName,
  id: string,
  desc: SetDesc,
): Promise<{ readonly changed: boolean }> {
  const { code } = await actAs(api.topics, user, id, topic, { kind: 'set', desc, key: id })
  return { changed: code < 300 }
}

/** Clients remove a key by a mark, because their null means "no change". */
function marked(change: Json): Json {
  if (change === null) return clearMark
  if (!isObject(change)) return change
  return Object.fromEntries(Object.entries(change).map(([key, value]) => [key, marked(value)]))
}
