import { Agent as HttpAgent, request as httpRequest } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https'
import { isIP } from 'node:net'
import type { LookupFunction, Socket } from 'node:net'
import ipaddr from 'ipaddr.js'
import { allowEarlyAnswers } from '../tcp/early-answer.ts'
import { lookupWithoutThreads, sharedLookup, withEachAttempt } from '../tcp/name-lookups.ts'
import { answerAtUpgrade } from '../tcp/switched-protocol.ts'
import { joinSmallParts } from '../wire/small-parts.ts'

/** So much of an answer is read, bytes. Above: it is cut off, and its status counts. */
const answerStartBytes = 64 * 1024
/** Idle connections that are kept for the next request. */
const maxIdleSockets = 16
/** A body that nobody needs may take so long to end, ms. Above: its connection is given up. */
const skipBodyMs = 100
/** So much of the time to make a connection does not count for its request, ms. */
const maxConnectingMs = 2_000
/** Of TLS 1.2; 1.3 has one. */
const handshakeRoundTrips = 2
/** Errors of a connection that the other side has ended. */
const endedCodes: ReadonlySet<string | undefined> = new Set(['ECONNRESET', 'EPIPE'])
/** These say something about the program or the network. Other 4xx are about the request. */
const passing4xx: ReadonlySet<number> = new Set([401, 403, 404, 407, 408, 410, 421, 425, 429])

export interface HttpAnswer {
  readonly status: number
  /** How long the other side wants to be left alone, ms; null: it does not say. */
  readonly retryAfterMs: number | null
  readonly body: string
}

export interface PostOptions {
  readonly headers: Readonly<Record<string, string | number>>
  readonly body: string | Buffer
  /** The whole request may take this long, ms. If it needs a new connection, see {@link Deadline}. */
  readonly withinMs: number
  /** So much longer, ms. It is asked when the time is over, so it may grow meanwhile. */
  readonly moreMs?: () => number
  /** For a caller who needs the whole body: a longer one is no answer. Missing: a 2xx has none, others its beginning. */
  readonly maxAnswerBytes?: number
}

/** What goes to the other side. */
interface Outgoing extends Pick<PostOptions, 'headers' | 'body' | 'withinMs' | 'moreMs'> {
  readonly method: string
}

/**
 * The time of one request. Each step of a new connection gives back the time that it took: a far server costs two or three more
 * round trips. Otherwise a deadline that is enough for a kept connection could end each new one before it is kept.
 */
class Deadline {
  readonly beganAt = performance.now()
  readonly #late = new AbortController()
  readonly #allowedMs: () => number
  #connectingMs = 0
  #timer: NodeJS.Timeout

