import { isUtf8 } from 'node:buffer'
import type { AddressInfo } from 'node:net'
import { Ajv } from 'ajv'
import fastify from 'fastify'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { AppKey, AppScope } from '../chat/app-keys.ts'
import type { Json } from '../chat/command.ts'
import { jsonSize, maxNumbered, numberedCure } from '../chat/json-memory.ts'
import { errors } from '../errors.ts'
import type { Clock, Counter, Logger } from '../ports.ts'
import { timeOf } from '../session/get-query.ts'
import { compiledLater } from '../session/late-schema.ts'
import type { HttpMeters } from '../session/read-meter.ts'
import { meterStrangers } from '../session/stranger-meters.ts'
import type { StrangerMetering } from '../session/stranger-meters.ts'
import { dropIdleType, hasBody } from '../session/request-body.ts'
import { misfit } from '../session/schema.ts'
import { clientObjectLimits } from '../wire/client-codec.ts'
import { requestValues, withKeptNumbers } from '../wire/exact-numbers.ts'
import { measure } from '../wire/json-text.ts'
import { ApiConnections, sendLongAnswers } from './api-connections.ts'
import type { ApiConnectionsDeps } from './api-connections.ts'
import { AppAccess, demandScope } from './app-access.ts'
import { CallRunner } from './call-runner.ts'
import type { AdmittedCall } from './call-runner.ts'
import { descriptionOperations } from './description-operations.ts'
import { fileOperations } from './file-operations.ts'
import { groupOperations } from './group-operations.ts'
import { listOperations } from './list-operations.ts'
import { messageOperations } from './message-operations.ts'
import { answerSchema, bodySchema, openApi, withoutNullLists } from './open-api.ts'
import { JsonText } from './operation.ts'
import type { Api, Operation } from './operation.ts'
import { bodyOf, Problem } from './problem.ts'
import { reactionOperations } from './reaction-operations.ts'
import { scheduledOperations } from './scheduled-operations.ts'
import { pushOperations } from './push-operations.ts'
import { userOperations } from './user-operations.ts'

/** Every operation, once. Validation, the OpenAPI document and docs/api.md follow from it. */
export const operations: readonly Operation[] = [
  ...messageOperations,
  ...reactionOperations,
  ...scheduledOperations,
  ...fileOperations,
  ...userOperations,
  ...groupOperations,
  ...descriptionOperations,
  ...listOperations,
  ...pushOperations,
]

export interface ApiServerDeps extends ApiConnectionsDeps, Omit<StrangerMetering, 'timers'> {
  readonly api: Api
  readonly version: string
  readonly maxBodyBytes: number
  readonly clock: Clock
  readonly logger: Logger
  /** While false, calls are sent to other nodes. */
  ready(): boolean
  /** Calls with rules of their own, which other rooms bring. */
  readonly families?: readonly ApiFamily[]
}

/** Adds calls to `app`, which has its own parsers and error handler. */
export type ApiFamily = (app: FastifyInstance, tools: ApiTools) => void

export interface ApiTools {
  readonly api: Api
  /**
   * Checks the key as for any other call. Throws a Problem. For a call with a body, do that before the body is read, and again
   * behind it: the key may have been revoked meanwhile. The call counts once.
   */
  admit(request: FastifyRequest, scope: AppScope): Promise<AppKey>
}

/** Storing thousands of levels would overflow the stack. Messages and descriptions have lower bounds of their own. */
const bodyLimits = { ...clientObjectLimits, maxDepth: 64, maxKeys: Infinity }

const jsonType = 'application/json; charset=utf-8'

/** Of a part of the path, in UTF-16 units: any external id fits. Above: 400. */
const maxParamLength = 512

/** How long a close without a drain waits for calls under way, ms: a little more than an owner may take. Above: cut. */
const lastAnswersMs = 5_000

