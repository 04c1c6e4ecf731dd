import { timingSafeEqual } from 'node:crypto'
import type { AddressInfo } from 'node:net'
import { finished } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Ajv } from 'ajv'
import fastify from 'fastify'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { splitAddress } from '../config/address.ts'
import type { Backups } from '../backup/backups.ts'
import { backupRoutes } from './backup-routes.ts'
import { changeRoutes } from './admin-changes.ts'
import { boundConnections, hurryStrangers, listenAtEach } from './admin-connections.ts'
import { adminRefusals } from './admin-refusals.ts'
import type { Administration } from './administration.ts'
import { consoleRoutes } from './console.ts'
import type { NodeFacts, Readiness } from './facts.ts'
import { parseTopicName } from '../ids/topic-name.ts'
import { compiledLater } from '../session/late-schema.ts'
import { work } from '../edge/work-debts.ts'
import { meterStrangers } from '../session/stranger-meters.ts'
import type { StrangerMetering } from '../session/stranger-meters.ts'
import { dropIdleType } from '../session/request-body.ts'
import { inTurn } from '../session/requests-in-turn.ts'
import { traceReport } from './trace.ts'
import type { People } from './people.ts'
import { profileRoutes } from './profile.ts'
import { purgeRoutes, type Purges } from './purge-routes.ts'
import { restorationRoutes } from './restoration-routes.ts'
import { peopleRoutes } from './people-routes.ts'
import type { MetricRegistry } from './metrics.ts'

/**
 * The admin endpoints of a node, on an address of their own.
 *
 * Anyone who reaches the address may read health and metrics. Facts are open to this machine; from
 * elsewhere they need the admin token. Requests that change something always need the admin token,
 * except a join, which needs a join token.
 *
 * An error is `{"error": "…"}`. Requests that change something put a code there and the cure into
 * `says`.
 */
export interface AdminHttp {
  /** The `host:port` on which it listens. */
  readonly address: string
  close(): Promise<void>
}

export interface AdminOptions {
  /** `host:port`; with port 0 the system chooses a free one. */
  readonly listen: string
  /** The admin token that counts now. */
  token(): string
  /** Sent to clients that lack the admin token: they derive it from this name and the secret. */
  readonly clusterName: string
  /** Undefined until the node has started; until then /readyz says `starting`. */
  facts(): NodeFacts | undefined
  /** Undefined until the node has started. */
  administration(): Administration | undefined
  people(): People | undefined
  backups(): Backups | undefined
  purges?(): Purges | undefined
  /** What a start waits for, for /readyz. Missing or null: only for its own work. */
  waitsFor?(): string | null
  readonly metrics: Pick<MetricRegistry, 'text' | 'contentType' | 'counter'>
  /** The files of the operators' page. Missing, or no such folder: there is no page. */
  readonly consoleFolder?: string
  /** Missing: strangers pay nothing. */
  readonly metering?: StrangerMetering
}

const maxBodyBytes = 4 * 1024
const maxTopicLength = 256
/** New connections that wait for the debts of their addresses. Above: cut. */
const maxHeldConnections = 8
/** For the headers, and then for a body without the admin token, ms. Above: closed. */
const requestTimeoutMs = 10_000
/** A connection on which nothing moves for so long is closed, ms: longer than a part of a restore takes on a slow disk. */
const silenceMs = 60_000

/** Takes a body as it was sent: converts no types, drops no unknown fields. The schemas are ours. */
const ajv = new Ajv({
  meta: false,
  validateSchema: false,
  useDefaults: true,
  allowUnionTypes: true,
})

