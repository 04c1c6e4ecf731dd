import { createHash, randomUUID } from 'node:crypto'
import { Agent, request as plainRequest } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { Agent as TlsAgent, request as tlsRequest } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Readable } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import { TLSSocket } from 'node:tls'
import type { SecureContext } from 'node:tls'
import { splitAddress } from '../config/address.ts'
import { allowEarlyAnswers } from '../tcp/early-answer.ts'
import { gatewayStatuses } from '../tcp/gateway-statuses.ts'
import { withEachAttempt } from '../tcp/name-lookups.ts'
import { answerAtUpgrade } from '../tcp/switched-protocol.ts'

/** Where nodes serve the API, and with which key. */
export interface ApiPlace {
  /** host:port of each node that does. */
  readonly addresses: readonly string[]
  readonly key: string
  /** If the API speaks TLS: whom to trust. */
  readonly secureContext?: SecureContext | undefined
  /** The name in its certificate, if the addresses have another. */
  readonly serverName?: string | undefined
}

/** What a call sends. */
export interface ApiBody {
  readonly json?: object
  /** Calls with the same key and content are carried out once. */
  readonly key?: string
  /** Opened for each attempt. */
  readonly file?: { readonly type: string; open(): Promise<Readable> }
}

/** For a change that a later call may undo. Without a key, an attempt that was given up could come behind that one, and count. */
export function onlyOnce(json?: object): ApiBody {
  return { key: randomUUID(), ...(json && { json }) }
}

/** The cluster has refused a call, and would refuse it again. */
export class ApiRefused extends Error {
  readonly status: number
  readonly error: string
  /** Who has the name already, with 409. */
  readonly user: string | undefined

  constructor({ status = 0, error = '', detail, title, user }: Problem) {
    super(detail ?? title ?? error)
    this.status = status
    this.error = error
    this.user = user
  }
}

/** No node has given an answer for long. */
export class ApiUnanswered extends Error {}

/** True if the cluster refuses because of one account or group, so that other calls may succeed. */
export function isLocalRefusal(error: unknown): error is ApiRefused {
  return error instanceof ApiRefused && [403, 404, 422].includes(error.status)
}

/** True if the app key was revoked. Other nodes may take it for some seconds more, so what is left out for this could be passed over for ever. */
export function isKeyRefused(error: unknown): boolean {
  return error instanceof ApiRefused && error.status === 401
}

interface Problem {
  readonly status?: number
  readonly error?: string
  readonly title?: string
  readonly detail?: string
  readonly retry?: string
  readonly user?: string
}

/** One of the two. */
interface ApiAnswer {
  readonly value?: unknown
  readonly problem?: Problem
}

/** Nodes may be restarted or elect for so long after a call has first failed, ms. Then it is given up. */
const patienceMs = 120_000
const firstPauseMs = 50
const longestPauseMs = 2_000
/** A node that is silent for so long is given up, ms. */
const silenceMs = 60_000
/** A node that could not be reached is left alone for so long, ms, if there are others. */
const avoidMs = 5_000

/** Calls the server's API (docs/api.md) of any node, again and again until one has an answer. */
export class ApiCalls {
  readonly #place: ApiPlace
  readonly #agent: Agent
  /** When nodes could not be reached. */
  readonly #failed = new Map<string, number>()
  #turn = 0

  constructor(place: ApiPlace) {
    this.#place = place
    const { secureContext, serverName: servername } = place
    this.#agent =
      secureContext === undefined
        ? new Agent({ keepAlive: true })
        : new TlsAgent({ keepAlive: true, secureContext, ...(servername && { servername }) })
  }

  close(): void {
    this.#agent.destroy()
  }

