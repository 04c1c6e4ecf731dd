import type { ClientDeps } from './client-deps.ts'
import type { RequestOptions } from './live-session.ts'
import type { CallOutcome } from './outcome.ts'
import type { Ctrl, Data, Info, Meta, Pres } from './protocol.ts'
import type { LiveSessionOptions } from './session-options.ts'

export interface ClientOptions extends LiveSessionOptions {
  readonly deps?: ClientDeps
  /**
   * Gets whatever belongs to no subscription: presence on `me`, messages of topics that were left,
   * and so on.
   */
  readonly events?: ClientEvents
}

export interface ClientEvents {
  data?(data: Data): void
  pres?(pres: Pres): void
  info?(info: Info): void
  meta?(meta: Meta): void
  /** Every `{ctrl}` that answers no request: evictions, shutdown. */
  ctrl?(ctrl: Ctrl): void
  /** Connected, and logged in if there is a user. Requests made now go behind those that have waited for that. */
  ready?(): void
  lost?(why: string): void
  loggedOut?(why: CallOutcome): void
}

export interface PublishOptions extends RequestOptions {
  readonly head?: object
  /** The `url` of each uploaded file that the message shows. A file that no message names is removed after a while. */
  readonly attachments?: readonly string[]
  /**
   * The server sends the message to everybody but this session. The subscription fetches it
   * from history when a later message comes.
   */
  readonly noecho?: boolean
  /**
   * Idempotency key: the server stores one message under it, however often it is sent. `n` counts
   * from 1 in each topic.
   */
  readonly key?: { readonly producer: string; readonly n: number }
}

export interface SignUp {
  readonly login: string
  readonly password: string
  readonly public?: unknown
  readonly tags?: readonly string[]
  /** The code that somebody was given, where signing up needs one (`flotilla invite new`). */
  readonly invitation?: string
  /** Log in with the new account at once. Default: true. */
  readonly logIn?: boolean
}
