import { lookup } from 'node:dns'
import { Agent as HttpAgent, request as httpRequest } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https'
import { isIP } from 'node:net'
import type { LookupFunction } from 'node:net'
import ipaddr from 'ipaddr.js'

/** So much of an answer is read, bytes. Above: it is cut off, and its status counts. */
const answerStartBytes = 64 * 1024
/** Idle connections that are kept for the next request. */
const maxIdleSockets = 16

export interface HttpAnswer {
  readonly status: number
  /** How long the other side wants to be left alone, ms; null: it does not say. */
  readonly retryAfterMs: number | null
  readonly body: string
}

export interface PostOptions {
  readonly headers: Readonly<Record<string, string | number>>
  readonly body: string | Buffer
  /** The whole request may take this long, ms. */
  readonly withinMs: number
  /** For a caller who needs the whole body: a longer one is no answer. Missing: its beginning is enough. */
  readonly maxAnswerBytes?: number
}

/**
 * Sends POSTs to servers outside the cluster. Redirects are not followed. Connections are kept, and there are never
 * more than its bounds say.
 */
export class HttpSender {
  readonly #allowsPrivate: boolean
  readonly #http: HttpAgent
  readonly #https: HttpsAgent

  /** `allowsPrivate`: false if users name the addresses. Then nothing inside the operator's network can be reached. */
  constructor(options: {
    readonly allowsPrivate: boolean
    readonly perHost: number
    readonly inAll: number
  }) {
    this.#allowsPrivate = options.allowsPrivate
    const agent = {
      keepAlive: true,
      maxSockets: options.perHost,
      maxTotalSockets: options.inAll,
      maxFreeSockets: maxIdleSockets,
      ...(options.allowsPrivate ? {} : { lookup: publicLookup }),
    }
    this.#http = new HttpAgent(agent)
    this.#https = new HttpsAgent(agent)
    for (const it of [this.#http, this.#https]) it.on('free', () => makeRoom(it))
  }

  /** Rejects if no answer came. The text of the error is for operators. */
  async post(address: string, options: PostOptions): Promise<HttpAnswer> {
    const url = new URL(address)
    const host = url.hostname.replace(/^\[|\]$/g, '')
    if (!this.#allowsPrivate && isIP(host) !== 0 && !isPublic(host)) throw new PrivateAddress(host)
    const isTls = url.protocol === 'https:'
    const signal = AbortSignal.timeout(options.withinMs)
    const { headers } = options
    try {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        const sent = isTls
          ? httpsRequest(url, { method: 'POST', headers, signal, agent: this.#https })
          : httpRequest(url, { method: 'POST', headers, signal, agent: this.#http })
        sent.once('response', resolve)
        sent.once('error', reject)
        // A request tells of no error while it waits for a connection, nor after status 101.
        const late = (): void => reject(new Error('too late'))
        signal.addEventListener('abort', late)
        const forget = (): void => signal.removeEventListener('abort', late)
        sent.once('response', forget).once('error', forget)
        sent.end(options.body)
        makeRoom(isTls ? this.#https : this.#http)
      })
      const body = await bodyOf(answer, options.maxAnswerBytes)
      const status = answer.statusCode ?? 0
      return { status, retryAfterMs: retryAfter(answer.headers['retry-after']), body }
    } catch (error) {
      if (signal.aborted) throw new Error(`no answer within ${options.withinMs} ms`)
      throw error
    }
  }

  close(): void {
    this.#http.destroy()
    this.#https.destroy()
  }
}

/** Ends an idle connection if a request waits. Idle ones count towards the bound, and the other side may keep them for ever. */
function makeRoom(agent: HttpAgent): void {
  if (Object.keys(agent.requests).length === 0) return
  const idle = Object.values(agent.freeSockets).flat()
  idle.find((socket) => socket?.destroyed === false)?.destroy()
}

async function bodyOf(answer: IncomingMessage, maxBytes: number | undefined): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    bytes += chunk.length
    chunks.push(chunk)
    if (bytes <= (maxBytes ?? answerStartBytes)) continue
    if (maxBytes !== undefined) throw new Error(`the answer is longer than ${maxBytes} bytes`)
    return Buffer.concat(chunks, answerStartBytes).toString('utf8')
  }
  return Buffer.concat(chunks).toString('utf8')
}

/** Seconds, or a date (RFC 9110, 10.2.3). */
function retryAfter(value: string | undefined): number | null {
  if (value === undefined) return null
  const ms = /^\d+$/.test(value) ? Number(value) * 1_000 : Date.parse(value) - Date.now()
  return Number.isNaN(ms) ? null : Math.max(0, ms)
}

/** Refuses names that lead to a private address, at the moment of the connection. */
const publicLookup: LookupFunction = (hostname, options, callback) => {
  lookup(hostname, { ...options, all: true }, (error, found) => {
    if (error !== null) return callback(error, '')
    const inside = found.find(({ address }) => !isPublic(address))
    if (inside !== undefined) return callback(new PrivateAddress(hostname), '')
    const [first] = found
    if (options.all === true) callback(null, found)
    else callback(null, first?.address ?? '', first?.family)
  })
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
