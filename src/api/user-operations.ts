import type { AppKey } from '../chat/app-keys.ts'
import type { EntityRequest, MeRow } from '../chat/ask.ts'
import type { Json } from '../chat/command.ts'
import type { NewAccount } from '../chat/fact.ts'
import { newUserDefaults } from '../chat/rights.ts'
import { normalName } from '../chat/spelling.ts'
import { isImmutable, isUnique, normalTags } from '../chat/tag-list.ts'
import { uniqueNameKey } from '../ids/routing-key.ts'
import type { UserId } from '../ids/user-id.ts'
import { accountOf, externalIdRule, isExternalId } from '../session/external-ids.ts'
import { faultOfLogin, faultOfPassword } from '../session/secret.ts'
import { maxTagLength, minTagLength } from '../session/session-options.ts'
import { limitedFeature, validatedFeature } from '../session/token.ts'
import { anyJson, maybe, operation, userText } from './operation.ts'
import type { Api, ApiCall, Operation } from './operation.ts'
import { noUser } from './accounts.ts'
import { checkPublic } from './check-public.ts'
import { checkTags, tagsInBody } from './check-tags.ts'
import { Problem } from './problem.ts'

interface CreateBody {
  readonly externalId?: string
  readonly login?: string
  readonly password?: string
  readonly public?: Json
  readonly tags?: readonly string[]
}

const params = { user: userText }
const changed = { changed: { type: 'boolean', description: 'false: it was so already' } }

const create = operation<CreateBody>({
  method: 'POST',
  path: '/v1/users',
  scope: 'users',
  says: 'Creates a user: for a user of your app by external id, or with login and password.',
  body: {
    required: [],
    properties: {
      externalId: { ...userText, description: 'who it is in your app, as shop:42' },
      login: { type: 'string', maxLength: 64 },
      password: { type: 'string', maxLength: 1_024 },
      public: { description: 'what others see; apps expect {"fn": "Ann"}' },
      tags: tagsInBody,
    },
  },
  status: 201,
  answer: { user: { type: 'string', description: 'the user id, usr…' } },
  mints: 'user',
  async run(api, call) {
    const { externalId, password = '' } = call.body
    const login = normalName(call.body.login ?? '')
    const uid = call.id as UserId
    const isOurs = externalId === undefined
    if (isOurs ? login === '' : login !== '' || password !== '') {
      throw new Problem('malformed', 'give either externalId, or login and password')
    }
    checkPublic(call.body.public ?? null)
    checkTags(api, call.body.tags)
    if (isOurs)
      await claim(
        api,
        call.app,
        `basic:${login}`,
        newUser(api, call, login),
        await secretOf(api, call.body),
      )
    else if (!isExternalId(externalId)) throw new Problem('policy', externalIdRule)
    else {
      const profile = { ...shownOf(call.body), tags: tagsOf(api, call.body) }
      await claim(
        api,
        call.app,
        externalId,
        accountOf(uid, externalId, profile, api.clock.now(), call.by),
        '',
      )
    }
    return { user: uid }
  },
})

function newUser(api: Api, { id, by, body }: ApiCall<CreateBody>, login: string): NewAccount {
  const fault = faultOfLogin(login, api.minLoginLength)
  if (fault !== null) throw new Problem('policy', fault)
  const tags = [...tagsOf(api, body), `basic:${login}`]
  const defacs = newUserDefaults
  const uid = id as UserId
  return {
    uid,
    level: 'auth',
    at: api.clock.now(),
    login,
    defacs,
    tags,
    ...shownOf(body),
    admin: by,
  }
}

function shownOf({ public: shown }: CreateBody): { readonly public?: Json } {
  return shown === undefined || shown === null ? {} : { public: shown }
}

function tagsOf({ maxTagCount }: Api, { tags = [] }: CreateBody): string[] {
  const normal = normalTags(tags, { maxTagCount, minTagLength, maxTagLength })
  if (!normal.some((tag) => isImmutable(tag) || isUnique(tag))) return normal
  throw new Problem('denied', 'tags with basic:, email:, tel: and alias: are not set here')
}

async function secretOf(api: Api, { password = '' }: CreateBody): Promise<string> {
  const fault = faultOfPassword(password, api.minPasswordLength)
  if (fault !== null) throw new Problem('policy', fault)
  return api.hash(password)
}

async function claim(
  api: Api,
  app: AppKey,
  name: string,
  account: NewAccount,
  secret: string,
): Promise<void> {
  const order = { kind: 'login-create', account, secret, key: account.uid } as const
  const answer = await api.accounts.order(uniqueNameKey(name), order)
  if (answer !== 'ok') throw await api.accounts.taken(name, app)
  // The name tells the account, but that may take a while, and the next call of the program must find it.
  await api.accounts.order(account.uid, { kind: 'account-create', account })
}

