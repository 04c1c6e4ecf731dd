import { errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'

/** What is there already, under the names that the answer of a success would have. */
export interface Existing {
  readonly user?: string
  readonly topic?: string
}

/** A call fails with a row of the error table. `detail`: what is wrong with this call. */
export class Problem extends Error {
  override readonly name = 'Problem'
  readonly error: ErrorCode
  readonly detail: string | undefined
  readonly existing: Existing

  constructor(error: ErrorCode, detail?: string, existing: Existing = {}) {
    super(detail ?? errors[error].says)
    this.error = error
    this.detail = detail
    this.existing = existing
  }

  get status(): number {
    return errors[this.error].ctrl
  }
}

/** The body of an error as RFC 9457 has it (`application/problem+json`). */
export interface ProblemBody extends Existing {
  readonly type: string
  readonly title: string
  readonly status: number
  readonly detail: string
  /** The row of the error table. */
  readonly error: ErrorCode
  /** What to do: see docs/errors.md. */
  readonly retry: string
}

export function bodyOf({ error, detail, existing }: Problem): ProblemBody {
  const { ctrl, text, says, retry } = errors[error]
  const type = `urn:flotilla:error:${error}`
  return { type, title: text, status: ctrl, detail: detail ?? says, error, retry, ...existing }
}

export const problemSchema = {
  type: 'object',
  required: ['type', 'title', 'status', 'detail', 'error', 'retry'],
  properties: {
    type: { type: 'string', description: 'urn:flotilla:error: and the name of the error' },
    title: { type: 'string' },
    status: { type: 'integer' },
    detail: { type: 'string', description: 'what is wrong with this call' },
    error: { type: 'string', description: 'a row of docs/errors.md' },
    retry: { type: 'string', enum: ['no', 'later', 'elsewhere', 'same-key'] },
    user: { type: 'string', description: 'with 409: the user who has that name already' },
    topic: { type: 'string', description: 'with 409: the group that has that alias already' },
  },
} as const

/** The row behind a ctrl. From 500 on the ctrl names it; below, code and text are enough. */
export function errorOf(code: number, text: string, named: unknown): ErrorCode {
  const rows = Object.entries(errors) as [ErrorCode, { ctrl: number; text: string }][]
  const found =
    rows.find(([name]) => name === named) ??
    rows.find(([, row]) => row.ctrl === code && row.text === text) ??
    rows.find(([, row]) => row.ctrl === code)
  return found?.[0] ?? 'internal'
}
