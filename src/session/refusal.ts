import type { Json } from '../chat/command.ts'
import type { ErrorCode } from '../errors.ts'

/** Why a request ends here and never reaches the owner of the topic: a row of the error table. */
export interface Refusal {
  readonly error: ErrorCode
  /** Further params for the client. */
  readonly params?: { readonly [key: string]: Json }
}

export function refusal(error: ErrorCode, params?: { readonly [key: string]: Json }): Refusal {
  return params === undefined ? { error } : { error, params }
}

/** The request cannot be understood. `cure`: what to change, for people. */
export function malformed(cure: string, params?: { readonly [key: string]: Json }): Refusal {
  return { error: 'malformed', params: { ...params, cure } }
}

/** A limit or rule forbids it. `reason`: which one, for people. */
export function policyRefusal(reason: string, params?: { readonly [key: string]: Json }): Refusal {
  return refusal('policy', { ...params, reason })
}

/** For who has proved that the account is theirs. */
export const accountSuspended = refusal('denied', {
  reason: 'this account is suspended; ask an administrator',
})

export function isRefusal(value: object): value is Refusal {
  return 'error' in value
}