/** The server's API: what programs of the operator call, on an address of its own. */
export class ApiServer {
  readonly #app: FastifyInstance
  readonly #deps: ApiServerDeps
  readonly #access: AppAccess
  readonly #runner: CallRunner
  readonly #connections: ApiConnections
  readonly #meters: HttpMeters
  readonly #refused: Counter
  readonly #failed: Counter
  #drained: Promise<void> | undefined

  constructor(deps: ApiServerDeps) {
    this.#deps = deps
    this.#access = new AppAccess({ ...deps, topics: deps.api.hub })
    this.#runner = new CallRunner(deps.api, deps.logger)
    this.#connections = new ApiConnections(deps)
    this.#refused = deps.metrics.counter(
      'api_refused_total',
      'Calls of the API that were answered with an error',
    )
    this.#failed = deps.metrics.counter(
      'api_failed_total',
      'Calls of the API that were answered with a status of 500 or above',
    )
    this.#app = fastify({
      logger: false,
      bodyLimit: deps.maxBodyBytes,
      routerOptions: { maxParamLength },
      forceCloseConnections: true, // after `preClose`
      return503OnClosing: false, // `draining` says that in our own words
      serverFactory: (handler) => this.#connections.serverFor(handler),
      frameworkErrors: (_error, _request, reply) => void this.#refuse(reply, unreadablePath()),
      schemaErrorFormatter: (faults, where) =>
        new Error(misfit(places[where] ?? where, faults as Parameters<typeof misfit>[1])),
    })
    // Held connections take places, too. Most must stay for programs.
    const maxHeld = Math.ceil(deps.maxConnections / 4)
    const listeners = { name: 'api', maxHeld, metrics: deps.metrics } as const
    this.#meters = meterStrangers(this.#app.server, listeners, deps)
    this.#app.addHook('onRequest', async ({ raw }) => dropIdleType(raw))
    this.#app.addHook('onSend', sendLongAnswers)
    this.#app.addHook('preClose', () => this.drain(lastAnswersMs))
    this.#app.setValidatorCompiler(({ schema, httpPart }) =>
      compiledLater(httpPart === 'body' ? strict : fromText, schema as object),
    )
    this.#readJsonAsText()
    this.#answerErrors()
    // Anybody may ask for it, so it is written only once.
    const document = Buffer.from(JSON.stringify(openApi(operations, deps.version)))
    this.#app.get('/openapi.json', (_request, reply) => reply.type(jsonType).send(document))
    for (const one of operations) {
      if (one.takesFile !== true) this.#route(this.#app, one)
      else void this.#app.register((app, _options, done) => done(this.#routeFile(app, one)))
    }
    const tools: ApiTools = {
      api: deps.api,
      admit: (request, scope) => this.#admit(request, scope),
    }
    for (const family of deps.families ?? []) {
      void this.#app.register((app, _options, done) => {
        family(app, tools)
        done()
      })
    }
  }

  /** Returns the port. Rejects if the address is not available. */
  async listen(host: string, port: number): Promise<{ port: number }> {
    await this.#app.listen({ host, port })
    return { port: (this.#app.server.address() as AddressInfo).port }
  }

  /** Waits for the calls that are under way, `withinMs` at most. A second call waits for the first. */
  drain(withinMs: number): Promise<void> {
    return (this.#drained ??= this.#connections.lastAnswers(withinMs))
  }

  /** Lets calls under way end, then cuts all connections. */
  close(): Promise<void> {
    return this.#app.close()
  }

  /** As in AppAccess. The key of a bot that is suspended or deleted opens nothing. */
  async #admit(request: FastifyRequest, scope: AppScope): Promise<AppKey> {
    if (!this.#deps.ready()) throw new Problem('draining')
    const known = (): void => this.#meters.stop(request.socket)
    let app = keys.get(request)
    if (app !== undefined) {
      demandScope(app, scope) // it may be another than before
      if (!admittedEarly.has(request)) return app
      await this.#access.confirm(app)
    }
    app ??= await this.#access.admit(request.headers.authorization, scope, known)
    if (app.as !== undefined) await this.#deps.api.accounts.acting(app, undefined)
    keys.set(request, app)
    if (!request.raw.complete) admittedEarly.add(request)
    return app
  }

  /** Nobody parses the body. */
  #routeFile(app: FastifyInstance, one: Operation): undefined {
    app.removeAllContentTypeParsers()
    app.addContentTypeParser('*', (_request, _body, done) => done(null))
    this.#route(app, one)
  }

  #route(server: FastifyInstance, one: Operation): void {
    const body = bodySchema(one)
    const seconds = this.#deps.metrics.histogram(
      'api_call_seconds',
      'From the headers of a call of the API to its answer, also if that is an error',
      [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 2.5, 5, 10, 30],
    )
    const time = ({ began }: CallSoFar): void =>
      seconds.observe((this.#deps.clock.monotonic() - began) / 1_000)
    // As a schema of the route it would be compiled at the start, and most routes are never called.
    const shape = answerSchema(one)
    server.route({
      method: one.method,
      url: one.path.replaceAll(/\{(\w+)\}/g, ':$1'),
      schema: {
        ...(body === null ? {} : { body }),
        ...(one.params === undefined ? {} : { params: objectOf(one.params) }),
        querystring: { ...objectOf(one.query ?? {}), additionalProperties: false },
      },
      onRequest: async (request) => {
        calls.set(request, { began: this.#deps.clock.monotonic() })
        await this.#admit(request, one.scope)
      },
      onError: async (request) => {
        const call = calls.get(request)
        if (call !== undefined) time(call)
      },
      // No body is an empty one: what is missing there has a name.
      preValidation: async (request) => {
        if (body !== null) request.body ??= {}
      },
      handler: async (request, reply) => {
        const call = calls.get(request) as CallSoFar
        const admitted = this.#callOf(one, keys.get(request) as AppKey, request, reply)
        const answer = await this.#runner.carryOut(one, admitted)
        time(call)
        reply.code(one.status ?? 200)
        const written =
          answer instanceof JsonText
            ? this.#counted(answer, reply)
            : withKeptNumbers(reply.serializeInput(answer as Record<string, Json>, shape))
        return reply.type(jsonType).send(written)
      },
    })
  }

  /** Such answers have messages. They count until the program has taken them, and wait outside the heap. */
  #counted({ text }: JsonText, { raw }: FastifyReply): Buffer {
    const { answerMemory } = this.#deps.api
    const bytes = Buffer.from(text)
    if (raw.destroyed) return bytes
    const { length } = bytes
    answerMemory.add(length)
    raw.once('close', () => answerMemory.add(-length))
    return bytes
  }

  #callOf(one: Operation, app: AppKey, request: FastifyRequest, reply: FastifyReply): AdmittedCall {
    const { raw, url, headers, ip: address } = request
    const { params, query } = request as Pick<AdmittedCall, 'params' | 'query'>
    const type = raw.headersDistinct['content-type']?.[0] ?? '' // as sent: an empty file has one, too
    return {
      app,
      url,
      headers,
      params,
      query,
      body: withoutNullLists(one, request.body),
      text: texts.get(request) ?? '',
      file: { body: raw, size: Number(headers['content-length'] ?? 0), address, type },
      repeated: () => void reply.header('idempotent-replayed', 'true'),
      // The body may have taken minutes.
      confirm: () => (admittedEarly.has(request) ? this.#access.confirm(app) : undefined),
    }
  }

  /** The text is kept, because messages are passed on as they were written. */
  #readJsonAsText(): void {
    this.#app.removeAllContentTypeParsers()
    this.#app.addContentTypeParser(
      'application/json',
      { parseAs: 'buffer' },
      (request, bytes, done) => {
        const text = bytes.toString().replace(/^\uFEFF/, '') // .NET writes this mark first
        texts.set(request, text)
        if (text === '') return done(null, undefined)
        if (!isUtf8(bytes as Buffer)) return done(new Problem('malformed', 'send JSON in UTF-8'))
        let value: unknown
        try {
          value = JSON.parse(text)
        } catch (error) {
          return done(new Problem('malformed', `the body is no JSON: ${(error as Error).message}`))
        }
        if (measure(text, bodyLimits) !== null) {
          const detail = `the values of a body are nested ${bodyLimits.maxDepth - 1} deep at most`
          return done(new Problem('malformed', detail))
        }
        // Before it is merged or passed on, as for clients.
        if (jsonSize((value as { public?: Json } | null)?.public).numbered > maxNumbered)
          return done(new Problem('too-large', numberedCure))
        done(null, requestValues(text, value))
      },
    )
  }

  #refuse(reply: FastifyReply, problem: Problem): FastifyReply {
    this.#refused.add()
    const body = bodyOf(problem)
    if (body.status >= 500) this.#failed.add()
    if (errors[problem.error].retry === 'later') reply.header('retry-after', '1')
    // A program that is still sending would not see the answer.
    if (problem.error === 'draining' && !hasBody(reply.request.raw)) {
      reply.header('connection', 'close')
    }
    if (body.status === 401) reply.header('www-authenticate', 'Bearer')
    return reply.code(body.status).type('application/problem+json').send(JSON.stringify(body))
  }

  #answerErrors(): void {
    // Nobody asks for a key there, and a handler for such paths would be called only when the body is in memory.
    this.#app.addHook('onRequest', ({ is404, method, url }, reply, next) => {
      if (!is404) return next()
      this.#refuse(
        reply,
        new Problem('not-found', `there is no ${method} ${url}; see /openapi.json`),
      )
    })
    this.#app.setErrorHandler((error: Error & { statusCode?: number }, request, reply) => {
      if (error instanceof Problem) return this.#refuse(reply, error)
      const { statusCode = 500, message } = error
      if (statusCode === 413) return this.#refuse(takeTheRest(reply), new Problem('too-large'))
      if (statusCode === 415) {
        const cure = 'send "Content-Type: application/json"; for a file its type, such as image/png'
        return this.#refuse(reply, new Problem('malformed', cure))
      }
      if (statusCode < 500) return this.#refuse(reply, new Problem('malformed', message))
      const { method, routeOptions } = request
      const where = `${method} ${routeOptions.url}`
      this.#deps.logger.error({ error: String(error), where }, 'a call of the API failed')
      return this.#refuse(reply, new Problem('internal'))
    })
  }
}

