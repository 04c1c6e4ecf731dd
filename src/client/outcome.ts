import type { ErrorCode } from '../errors.ts'
import type { Ctrl } from './protocol.ts'

/**
 * What is known about an operation when it has ended:
 *
 * - ok: the server says that it was done (codes 200 to 399).
 * - fail: it did not happen and never will. Either the server said so (400 to 499, or 5xx with the
 *   name of a definite row of errors.ts), or the request never left this process (code 0). For a subscription also 303.
 * - unknown: it may have happened, or may still happen: any other 5xx, no answer in time, or the
 *   connection broke first (code 0). To repeat it without harm, keep the idempotency key.
 *
 * Proxies between client and server may also answer 503. It counts as definite only with a name
 * (`params.error`).
 */
export type CallOutcome = OkOutcome | FailOutcome | UnknownOutcome

export interface OkOutcome {
  readonly kind: 'ok'
  readonly code: number
  readonly text: string
  /** The topic's name as the server knows it. A new group gets its name here. */
  readonly topic: string | undefined
  readonly params: Readonly<Record<string, unknown>>
}

export interface FailOutcome {
  readonly kind: 'fail'
  readonly code: number
  readonly text: string
  readonly params: Readonly<Record<string, unknown>>
}

export interface UnknownOutcome {
  readonly kind: 'unknown'
  readonly code: number
  readonly text: string
}

export function outcomeOf(ctrl: Ctrl): CallOutcome {
  const { code, text, topic, params = {} } = ctrl
  if (code >= 200 && code < 400) return { kind: 'ok', code, text, topic, params }
  const isDefinite = code < 500 || definiteRows[params['error'] as ErrorCode] === code
  if (code >= 400 && isDefinite) return { kind: 'fail', code, text, params }
  return { kind: 'unknown', code, text }
}

/**
 * True if it failed for a reason that does not pass by itself, so that there is no use in repeating
 * it.
 */
export function isFinal({ kind, code, text }: CallOutcome): boolean {
  if (kind !== 'fail') return false
  return code === 0 ? text === 'closed' : code < 500 && code !== 429
}

/** The definite rows of errors.ts from 500 on, with their codes. Apps need not carry the texts of that table. */
const definiteRows: Readonly<Partial<Record<ErrorCode, number>>> = {
  'not-implemented': 501,
  'no-owner': 503,
  'queue-full': 503,
  'disk-full': 507,
  'too-many-guesses': 503,
  'provider-away': 503,
  'hook-failed': 503,
  'bucket-failed': 503,
  'no-copies': 503,
  'storage-differs': 503,
  'no-id': 503,
  draining: 503,
  'old-version': 505,
}

/**
 * Nodes of version 0.1.0 ignore what they do not know, and answer as if nothing special had been asked for. Only an answer
 * without messages (204), or with `param`, is about the question.
 */
export function ifKnown(outcome: CallOutcome, param: string): CallOutcome {
  if (outcome.kind !== 'ok' || outcome.code === 204 || param in outcome.params) return outcome
  return { kind: 'fail', code: 501, text: 'not implemented', params: {} }
}

/** What to show to people: the reason if the server gave one, else the text of the code. */
export function whyOf(outcome: CallOutcome): string {
  const reason = outcome.kind === 'fail' ? outcome.params['reason'] : undefined
  return typeof reason === 'string' ? reason : outcome.text
}

/** It never left this process. */
export function notSent(text: string): CallOutcome {
  return { kind: 'fail', code: 0, text, params: {} }
}

/** No node would take it, so it is not sent. `cure`: what to change. */
export function unfit(cure: string): CallOutcome {
  return outcomeOf({ code: 400, text: cure })
}

/** It was sent, and no answer will come any more. */
export function noAnswer(text: 'timeout' | 'closed'): CallOutcome {
  return { kind: 'unknown', code: 0, text }
}
