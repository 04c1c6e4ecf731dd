import { randomBytes } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { isNodeIndex } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Clock, Timers } from '../ports.ts'
import { timeText } from '../edge/times.ts'
import { work } from '../edge/work-debts.ts'
import type { MessageBounds } from '../wire/oversize-filter.ts'
import type { RequestIdentity } from '../wire/request-id.ts'
import { isProbe, probeAnswer } from './connection.ts'
import type { HttpCall, HttpRoute } from './http-route.ts'
import { LongPoll } from './long-poll.ts'
import type { QueueLimits } from './long-poll.ts'
import { readMessageBody } from './message-body.ts'
import type { NewConnections } from './new-connections.ts'
import { hasBody } from './request-body.ts'
import { SessionLines } from './session-lines.ts'
import type { UnfinishedMessages } from './unfinished-messages.ts'

export const longPollPath = '/v0/channels/lp'

/**
 * The connection is kept for the next poll so long, ms. The time begins when the kernel has taken the answer, which on a slow line is long
 * before the client has it. And stock clients take a poll that fails for the end of the session.
 */
export const pollKeepAliveMs = 65_000

/** What a client that polls asks of its session, perhaps through another node. */
export interface PollRequest {
  readonly sid: string
  /** Null: it polls. */
  readonly message: Buffer | null
  /** The message was too large; this is what is known of it. */
  readonly tooLarge?: RequestIdentity
  /** A poll got this, and its client had hung up: it goes with the next poll. */
  readonly missed?: Buffer
  /** That of the client: addresses take turns on a full link. Without it `missed` has no bound. Nodes up to 0.4.9 name none. */
  readonly address?: string
}

/** Null: done, or nothing came in time. `gone`: there is no such session. */
export type PollAnswer = Buffer | null | 'gone'

/** The way to sessions at other nodes. */
export interface PollRelay {
  readonly self: NodeIndex
  /** `unreachable`: nothing was sent, so you may ask again. */
  ask(node: NodeIndex, request: PollRequest): Promise<PollAnswer | 'unreachable'>
}

export interface LongPollingDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly messageBounds: MessageBounds
  readonly queueBounds: QueueLimits
  readonly unfinished: UnfinishedMessages
  readonly relay: PollRelay | undefined
  readonly newConnections: Pick<NewConnections, 'requestedBy'>
  /** Charges the address for work, ms, as for other plain HTTP. Only its next request waits for the debt. */
  charge(address: string, ms: number): void
  /** Whether one more session may begin. If not, the HTTP status that says so. */
  admits(address: string): 429 | 503 | null
  /** Begins a session on this connection. False: it cannot be had now. */
  begin(connection: LongPoll, address: string): boolean
}

/** How long an unreachable node is asked again before its sessions count as lost, ms, and how often. */
const patienceMs = 15_000
const retryMs = 500
/** No id of a session is longer, characters. Above: no other node is asked. */
const maxSidLength = 64

/**
 * Sessions over plain HTTP (protocol.md 1.4), for clients behind proxies that pass no WebSocket. The id of
 * such a session names its node, so that any node can pass a request on; and it is secret, because whoever
 * has it speaks for the session.
 */
export class LongPolling {
  readonly #deps: LongPollingDeps
  readonly #polls = new Map<string, LongPoll>()
  /** Bodies of one session are read one after another, in the order in which they began to come. */
  readonly #reading = new SessionLines()
  /** So are its messages given to it: one that waits for the node of the session must not be overtaken. */
  readonly #giving = new SessionLines()

  constructor(deps: LongPollingDeps) {
    this.#deps = deps
  }

  get size(): number {
    return this.#polls.size
  }

  get route(): HttpRoute {
    const handle = (call: HttpCall): Promise<void> => this.#handle(call)
    return { path: longPollPath, methods: ['POST', 'GET'], needsKey: true, handle }
  }

