/**
 * Every way in which an operation can fail. `definite`: the operation certainly did not happen and
 * never will. Only then may a client count it as failed. Otherwise the outcome is unknown, and a
 * retry must keep its idempotency key. The server, the client library, the harness and
 * docs/errors.md read this table.
 */
export interface ErrorRow {
  /** The code of the ctrl that clients get (protocol.md 2.17). 0: clients never get this error. */
  readonly ctrl: number
  /**
   * The text of that ctrl, as stock clients know it. If several rows have one code, the first has
   * the code's own text.
   */
  readonly text: string
  readonly definite: boolean
  readonly retry: 'no' | 'later' | 'elsewhere' | 'same-key'
  readonly says: string
}

const final = { definite: true, retry: 'no' } as const
const later = { definite: true, retry: 'later' } as const
const elsewhere = { definite: true, retry: 'elsewhere' } as const
const unknown = { definite: false, retry: 'same-key' } as const

export const errors = {
  malformed: {
    ctrl: 400,
    text: 'malformed',
    ...final,
    says: 'the message cannot be understood; correct it',
  },
  'auth-required': { ctrl: 401, text: 'authentication required', ...final, says: 'log in first' },
  'auth-failed': {
    ctrl: 401,
    text: 'authentication failed',
    ...final,
    says: 'the login, password or token is wrong or expired',
  },
  'unknown-scheme': {
    ctrl: 401,
    text: 'unknown authentication scheme',
    ...final,
    says: 'the server knows no such way to log in; use basic or token',
  },
  denied: {
    ctrl: 403,
    text: 'permission denied',
    ...final,
    says: 'the rights of this user do not allow it',
  },
  'invitation-rejected': {
    ctrl: 403,
    text: 'invitation rejected',
    ...final,
    says: 'the invited user does not want to join this topic',
  },
  'not-found': {
    ctrl: 404,
    text: 'not found',
    ...final,
    says: 'there is no such thing, or this user may not know of it',
  },
  'topic-not-found': {
    ctrl: 404,
    text: 'topic not found',
    ...final,
    says: 'there is no such topic, or this user may not know of it',
  },
  'user-not-found': { ctrl: 404, text: 'user not found', ...final, says: 'there is no such user' },
  'not-offered': {
    ctrl: 405,
    text: 'operation or method not allowed',
    ...final,
    says: 'this kind of topic does not offer that',
  },
  'attach-first': {
    ctrl: 409,
    text: 'must attach first',
    ...final,
    says: 'this session is not attached to the topic; send {sub} first',
  },
  'out-of-sequence': {
    ctrl: 409,
    text: 'command out of sequence',
    ...final,
    says: 'the first message of a connection is {hi}, and its version stays',
  },
  'already-authenticated': {
    ctrl: 409,
    text: 'already authenticated',
    ...final,
    says: 'this session has logged in; open another connection for another user',
  },
  taken: {
    ctrl: 409,
    text: 'duplicate credential',
    ...final,
    says: 'somebody else has this login name, alias or credential; choose another',
  },
  'out-of-order': {
    ctrl: 409,
    text: 'out of order',
    ...final,
    says: 'a publish with a lower number of this producer is missing; send that first',
  },
  'key-reused': {
    ctrl: 409,
    text: 'key reused',
    ...final,
    says: 'this idempotency key was used for another message',
  },
  'key-retired': {
    ctrl: 409,
    text: 'key retired',
    ...final,
    says: 'this producer was retired; history shows whether its message was stored',
  },
  'too-large': {
    ctrl: 413,
    text: 'too large',
    ...final,
    says: 'a message or a value is larger than the server takes; shorten it',
  },
  policy: {
    ctrl: 422,
    text: 'policy violation',
    ...final,
    says: 'a limit or rule of this cluster forbids it; `reason` says which',
  },
  quota: {
    ctrl: 422,
    text: 'file quota exceeded',
    ...final,
    says: 'the files of this user (`file-quota-per-user`), or of the whole cluster (`file-quota`), would take more than they may, or the user has too many: one for each 4 KiB of the quota; delete some first. Without a login: too many avatars of new accounts have come; sign up without one, and set it afterwards',
  },
  'key-of-another-request': {
    ctrl: 422,
    text: 'idempotency key of another request',
    ...final,
    says: 'this Idempotency-Key came with another request before; use a new key for each, and the same bytes when you repeat one',
  },
  'bad-range': {
    ctrl: 416,
    text: 'range not satisfiable',
    ...final,
    says: 'the file is shorter than the part that was asked for',
  },
  'rate-limited': {
    ctrl: 429,
    text: 'too many requests',
    ...later,
    says: 'too many requests; slow down',
  },
  internal: {
    ctrl: 500,
    text: 'internal error',
    ...unknown,
    says: 'a fault in the server; its log has more',
  },
  'wrong-code': {
    ctrl: 406,
    text: 'invalid response',
    ...final,
    says: 'this is not the code that was sent; read it again, or ask for another',
  },
  busy: {
    ctrl: 486,
    text: 'busy here',
    ...later,
    says: 'there is a call in this chat already; call again when it has ended',
  },
  'not-implemented': {
    ctrl: 501,
    text: 'not implemented',
    ...final,
    says: 'the protocol has this, but this server does not offer it',
  },
  'no-owner': {
    ctrl: 503,
    text: 'service unavailable',
    ...later,
    says: 'no owner could be reached in time, and nothing was carried out; the cluster may be electing, or this node is in a minority',
  },
  'queue-full': {
    ctrl: 503,
    text: 'service unavailable',
    ...later,
    says: 'too much is waiting already; try again in a moment',
  },
  'disk-full': {
    ctrl: 507,
    text: 'insufficient storage',
    ...later,
    says: 'the disks of the server are full: nothing that grows is taken; reading and deleting go on',
  },
  'too-many-guesses': {
    ctrl: 503,
    text: 'service unavailable',
    ...later,
    says: 'too many passwords from this address wait to be looked at for this login; try again in a moment',
  },
  'provider-away': {
    ctrl: 503,
    text: 'service unavailable',
    ...later,
    says: 'the system that knows this login did not answer; try again in a moment',
  },
  'hook-failed': {
    ctrl: 503,
    text: 'service unavailable',
    ...later,
    says: 'a program of the operator must accept each message, and did not answer; try again in a moment',
  },
  'bucket-failed': {
    ctrl: 503,
    text: 'service unavailable',
    ...later,
    says: 'the S3 bucket that keeps the files did not take or give this one; try again in a moment. If that lasts, flotilla doctor says what the bucket answered, and what helps',
  },
  'no-copies': {
    ctrl: 503,
    text: 'service unavailable',
    ...later,
    says: 'too few of the nodes that keep this file took it, or none could give it; try again in a moment. If that lasts, flotilla doctor names nodes that are down or full, and files that are lost',
  },
  'storage-differs': {
    ctrl: 503,
    text: 'service unavailable',
    ...elsewhere,
    says: 'this node takes no files, because it differs from others in whether file-s3 is set; use another node, and give all of them the same',
  },
  'no-id': {
    ctrl: 503,
    text: 'service unavailable',
    ...elsewhere,
    says: 'this node can make no ids for now; its log says why',
  },
  draining: {
    ctrl: 503,
    text: 'service unavailable',
    ...elsewhere,
    says: 'this node is shutting down or not ready, and has not begun the request; connect to another',
  },
  'no-answer': {
    ctrl: 504,
    text: 'timeout',
    ...unknown,
    says: 'it was sent to the owner, which did not answer before the deadline, or was lost before it did',
  },
  'old-version': {
    ctrl: 505,
    text: 'version not supported',
    ...final,
    says: 'the client speaks a version of the protocol that the server no longer knows; upgrade it',
  },
  'not-owner': {
    ctrl: 0,
    text: '',
    ...elsewhere,
    says: 'another node owns this topic; the answer names it when known',
  },
  'term-changed': {
    ctrl: 0,
    text: '',
    ...unknown,
    says: 'ownership moved before the change committed; the edge asks the new owner',
  },
} as const satisfies Record<string, ErrorRow>