  constructor({ withinMs, moreMs }: Pick<PostOptions, 'withinMs' | 'moreMs'>) {
    this.#allowedMs = () =>
      withinMs + Math.min(maxConnectingMs, this.#connectingMs) + (moreMs?.() ?? 0)
    this.#timer = setTimeout(this.#look, withinMs).unref()
  }

  get signal(): AbortSignal {
    return this.#late.signal
  }

  follow(socket: Socket): void {
    if (!socket.connecting) return
    const beforeMs = this.#connectingMs
    const since = performance.now()
    const giveBack = (times: number) => (): void => {
      this.#connectingMs = beforeMs + times * (performance.now() - since)
      this.#look()
    }
    // TCP has taken one round trip. Until the handshake has ended, it is expected to take its own, too.
    socket.once('connect', giveBack('encrypted' in socket ? 1 + handshakeRoundTrips : 1))
    socket.once('secureConnect', giveBack(1))
  }

  end(): void {
    clearTimeout(this.#timer)
  }

  readonly #look = (): void => {
    clearTimeout(this.#timer)
    const leftMs = this.beganAt + this.#allowedMs() - performance.now()
    if (leftMs > 0) this.#timer = setTimeout(this.#look, leftMs).unref()
    else this.#late.abort()
  }
}

/**
 * Sends requests to servers outside the cluster. Redirects are not followed. Connections are kept, and there are never
 * more than its bounds say.
 */
export class HttpSender {
  readonly #allowsPrivate: boolean
  readonly #http: HttpAgent
  readonly #https: HttpsAgent
  /** When each kept connection last brought an answer, monotonic ms. */
  readonly #freedAt = new WeakMap<Socket, number>()
  #isClosed = false

  /** `allowsPrivate`: false if users name the addresses. Then nothing inside the operator's network can be reached. */
  constructor(options: {
    readonly allowsPrivate: boolean
    readonly perHost: number
    readonly inAll: number
    /** Who is asked for names that users give. Missing: the name servers of this machine. */
    readonly nameServers?: readonly string[]
  }) {
    this.#allowsPrivate = options.allowsPrivate
    const agent = {
      keepAlive: true,
      maxSockets: options.perHost,
      maxTotalSockets: options.inAll,
      maxFreeSockets: maxIdleSockets,
      lookup: options.allowsPrivate ? sharedLookup : publicLookup(options.nameServers),
    }
    this.#http = new HttpAgent(agent)
    this.#https = new HttpsAgent(agent)
    for (const it of [this.#http, this.#https]) {
      it.on('free', (socket: Socket) => {
        this.#freedAt.set(socket, performance.now())
        makeRoom(it)
      })
    }
  }

  /** Rejects if no answer came. The text of the error is for operators. */
  post(address: string, options: PostOptions): Promise<HttpAnswer> {
    return this.#exchange(address, { ...options, method: 'POST' }, async (answer) => {
      const status = answer.statusCode ?? 0
      const isAllSaid = status >= 200 && status < 300 && options.maxAnswerBytes === undefined
      const body = await (isAllSaid ? skipBody(answer) : bodyOf(answer, options.maxAnswerBytes))
      return { status, retryAfterMs: retryAfter(answer.headers['retry-after']), body }
    })
  }

  /** For libraries that want a `fetch`. The answer is whole when it resolves. */
  async fetch(
    request: Request,
    { withinMs, maxAnswerBytes }: { readonly withinMs: number; readonly maxAnswerBytes: number },
  ): Promise<Response> {
    // Some firewalls let nothing through that has no user-agent.
    const headers = { 'user-agent': 'flotilla', ...Object.fromEntries(request.headers) }
    const outgoing = { method: request.method, headers, body: await request.text(), withinMs }
    return this.#exchange(request.url, outgoing, async (answer) => {
      const named = Object.entries(answer.headers).map(([name, value]): [string, string] => [
        name,
        String(value),
      ])
      const body = await bodyOf(answer, maxAnswerBytes)
      return new Response(body || null, { status: answer.statusCode ?? 0, headers: named })
    })
  }

  close(): void {
    this.#isClosed = true
    this.#http.destroy()
    this.#https.destroy()
  }

  async #exchange<T>(
    address: string,
    options: Outgoing,
    read: (answer: IncomingMessage) => Promise<T>,
  ): Promise<T> {
    const url = new URL(address)
    const host = url.hostname.replace(/^\[|\]$/g, '')
    if (!this.#allowsPrivate && isIP(host) !== 0 && !isPublic(host)) throw new PrivateAddress(host)
    const deadline = new Deadline(options)
    try {
      return await read(await this.#send(url, options, deadline, true))
    } catch (error) {
      if (deadline.signal.aborted) throw new Error(`no answer within ${options.withinMs} ms`)
      throw withEachAttempt(error)
    } finally {
      deadline.end()
    }
  }

  /**
   * The other side may end an idle connection just when a request sets out on it. That says nothing about its health, so
   * the request goes once more, and not by another one that was idle.
   */
  #send(
    url: URL,
    options: Outgoing,
    deadline: Deadline,
    isFirst: boolean,
  ): Promise<IncomingMessage> {
    const { signal } = deadline
    const [request, agent] =
      url.protocol === 'https:' ? [httpsRequest, this.#https] : [httpRequest, this.#http]
    return new Promise((resolve, reject) => {
      const sent = request(url, { method: options.method, headers: options.headers, signal, agent })
      allowEarlyAnswers()
      answerAtUpgrade(sent)
      sent.once('socket', (socket) => deadline.follow(socket))
      let isAnswered = false
      sent.once('response', (answer) => {
        isAnswered = true
        resolve(answer)
      })
      sent.once('error', (error: NodeJS.ErrnoException) => {
        const isStale = sent.reusedSocket && !isAnswered && endedCodes.has(error.code)
        if (!isStale || !isFirst || this.#isClosed) return reject(error)
        endIdle(agent, sent.host, () => true)
        resolve(this.#send(url, options, deadline, false))
      })
      // A request tells of no error while it waits for a connection.
      const late = (): void => {
        // A proxy that has forgotten this connection has forgotten those, too, that have been idle since. Each would cost a request.
        const isUntried = (it: Socket): boolean => (this.#freedAt.get(it) ?? 0) <= deadline.beganAt
        if (sent.reusedSocket) endIdle(agent, sent.host, isUntried)
        reject(new Error('too late'))
      }
      signal.addEventListener('abort', late)
      const forget = (): void => signal.removeEventListener('abort', late)
      sent.once('response', forget).once('error', forget)
      sent.end(options.body)
      makeRoom(agent)
    })
  }
}

/** True: a program of the operator will not take this very request. False: it has, or may when somebody has mended it. */
export function isRefusing(status: number): boolean {
  return status >= 400 && status < 500 && !passing4xx.has(status)
}

/** Ends an idle connection if a request waits. Idle ones count towards the bound, and the other side may keep them for ever. */
function makeRoom(agent: HttpAgent): void {
  if (Object.keys(agent.requests).length === 0) return
  const idle = Object.values(agent.freeSockets).flat()
  idle.find((socket) => socket?.destroyed === false)?.destroy()
}

/** An agent keeps idle connections under names that begin with their host. */
function endIdle(agent: HttpAgent, host: string, which: (idle: Socket) => boolean): void {
  for (const [name, idle = []] of Object.entries(agent.freeSockets)) {
    if (name.startsWith(`${host}:`)) for (const socket of idle.filter(which)) socket.destroy()
  }
}

async function bodyOf(answer: IncomingMessage, maxBytes: number | undefined): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    bytes += chunk.length
    chunks.push(chunk)
    joinSmallParts(chunks)
    if (bytes <= (maxBytes ?? answerStartBytes)) continue
    if (maxBytes !== undefined) throw new Error(`the answer is longer than ${maxBytes} bytes`)
    return Buffer.concat(chunks, answerStartBytes).toString('utf8')
  }
  return Buffer.concat(chunks).toString('utf8')
}

/** Reads it only so that its connection can be used again. The status holds, whatever becomes of the body. */
async function skipBody(answer: IncomingMessage): Promise<''> {
  const late = setTimeout(() => answer.destroy(), skipBodyMs)
  await Promise.allSettled([bodyOf(answer, undefined)])
  clearTimeout(late)
  return ''
}

/** Seconds, or a date (RFC 9110, 10.2.3). */
function retryAfter(value: string | undefined): number | null {
  if (value === undefined) return null
  const ms = /^\d+$/.test(value) ? Number(value) * 1_000 : Date.parse(value) - Date.now()
  return Number.isNaN(ms) ? null : Math.max(0, ms)
}

/** Refuses names that lead to a private address, at the moment of the connection. */
function publicLookup(nameServers: readonly string[] | undefined): LookupFunction {
  return (hostname, options, callback) => {
    const found = lookupWithoutThreads(hostname, nameServers)
    found.then(
      (all) => {
        if (!all.every(({ address }) => isPublic(address)))
          callback(new PrivateAddress(hostname), '')
        else if (options.all === true) callback(null, all)
        else callback(null, all[0].address, all[0].family)
      },
      (error: Error) => callback(error, ''),
    )
  }
}

/** False for addresses of this machine, of private networks, and all that are reserved for something else. */
export function isPublic(address: string): boolean {
  return ipaddr.process(address).range() === 'unicast'
}

/** A user has named an address inside the operator's network. Nothing was sent there. */
export class PrivateAddress extends Error {
  override readonly name = 'PrivateAddress'

  constructor(host: string) {
    super(`${host} is a private address, which users may not name`)
  }
}
