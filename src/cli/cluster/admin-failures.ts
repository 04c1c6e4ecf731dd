import { setTimeout as pause } from 'node:timers/promises'
import type { Silence } from '../../admin/admin-call.ts'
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

/** A node has no such endpoint, so it has done nothing. */
export class UnknownRequest extends AdminUnclear {
  constructor(address: string, error: string) {
    const cure = 'If that node is older than this command, upgrade all nodes'
    super(address, `it answered 404, ${error}. ${cure}`)
  }
}

/** No node has answered: the connection has failed, or something else has spoken. */
export class AdminUnanswered extends CommandFailed {
  /** Without the address of the node. */
  readonly reason: string
  /** No node listens there, so the request has not arrived. */
  readonly isAbsent: boolean
  readonly silence: Silence

  constructor(address: string, reason: string, silence: Silence = 'other') {
    super('unreachable', `${address}: ${reason}`)
    this.reason = reason
    this.isAbsent = silence === 'absent'
    this.silence = silence
  }
}

/** A request whose connections break is sent so often. Above: it fails with the last reason. */
export const maxTries = 4
/**
 * So often if they are cut, and a node has answered there before. A cut costs little time, and a command may need thousands of
 * requests: where 3 of 10 are cut, 4 tries lose one request in 120, and these one in two million.
 */
export const maxCutTries = 12
/** Between two tries, ms. */
const breakPauseMs = 200

/** Perhaps only the connection has failed. The node may have carried the request out. */
export function isBreak(error: unknown): error is AdminUnanswered {
  return error instanceof AdminUnanswered && ['cut', 'late'].includes(error.silence)
}

/** Such a break that is not silence. */
export function isCut(error: unknown): boolean {
  return error instanceof AdminUnanswered && error.silence === 'cut'
}

/**
 * Repeats an attempt whose connection has broken, which must do no harm. It hears how many came `before` it, and `isRepeated` how
 * many have `failed`.
 */
export async function despiteBreaks<T>(
  attempt: (before: number) => Promise<T>,
  isRepeated: (error: unknown, failed: number) => boolean | Promise<boolean> = isBreak,
  tries = maxTries,
): Promise<T> {
  for (let before = 0; ; before++) {
    try {
      return await attempt(before)
    } catch (error) {
      if (before + 1 >= tries || !(await isRepeated(error, before + 1))) throw error
    }
    await pause(breakPauseMs)
  }
}

/** The time limits of the first tries of a long request, ms. Two tries with its whole time follow. */
const earlyLimitsMs = [15_000, 60_000, 240_000]

/**
 * For a request that changes nothing, and that a node may work on in silence for `longestMs`. Behind a proxy not even TCP tells
 * that from a dead connection, so it is sent anew with more and more time.
 */
export function withGrowingTime<T>(
  longestMs: number,
  attempt: (timeoutMs: number) => Promise<T>,
): Promise<T> {
  const tries = earlyLimitsMs.length + 2
  return despiteBreaks((before) => attempt(earlyLimitsMs[before] ?? longestMs), isBreak, tries)
}
