/** Messages on the wire (protocol.md 2). Only the fields that this library reads have types. */

export interface Ctrl {
  readonly id?: string
  readonly topic?: string
  readonly code: number
  readonly text: string
  readonly params?: Readonly<Record<string, unknown>>
  readonly ts?: string
}

/** A stored message of a topic. */
export interface Data {
  readonly topic: string
  readonly from?: string
  readonly ts: string
  readonly seq: number
  readonly head?: Readonly<Record<string, unknown>>
  readonly content: unknown
  /** With the option `reactions`: those that it had when it was read. Readers of a channel are told no `users`. */
  readonly react?: readonly {
    readonly val: string
    readonly count: number
    readonly users?: readonly string[]
  }[]
}

export interface TopicDesc {
  readonly seq?: number
  readonly public?: unknown
  readonly private?: unknown
  readonly acs?: { readonly mode?: string; readonly want?: string; readonly given?: string }
  readonly [key: string]: unknown
}

export interface SubRow {
  readonly topic?: string
  readonly user?: string
  readonly online?: boolean
  readonly public?: unknown
  readonly seq?: number
  readonly read?: number
  readonly recv?: number
  readonly [key: string]: unknown
}

export interface Meta {
  readonly id?: string
  readonly topic: string
  readonly ts?: string
  readonly desc?: TopicDesc
  readonly sub?: readonly SubRow[]
  /** The list of `sub` goes on in another message. */
  readonly more?: boolean
  readonly tags?: readonly string[]
  readonly cred?: readonly unknown[]
  readonly del?: {
    readonly clear?: number
    /** Half-open ranges. Without `hi`: the one number `low`. */
    readonly delseq?: readonly { readonly low: number; readonly hi?: number }[]
  }
  readonly aux?: unknown
  readonly react?: readonly unknown[]
}

export interface Pres {
  readonly topic: string
  readonly src?: string
  readonly what: string
  readonly seq?: number
  readonly act?: string
  readonly tgt?: string
  readonly [key: string]: unknown
}

export interface Info {
  readonly topic: string
  readonly src?: string
  readonly from?: string
  readonly what: string
  readonly seq?: number
  readonly [key: string]: unknown
}

export interface ServerObject {
  readonly ctrl?: Ctrl
  readonly data?: Data
  readonly meta?: Meta
  readonly pres?: Pres
  readonly info?: Info
}

/** Of a `{get}`. The others narrow the word of `what` that has their name (protocol.md 5.6). */
export interface GetRequest {
  readonly what: string
  readonly desc?: object
  readonly sub?: object
  readonly data?: object
  readonly del?: object
  readonly react?: object
}

/** The verbs that a node answers. */
export const requestVerbs = [
  'hi',
  'acc',
  'login',
  'sub',
  'leave',
  'pub',
  'get',
  'set',
  'del',
] as const
export type RequestVerb = (typeof requestVerbs)[number]

export function isShutdown({ code, text, topic, id }: Ctrl): boolean {
  return code === 205 && text !== 'evicted' && topic === undefined && id === undefined
}

/** What the library saves to log in again after a reconnect. */
export type Secret =
  | { readonly scheme: 'basic'; readonly login: string; readonly password: string }
  | { readonly scheme: 'token'; readonly token: string }
  /** Of another system: `name` is the scheme, such as `jwt`. It is not kept: the token that it brings is. */
  | { readonly scheme: 'other'; readonly name: string; readonly text: string }

/** The fields of `{login}` and `{acc}` for a secret. */
export function secretFields(secret: Secret): { scheme: string; secret: string } {
  if (secret.scheme === 'token') return { scheme: 'token', secret: secret.token }
  const isOther = secret.scheme === 'other'
  const text = isOther ? secret.text : `${secret.login}:${secret.password}`
  const bytes = new TextEncoder().encode(text)
  const scheme = isOther ? secret.name : 'basic'
  return { scheme, secret: btoa(String.fromCharCode(...bytes)) }
}
