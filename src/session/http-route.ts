import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Person } from './check-secret.ts'
import type { FormFields } from './http-who.ts'
import type { Refusal } from './refusal.ts'

/** A plain HTTP request to a node's client address. */
export interface HttpCall {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** Without the query. */
  readonly path: string
  readonly query: URLSearchParams
  /** The address of the client, for rate limits. */
  readonly address: string
  /**
   * Finds who sends the request (protocol.md 10.1). Null for a stranger. `form`: the fields of
   * the body, if the handler has read it; clients may identify themselves there, too.
   */
  who(form?: FormFields): Promise<Person | Refusal | null>
  /**
   * Charges the address for work that the request causes, ms, unless it goes ahead (http-debts.ts). Resolves when the
   * request may cause more; undefined: at once.
   */
  pays(ms: number): Promise<void> | undefined
  /** True if the request has a valid API key. For routes that must read a form first. */
  hasKey(form?: FormFields): boolean
}

/**
 * Something that a node serves to clients besides the WebSocket. Rooms register routes through
 * src/node, which hands them to the client server.
 */
export interface HttpRoute {
  /** A path that ends with a slash stands for everything below it. The longest match counts. */
  readonly path: string
  /** Other methods get 405. Name HEAD if the route serves it. */
  readonly methods: readonly string[]
  /** Requests without a valid API key get 403. */
  readonly needsKey: boolean
  /**
   * True: a request may hold a file open until `handle` has resolved, and a drain waits for that. If the node has no
   * descriptor for it, or drains already, it gets 503.
   */
  readonly holdsFile?: boolean
  /**
   * For a route that sends files: the memory that an answer holds until `handle` has resolved, bytes. The answers of the route
   * may take a quarter of the heap's size together. Above: requests wait (download-places.ts).
   */
  readonly downloadBytes?: number
  /**
   * Answers now or later. If it throws, that is a bug here, and the client gets 500. Body and
   * response may take as long as bytes flow. The handler limits the size of the body. An early
   * answer reaches the client: the rest of the body is read and dropped.
   */
  handle(call: HttpCall): void | Promise<void>
}

/** Finds the route for a path. */
export class HttpRoutes {
  readonly #exact = new Map<string, HttpRoute>()
  /** The longest path comes first. */
  readonly #below: readonly HttpRoute[]

  constructor(routes: readonly HttpRoute[]) {
    for (const route of routes) this.#exact.set(route.path, route)
    this.#below = routes
      .filter(({ path }) => path.endsWith('/'))
      .toSorted((a, b) => b.path.length - a.path.length)
  }

  /** A slash too many or too few at the end makes no difference. */
  find(path: string): HttpRoute | undefined {
    const other = path.endsWith('/') ? path.slice(0, -1) : `${path}/`
    return (
      this.#exact.get(path) ??
      this.#exact.get(other) ??
      this.#below.find((route) => path.startsWith(route.path))
    )
  }
}

/** What a browser asks before a request to another origin. */
export function answerPreflight(response: ServerResponse, { methods }: HttpRoute): void {
  response.writeHead(204, {
    'access-control-allow-methods': methods.join(', '),
    'access-control-allow-headers':
      'X-Tinode-APIKey, X-Tinode-Auth, Authorization, Content-Type, Range',
    'access-control-max-age': String(preflightS),
  })
  response.end()
}

/** How long a browser may remember the answer, s. Chromium keeps none for longer. */
const preflightS = 7_200
