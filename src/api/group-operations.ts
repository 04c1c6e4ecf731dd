import { J, groupAuthMode, modeText } from '../chat/access-mode.ts'
import type { Json, SetSub } from '../chat/command.ts'
import { isProducerId } from '../chat/producers.ts'
import { aliasesOf } from '../chat/tag-list.ts'
import { clearMark } from '../chat/json-merge.ts'
import { onlyAdmins } from '../chat/writers.ts'
import { kindOf, parseTopicName, shownOwner } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { noUser } from './accounts.ts'
import { actAs, isClosed } from './acting.ts'
import type { ActingUser } from './acting.ts'
import { checkTags, tagsInBody } from './check-tags.ts'
import { rightsIn, topicFactsOf } from './named-topics.ts'
import { keepToFirst, wasFoundEarlier } from './once.ts'
import { anyJson, maybe, operation, userText } from './operation.ts'
import type { Api, ApiCall, Operation } from './operation.ts'
import { Problem } from './problem.ts'

interface CreateBody {
  readonly owner?: string
  readonly public?: Json
  readonly tags?: readonly string[]
  readonly channel?: boolean
  readonly byInvitation?: boolean
  readonly members?: readonly string[]
}

/** Members that a group may begin with. More come one by one. */
const maxFirstMembers = 100

/** The default rights of a group that nobody joins by themselves. */
export const invitedOnly = { auth: modeText(groupAuthMode & ~J) }

const groupName = {
  type: 'string',
  pattern: '^(grp|chn)[A-Za-z0-9_-]{11}$',
  description: 'the name of a group or channel, grp…',
} as const

const create = operation<CreateBody>({
  method: 'POST',
  path: '/v1/groups',
  scope: 'groups',
  says: 'Creates a group or channel, with its owner and other members.',
  body: {
    required: [],
    properties: {
      owner: { ...userText, description: 'who owns it; not needed with the key of a bot' },
      public: { description: 'what others see; apps expect {"fn": "Lunch"}' },
      tags: tagsInBody,
      channel: { type: 'boolean', default: false },
      byInvitation: {
        type: 'boolean',
        default: false,
        description:
          'nobody becomes a member by themselves; otherwise whoever knows the name of a group may. Channels stay open to readers',
      },
      members: {
        type: 'array',
        items: userText,
        maxItems: maxFirstMembers,
        description: 'who else is in it from the beginning',
      },
    },
  },
  status: 201,
  answer: {
    topic: groupName,
    refused: maybe({
      type: 'array',
      items: { type: 'string' },
      description:
        'members who were not added: they do not let this owner add them, are in too many topics, or the group is full. Missing: none',
    }),
  },
  mints: 'group',
  async run(api, call) {
    const { app, by, body, id } = call
    if (body.owner === undefined && app.as === undefined) {
      throw new Problem('malformed', 'say in "owner" who owns the group')
    }
    checkTags(api, body.tags)
    const user = await api.accounts.acting(app, body.owner)
    // If one is unknown, there is no group.
    const found = await Promise.all((body.members ?? []).map((who) => api.accounts.facts(who)))
    const deleted = found.find(({ state }) => state === 'del')
    if (deleted !== undefined) throw noUser(deleted.uid)
    const others = new Set(found.map(({ uid }) => uid).filter((uid) => uid !== user.uid))
    await keepToFirst(call, [body.owner, ...(body.members ?? [])], [user.uid, ...others])
    const topic = id as TopicName
    const { tags, public: shown } = body
    const desc = {
      ...(shown === undefined ? {} : { public: shown }),
      ...(body.byInvitation === true ? { defacs: invitedOnly } : {}),
    }
    const command = {
      kind: 'sub',
      create: body.channel === true ? 'chn' : 'grp',
      desc,
      ...(tags === undefined ? {} : { tags }),
    } as const
    try {
      const maker = app.as === undefined ? { ...user, admin: by } : user
      await actAs(api.topics, maker, api.mint.session(), topic, command)
    } catch (error) {
      const [alias] = aliasesOf((tags ?? []).map((tag) => tag.trim().toLowerCase()))
      const isTaken = error instanceof Problem && error.error === 'taken' && alias !== undefined
      throw isTaken ? await api.accounts.taken(alias, app) : error
    }
    const refused = await Promise.all([...others].map((uid) => isRefusedBy(api, user, topic, uid)))
    const names = [...others].filter((_, i) => refused[i])
    return { topic, ...(names.length === 0 ? {} : { refused: names }) }
  },
})

