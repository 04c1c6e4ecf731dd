import type { AppKey, AppScope } from '../chat/app-keys.ts'
import type { Json } from '../chat/command.ts'
import type { IdempotencyKey } from '../chat/sent-keys.ts'
import type { Hub } from '../edge/hub.ts'
import type { ScheduledLists } from '../edge/scheduled.ts'
import type { Topics } from '../edge/topics.ts'
import type { ErrorCode } from '../errors.ts'
import type { MemoryShare } from '../limits.ts'
import type { Clock } from '../ports.ts'
import type { KeptFile, SentFile } from '../session/sent-file.ts'
import type { IdSource } from '../session/session-deps.ts'
import type { TokenMint } from '../session/token.ts'
import type { Accounts } from './accounts.ts'
import type { ActingUser } from './acting.ts'
import type { ClusterSessions } from './cluster-sessions.ts'

/** What operations work with. */
export interface Api {
  readonly hub: Hub
  /** Over which programs act for users. A hook may be asked about their messages. */
  readonly topics: Pick<Topics, 'act' | 'ask'>
  readonly accounts: Accounts
  readonly sessions: ClusterSessions
  /** Of all answers with messages, while they are read and until their programs have taken them. */
  readonly answerMemory: MemoryShare
  readonly scheduledLists: ScheduledLists
  readonly mint: IdSource
  readonly tokens: TokenMint
  readonly clock: Clock
  /** The text to store for a password. */
  hash(password: string): Promise<string>
  readonly minLoginLength: number
  readonly minPasswordLength: number
  readonly maxTagCount: number
  /** Of a login token, unless the app wants another, s. */
  readonly tokenLifetimeS: number
  /** Stores the body of a request as a file of a user. Resolves with the reason if it does not. */
  takeFile(user: ActingUser, file: SentFile): Promise<KeptFile | ErrorCode>
}

/** One call, checked against the schemas of its operation. */
export interface ApiCall<Body> {
  readonly app: AppKey
  /** Who acts, for the audit log. */
  readonly by: string
  readonly params: Readonly<Record<string, string>>
  readonly query: Readonly<Record<string, string | number | undefined>>
  readonly body: Body
  /** The body as it was sent, so that numbers keep all their digits. */
  readonly text: string
  /** For a write: an id that nobody else has, and that repetitions have, too. */
  readonly id: string
  /** For a write: what its first attempt had as `what`. If this is the first: `own`. */
  readonly asAtFirst: (what: string, own: string) => Promise<string>
  /** For an operation that `isKeyedByTopic`; made up if the caller sent none. */
  readonly idempotencyKey: IdempotencyKey
  /** Of an operation that `takesFile`. */
  readonly file: SentFile
  /** Tells the caller that the answer is that of an earlier call under the same key. */
  readonly repeated: () => void
}

/** An answer that is JSON text already, so that everything in it stays as it was written. */
export class JsonText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

export type OperationAnswer = { readonly [key: string]: Json } | JsonText

type Properties = Readonly<Record<string, object>>

/** One operation of the API: what validates it, documents it and carries it out. */
export interface Operation {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** With parameters as `{topic}`. */
  readonly path: string
  readonly scope: AppScope
  readonly says: string
  /** Of the path: what each parameter is. */
  readonly params?: Properties
  readonly query?: Properties
  readonly body?: { readonly required: readonly string[]; readonly properties: Properties }
  /** The body is a file, of any type. */
  readonly takesFile?: true
  /** Missing: 200. */
  readonly status?: 201 | 202
  /** It has every field that is not made with `maybe`. */
  readonly answer: Properties
  /**
   * The answer of a deletion in place of a 404. Another attempt may have been faster, so that is no error. Only for
   * operations where nothing can be missing but what the path names.
   */
  readonly ifGone?: { readonly [key: string]: Json }
  /** The kind of id that a write needs. Missing: any. */
  readonly mints?: keyof IdSource
  /** The topic remembers the idempotency key, in the entry of the change. Missing: OnceOnly does. */
  readonly isKeyedByTopic?: true
  /** As a GET, it needs no idempotency key, and its answer is kept nowhere. */
  readonly changesNothing?: true
  run(api: Api, call: ApiCall<never>): Promise<OperationAnswer>
}

/** Lets the compiler check `run` against the type of its body. */
export function operation<Body = undefined>(
  row: Omit<Operation, 'run'> & {
    run(api: Api, call: ApiCall<Body>): Promise<OperationAnswer>
  },
): Operation {
  return row as Operation
}

export const userText = {
  type: 'string',
  minLength: 1,
  maxLength: 256,
  description: 'a user id, an external id such as shop:42, or a login name',
} as const
export const topicText = {
  ...userText,
  description: 'grp… for a group or channel; a user id for the chat with that user',
} as const
export const anyJson = { description: 'any JSON value' } as const

/** Marks the schema of a field that an answer may lack. No JSON text shows it. */
export const mayBeMissing = Symbol('mayBeMissing')

export function maybe(schema: object): object {
  return { ...schema, [mayBeMissing]: true }
}
