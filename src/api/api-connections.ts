import { createServer } from 'node:http'
import type { IncomingMessage, OutgoingHttpHeaders, Server, ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { Socket } from 'node:net'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { IdTable } from '../edge/id-table.ts'
import type { CertificateSource, Metrics, Timers } from '../ports.ts'
import { watchTransfer } from '../session/request-body.ts'
import { inTurn } from '../session/requests-in-turn.ts'
import { tlsServer } from '../session/tls-server.ts'
import { maxWriteBytes, writtenInBlocks } from '../session/written-in-blocks.ts'

/** How long the handshake of TLS may take, ms. */
const handshakeMs = 5_000
/** How long the headers of a call may take, ms. */
const headersTimeoutMs = 30_000
/** An idle connection is kept for the next call, ms: longer than the proxies before it usually do. */
const keepAliveMs = 65_000
/** Many programs read an answer only when they have sent all. So the rest of a file that was refused may come for so long. Above: cut. */
const linger = { ms: 600_000, bytes: Infinity }

export interface ApiConnectionsDeps {
  /** Above: closed at once. */
  readonly maxConnections: number
  /** How long a program may take nothing of its answer, or send next to nothing of its body, ms. Above: cut. */
  readonly stallMs: number
  /** If given, the API is served by TLS only. */
  readonly certificate?: CertificateSource | undefined
  readonly timers: Timers
  readonly metrics: Metrics
}

/** The connections of programs: how many there may be, how slow, and when they may be cut. */
export class ApiConnections {
  readonly #deps: ApiConnectionsDeps
  /** At most one of each connection. */
  readonly #underWay = new IdTable<ServerResponse>()

  constructor(deps: ApiConnectionsDeps) {
    this.#deps = deps
  }

  serverFor(handler: (request: IncomingMessage, response: ServerResponse) => void): Server {
    const { certificate, maxConnections, stallMs, timers, metrics } = this.#deps
    const crowded = metrics.counter(
      'api_crowded_connections_total',
      'Connections to the API cut because too many calls waited on them for their turn',
    )
    const serve = inTurn(
      (request, response) => {
        const id = this.#underWay.add(response)
        response.once('close', () => this.#underWay.delete(id))
        watchTransfer(request, response, timers, stallMs, () => request.socket.destroy(), linger)
        handler(request, response)
      },
      () => crowded.add(),
    )
    const common = {
      headersTimeout: headersTimeoutMs,
      requestTimeout: 0, // the body may be a large file: only its pace is limited
      keepAliveTimeout: keepAliveMs,
    }
    const server =
      certificate === undefined
        ? createServer(common, serve)
        : tlsServer(
            (tls) => createTlsServer({ ...common, ...tls }, serve),
            certificate,
            handshakeMs,
          )
    server.maxConnections = maxConnections
    server.timeout = stallMs
    answerHalfClosed(server)
    return server
  }

  /** Resolves when the calls that are under way now have their answers, or after `withinMs`. */
  lastAnswers(withinMs: number): Promise<void> {
    const answers = this.#underWay.values().map((response) => {
      if (!response.headersSent) response.setHeader('connection', 'close')
      return new Promise((resolve) => response.once('close', resolve))
    })
    return new Promise((resolve) => {
      const cancel = this.#deps.timers.after(withinMs, resolve)
      void Promise.all(answers).then(cancel).then(resolve)
    })
  }
}

/**
 * A program may end its half of the connection behind its call, as `nc -N` does. Node would then end ours, and drop all that is
 * not written yet. Now it does that behind the last answer. A program that has gone altogether shows when its answer is written.
 */
function answerHalfClosed(server: Server): void {
  Object.assign(server, { httpAllowHalfOpen: true }) // Node has no option for it
  // Not before the handshake is done: whoever ends within it would keep their place until its time is up.
  server.prependListener('secureConnection', (socket: Socket) => (socket.allowHalfOpen = true))
}

/**
 * The last `onSend` hook: it writes long answers itself. Fastify would make one write of each. With TLS, Node sees no progress
 * within a write, and would cut a slow program after `stallMs`.
 */
export function sendLongAnswers(
  _request: FastifyRequest,
  reply: FastifyReply,
  body: unknown,
  leaveToFastify: () => void,
): void {
  const isWhole = typeof body === 'string' || Buffer.isBuffer(body)
  if (!isWhole || Buffer.byteLength(body) <= maxWriteBytes) return leaveToFastify()
  const bytes = typeof body === 'string' ? Buffer.from(body) : body
  const { raw } = reply.header('content-length', bytes.length).hijack()
  raw.writeHead(reply.statusCode, reply.getHeaders() as OutgoingHttpHeaders)
  void writtenInBlocks(raw, bytes).then(() => raw.end())
}
