import type { FastifyInstance, FastifyRequest } from 'fastify'
import { isClosed, publishAs } from '../api/acting.ts'
import { takeTheRest } from '../api/api-server.ts'
import type { ApiFamily, ApiTools } from '../api/api-server.ts'
import { keyForTopic, keyIn } from '../api/once.ts'
import { Problem } from '../api/problem.ts'
import type { AppKey } from '../chat/app-keys.ts'
import type { TopicFacts } from '../chat/admin-views.ts'
import type { PubCommand } from '../chat/command.ts'
import { filesInText, maxAttachments } from '../ids/file-id.ts'
import { p2pName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { PushContent } from '../session/live-sessions.ts'
import { bodyHash } from '../session/verbs/pub.ts'
import { isInt32, midOf, userOfMid } from './auth.ts'
import { livePushOf, publishOf, pushEvent } from './messages.ts'
import { weightedNodes } from './nodes.ts'
import type { GoimNodes } from './nodes.ts'
import { groupType, roomOf, topicOfRoom } from './rooms.ts'

/** Keys, users and rooms in one call. Above: a bad request. */
const maxTargets = 1_000
/** Users whose messages are stored at the same time. */
const usersAtOnce = 32
const asShown = { kind: 'topic', withoutMembers: true, short: true } as const

/**
 * The HTTP API of goim's `logic`, by its names and parameters, on the address of the server's API
 * (docs/goim.md). It needs an app key that acts as one user: in that name rooms and users get messages.
 */
export const pushApi =
  (nodes: GoimNodes): ApiFamily =>
  (app, tools) => {
    app.removeAllContentTypeParsers()
    // A push is the body as it is, whatever its type is said to be.
    app.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, body, done) => done(null, body))
    app.setErrorHandler((error: Error & { statusCode?: number }, _request, reply) => {
      // Requests that cannot be read, or are too long, fail in the server's library.
      const status = error instanceof Problem ? error.status : (error.statusCode ?? 500)
      const code = status >= 500 ? -500 : -400
      if (status === 413) takeTheRest(reply)
      return reply.code(status).send({ code, message: error.message })
    })
    routePushes(app, tools)
    routeCounts(app, tools)
    app.get('/goim/nodes/weighted', async (request) => {
      await tools.admit(request, 'read')
      return { code: 0, message: '', data: weightedNodes(nodes) }
    })
  }

function routePushes(app: FastifyInstance, tools: ApiTools): void {
  const { sessions } = tools.api
  const post = (
    path: string,
    run: (request: FastifyRequest, key: AppKey) => Promise<void> | void,
  ): void => {
    const onRequest = async (request: FastifyRequest) => void (await tools.admit(request, 'send'))
    app.post(`/goim/push/${path}`, { onRequest }, async (request) => {
      await run(request, await tools.admit(request, 'send'))
      return { code: 0, message: '' }
    })
  }
  post('keys', async (request) => {
    const devices = textsIn(request, 'keys')
    await sessions.push({ devices }, contentOf(request))
  })
  post('all', async (request) => {
    const speed = Number(textIn(request, 'speed', '0'))
    if (!isInt32(speed) || speed < 0)
      throw new Problem('malformed', 'speed: connections per second')
    if ((await sessions.pushToAll(contentOf(request), speed)) === null)
      throw new Problem('queue-full')
  })
  post('mids', async (request, key) => {
    // All are read before the first gets anything: whoever corrects one sends to all again.
    const users = textsIn(request, 'mids').map(midOf).map(receiverOf)
    const send = await senderOf(tools, key, request)
    const others = [...new Set(users)].filter((to) => to !== key.as)
    for (let at = 0; at < others.length; at += usersAtOnce) {
      const some = others.slice(at, at + usersAtOnce)
      // Whoever is not there, or takes nothing from this sender, keeps the push from nobody else.
      await Promise.all(some.map((to) => send(p2pName(key.as as UserId, to), isClosed)))
    }
  })
  post('room', async (request, key) => {
    const topic = topicOfRoom(`${textIn(request, 'type')}://${textIn(request, 'room')}`)
    if (topic === null) throw new Problem('malformed', 'no room can have this name')
    const send = await senderOf(tools, key, request)
    await send(topic, isMissing)
  })
}