  /** Throws ApiRefused, ApiUnanswered, or an Error that says what has answered instead of the API. */
  async call<T>(method: string, path: string, body: ApiBody = {}): Promise<T> {
    let giveUpAt: number | undefined
    for (let wait = firstPauseMs; ; wait = Math.min(2 * wait, longestPauseMs)) {
      let why: string
      const address = this.#next()
      try {
        const { problem, value } = await this.#try(address, method, path, body)
        if (problem === undefined) return value as T
        if (problem.retry === 'no') throw new ApiRefused(problem)
        why = String(problem.detail)
      } catch (error) {
        if (error instanceof ApiRefused || (error as { code?: string }).code === undefined)
          throw error
        why = withEachAttempt(error as Error).message
        this.#failed.set(address, performance.now())
      }
      giveUpAt ??= performance.now() + patienceMs
      if (performance.now() > giveUpAt)
        throw new ApiUnanswered(`no node could do ${method} ${path}: ${why}`)
      await pause(wait * (0.5 + Math.random()))
    }
  }

  /** All nodes take turns, because each has work with a call. */
  #next(): string {
    const { addresses } = this.#place
    const isFit = (address: string): boolean => {
      const failedAt = this.#failed.get(address)
      return failedAt === undefined || failedAt + avoidMs < performance.now()
    }
    const fit = addresses.filter(isFit)
    const some = fit.length === 0 ? addresses : fit
    return some[this.#turn++ % some.length] ?? ''
  }

  async #try(
    address: string,
    method: string,
    path: string,
    { json, key, file }: ApiBody,
  ): Promise<ApiAnswer> {
    const { host, port } = splitAddress(address)
    const stream = await file?.open()
    const type = file?.type ?? (json === undefined ? undefined : 'application/json')
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = {
        method,
        host,
        port,
        path,
        agent: this.#agent,
        timeout: silenceMs,
        headers: {
          authorization: `Bearer ${this.#place.key}`,
          ...(type === undefined ? {} : { 'content-type': type }),
          ...(key === undefined ? {} : { 'idempotency-key': headerOf(key) }),
        },
      }
      const request = this.#agent instanceof TlsAgent ? tlsRequest : plainRequest
      const made = request(options, resolve)
      allowEarlyAnswers()
      made.on('error', (error) => reject(tlsFault(error, made.socket, address) ?? error))
      answerAtUpgrade(made)
      made.on('timeout', () => {
        made.destroy(Object.assign(new Error('no answer'), { code: 'ETIMEDOUT' }))
      })
      made.on('close', () => stream?.destroy()) // a pipe leaves its source open
      if (stream === undefined) made.end(json === undefined ? undefined : JSON.stringify(json))
      else stream.on('error', (error) => made.destroy(error)).pipe(made)
    })
    return answerOf(address, response.statusCode ?? 0, await text(response))
  }
}

/** Throws if it is neither the API that has answered, nor a proxy that waits for it. */
function answerOf(address: string, status: number, body: string): ApiAnswer {
  const value = jsonOf(body || 'null')
  if (status >= 200 && status < 300 && value !== undefined) return { value }
  if (typeof (value as Problem | null)?.retry === 'string') return { problem: value as Problem }
  if (gatewayStatuses.has(status)) return { problem: { detail: `${address} answers ${status}` } }
  throw new Error(
    `${address} answers with ${status}, but not as the API does. Name the API address of a node with --api, or look at the proxy before it`,
  )
}

/** Undefined if it is none. */
function jsonOf(body: string): unknown {
  try {
    return JSON.parse(body)
  } catch {
    return undefined
  }
}

/** What no further attempt would change: it has no `code`, so none is made. Null: `error` is of another kind. */
function tlsFault(error: Error, socket: unknown, address: string): Error | null {
  if (!(socket instanceof TLSSocket)) return null
  if (socket.authorizationError) {
    return new Error(
      `the certificate of ${address} is not accepted: ${error.message}. Name the authority that signed it with --ca FILE, and use a name that it has`,
    )
  }
  if (!error.message.includes('wrong version number')) return null
  return new Error(`${address} does not speak TLS: say --api ${address}, without --ca`)
}

/** Keys have names in them, which may be long and in any script. */
function headerOf(key: string): string {
  return createHash('sha256').update(key).digest('base64url')
}