export type ErrorCode = keyof typeof errors

/** Texts of the codes that are no errors. */
const successTexts: Readonly<Record<number, string>> = {
  200: 'ok',
  201: 'created',
  202: 'accepted',
  204: 'no content',
  205: 'evicted',
  208: 'delivered',
  303: 'use other',
  304: 'not modified',
}

/** The text of a code when the reply has no other (protocol.md 2.17). */
export function ctrlText(code: number): string {
  return ctrlTexts.get(code) ?? errors.internal.text
}

const ctrlTexts = new Map([
  ...Object.values(errors)
    .toReversed()
    .map(({ ctrl, text }) => [ctrl, text] as const),
  ...Object.entries(successTexts).map(([code, text]) => [Number(code), text] as const),
])

/**
 * Why the owner of a partition did not carry out a request. `not-owner`, `queue-full`, `disk-full` and `denied` (the
 * login was revoked): nothing happened. `term-changed`: the node lost the leadership meanwhile, so it may or may not
 * have happened.
 */
export type OwnerError = Extract<
  ErrorCode,
  'not-owner' | 'queue-full' | 'disk-full' | 'denied' | 'term-changed' | 'internal'
>

/**
 * This node met data that a newer Flotilla wrote. It stops, because it must neither skip nor guess
 * what it cannot read. It has changed nothing, so the newer version can go on.
 */
export class NewerFormat extends Error {
  override readonly name = 'NewerFormat'
  readonly found: number
  readonly reads: number

  /** `what`: the data in question, as in "this data folder". */
  constructor(what: string, found: number, reads: number) {
    super(
      `${what} was written by a newer Flotilla (format ${found}, this one reads up to ${reads}): start the newer version here; nothing was changed`,
    )
    this.found = found
    this.reads = reads
  }
}

/**
 * Throws {@link NewerFormat} if `found` is above `reads`. The caller judges a missing or lower
 * number.
 */
export function refuseNewer(what: string, found: number | undefined, reads: number): void {
  if (found !== undefined && found > reads) throw new NewerFormat(what, found, reads)
}

/** What `catch` has caught may be any value. */
export function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown))
}

/** True if the disk has failed a write or a sync. Nobody knows what it holds then, so the node must stop (P11). */
export function isDiskFailure(error: unknown): boolean {
  return error instanceof Error && (error as NodeJS.ErrnoException).code === 'EIO'
}

/** True if the process or the machine may open no more files right now. */
export function isOutOfDescriptors(error: unknown): boolean {
  const code = error instanceof Error && (error as NodeJS.ErrnoException).code
  return code === 'EMFILE' || code === 'ENFILE'
}

/** True if a write failed because the disk is full. LevelDB says so only in the text of a cause. */
export function isNoSpace(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause) {
    const { code } = at as NodeJS.ErrnoException
    if (code === 'ENOSPC' || code === 'EDQUOT') return true
    if (/No space left on device|Disk quota exceeded/.test(at.message)) return true
  }
  return false
}