function routeCounts(app: FastifyInstance, tools: ApiTools): void {
  const { hub, sessions } = tools.api
  const get = (path: string, run: (request: FastifyRequest) => Promise<unknown>): void => {
    app.get(`/goim/online/${path}`, async (request) => {
      await tools.admit(request, 'read')
      return { code: 0, message: '', data: await run(request) }
    })
  }
  get('top', async (request) => {
    const type = `${textIn(request, 'type')}://`
    // Whoever knows the id of a group may join it.
    if (type === groupType) await tools.admit(request, 'push')
    const limit = Number(textIn(request, 'limit'))
    if (!isInt32(limit) || limit < 1) throw new Problem('malformed', 'limit: 1 or more')
    const rooms = (await sessions.top(maxTargets)).map(async ({ topic, sessions: count }) => {
      const facts = (await hub.askIfReadable(topic, asShown)) as TopicFacts | null | undefined
      if (facts === undefined) throw new Problem('no-owner') // only its owner knows the name of a room
      return { room: roomOf(topic, facts?.public), count }
    })
    const found = (await Promise.all(rooms)).filter(({ room }) => room.startsWith(type))
    return found
      .slice(0, limit)
      .map(({ room, count }) => ({ room_id: room.slice(type.length), count }))
  })
  get('room', async (request) => {
    const type = textIn(request, 'type')
    const counts = textsIn(request, 'rooms').map(async (room) => {
      const topic = topicOfRoom(`${type}://${room}`)
      return [room, topic === null ? 0 : await sessions.countAt(topic)] as const
    })
    return Object.fromEntries(await Promise.all(counts))
  })
  get('total', async () => {
    const [connections, addresses] = [sessions.count(), sessions.countAddresses()]
    return { conn_count: await connections, ip_count: await addresses }
  })
}

function receiverOf(mid: bigint | null): UserId {
  if (mid === null || mid === 0n) throw new Problem('malformed', 'a mid is a number other than 0')
  return userOfMid(mid)
}

/**
 * Stores the body as a message of the key's user. A topic whose refusal `isPassedOver` is no error. Under an
 * `Idempotency-Key` each topic stores it once, so that a push which failed half-way can be sent again.
 */
async function senderOf(
  { api }: ApiTools,
  key: AppKey,
  request: FastifyRequest,
): Promise<(topic: TopicName, isPassedOver: (error: unknown) => boolean) => Promise<void>> {
  if (key.as === undefined) {
    const cure = 'messages need a sender: use the key of a bot (flotilla app new --as goim:bot)'
    throw new Problem('malformed', cure)
  }
  const [body, operation] = [bodyOf(request), operationIn(request)]
  const idempotencyKey = keyIn(request.headers)
  const write = { app: key.id, idempotencyKey, text: `${operation} ${body.toString('latin1')}` }
  const user = await api.accounts.acting(key, undefined)
  const { head, content } = publishOf(body, operation)
  const [headText, contentText] = [JSON.stringify(head), JSON.stringify(content)]
  const hash = bodyHash(headText, contentText)
  const files = filesInText(content, maxAttachments)
  const named = files.length === 0 ? {} : { files }
  const message = { head: headText, content: contentText, hash, noecho: false, ...named }
  return async (topic, isPassedOver) => {
    const id = api.mint.session()
    const once = idempotencyKey === undefined ? {} : { idempotencyKey: keyForTopic(write, id) }
    const command: PubCommand = { kind: 'pub', producer: id, n: 1, ...once, ...message }
    try {
      await publishAs(api.topics, user, id, topic, command)
    } catch (error) {
      if (!isPassedOver(error)) throw error
    }
  }
}

/** A room that is not there is no error, as in goim. */
function isMissing(error: unknown): boolean {
  return error instanceof Problem && error.status === 404
}

/** What goim's clients among the sessions understand. */
function contentOf(request: FastifyRequest): PushContent {
  return { event: pushEvent, payload: livePushOf(operationIn(request), bodyOf(request)) }
}

function operationIn(request: FastifyRequest): number {
  const operation = Number(textIn(request, 'operation'))
  if (isInt32(operation) && operation > 0) return operation
  throw new Problem('malformed', 'operation: a number above 0')
}

function bodyOf({ body }: FastifyRequest): Buffer {
  return Buffer.isBuffer(body) ? body : Buffer.alloc(0)
}

/** A parameter that may be repeated: `keys=a&keys=b`. */
function textsIn({ query }: FastifyRequest, name: string): readonly string[] {
  const value = (query as Readonly<Record<string, string | string[] | undefined>>)[name]
  const texts = value === undefined ? [] : Array.isArray(value) ? value : [value]
  if (texts.length > 0 && texts.length <= maxTargets) return texts
  throw new Problem('malformed', `${name}: 1 to ${maxTargets} of them`)
}

function textIn(request: FastifyRequest, name: string, otherwise?: string): string {
  const value = (request.query as Readonly<Record<string, unknown>>)[name] ?? otherwise
  if (typeof value === 'string') return value
  throw new Problem('malformed', `${name} is missing, or there are several`)
}
