import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { appScopes } from '../chat/app-keys.ts'
import { writeKeptNumbers } from '../wire/exact-numbers.ts'
import type { AdminAnswer } from './administration.ts'
import { sendRefusal } from './admin-changes.ts'
import { adminRefusals, refusalOf } from './admin-refusals.ts'
import type { AppRequest } from './apps.ts'
import type { Orderer, People } from './people.ts'
import { passwordSchema } from './random-password.ts'

/** What requests about people need from the admin endpoints. */
export interface PeopleRoutesDeps {
  /** Undefined until the node has started. */
  people(): People | undefined
  /** Null: the request has the admin token. Otherwise it has been answered. */
  refuse(request: FastifyRequest, reply: FastifyReply): FastifyReply | null
}

/** What a route takes of its request. */
interface RouteRequest {
  readonly body: unknown
  readonly params: Readonly<Record<string, string>>
  readonly query: Readonly<Record<string, string | undefined>>
  /** Who asks, as the audit log names them. */
  readonly by: string
  /** The same, with the key of the request if it has one. */
  readonly orderer: Orderer
}

type Route = readonly [
  method: 'GET' | 'POST' | 'PUT' | 'DELETE',
  url: string,
  run: (people: People, request: RouteRequest) => Promise<AdminAnswer<unknown>>,
  /**
   * JSON schemas of the properties of the body, all required. Missing: there is no body.
   * A schema names no cure, so it leaves a range to `run` if that checks it, too.
   */
  body?: Readonly<Record<string, object>>,
]

/** Characters in the note of a key or invitation. Above: 400. */
export const maxNoteLength = 200

const takesNoPassword =
  'this POST draws the password itself, and takes no body. To send one that you have drawn: PUT /v1/users/WHO/password (docs/operating/admin-endpoints.md names its form)'
/** As JSON. */
const emptyBodies: ReadonlySet<string> = new Set(['{}', '""'])

const count = { type: 'integer', minimum: 0, maximum: Number.MAX_SAFE_INTEGER }
const text = (maxLength: number): object => ({ type: 'string', maxLength })
const level = { enum: ['auth', 'root'] }

/** Every request about people, once. docs/operating/admin-endpoints.md lists them for readers. */
const routes: readonly Route[] = [
  ['GET', '/v1/invitations', (to) => to.invitations.list()],
  [
    'POST',
    '/v1/invitations',
    (to, { body, by }) =>
      to.invitations.create(body as Parameters<typeof to.invitations.create>[0], by),
    { uses: count, validForMs: { type: 'integer', minimum: 0 }, note: text(maxNoteLength) },
  ],
  [
    'DELETE',
    '/v1/invitations/:id',
    (to, it) => to.invitations.revoke(it.params['id'] ?? '', it.by),
  ],
  ['GET', '/v1/apps', (to) => to.apps.list()],
  [
    'POST',
    '/v1/apps',
    (to, { body, by }) => to.apps.create(body as AppRequest, by),
    {
      note: text(maxNoteLength),
      scopes: { type: 'array', items: { enum: appScopes } },
      as: text(256),
      perSecond: { type: 'integer', minimum: 1, maximum: 100_000 },
    },
  ],
  ['DELETE', '/v1/apps/:id', (to, { params, by }) => to.apps.revoke(params['id'] ?? '', by)],
  ['GET', '/v1/deliveries', (to) => to.deliveries.report()],
  [
    'POST',
    '/v1/deliveries/replay',
    (to, { body, by }) => to.deliveries.replay((body as { since: number }).since, by),
    { since: count },
  ],
  [
    'POST',
    '/v1/administrators',
    (to, { body, orderer }) => to.createAdministrator((body as { login: string }).login, orderer),
    { login: { type: 'string' } },
  ],
  [
    'PUT',
    '/v1/administrators',
    (to, { body, orderer }) => {
      const { login, password } = body as { login: string; password: string }
      return to.createAdministrator(login, orderer, password)
    },
    { login: { type: 'string' }, password: passwordSchema },
  ],
  ['GET', '/v1/users', (to, it) => find(to, 'users', it)],
  ['GET', '/v1/users/:who', (to, { params }) => to.account(who(params))],
  [
    'GET',
    '/v1/users/:who/scheduled',
    (to, it) => to.scheduled(who(it.params), it.by, it.query['after']),
  ],
  [
    'GET',
    '/v1/users/:who/private/:topic',
    (to, { params, by }) => to.privateNotes.read(who(params), params['topic'] ?? '', by),
  ],
  [
    'GET',
    '/v1/users/:who/files',
    (to, it) => to.files.list(who(it.params), it.query['after'] ?? ''),
  ],
  ['POST', '/v1/users/:who/suspend', (to, it) => to.setState(who(it.params), 'susp', it.orderer)],
  ['POST', '/v1/users/:who/resume', (to, it) => to.setState(who(it.params), 'ok', it.orderer)],
  ['POST', '/v1/users/:who/log-out', (to, it) => to.logOut(who(it.params), it.orderer)],
  [
    'POST',
    '/v1/users/:who/password',
    async (to, { params, query, body, by }) =>
      !emptyBodies.has(JSON.stringify(body ?? {}))
        ? refusalOf('bad-request', takesNoPassword)
        : to.resetPassword(who(params), by, query['login']),
  ],
  [
    'PUT',
    '/v1/users/:who/password',
    (to, { params, query, body, by }) =>
      to.resetPassword(who(params), by, query['login'], (body as { password: string }).password),
    { password: passwordSchema },
  ],
  [
    'POST',
    '/v1/users/:who/level',
    (to, { params, body, orderer }) =>
      to.setLevel(who(params), (body as { level: 'auth' | 'root' }).level, orderer),
    { level },
  ],
  [
    'DELETE',
    '/v1/users/:who',
    (to, it) => to.deleteUser(who(it.params), it.query['forget'] === 'yes', it.orderer),
  ],
  ['GET', '/v1/topics', (to, it) => find(to, 'groups', it)],
  ['GET', '/v1/topics/:topic', (to, { params }) => to.topic(params['topic'] ?? '')],
  [
    'DELETE',
    '/v1/topics/:topic',
    (to, it) => to.deleteTopic(it.params['topic'] ?? '', it.by, Number(it.query['created'] ?? 0)),
  ],
  [
    'DELETE',
    '/v1/topics/:topic/unfinished',
    (to, { params, by }) => to.discardRestore(params['topic'] ?? '', by),
  ],
  [
    'POST',
    '/v1/topics/:topic/owner',
    (to, { params, body, orderer }) =>
      to.giveTopic(params['topic'] ?? '', (body as { who: string }).who, orderer),
    { who: text(256) },
  ],
  [
    'GET',
    '/v1/topics/:topic/messages',
    (to, { params, query, by }) =>
      to.messages(
        params['topic'] ?? '',
        { since: whole(query['since'], 1), from: query['from'] },
        by,
      ),
  ],
  [
    'DELETE',
    '/v1/topics/:topic/messages/:seqs',
    (to, { params, by }) => {
      const seqs = (params['seqs'] ?? '').split(',').map(Number)
      return to.deleteMessages(params['topic'] ?? '', seqs, by)
    },
  ],
  [
    'DELETE',
    '/v1/topics/:topic/traces/:who',
    (to, { params, query, by }) => {
      const below = whole(query['below'], Number.MAX_SAFE_INTEGER)
      return to.deleteTraces(params['topic'] ?? '', who(params), below, by)
    },
  ],
  ['DELETE', '/v1/files/:file', (to, { params, by }) => to.files.delete(params['file'] ?? '', by)],
  [
    'GET',
    '/v1/audit',
    (to, { query }) =>
      to.audit(query['month'] ?? '', whole(query['skip'], 0), whole(query['below'], 0)),
  ],
]