const read = operation({
  method: 'GET',
  path: '/v1/users/{user}',
  scope: 'users',
  says: 'A user, with the names of their topics.',
  params,
  answer: {
    user: { type: 'string' },
    state: { type: 'string', enum: ['ok', 'susp', 'del'] },
    login: maybe({ type: 'string' }),
    externalId: maybe({ type: 'string' }),
    created: { type: 'string', format: 'date-time' },
    public: maybe(anyJson),
    tags: { type: 'array', items: { type: 'string' } },
    topics: { type: 'array', items: { type: 'string' } },
  },
  async run(api, call) {
    const found = await api.accounts.facts(call.params['user'] ?? '')
    const { uid, state, login, externalId, created, public: shown, tags, topics } = found
    return {
      user: uid,
      state,
      ...(login === '' ? {} : { login }),
      ...(externalId === undefined ? {} : { externalId }),
      created: new Date(created).toISOString(),
      ...(shown === undefined ? {} : { public: shown }),
      tags,
      topics,
    }
  },
})

/** Topics that are asked at the same time. */
const askedAtOnce = 64

const unread = operation({
  method: 'GET',
  path: '/v1/users/{user}/unread',
  scope: 'users',
  says: 'What a user has not read yet, for a number beside the name of the chat in your app.',
  params,
  answer: {
    unread: { type: 'integer', description: 'messages in all topics' },
    topics: {
      type: 'array',
      description: 'those with unread messages',
      items: {
        type: 'object',
        properties: {
          topic: { type: 'string' },
          unread: { type: 'integer' },
          last: { type: 'integer', description: 'the number of the latest message' },
        },
      },
    },
  },
  async run(api, call) {
    const { uid, topics } = await api.accounts.facts(call.params['user'] ?? '')
    const found: { topic: string; unread: number; last: number }[] = []
    for (let at = 0; at < topics.length; at += askedAtOnce) {
      const some = topics.slice(at, at + askedAtOnce)
      const rows = await Promise.all(
        some.map((topic) => api.accounts.orderIfReadable(topic, { kind: 'row', uid })),
      )
      for (const [i, row] of rows.entries()) {
        if (row === null) continue // no member any more, or it cannot be read
        const { seq, read } = row as MeRow
        if (seq > read) found.push({ topic: some[i]!, unread: seq - read, last: seq })
      }
    }
    return { unread: found.reduce((sum, it) => sum + it.unread, 0), topics: found }
  },
})

const token = operation<{ readonly lifetimeS?: number; readonly renewable?: boolean }>({
  method: 'POST',
  path: '/v1/users/{user}/tokens',
  scope: 'users',
  says: 'Makes a login token. Your app gives it to the chat client, which logs in with the scheme `token`.',
  params,
  body: {
    required: [],
    properties: {
      lifetimeS: {
        type: 'integer',
        minimum: 1,
        maximum: 31_536_000,
        description: 'default: the option token-lifetime-s',
      },
      renewable: {
        type: 'boolean',
        description:
          'true: a login gives a new token for token-lifetime-s. false: none that lasts longer than this one. Default: false with lifetimeS, else true',
      },
    },
  },
  status: 201,
  answer: {
    user: { type: 'string' },
    token: { type: 'string', description: 'standard base64' },
    expires: { type: 'string', format: 'date-time' },
  },
  changesNothing: true, // whoever read a token from a disk or backup could log in
  async run(api, { app, params: { user: who }, body }) {
    // A token with an old serial would be void from the beginning.
    const { uid, serial } = await api.accounts.acting(app, who, true)
    const expires = api.clock.now() + (body.lifetimeS ?? api.tokenLifetimeS) * 1_000
    const { renewable = body.lifetimeS === undefined } = body
    const facts = {
      uid,
      serial,
      expires,
      level: 'auth',
      features: validatedFeature | (renewable ? 0 : limitedFeature),
      login: '',
    } as const
    return { user: uid, token: api.tokens.issue(facts), expires: new Date(expires).toISOString() }
  },
})

/** What is done to an account as a whole. */
function change(
  method: 'POST' | 'DELETE',
  path: string,
  says: string,
  request: (by: { readonly admin: string; readonly key: string }) => EntityRequest,
): Operation {
  return operation({
    method,
    path,
    scope: 'users',
    says,
    params,
    answer: changed,
    ...(method === 'DELETE' ? { ifGone: { changed: false } } : {}),
    mints: 'session',
    async run(api, { by: admin, id: key, params: { user = '' } }) {
      const order = request({ admin, key })
      const answer = await api.accounts.order(await api.accounts.find(user), order)
      if (answer === null) throw noUser(user)
      return { changed: answer !== false }
    },
  })
}

export const userOperations: readonly Operation[] = [
  create,
  read,
  unread,
  token,
  change(
    'POST',
    '/v1/users/{user}/suspend',
    'Logs a user out everywhere, and lets them in no more. Nothing of theirs is deleted.',
    (by) => ({ kind: 'set-state', state: 'susp', ...by }),
  ),
  change('POST', '/v1/users/{user}/resume', 'Ends a suspension.', (by) => ({
    kind: 'set-state',
    state: 'ok',
    ...by,
  })),
  change(
    'POST',
    '/v1/users/{user}/log-out',
    'Ends all sessions and login tokens of a user.',
    (by) => ({ kind: 'revoke', by: '', ...by }),
  ),
  change(
    'DELETE',
    '/v1/users/{user}',
    'Deletes a user, with their chats of two and those of their groups that have no other admin.',
    (by) => ({ kind: 'close', ...by }),
  ),
]
