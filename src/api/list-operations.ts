import { unknownSeq } from '../chat/admin-views.ts'
import type { FoundAccount, FoundGroup } from '../chat/admin-views.ts'
import { hasText, listBeginning } from '../edge/inspection.ts'
import type { ListPage, ListPlace } from '../edge/inspection.ts'
import { parseTopicName, shownOwner } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import { maybe, operation, userText } from './operation.ts'
import type { Operation } from './operation.ts'
import { Problem } from './problem.ts'

const isUser = (name: string): boolean => parseUserId(name) === name
const isGroup = (name: string): boolean => name.startsWith('grp') && parseTopicName(name) === name

type Query = Readonly<Record<string, string | number | undefined>>

const pages = {
  after: {
    type: 'string',
    description: 'the `next` of the page before; empty: from the beginning',
  },
  limit: { type: 'integer', minimum: 1, maximum: 1_000, default: 100 },
} as const
const next = maybe({
  type: 'string',
  description:
    'send it as `after` for the next page, also if this one is short; missing: there are no more',
})

const listUsers = operation({
  method: 'GET',
  path: '/v1/users',
  scope: 'users',
  says: 'All users, page by page. Ask again with `next` as `after` until there is none.',
  query: {
    ...pages,
    text: { type: 'string', description: 'part of id, login, external id or name' },
    externalId: { type: 'string', description: 'how their external id begins, as `shop:`' },
    state: {
      type: 'string',
      enum: ['ok', 'susp', 'del'],
      description: 'only such users; missing: all that are not deleted',
    },
  },
  answer: {
    users: {
      type: 'array',
      items: {
        type: 'object',
        properties: {
          user: { type: 'string' },
          state: { type: 'string', enum: ['ok', 'susp', 'del'] },
          login: maybe({ type: 'string' }),
          externalId: maybe({ type: 'string' }),
          name: { type: 'string', description: 'the `fn` of what others see' },
          created: { type: 'string', format: 'date-time' },
        },
      },
    },
    next,
  },
  async run({ hub }, { query }) {
    const { text = '', externalId: start = '', state } = query
    const isWanted = (it: FoundAccount): boolean =>
      (state === undefined ? it.state !== 'del' : it.state === state) &&
      (it.externalId ?? '').startsWith(String(start)) &&
      hasText(it, String(text))
    const page = await hub.inspection.list(
      'users',
      placeOf(query, isUser),
      isWanted,
      Number(query['limit']),
    )
    const { found, ...more } = answered(page)
    const users = found.map(({ uid: user, state: its, login, externalId, name, created }) => ({
      user,
      state: its,
      ...(login === '' ? {} : { login }),
      ...(externalId === undefined ? {} : { externalId }),
      name,
      created: new Date(created).toISOString(),
    }))
    return { users, ...more }
  },
})

const listGroups = operation({
  method: 'GET',
  path: '/v1/groups',
  scope: 'groups',
  says: 'All groups and channels, page by page as users. The key of a bot sees its own.',
  query: {
    ...pages,
    text: { type: 'string', description: 'part of id or name' },
    owner: { ...userText, description: 'only groups of this user' },
  },
  answer: {
    groups: {
      type: 'array',
      items: {
        type: 'object',
        properties: {
          topic: { type: 'string' },
          name: { type: 'string', description: 'the `fn` of what others see' },
          owner: { type: 'string', description: 'empty: an open group that belongs to nobody' },
          created: { type: 'string', format: 'date-time' },
          channel: { type: 'boolean' },
          last: { type: 'integer', description: 'the number of the latest message' },
        },
      },
    },
    next,
  },
  async run({ hub, accounts }, { app, query }) {
    const { text = '', owner: said } = query
    const owner = said === undefined ? app.as : await accounts.find(String(said))
    if (app.as !== undefined && owner !== app.as)
      throw new Problem('denied', `this key sees groups of ${app.as} only; leave out "owner"`)
    const isWanted = (it: FoundGroup): boolean =>
      it.seq !== unknownSeq &&
      (owner === undefined || it.owner === owner) &&
      hasText(it, String(text))
    const page = await hub.inspection.list(
      'groups',
      placeOf(query, isGroup),
      isWanted,
      Number(query['limit']),
    )
    const { found, ...more } = answered(page)
    const groups = found.map(({ topic, name, owner: its, created, channel, seq }) => ({
      topic,
      name,
      owner: shownOwner(topic, its),
      created: new Date(created).toISOString(),
      channel,
      last: seq,
    }))
    return { groups, ...more }
  },
})

export const listOperations: readonly Operation[] = [listUsers, listGroups]

/** A place is written so that it needs no escapes in an address. */
function placeOf({ after }: Query, isName: (text: string) => boolean): ListPlace {
  if (after === undefined || after === '') return listBeginning // scripts begin their loop with an empty one
  const [, partition = '', name = ''] = /^([1-9]\d{0,5})\.(.*)$/.exec(String(after)) ?? []
  if (partition !== '' && (name === '' || isName(name)))
    return { partition: Number(partition), name }
  throw new Problem(
    'malformed',
    '"after" takes the "next" of the page before; leave it out to begin',
  )
}

function answered<T>(page: ListPage<T> | undefined): {
  readonly found: readonly T[]
  readonly next?: string
} {
  if (page === undefined) throw new Problem('no-owner')
  const { found, next: place } = page
  return { found, ...(place === null ? {} : { next: `${place.partition}.${place.name}` }) }
}