function find(
  people: People,
  what: 'users' | 'groups',
  { query }: RouteRequest,
): Promise<AdminAnswer<unknown>> {
  const unfinished = query['unfinished'] === 'yes' && (query['chats'] !== 'yes' || 'chats too')
  return people.find(what, query['text'] ?? '', query['after'] ?? '', unfinished)
}

/** A whole number of a query. What is none counts as `otherwise`. */
function whole(said: string | undefined, otherwise: number): number {
  const number = Number(said ?? otherwise)
  return Number.isSafeInteger(number) && number >= 0 ? number : otherwise
}

function who(params: RouteRequest['params']): string {
  return params['who'] ?? ''
}

/** The name that the command line gives, cut to what a log line can hold. */
export function operatorOf(request: FastifyRequest): string {
  const said = request.headers['x-flotilla-operator']
  const name = typeof said === 'string' ? said.replaceAll(/[^\w.@-]/g, '').slice(0, 64) : ''
  return name === '' ? 'operator' : `operator ${name}`
}

/** All of them need the admin token: they tell about people, or change something for them. */
export function peopleRoutes(app: FastifyInstance, deps: PeopleRoutesDeps): void {
  for (const [method, url, run, body] of routes) {
    app.route({
      method,
      url,
      ...(body === undefined ? {} : { schema: { body: bodyOf(body) } }),
      attachValidation: true,
      handler: async (request, reply) => {
        const refused = deps.refuse(request, reply)
        if (refused !== null) return refused
        const { validationError } = request
        if (validationError !== undefined)
          return sendRefusal(reply, 'bad-request', validationError.message)
        const people = deps.people()
        if (people === undefined) return sendRefusal(reply, 'not-started')
        const { params, query } = request as Pick<RouteRequest, 'params' | 'query'>
        const by = operatorOf(request)
        const key = request.headers['idempotency-key']
        const orderer =
          typeof key === 'string' && key.length <= 64 ? { admin: by, key } : { admin: by }
        const answer = await run(people, { body: request.body, params, query, by, orderer })
        if (answer.ok)
          return reply.type('application/json').send(writeKeptNumbers(answer.value ?? {}))
        const { error, says } = answer
        return reply.code(adminRefusals[error].status).send({ error, says })
      },
    })
  }
}

function bodyOf(properties: Readonly<Record<string, object>>): object {
  const required = Object.keys(properties)
  return { type: 'object', additionalProperties: false, required, properties }
}