export async function openAdminHttp(options: AdminOptions): Promise<AdminHttp> {
  const app = fastify({
    logger: false,
    bodyLimit: maxBodyBytes,
    http: { headersTimeout: requestTimeoutMs },
    connectionTimeout: silenceMs,
    forceCloseConnections: true,
    routerOptions: { maxParamLength: 16_384 }, // a path may list 500 messages; the default is 100 characters
  })
  app.setValidatorCompiler(({ schema }) => compiledLater(ajv, schema as object))
  app.setNotFoundHandler((_request, reply) =>
    reply.code(404).send({ error: 'there is no such page' }),
  )
  app.setErrorHandler((error: { statusCode?: number; message: string }, _request, reply) =>
    reply.code(error.statusCode ?? 500).send({ error: error.message }),
  )
  const refused = options.metrics.counter(
    'admin_refused_connections_total',
    'Connections to the admin address that were closed because too many were open, or too many requests waited on them',
  )
  const serve = inTurn(
    (request, response) => app.routing(request, response),
    () => refused.add(),
  )
  app.server.removeAllListeners('request').on('request', serve)
  boundConnections(app.server, (request) => hasToken(request, options), refused)
  if (options.metering !== undefined) chargeStrangers(app, options, options.metering)
  app.addHook('onRequest', async ({ raw }) => dropIdleType(raw))
  guardLargeBodies(app, options)
  if (options.consoleFolder !== undefined) consoleRoutes(app, options.consoleFolder)
  health(app, options)
  facts(app, options)
  changes(app, options)
  hurryStrangers(app.server, (request) => hasToken(request, options), requestTimeoutMs)
  const { host, port } = splitAddress(options.listen)
  const closeOthers = await listenAtEach(app.server, host, (first) =>
    app.listen({ host: first, port, exclusive: true }),
  )
  const at = app.server.address() as AddressInfo
  return {
    address: `${at.family === 'IPv6' ? `[${at.address}]` : at.address}:${at.port}`,
    close: () => {
      closeOthers()
      return app.close()
    },
  }
}

/** A connection pays until it has sent a request with the admin token, or from this machine (P10). */
function chargeStrangers(
  app: FastifyInstance,
  options: AdminOptions,
  metering: StrangerMetering,
): void {
  const listeners = {
    name: 'admin',
    maxHeld: maxHeldConnections,
    metrics: options.metrics,
  } as const
  const meters = meterStrangers(app.server, listeners, metering)
  app.addHook('onRequest', async (request) => {
    if (isLocal(request) || hasToken(request, options)) return meters.stop(request.socket)
    if (request.routeOptions.url !== '/metrics') return
    meters.add(request.socket, work.metrics)
    await nextTurn() // or all that wait on one connection would be served in a row
  })
}

/** Bodies are parsed before a route looks at the token, and a large one holds up the node meanwhile. */
function guardLargeBodies(app: FastifyInstance, options: AdminOptions): void {
  app.addHook('onRequest', async (request, reply) => {
    if (request.routeOptions.bodyLimit <= maxBodyBytes || hasToken(request, options)) return
    // Whoever is still sending would miss the answer, which says how to get the token.
    await finished(request.raw.resume())
    return refuse(reply, options)
  })
}

function health(app: FastifyInstance, options: AdminOptions): void {
  app.get('/healthz', () => ({ alive: true }))
  app.get('/readyz', (_request, reply) => {
    const readiness = options.facts()?.ready() ?? starting(options)
    return reply.code(readiness.ready ? 200 : 503).send(readiness)
  })
  app.get('/metrics', async (_request, reply) =>
    reply.header('content-type', options.metrics.contentType).send(await options.metrics.text()),
  )
}

function starting(options: AdminOptions): Readiness {
  const reason = options.waitsFor?.() ?? null
  return { ready: false, reasons: reason === null ? ['starting'] : ['starting', reason] }
}

function facts(app: FastifyInstance, options: AdminOptions): void {
  const get = (
    path: string,
    answer: (facts: NodeFacts, request: FastifyRequest, reply: FastifyReply) => unknown,
  ) =>
    app.get(path, async (request, reply) => {
      if (!isLocal(request) && !hasToken(request, options)) return refuse(reply, options)
      const node = options.facts()
      if (node === undefined) return reply.code(503).send({ error: 'starting' })
      return reply.send(await answer(node, request, reply))
    })
  get('/v1/status', (node) => node.status())
  get('/v1/ring', (node) => node.ring())
  get('/v1/nodes', (node) => node.nodes())
  get('/v1/tokens', () => ({ tokens: options.administration()?.tokens() ?? [] }))
  get('/v1/secret', () => options.administration()?.secret.report() ?? null)
  get('/v1/digest', (node, request, reply) => {
    takeTime(reply)
    return node.digest(groupIn(request))
  })
  get('/v1/clock', (node) => node.clock())
  get('/v1/vitals', (node) => node.vitals())
  get('/v1/locate', (node, request) => node.locate(topicIn(request)))
  get('/v1/trace', async (node, request) => {
    const said = topicIn(request)
    const topic = parseTopicName(said)
    if (topic === null) {
      const says = `${said} is no name of a topic, like grp… or p2p…; flotilla topic find tells them`
      throw Object.assign(new Error(says), { statusCode: 400 })
    }
    return traceReport(await node.trace(topic))
  })
}

