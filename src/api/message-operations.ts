import { J } from '../chat/access-mode.ts'
import type { Json, PubCommand } from '../chat/command.ts'
import { maxSearchText, textFinder } from '../chat/find-text.ts'
import type { Shown } from '../chat/oldest-shown.ts'
import type { IdempotencyKey } from '../chat/sent-keys.ts'
import { maxAttachments } from '../ids/file-id.ts'
import { meTopic, resolveTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import { attachmentsOf } from '../session/set-parts.ts'
import { bodyHash, headText } from '../session/verbs/pub.ts'
import { clientObjectLimits } from '../wire/client-codec.ts'
import { measure, membersOf } from '../wire/json-text.ts'
import { actAs, isClosed, publishAs } from './acting.ts'
import type { ActingUser, CommandResult } from './acting.ts'
import { cursorAt, oldestIn } from './cursors.ts'
import { readerOf, rightsIn, topicFactsOf, topicFor, namedTopic } from './named-topics.ts'
import { keepToFirst, wasFoundEarlier } from './once.ts'
import { anyJson, JsonText, maybe, operation, topicText, userText } from './operation.ts'
import type { Api, ApiCall, Operation } from './operation.ts'
import { Problem } from './problem.ts'

/** Of a message. The protocols of clients carry no more levels. */
const sentLimits = { ...clientObjectLimits, maxKeys: Infinity }

interface SendBody {
  readonly from?: string
  readonly head?: { readonly [key: string]: Json }
  readonly content: Json
  readonly attachments?: readonly string[]
  readonly ts?: string
  readonly sendAt?: string
}

const seqNumber = { type: 'integer', minimum: 0, maximum: Number.MAX_SAFE_INTEGER } as const

const message = {
  type: 'object',
  properties: {
    seq: seqNumber,
    from: maybe({ type: 'string', description: 'missing in channels' }),
    ts: { type: 'string', format: 'date-time' },
    head: maybe(anyJson),
    content: anyJson,
  },
}

/** Searches find messages without their reactions. */
const withReactions = {
  ...message,
  properties: {
    ...message.properties,
    react: maybe({
      type: 'array',
      description: 'how people reacted; in channels without `users`. Missing: nobody did',
      items: {
        type: 'object',
        properties: {
          mrrid: { type: 'integer', description: 'the number of the latest one in the topic' },
          val: { type: 'string' },
          count: { type: 'integer' },
          users: maybe({ type: 'array', items: { type: 'string' } }),
        },
      },
    }),
  },
}

const send = operation<SendBody>({
  method: 'POST',
  path: '/v1/topics/{topic}/messages',
  scope: 'send',
  says: 'Sends a message as a bot or user. The chat of two users begins with its first message.',
  params: { topic: topicText },
  body: {
    required: ['content'],
    properties: {
      from: { ...userText, description: 'who sends it; not needed with the key of a bot' },
      head: {
        type: 'object',
        additionalProperties: true,
        description: 'as in {pub}: mime, reply, forwarded and so on',
      },
      content: { description: 'a text, or a Drafty object with head.mime text/x-drafty' },
      attachments: {
        type: 'array',
        items: { type: 'string' },
        maxItems: maxAttachments,
        description: 'the `url` of each file that the message shows',
      },
      ts: {
        type: 'string',
        format: 'date-time',
        description:
          'for a message of another system: when it was written there. Send the oldest first',
      },
      sendAt: {
        type: 'string',
        format: 'date-time',
        description: 'when it is to be sent, up to a year ahead. Missing: now',
      },
    },
  },
  status: 201,
  answer: {
    topic: topicText,
    seq: maybe({ ...seqNumber, description: 'missing with `sendAt`' }),
    from: { type: 'string' },
    scheduled: maybe({ type: 'string', description: 'with `sendAt`: the id until it is sent' }),
  },
  mints: 'session',
  isKeyedByTopic: true,
  async run(api, call) {
    try {
      return await sendMessage(api, call)
    } catch (error) {
      // An account may have been deleted, and its name given to another.
      const names = [call.body.from ?? '', call.params['topic'] ?? '']
      const wasRecalled = names.filter((name) => api.accounts.forget(name)).length > 0
      if (!isClosed(error) || !wasRecalled) throw error
      return sendMessage(api, call)
    }
  },
})

async function sendMessage(
  api: Api,
  { app, params, body, text, id, idempotencyKey, repeated }: ApiCall<SendBody>,
): Promise<{ readonly [key: string]: Json }> {
  const recall = (who: string): Promise<UserId> => api.accounts.recall(who)
  const user = await api.accounts.acting(app, body.from && (await recall(body.from)))
  const topic = await topicFor(api, user.uid, params['topic'] ?? '', recall)
  if (body.ts !== undefined && app.as !== undefined) {
    throw new Problem('denied', 'the key of a bot brings no messages of other times')
  }
  if (body.ts !== undefined && body.sendAt !== undefined) {
    throw new Problem('malformed', 'a message has "ts" or "sendAt", and not both')
  }
  const written = body.ts === undefined ? {} : { writtenAt: Date.parse(body.ts) }
  const later = body.sendAt === undefined ? {} : { sendAt: Date.parse(body.sendAt) }
  const files = attachmentsOf(body)
  if (new Set(body.attachments).size > (files?.files?.length ?? 0)) {
    throw new Problem(
      'malformed',
      'attachments has the `url` of files that this cluster has stored',
    )
  }
  const command = { ...publishOf(text, id, idempotencyKey), ...written, ...later, ...files }
  const { params: stored } = await publishAs(api.topics, user, id, topic, command)
  if (stored['repeated'] === true) repeated()
  const scheduled = stored['scheduled']
  if (scheduled !== undefined) return { topic, from: user.uid, scheduled }
  return { topic, seq: stored['seq'] ?? 0, from: user.uid }
}

/** Owners of an earlier version take each call as a producer with one message. */
function publishOf(text: string, producer: string, idempotencyKey: IdempotencyKey): PubCommand {
  if (measure(text, sentLimits) !== null) {
    throw new Problem(
      'malformed',
      `content and head are nested ${sentLimits.maxDepth - 1} deep at most`,
    )
  }
  const written = membersOf(text)
  const content = written.get('content') ?? 'null'
  const head = headText(written.get('head'), '', true)
  const hash = bodyHash(head, content)
  return { kind: 'pub', producer, n: 1, hash, head, content, noecho: false, idempotencyKey }
}

const list = operation({
  method: 'GET',
  path: '/v1/topics/{topic}/messages',
  scope: 'read',
  says: 'Messages behind a cursor, oldest first. Deleted ones are left out. Ask again with `next` until it is `last`.',
  params: { topic: topicText },
  query: {
    after: { ...seqNumber, default: 0, description: 'the cursor: the last message that you have' },
    since: {
      type: 'string',
      format: 'date-time',
      description: 'instead of `after`: begin with what was written then',
    },
    limit: { type: 'integer', minimum: 1, maximum: limits.maxHistoryPage, default: 50 },
    as: { ...userText, description: 'whose view; default: of the owner, or of one of the two' },
  },
  answer: {
    messages: { type: 'array', items: withReactions },
    next: { ...seqNumber, description: 'the cursor behind these messages' },
    last: { ...seqNumber, description: 'the number of the latest message' },
    lost: maybe({
      type: 'boolean',
      description: 'of an empty page: a restore has left out `after` + 1',
    }),
  },
  mints: 'session',
  async run(api, { app, params, query, id }) {
    const [topic, user] = await readerOf(api, { app, params, query })
    const { seq: last, gaps = [] } = await topicFactsOf(api, topic)
    const time = query['since'] === undefined ? undefined : Date.parse(String(query['since']))
    const view = { user, id, topic, last }
    const after = time === undefined ? Number(query['after']) : await cursorAt(api, view, time, 0)
    const end = Math.min(after + Number(query['limit']), last)
    const nothingNew = { messages: [], next: after, last }
    // A bot asks all the same: `last` is only for those who may read.
    if (end <= after && app.as === undefined) return nothingNew
    const { messages, next } = await oldestIn(api, view, Math.min(after, last), end)
    if (next <= after) return nothingNew
    // Millions may be gone in a row: by retention, or by the leap of a restore.
    if (messages.length === 0) {
      const lost = gaps.some(([low, high]) => low <= after + 1 && after + 1 < high)
      return { messages: [], next: await cursorAt(api, view, 0, next), last, ...(lost && { lost }) }
    }
    const rising = messages.toSorted((a, b) => Number(a.get('seq')) - Number(b.get('seq')))
    return new JsonText(`{"messages":${shown(rising)},"next":${next},"last":${last}}`)
  },
})

const soughtQuery = {
  text: { type: 'string', minLength: 1, maxLength: maxSearchText },
  from: { ...userText, description: 'only messages of this user; then "text" may be missing' },
} as const

const find = operation({
  method: 'GET',
  path: '/v1/topics/{topic}/search',
  scope: 'read',
  says: 'Messages that contain all these words, newest first. If there is a `before`, ask again with it for older ones.',
  params: { topic: topicText },
  query: {
    ...soughtQuery,
    before: { ...seqNumber, default: 0, description: 'only messages below this number; 0: all' },
    limit: { type: 'integer', minimum: 1, maximum: limits.maxHistoryPage, default: 50 },
    as: { ...userText, description: 'whose view; default: of the owner, or of one of the two' },
  },
  answer: {
    messages: { type: 'array', items: message },
    before: maybe({ ...seqNumber, description: 'missing: everything was looked through' }),
  },
  mints: 'session',
  async run(api, { app, params, query, id }) {
    const sought = await soughtIn(api, query)
    const [topic, user] = await readerOf(api, { app, params, query })
    const data = { before: Number(query['before']), limit: Number(query['limit']), ...sought }
    const command = { kind: 'get', query: { what: ['data'], data } } as const
    const found = await actAs(api.topics, user, id, topic, command, api.answerMemory)
    const { messages, params: end, isCut } = found
    const before = isCut === true ? messages.at(-1)?.get('seq') : end['before']
    const more = before === undefined ? '' : `,"before":${Number(before)}`
    return new JsonText(`{"messages":${shown(messages)}${more}}`)
  },
})

const findAll = operation({
  method: 'GET',
  path: '/v1/users/{user}/search',
  scope: 'read',
  says: 'The latest messages that contain all these words, in each topic of a user.',
  params: { user: userText },
  query: {
    ...soughtQuery,
    limit: { type: 'integer', minimum: 1, maximum: 20, default: 3, description: 'of each topic' },
  },
  answer: {
    messages: {
      type: 'array',
      items: { ...message, properties: { topic: topicText, ...message.properties } },
    },
    more: { type: 'boolean', description: 'there may be others; search in the topic itself' },
  },
  mints: 'session',
  async run(api, { app, params, query, id }) {
    const sought = await soughtIn(api, query)
    const user = await api.accounts.acting(app, params['user'])
    const data = { limit: Number(query['limit']), ...sought }
    const command = { kind: 'get', query: { what: ['data'], data } } as const
    const found = await actAs(api.topics, user, id, meTopic(user.uid), command, api.answerMemory)
    const more = found.isCut === true || found.params['more'] === true
    const named = found.messages.map((members) => {
      const said = JSON.parse(members.get('topic') ?? '""') as string
      const resolved = resolveTopic(said, user.uid)
      const topic = JSON.stringify('name' in resolved ? resolved.name : said)
      return textOf([['topic', topic], ...documented(members)])
    })
    return new JsonText(`{"messages":[${named.join(',')}],"more":${more}}`)
  },
})

const erase = operation({
  method: 'DELETE',
  path: '/v1/topics/{topic}/messages/{seq}',
  scope: 'send',
  says: 'Takes a message back: it is deleted for everybody.',
  params: { topic: topicText, seq: { ...seqNumber, minimum: 1 } },
  query: { as: { ...userText, description: 'if the topic is a user: one of the two of the chat' } },
  answer: { deleted: { type: 'boolean', description: 'false: it was gone already' } },
  async run(api, call) {
    const { app, by, params, query } = call
    const seq = Number(params['seq'])
    const bot = app.as === undefined ? null : await api.accounts.acting(app, undefined)
    // A bot has no view but its own.
    const [topic] = await namedTopic(api, { app, params, query: bot === null ? query : {} })
    await keepToFirst(call, [params['topic'], query['as']?.toString()], [topic])
    const isFound = await (bot === null ? isThere(api, topic, seq) : isOwn(api, topic, seq, bot))
    const wasFound = await wasFoundEarlier(call, isFound)
    if (bot !== null && !isFound) return { deleted: wasFound }
    const erased = await api.accounts.order(topic, { kind: 'erase', seq, admin: by })
    return { deleted: erased === true || wasFound }
  },
})

async function isThere(api: Api, topic: TopicName, seq: number): Promise<boolean> {
  const ask = { kind: 'shown', low: seq, high: seq + 1 } as const
  const shown = (await api.accounts.order(topic, ask)) as Shown | null
  return shown !== null && shown.spans.length > 0
}

/** A bot takes back only what it has written itself. False: the message is gone, so nobody knows whose its edits are. */
async function isOwn(api: Api, topic: TopicName, seq: number, bot: ActingUser): Promise<boolean> {
  const page = await api.hub.inspection.messages(topic, seq, seq + 1)
  if ('why' in page) throw new Problem('no-owner')
  if (page[0]?.[1] === bot.uid) return true
  if (page[0] === undefined && !(await isOutside(api, topic, bot))) return false
  throw new Problem('denied', 'this key takes back messages of its bot only')
}

/** Whoever is outside a topic must not learn which of its numbers have a message. */
async function isOutside(api: Api, topic: TopicName, bot: ActingUser): Promise<boolean> {
  if (((await rightsIn(api, topic, bot)) & J) !== 0) return false
  return (await api.accounts.order(topic, { kind: 'topic', withoutMembers: true })) !== null
}

export const messageOperations: readonly Operation[] = [send, list, find, findAll, erase]

/** The words and the author to look for. */
async function soughtIn(
  api: Api,
  query: ApiCall<never>['query'],
): Promise<{ readonly search: string; readonly from?: UserId }> {
  const search = String(query['text'] ?? '')
  const from = query['from'] === undefined ? undefined : String(query['from'])
  const isEmpty = search === '' && from !== undefined
  if (!isEmpty && textFinder(search) === null)
    throw new Problem(
      'malformed',
      'say in "text" what to find, in up to 32 words, or in "from" whose messages',
    )
  return { search, ...(from === undefined ? {} : { from: await api.accounts.find(from) }) }
}

/** Messages as a JSON list, with the members that the API tells of. */
function shown(messages: CommandResult['messages']): string {
  return `[${messages.map((members) => textOf(documented(members))).join(',')}]`
}

function documented(members: CommandResult['messages'][number]): [key: string, value: string][] {
  return [...members].filter(([key]) => key in withReactions.properties)
}

/** The object with these members. */
function textOf(members: readonly (readonly [key: string, value: string])[]): string {
  return `{${members.map(([key, value]) => `${JSON.stringify(key)}:${value}`).join(',')}}`
}
