import { BrokenInvariant } from '../assert.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Logger, Timers } from '../ports.ts'
import type { ScheduledLists } from '../edge/scheduled.ts'
import type { Topics } from '../edge/topics.ts'
import type { ActedFor } from './acted-for.ts'
import type { AddressGate } from './address-gate.ts'
import type { RequestMemory } from './address-shares.ts'
import type { SessionOptions } from './session-options.ts'
import type { Codes } from './codes.ts'
import type { Heartbeat } from './heartbeat.ts'
import type { LoginProviders } from './login-providers.ts'
import type { NewConnections } from './new-connections.ts'
import type { Owed } from './owed.ts'
import type { PasswordQueue } from './password-queue.ts'
import type { SessionMetrics } from './session-metrics.ts'
import type { SessionTable } from './session-table.ts'
import type { SignUpPolicy } from './sign-up.ts'
import type { TokenMint } from './token.ts'

/**
 * Makes new names that nobody in the cluster ever had. Each method throws if the clock is too far
 * behind to be sure.
 */
export interface IdSource {
  user(): UserId
  group(): TopicName
  session(): string
}

/** What all sessions of a node share, so that each needs only one reference. */
export interface SessionDeps {
  /** No step asks without a deadline. Those of a request get theirs from `forRequest`. */
  readonly topics: Omit<Topics, 'ask' | 'order'> & {
    ask(...question: Required<Parameters<Topics['ask']>>): ReturnType<Topics['ask']>
    order(...request: Required<Parameters<Topics['order']>>): ReturnType<Topics['order']>
  }
  readonly options: SessionOptions
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: SessionMetrics
  readonly mint: IdSource
  readonly table: SessionTable
  readonly newConnections: Pick<NewConnections, 'paidBy' | 'requestedBy'>
  readonly heartbeat: Heartbeat
  readonly tokens: TokenMint
  readonly passwords: PasswordQueue
  readonly signUp: SignUpPolicy
  /** How many others each user may approach. */
  readonly contacts: AddressGate
  readonly actedFor: ActedFor
  readonly scheduledLists: ScheduledLists
  readonly owed: Owed
  /** Requests that have begun or wait. */
  readonly requestMemory: RequestMemory
  /** Null: nothing here can send codes. */
  readonly codes: Codes | null
  /** Null: only this cluster says who somebody is. */
  readonly providers: LoginProviders | null
}

/** Returns what `mint` makes. Null if it cannot make anything now; the client then gets 503. */
export function minted<T>(mint: () => T, logger: Logger): T | null {
  try {
    return mint()
  } catch (error) {
    if (error instanceof BrokenInvariant) throw error
    logger.warn({ error: String(error) }, 'no id could be minted')
    return null
  }
}
