import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'

/** Ends all claims of an erased user, even that of a restore: none brings them back. It is only compared, and no name stores it. */
export const erasedEpoch = Number.MAX_VALUE

/** What decides who holds a unique name. A part of the requests to entities. */
export type ClaimRequest =
  /** Unique name (`nam:alias:alice`): claims it for `holder`. → 'ok' (also if it is theirs) | 'taken' | 'later' (see `takesOver`) */
  | {
      readonly kind: 'name-claim'
      readonly holder: UserId | TopicName
      /** The epoch of the holder (Claims). */
      readonly epoch: number
      /** The name of a device, whose epochs are times. Whoever claimed it earlier has it no longer; up to 0.3.28: also later. */
      readonly takesOver?: true
      /** With `takesOver`: the time of who asks, ms. A claim with a time after that does not count as later. Without it a free name refuses an old claim. */
      readonly now?: number
      /** That holder has answered `alias-or-end`: what it claimed before this epoch is void. Owners up to 0.3.8 ignore it. */
      readonly takesFrom?: { readonly holder: UserId | TopicName; readonly before: number }
      /** For a restore. The holder is still deleted and knows nothing of it, so nobody takes the name from it, unless it is erased. */
      readonly restores?: true
    }
  /**
   * User or group, also a deleted one: does it carry this alias? If not, its epoch ends. → true | number (its claims
   * before this epoch are void) | null (an owner up to 0.3.8). With `restores` it only tells its epoch. → {@link LastEpoch} | 'live' (it
   * is there); owners up to 0.3.28 ignore that.
   */
  | { readonly kind: 'alias-or-end'; readonly tag: string; readonly restores?: true }
  /** Unique name: → its holder | null */
  | { readonly kind: 'name-find' }

/** Of a user or group that is not there. No `name-free` that it has sent names a higher one. */
export interface LastEpoch {
  readonly lastEpoch: number
}