/** Adds a first member. Returns true if that cannot be done. The group is there by now, and the caller must learn its name. */
async function isRefusedBy(
  api: Api,
  owner: ActingUser,
  topic: TopicName,
  user: UserId,
): Promise<boolean> {
  try {
    const command = { kind: 'set', sub: { user }, byProgram: true, onlyNew: true } as const
    await actAs(api.topics, owner, api.mint.session(), topic, command)
    return false
  } catch (error) {
    if (error instanceof Problem && [403, 404, 422].includes(error.status)) return true
    throw error
  }
}

const read = operation({
  method: 'GET',
  path: '/v1/groups/{topic}',
  scope: 'groups',
  says: 'A group, with its members.',
  params: { topic: groupName },
  answer: {
    topic: groupName,
    owner: { type: 'string', description: 'empty: an open group that belongs to nobody' },
    created: { type: 'string', format: 'date-time' },
    channel: { type: 'boolean' },
    last: { type: 'integer', description: 'the number of the latest message' },
    public: maybe(anyJson),
    tags: { type: 'array', items: { type: 'string' } },
    members: { type: 'array', items: { type: 'string' } },
    restricted: maybe({
      type: 'array',
      items: { type: 'string' },
      description:
        'members and former ones whom an admin has banned, or forbidden to write. To add a former one undoes that. Missing: none',
    }),
  },
  async run(api, call) {
    const topic = await managedGroup(api, call)
    const {
      owner,
      created,
      channel,
      seq,
      tags,
      members,
      restricted,
      public: shown,
    } = await topicFactsOf(api, topic, { withoutReaders: call.app.as !== undefined })
    return {
      topic,
      owner: shownOwner(topic, owner),
      created: new Date(created).toISOString(),
      channel,
      last: seq,
      ...(shown === undefined ? {} : { public: shown }),
      tags,
      members,
      ...(restricted && { restricted }),
    }
  },
})

const remove = operation({
  method: 'DELETE',
  path: '/v1/groups/{topic}',
  scope: 'groups',
  says: 'Deletes a group with everything in it.',
  params: { topic: groupName },
  answer: { deleted: { type: 'boolean', description: 'false: it was gone already' } },
  async run(api, call) {
    const topic = await managedGroup(api, call).catch((error: unknown) => {
      if (error instanceof Problem && error.status === 404) return null
      throw error
    })
    const wasFound = await wasFoundEarlier(call, topic !== null)
    const order = { kind: 'close-topic', admin: call.by } as const
    const isDone = topic !== null && (await api.accounts.order(topic, order)) === true
    return { deleted: isDone || wasFound }
  },
})

const member = { topic: groupName, user: userText }

const invite = operation<{ readonly rights?: string }>({
  method: 'PUT',
  path: '/v1/groups/{topic}/members/{user}',
  scope: 'groups',
  says: 'Makes a user a member, or gives a member other rights.',
  params: member,
  body: {
    required: [],
    properties: {
      rights: {
        type: 'string',
        pattern: '^([JRWPASDO]+|N)$',
        description:
          'letters of docs/protocol.md 4.1, such as JRWP, or N to ban; default: those of the group',
      },
    },
  },
  answer: {
    topic: groupName,
    user: { type: 'string' },
    rights: maybe({
      type: 'string',
      description: 'missing: nothing was changed',
    }),
  },
  mints: 'session',
  async run(api, call) {
    const { topic, user } = await ownGroup(api, call)
    const uid = await api.accounts.find(call.params['user'] ?? '')
    const mode = call.body.rights
    const sub: SetSub = { user: uid, ...(mode === undefined ? {} : { mode }) }
    const { code, params } = await actAs(api.topics, user, call.id, topic, {
      kind: 'set',
      sub,
      byProgram: true,
      key: call.id,
    })
    if (code >= 300) return { topic, user: uid }
    // Of a repetition the group knows only that it was carried out.
    const said = (params['acs'] as { readonly mode?: string } | undefined)?.mode
    const rights = said ?? modeText(await rightsIn(api, topic, { uid, level: 'auth' }))
    return { topic, user: uid, rights }
  },
})

