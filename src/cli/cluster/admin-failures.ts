import type { AdminRefusal } from '../../admin/admin-refusals.ts'
import { CommandFailed } from '../exit-codes.ts'

/** A node answered, but did not do it. The message has the cure. */
export class AdminRefused extends Error {
  override readonly name = 'AdminRefused'
  readonly code: AdminRefusal

  constructor(code: AdminRefusal, says: string) {
    super(says)
    this.code = code
  }
}

/**
 * The node has done nothing, and another may take the same token: one that has missed a change of the secret knows only
 * the old one.
 */
export function refusesToken(error: unknown): boolean {
  return error instanceof AdminRefused && error.code === 'not-allowed'
}

/** A node gave an answer that is of no use. */
export class AdminUnclear extends Error {
  override readonly name = 'AdminUnclear'
  /** Without the address of the node. */
  readonly reason: string
  /** Other nodes would say the same. */
  readonly isFinal: boolean

  constructor(address: string, reason: string, isFinal = false) {
    super(`${address}: ${reason}`)
    this.reason = reason
    this.isFinal = isFinal
  }
}

/** No node has answered: the connection has failed, or something else has spoken. */
export class AdminUnanswered extends CommandFailed {
  /** Without the address of the node. */
  readonly reason: string
  /** No node listens there, so the request has not arrived. */
  readonly isAbsent: boolean

  constructor(address: string, reason: string, isAbsent = false) {
    super('unreachable', `${address}: ${reason}`)
    this.reason = reason
    this.isAbsent = isAbsent
  }
}