  /**
   * Serves a request that another node passes on. While the session takes no more, its messages wait here, and count here as those that come
   * directly do: a client could otherwise bring them through all other nodes.
   */
  async serve(request: PollRequest): Promise<PollAnswer> {
    const { sid, message } = request
    const poll = this.#polls.get(sid)
    if (poll === undefined || message === null) return this.#serve(request)
    const sender = { hoards: () => poll.cut() }
    this.#deps.unfinished.holds(poll.address, sender, message.length)
    try {
      return await this.#serve(request)
    } finally {
      this.#deps.unfinished.holds(poll.address, sender, 0)
    }
  }

  /** Must follow each message that `serve` has given. */
  underWay(sid: string, passed: Promise<boolean> | true): void {
    void this.#polls.get(sid)?.waitFor(passed)
  }

  async #serve({ sid, message, tooLarge, missed }: PollRequest): Promise<PollAnswer> {
    const poll = this.#polls.get(sid)
    if (poll === undefined) return 'gone'
    if (missed !== undefined) {
      poll.giveBack(missed)
      return null
    }
    if (message === null && tooLarge === undefined) {
      return await new Promise<PollAnswer>((resolve) => poll.poll(resolve))
    }
    await poll.ready()
    if (!poll.isOpen) return 'gone'
    poll.listener?.heardBytes()
    if (tooLarge !== undefined) poll.listener?.heardTooLarge(tooLarge)
    else if (message !== null && isProbe(message)) poll.push(Buffer.from(probeAnswer))
    else if (message !== null) poll.listener?.heardMessage(message, 'json')
    return null
  }

  async #handle(call: HttpCall): Promise<void> {
    const { request, query, address } = call
    const sid = query.get('sid') ?? ''
    if (sid === '') return this.#open(call)
    this.#chargeUser(sid, request)
    if (!hasBody(request)) return this.#poll(sid, call)
    const sender = { hoards: () => this.#cut(sid, request) }
    const holds = (bytes: number): void => this.#deps.unfinished.holds(address, sender, bytes)
    try {
      await this.#take(call, sid, holds)
    } finally {
      holds(0)
    }
  }

  /** Some clients open a connection for each request. Only the node of the session knows its user. */
  #chargeUser(sid: string, { socket }: IncomingMessage): void {
    const poll = this.#polls.get(sid)
    const payer = poll?.listener?.payer
    if (payer === undefined || payer === poll?.address) return
    this.#deps.newConnections.requestedBy(payer, socket)
  }

  /** Ends the session, too: it may be what keeps the message waiting. */
  #cut(sid: string, { socket }: IncomingMessage): void {
    socket.destroy()
    this.#polls.get(sid)?.cut()
  }

  /** Reads a message and gives it to its session. */
  async #take(call: HttpCall, sid: string, holds: (bytes: number) => void): Promise<void> {
    const { response, address } = call
    // A connection that breaks in the middle of a body fails this request, and not those behind it.
    const body = await this.#reading.inTurn(sid, response, () =>
      readMessageBody(call, this.#deps.messageBounds, holds).catch(() => null),
    )
    if (body === null) return
    if (body.kind === 'endless') return this.#refuse(response, 413, 'too large')
    if (body.kind === 'message' && body.bytes.length === 0) return this.#poll(sid, call)
    const message = body.kind === 'message' ? body.bytes : null
    const tooLarge = body.kind === 'message' ? {} : { tooLarge: body.request }
    const since = this.#deps.clock.monotonic()
    const give = () => this.#ask({ sid, message, address, ...tooLarge }, response, since)
    const answer = await this.#giving.inTurn(sid, response, give)
    // Otherwise its session pays for it.
    if (answer === 'gone') this.#deps.charge(address, (message?.length ?? 0) * work.byteIn)
    this.#answer(response, answer)
  }

  #open({ response, address }: HttpCall): void {
    const status = this.#deps.admits(address)
    if (status !== null) {
      return this.#refuse(
        response,
        status,
        status === 429 ? 'too many requests' : 'service unavailable',
      )
    }
    const node = this.#deps.relay?.self ?? 0
    const sid = `${node.toString(36)}-${randomBytes(18).toString('base64url')}`
    const { queueBounds, timers } = this.#deps
    const poll: LongPoll = new LongPoll(address, queueBounds, timers, () => this.#polls.delete(sid))
    if (!this.#deps.begin(poll, address)) return this.#refuse(response, 503, 'service unavailable')
    this.#polls.set(sid, poll)
    this.#write(response, 201, this.#ctrl(201, 'created', { sid }))
  }

  /** A message for a client that has hung up meanwhile waits for its next poll. */
  async #poll(sid: string, { response, address }: HttpCall): Promise<void> {
    const answer = await this.#ask({ sid, message: null, address }, response)
    if (!Buffer.isBuffer(answer)) return this.#answer(response, answer)
    if (!this.#polls.has(sid)) this.#deps.charge(address, answer.length * work.byteOut) // it has crossed a link
    const back = { sid, message: null, missed: answer }
    this.underWay(sid, true) // if the session is here, it goes on when this has run
    if (response.destroyed) return void this.#ask(back) // at once, or the next message would overtake it
    // The message has left the queue of its session, but it stays in memory if the client does not read the response.
    const { untaken } = this.#deps.queueBounds
    const { socket } = response.req
    const reader = { cut: (): void => this.#cut(sid, response.req) }
    untaken.wait(reader, [answer])
    response.once('close', () => {
      untaken.taken(reader)
      // Node 26.0 (but not 26.15) calls a response finished whose write was cut or has failed. Its socket has the error.
      if (socket.errored !== null || !response.writableFinished)
        void this.#ask({ ...back, address })
    })
    this.#answer(response, answer)
  }

  /**
   * Never fails for a passing reason: stock clients take an error for the end of the session. It does not try again for a
   * `response` whose client has gone: no bound counts that request any more.
   */
  async #ask(
    request: PollRequest,
    response?: ServerResponse,
    since = this.#deps.clock.monotonic(),
  ): Promise<PollAnswer> {
    const { relay, clock, timers } = this.#deps
    const node = Number.parseInt(request.sid.split('-')[0] as string, 36)
    if (relay === undefined || node === relay.self) return this.#serve(request)
    if (!isNodeIndex(node) || request.sid.length > maxSidLength) return 'gone'
    for (;;) {
      const answer = await relay.ask(node, request)
      if (answer !== 'unreachable') return answer
      if (clock.monotonic() >= since + patienceMs) return 'gone'
      await new Promise<void>((resolve) => timers.after(retryMs, resolve))
      if (response?.destroyed === true) return null
    }
  }

  #answer(response: ServerResponse, answer: PollAnswer): void {
    if (answer === 'gone') this.#refuse(response, 403, 'invalid or expired session')
    else this.#write(response, 200, answer ?? Buffer.alloc(0))
  }

  #refuse(response: ServerResponse, status: number, text: string): void {
    this.#write(response, status, this.#ctrl(status, text))
  }

  #ctrl(code: number, text: string, params?: object): Buffer {
    const ts = timeText(this.#deps.clock.now())
    return Buffer.from(JSON.stringify({ ctrl: { code, text, ...(params && { params }), ts } }))
  }

  #write(response: ServerResponse, status: number, body: Buffer): void {
    if (response.destroyed || response.headersSent) return
    response.writeHead(status, {
      'content-type': 'text/plain; charset=utf-8',
      'content-length': body.length,
      'cache-control': 'no-cache, no-store, must-revalidate',
      expires: '0',
      ...(status === 429 || status === 503 ? { 'retry-after': '2' } : {}),
    })
    // Node sets its own, shorter time when the response has finished. This comes after that.
    const { socket } = response
    if (status < 300) response.once('finish', () => socket?.setTimeout(pollKeepAliveMs))
    response.end(body)
  }
}
