import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Row } from '../chat/entity.ts'
import { parseFileUrl } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import { parseTopicName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { parseUserId } from '../ids/user-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { decodeEffects } from '../partition/effect.ts'
import { isTopicRow, rowKeyOffset } from '../partition/rows.ts'
import type { AdminAnswer } from './administration.ts'
import { sendRefusal } from './admin-changes.ts'
import { adminRefusals, refusalOf } from './admin-refusals.ts'
import { operatorOf } from './people-routes.ts'
import type { PeopleRoutesDeps } from './people-routes.ts'
import type { Restorations } from './restorations.ts'

/** The rows of one topic without its messages. They become one entry of the log. */
const maxBodyBytes = 32 * 1024 * 1024

interface RouteRequest {
  readonly params: Readonly<Record<string, string>>
  readonly query: Readonly<Record<string, string | undefined>>
  /** Of one topic or user. */
  readonly rows: readonly Row[]
  /** Of a login name. */
  readonly login: Uint8Array | undefined
  readonly by: string
}

type Run = (to: Restorations, request: RouteRequest) => Promise<AdminAnswer<unknown>>

const prefix = '/v1/restorations'

/** Bodies are rows of a backup, encoded like those of a cut. */
const routes: readonly (readonly ['GET' | 'POST', url: string, run: Run])[] = [
  [
    'POST',
    `${prefix}/topics/:topic/messages`,
    (to, it) => withTopic(it, (topic) => to.messages(topic, it.rows, lifeIn(it))),
  ],
  [
    'POST',
    `${prefix}/topics/:topic`,
    (to, it) => withTopic(it, (topic) => to.topic(topic, it.rows, lifeIn(it), it.by)),
  ],
  [
    'POST',
    `${prefix}/topics/:topic/members/:user`,
    (to, it) => withTopic(it, (topic) => withUser(it, (user) => to.member(topic, user, it.rows))),
  ],
  [
    'POST',
    `${prefix}/users/:user`,
    (to, it) => withUser(it, (user) => to.account(user, it.rows, it.login, it.by)),
  ],
  [
    'POST',
    `${prefix}/users/:user/resume`,
    (to, it) => withUser(it, (user) => to.resumeAccount(user, it.rows, it.login)),
  ],
  ['GET', `${prefix}/files/:file/gone`, (to, it) => withFile(it, (file) => to.isFileGone(file))],
  [
    'GET',
    `${prefix}/files/:file`,
    (to, it) =>
      withFile(it, (file) => to.hasFile(file, uploaderIn(it), it.query['needsLogin'] === 'yes')),
  ],
  [
    'POST',
    `${prefix}/files/:file`,
    (to, it) =>
      withFile(it, (file) => {
        const { size, type = '', hash = '', at } = it.query
        const facts = { size: Number(size), type, hash, at: Number(at) }
        return to.file(file, facts, uploaderIn(it))
      }),
  ],
]

/** Single topics and users out of a backup. Each needs the admin token. */
export function restorationRoutes(app: FastifyInstance, deps: PeopleRoutesDeps): void {
  for (const [method, url, run] of routes) {
    app.route({
      method,
      url,
      bodyLimit: maxBodyBytes,
      handler: async (request: FastifyRequest, reply: FastifyReply) => {
        const refused = deps.refuse(request, reply)
        if (refused !== null) return refused
        const people = deps.people()
        if (people === undefined) return sendRefusal(reply, 'not-started')
        const { params, query } = request as Pick<RouteRequest, 'params' | 'query'>
        const rows = Buffer.isBuffer(request.body)
          ? rowsIn(request.body)
          : { rows: [], login: undefined }
        const by = operatorOf(request)
        const answer = await run(people.restorations, { params, query, ...rows, by })
        if (answer.ok) return reply.send({ value: answer.value })
        const { error, says } = answer
        return reply.code(adminRefusals[error].status).send({ error, says })
      },
    })
  }
}

function rowsIn(body: Uint8Array): Pick<RouteRequest, 'rows' | 'login'> {
  const rows: Row[] = []
  let login: Uint8Array | undefined
  for (const { key, value } of decodeEffects(body, new Uint8Array(0))) {
    if (value === null) continue
    const table = key[rowKeyOffset - 1] ?? 0
    if (isTopicRow(key)) rows.push({ table, key: key.subarray(rowKeyOffset), value })
    else login = value
  }
  return { rows, login }
}

function lifeIn({ query }: RouteRequest): number {
  return Number(query['life']) || 0
}

function uploaderIn({ query }: RouteRequest): UserId | '' {
  return parseUserId(query['uid'] ?? '') ?? ''
}

async function withTopic<T>(
  { params }: RouteRequest,
  run: (topic: TopicName) => Promise<AdminAnswer<T>>,
): Promise<AdminAnswer<T>> {
  const topic = parseTopicName(params['topic'] ?? '')
  return topic === null ? refusalOf('no-such-topic', params['topic']) : run(topic)
}

async function withUser<T>(
  { params }: RouteRequest,
  run: (user: UserId) => Promise<AdminAnswer<T>>,
): Promise<AdminAnswer<T>> {
  const user = parseUserId(params['user'] ?? '')
  return user === null ? refusalOf('no-such-user', params['user']) : run(user)
}

async function withFile<T>(
  { params }: RouteRequest,
  run: (file: FileId) => Promise<AdminAnswer<T>>,
): Promise<AdminAnswer<T>> {
  const file = parseFileUrl(params['file'] ?? '')
  return file === null ? refusalOf('bad-request', 'this is no file') : run(file)
}