/** This answer may take longer than `silenceMs`. Node leaves a silent connection open if somebody listens for that. */
function takeTime(reply: FastifyReply): void {
  reply.raw.on('timeout', () => {})
}

function topicIn({ query }: FastifyRequest): string {
  const { topic } = query as Record<string, unknown>
  if (typeof topic === 'string' && topic !== '' && topic.length <= maxTopicLength) return topic
  throw Object.assign(new Error('say which: ?topic=NAME'), { statusCode: 400 })
}

function groupIn({ query }: FastifyRequest): number | undefined {
  const { group } = query as Record<string, unknown>
  if (group === undefined) return undefined
  if (typeof group === 'string' && /^\d{1,5}$/.test(group)) return Number(group)
  throw Object.assign(new Error('say the number of a group: ?group=7'), { statusCode: 400 })
}

function changes(app: FastifyInstance, options: AdminOptions): void {
  app.post('/v1/drain', async (request, reply) => {
    if (!hasToken(request, options)) return refuse(reply, options)
    const node = options.facts()
    if (node === undefined) return reply.code(503).send({ error: 'starting' })
    takeTime(reply)
    await node.drain()
    return reply.send({ drained: true })
  })
  app.post('/v1/clock/trust', async (request, reply) => {
    if (!hasToken(request, options)) return refuse(reply, options)
    const node = options.facts()
    if (node === undefined) return reply.code(503).send({ error: 'starting' })
    node.trustClock()
    return reply.send(node.clock())
  })
  const withToken = {
    refuse: (request: FastifyRequest, reply: FastifyReply) =>
      hasToken(request, options) ? null : refuse(reply, options),
  }
  peopleRoutes(app, { people: () => options.people(), ...withToken })
  restorationRoutes(app, { people: () => options.people(), ...withToken })
  backupRoutes(app, { backups: () => options.backups(), ...withToken })
  purgeRoutes(app, { purges: () => options.purges?.(), ...withToken })
  profileRoutes(app, withToken)
  changeRoutes(app, { administration: () => options.administration(), ...withToken })
}

function refuse(reply: FastifyReply, { clusterName }: AdminOptions): FastifyReply {
  return reply
    .code(401)
    .header('www-authenticate', `Bearer realm="${clusterName}"`)
    .send({ error: 'not-allowed', says: adminRefusals['not-allowed'].says('') })
}

/**
 * True if the request comes from this machine and names this machine as host. A web page that
 * points its own name at 127.0.0.1 (DNS rebinding) sends that name as host, and gets no facts. Nor
 * does a request that a proxy on this machine passes on for somebody else. A plain nginx writes
 * its own host and adds no header: only its HTTP/1.0 gives it away.
 */
function isLocal(request: FastifyRequest): boolean {
  const from = request.socket.remoteAddress ?? ''
  const loopback = from === '::1' || from.startsWith('127.') || from.startsWith('::ffff:127.')
  const isPassedOn =
    request.raw.httpVersion !== '1.1' ||
    proxyHeaders.some((name) => request.headers[name] !== undefined)
  return loopback && !isPassedOn && /^(localhost|127(\.\d+){3}|\[::1\])$/.test(request.hostname)
}

/** Headers that proxies add to a request. */
const proxyHeaders = ['x-forwarded-for', 'forwarded', 'x-real-ip', 'via']

function hasToken(request: Pick<FastifyRequest, 'headers'>, options: AdminOptions): boolean {
  const sent = Buffer.from(request.headers.authorization ?? '')
  const right = Buffer.from(`Bearer ${options.token()}`)
  return sent.length === right.length && timingSafeEqual(sent, right)
}