const give = operation({
  method: 'PUT',
  path: '/v1/groups/{topic}/owner/{user}',
  scope: 'groups',
  says: 'Makes a member the owner of a group, whoever owns it now.',
  params: member,
  answer: { changed: { type: 'boolean', description: 'false: it was theirs already' } },
  mints: 'session',
  async run(api, call) {
    const topic = await managedGroup(api, call)
    if (call.app.as !== undefined) {
      const cure = `PUT /v1/groups/${topic}/members/{user} with the rights JRWPASDO offers it`
      throw new Problem('denied', `a bot cannot make somebody the owner unasked: ${cure}`)
    }
    const to = await api.accounts.find(call.params['user'] ?? '')
    // If a node up to 0.3.29 took the first attempt, the id is of another kind.
    const once = isProducerId(call.id, api.clock.now()) ? { key: call.id } : {}
    const order = { kind: 'give-topic', to, admin: call.by, ...once } as const
    const changed = await api.accounts.order(topic, order)
    if (typeof changed === 'boolean') return { changed }
    throw new Problem(
      'policy',
      'they are no full member of this group, have blocked it, or are suspended. If you have just resumed them, ask again',
    )
  },
})

const close = operation<{ readonly who: 'all' | 'admins' }>({
  method: 'PUT',
  path: '/v1/groups/{topic}/writers',
  scope: 'groups',
  says: 'Lets only admins write in a group, or everybody again who has the right.',
  params: { topic: groupName },
  body: { required: ['who'], properties: { who: { type: 'string', enum: ['all', onlyAdmins] } } },
  answer: { changed: { type: 'boolean', description: 'false: it was so already' } },
  mints: 'session',
  async run(api, call) {
    const { topic, user } = await ownGroup(api, call)
    const aux = { write: call.body.who === 'all' ? clearMark : onlyAdmins }
    const command = { kind: 'set', aux, key: call.id } as const
    const { code } = await actAs(api.topics, user, call.id, topic, command)
    return { changed: code < 300 }
  },
})

const expel = operation({
  method: 'DELETE',
  path: '/v1/groups/{topic}/members/{user}',
  scope: 'groups',
  says: 'Removes a member from a group.',
  params: member,
  answer: { removed: { type: 'boolean', description: 'false: they were no member' } },
  ifGone: { removed: false },
  mints: 'session',
  async run(api, call) {
    const { topic, user } = await ownGroup(api, call)
    const uid = await api.accounts.find(call.params['user'] ?? '')
    if (uid === user.uid) {
      const cure = `PUT /v1/groups/${topic}/owner/{user} gives it to another member`
      throw new Problem('denied', `the owner cannot leave the group: ${cure}`)
    }
    const removal = { kind: 'del', what: 'sub', user: uid, hard: false } as const
    // A bot must not learn who reads its channel, as no other owner does.
    const ofReaders = call.app.as === undefined && ({ byProgram: true } as const)
    const command = { ...removal, key: call.id, ...ofReaders }
    const { code } = await actAs(api.topics, user, call.id, topic, command)
    return { removed: code < 300 }
  },
})

export const groupOperations: readonly Operation[] = [
  create,
  read,
  remove,
  invite,
  expel,
  give,
  close,
]

/** The group of a call, and its owner, in whose name it is managed. The key of a bot manages its own groups only. */
export async function ownGroup(
  api: Api,
  { app, by, params }: ApiCall<unknown>,
): Promise<{ topic: TopicName; user: ActingUser }> {
  const { topic, owner } = await groupOf(api, params)
  if (app.as !== undefined) return { topic, user: await api.accounts.acting(app, owner) }
  const user = await api.accounts.actingIn(topic, app, owner).catch((error: unknown) => {
    if (!isClosed(error)) throw error
    const cure = `PUT /v1/groups/${topic}/owner/{user} gives it to another member`
    throw new Problem(
      'denied',
      `the owner of the group, ${owner}, is suspended or deleted: ${cure}`,
    )
  })
  return { topic, user: { ...user, admin: by } }
}

/** The same for calls that do nothing in the owner's name, and so work while the owner is suspended. */
async function managedGroup(api: Api, { app, params }: ApiCall<unknown>): Promise<TopicName> {
  const { topic, owner } = await groupOf(api, params)
  if (app.as !== undefined) await api.accounts.acting(app, owner)
  return topic
}

async function groupOf(
  api: Api,
  params: ApiCall<unknown>['params'],
): Promise<{ topic: TopicName; owner: UserId }> {
  const topic = parseTopicName((params['topic'] ?? '').replace(/^chn/, 'grp'))
  if (topic === null || kindOf(topic) !== 'grp') throw new Problem('topic-not-found')
  const { owner } = await topicFactsOf(api, topic)
  return { topic, owner: owner as UserId }
}