/**
 * Fastify closes the connection behind the answer to a body that is too long. A program that is still sending it then gets an
 * error of its connection in place of the answer.
 */
export function takeTheRest(reply: FastifyReply): FastifyReply {
  return reply.header('connection', 'keep-alive')
}

function unreadablePath(): Problem {
  const detail = `a part of the path has ${maxParamLength} characters at most, and % is written %25`
  return new Problem('malformed', detail)
}

/** What fastify calls the parts of a request, for people. */
const places: Readonly<Record<string, string>> = {
  body: 'the body',
  params: 'the path',
  querystring: 'the query',
}

interface CallSoFar {
  /** Monotonic ms. The check of the key counts: it waits for an owner, too. */
  readonly began: number
}

/** What earlier steps of a request found out. */
const calls = new WeakMap<FastifyRequest, CallSoFar>()
const keys = new WeakMap<FastifyRequest, AppKey>()
const texts = new WeakMap<FastifyRequest, string>()
/** Calls whose key was looked at before all of their body had come. */
const admittedEarly = new WeakSet<FastifyRequest>()

/** Bodies are taken as they are; parameters arrive as text. The schemas are ours and tested. */
const options = {
  allErrors: false,
  verbose: true, // faults have the description of what was asked for
  meta: false,
  validateSchema: false,
  useDefaults: true,
  strict: false,
  formats: { 'date-time': (text: string) => typeof timeOf(text) === 'number' },
}
const strict = new Ajv(options)
const fromText = new Ajv({ ...options, coerceTypes: true })

function objectOf(properties: Readonly<Record<string, object>>): object {
  return { type: 'object', properties }
}
