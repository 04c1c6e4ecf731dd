import type { Discovery } from './discovery.ts'

export interface LiveSessionOptions {
  /** `host:port`, `ws://…` or `wss://…` of one or more nodes; `http` counts as `ws`. Any node serves any user. */
  readonly addresses: readonly string[]
  /**
   * Ask a node which ones are the best before each new connection, and learn of those that `addresses` lacks. For
   * clients that reach every node at its own address. Default: false.
   */
  readonly discover?: boolean | Discovery
  readonly apiKey?: string
  /** Whom to trust at `wss://` addresses, in Node (`SecureContext` of node:tls). If missing, and for `discover`: the authorities that it knows. */
  readonly secureContext?: object
  /** The name that their certificates are for, if `addresses` have another one. Needs a `secureContext`. */
  readonly serverName?: string
  readonly userAgent?: string
  /** Of the person, such as `de-CH`. Default: that of the browser. */
  readonly language?: string
  /** Default deadline of a request, ms. One that is sent gets 1 s more for each 5 kB of its own. From the default of 5 s on, also for what travels before it or its answer, up to a minute each way. A search has 30 s at least. */
  readonly requestTimeoutMs?: number
  /** For a connection to open, ms. If it does not, the next one gets twice as long. */
  readonly connectTimeoutMs?: number
  /** A connection on which nothing arrives for this long is given up, ms. The next one gets twice as long. */
  readonly silenceMs?: number
  /**
   * For phones: be silent for as long as the network and the server allow, up to minutes, instead of 5 s. So a
   * dead connection is noticed later. Default: false.
   */
  readonly longPauses?: boolean
  /** Hear of reactions as `pres`, and get those of old messages as their `react`. Default: false. */
  readonly reactions?: boolean
  /** Pause between two rounds over the addresses, ms. */
  readonly backoff?: { readonly minMs: number; readonly maxMs: number }
}
