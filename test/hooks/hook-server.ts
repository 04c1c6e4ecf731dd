import { createServer } from 'node:http'
import type { IncomingHttpHeaders, Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Webhook } from 'standardwebhooks'

export interface HookEvent {
  readonly id: string
  readonly type: string
  readonly timestamp: string
  readonly data: Record<string, any>
}

/** What the server answers: a status, or a status with headers and a body. `hang`: nothing. */
export type HookAnswer =
  | number
  | 'hang'
  | { status: number; headers?: Record<string, string>; body?: string }

/** A receiver of hooks that checks each signature with the specification's own library. */
export class HookServer implements AsyncDisposable {
  readonly secret = `whsec_${Buffer.alloc(32, 7).toString('base64')}`
  readonly url: string
  /** Events that were accepted, in order, repetitions included. */
  readonly events: HookEvent[] = []
  /** Requests, whatever they were answered. */
  requests = 0
  /** A longer body gets 413, as from a web framework. */
  maxBytes = Infinity
  answer: (event: HookEvent, headers: IncomingHttpHeaders) => HookAnswer = () => 204
  readonly #server: Server

  private constructor(server: Server) {
    this.#server = server
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/hook`
  }

  static async start(): Promise<HookServer> {
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const made = new HookServer(server)
    const webhook = new Webhook(made.secret)
    server.on('request', (request, response) => {
      const chunks: Buffer[] = []
      request.on('data', (chunk: Buffer) => chunks.push(chunk))
      request.on('end', () => {
        made.requests++
        const body = Buffer.concat(chunks).toString('utf8')
        if (Buffer.byteLength(body) > made.maxBytes) return void response.writeHead(413).end()
        const headers = request.headers as Record<string, string>
        const id = headers['webhook-id']!
        const said = webhook.verify(body, headers) as Omit<HookEvent, 'id'>
        const event = { ...said, id }
        const answer = made.answer(event, request.headers)
        if (answer === 'hang') return
        const whole = typeof answer === 'number' ? { status: answer } : answer
        if (whole.status < 300) made.events.push(event)
        response.writeHead(whole.status, whole.headers).end(whole.body)
      })
    })
    return made
  }

  /** Each event once, by its id, in the order of the first time. */
  get distinct(): HookEvent[] {
    return [
      ...new Map(this.events.toReversed().map((event) => [event.id, event])).values(),
    ].toSorted(
      (a, b) =>
        this.events.findIndex(({ id }) => id === a.id) -
        this.events.findIndex(({ id }) => id === b.id),
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections()
    await new Promise((resolve) => this.#server.close(resolve))
  }
}
