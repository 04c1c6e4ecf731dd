import { assert } from '../assert.ts'
import type { Random } from '../ports.ts'
import type { Index, RaftId, Term } from './entry.ts'
import type { ConfState } from './entry.ts'
import type { Role } from './ready.ts'

export interface RaftConfig {
  /** The id of this node in the group. Never 0, and never used for another member again. */
  readonly id: RaftId
  /**
   * A follower that hears no leader for this many ticks, and up to as many again at random,
   * campaigns.
   */
  readonly electionTick: number
  /** Ticks between heartbeats. It must be below `electionTick`; a tenth of it is a good value. */
  readonly heartbeatTick: number
  /** How many appends may be on their way to one follower. Above: wait for an answer. */
  readonly maxInflightMsgs: number
  /** The same in bytes. One message may go above it. */
  readonly maxInflightBytes: number
  /**
   * The same for a follower that catches up: the next entry for it is committed already. It is asked for before each such
   * append, so that a host can divide one bound among many groups. Above 0. Missing: `maxInflightBytes`.
   */
  readonly catchUpBytes?: (follower: RaftId) => number
  /** The same for every follower, as far as its link has room now. Above 0. Missing: `maxInflightBytes`. */
  readonly linkBytes?: (follower: RaftId) => number
  /** Bytes of entries in one append. A single entry may be larger. */
  readonly maxSizePerMsg: number
  /** Bytes of committed entries in one Ready. A single entry may be larger. */
  readonly maxCommittedSizePerReady: number
  /**
   * Bytes of entries that the host is applying. One entry may go above it. Above: no more are
   * handed out.
   */
  readonly maxApplyingBytes: number
  /** In place of that. It is asked for each time, so that a host can lower it while it has much to apply in other groups. Above 0. */
  readonly applyWindowBytes?: () => number
  /** Bytes of proposals that are not committed yet. Above: further proposals are refused. */
  readonly maxUncommittedBytes: number
  /** Ask the others before raising the term (thesis 9.6). */
  readonly preVote: boolean
  /**
   * A leader that hears no quorum steps down, and followers that have just heard their leader
   * refuse to vote (thesis 6.2, 4.2.3).
   */
  readonly checkQuorum: boolean
  /**
   * A leader that is no longer a voter steps down once the others have what it has (membership.ts).
   */
  readonly stepDownOnRemoval: boolean
  /**
   * Followers hear at once how far is committed. Otherwise they hear it with the next append or
   * heartbeat, so that a lone entry costs half the messages. What opens a term or changes members is
   * always told at once.
   */
  readonly promptCommit: boolean
  /** The last index that was applied before the restart. 0 for a new group. */
  readonly applied: Index
  readonly random: Random
  /** Called for each event, for logs and metrics. It must not call back into this object. */
  readonly trace?: (event: RaftEvent) => void
}

/**
 * Why a member campaigns: it heard no leader for an election timeout, the connection to its leader
 * broke, its leader passed on the leadership, or the host asked for it.
 */
export type CampaignCause = 'timeout' | 'lost-link' | 'transfer' | 'asked'

export type RaftEvent =
  | {
      readonly kind: 'role'
      readonly role: Role
      readonly term: Term
      readonly lead: RaftId
      /**
       * Of the newest campaign of this member. The campaign is on while the member is a candidate.
       */
      readonly cause: CampaignCause
    }
  | { readonly kind: 'vote'; readonly term: Term; readonly to: RaftId; readonly granted: boolean }
  | { readonly kind: 'quorum-lost'; readonly term: Term }
  | { readonly kind: 'campaign-held'; readonly reason: 'not-a-voter' | 'unapplied-conf-change' }
  | { readonly kind: 'conf'; readonly conf: ConfState }
  | { readonly kind: 'snapshot-sent'; readonly to: RaftId; readonly index: Index }
  | { readonly kind: 'snapshot-restored'; readonly index: Index }
  | {
      readonly kind: 'transfer'
      readonly to: RaftId
      readonly stage: 'started' | 'sent' | 'aborted'
    }

/** Only a mistake in how the node is put together can break these bounds. */
export function checkConfig(config: RaftConfig): void {
  const { id, applied, electionTick, heartbeatTick } = config
  const whole = [config.maxInflightMsgs, config.maxInflightBytes, config.maxSizePerMsg]
  whole.push(config.maxCommittedSizePerReady, config.maxApplyingBytes, config.maxUncommittedBytes)
  assert(Number.isSafeInteger(id) && id > 0, 'RAFT-1', { id })
  assert(Number.isSafeInteger(applied) && applied >= 0, 'RAFT-1', { applied })
  assert(heartbeatTick >= 1, 'RAFT-1', { heartbeatTick })
  assert(electionTick > heartbeatTick, 'RAFT-1', { electionTick, heartbeatTick })
  assert(
    whole.every((bound) => bound >= 1),
    'RAFT-1',
    { whole },
  )
}
