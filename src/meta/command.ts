import type { NodeIndex } from '../ids/node-index.ts'
import type { Table } from '../ring/table.ts'
import type { MemberState, MetaState } from './meta-state.ts'

/**
 * A request to the meta group. Commands go through the log, and every node applies them in the same
 * way. So everything that may differ between nodes (the clock, the hash of a token) is part of the
 * command. `expect` is what the sender saw: if two requests contradict each other, the second is
 * refused as `conflict`.
 */
export type MetaCommand =
  /** The first command of a cluster. It carries the whole state that the seed gives. */
  | { readonly kind: 'bootstrap'; readonly state: MetaState }
  | AddMember
  /**
   * A node says where it can be reached now, and names its boot id and its disk. If a newer run of
   * it has said so before: `conflict`. The leader adds the role when an edge has reported it. Older
   * versions ignore that, so it changes what is decided and never what is accepted.
   */
  | {
      readonly kind: 'set-address'
      readonly index: NodeIndex
      readonly address: string
      readonly clientAddress: string
      readonly bootId: number
      readonly incarnation: string
      readonly role?: 'edge'
    }
  /** From joining to active, and from active to draining or back. */
  | {
      readonly kind: 'set-state'
      readonly index: NodeIndex
      readonly expect: MemberState
      readonly state: 'active' | 'draining'
    }
  /**
   * For ever. The node must hold nothing any more, unless `force` says that it will not come back.
   */
  | {
      readonly kind: 'remove-member'
      readonly index: NodeIndex
      readonly expect: MemberState
      readonly force: boolean
      /** The leader refuses it while files might be lost with the node. Nodes up to 0.3.33 neither say nor heed that. */
      readonly keepsFiles?: boolean
    }
  | {
      readonly kind: 'new-token'
      readonly hash: string
      readonly expiresAtMs: number
      readonly nowMs: number
      readonly sealed: string
    }
  | { readonly kind: 'revoke-token'; readonly hash: string }
  /** `base`: the version from which `table` was computed. Its own version is one higher. */
  | { readonly kind: 'set-table'; readonly base: number; readonly table: Table }
  | { readonly kind: 'set-format'; readonly expect: number; readonly version: number }

export interface AddMember {
  readonly kind: 'add-member'
  readonly name: string
  readonly address: string
  readonly clientAddress: string
  readonly zone: string
  readonly bootId: number
  readonly incarnation: string
  /** SHA-256 of the join token, hex. */
  readonly tokenHash: string
  /**
   * Wall clock of the leader when it proposed this, ms since 1970. It decides whether tokens have
   * expired.
   */
  readonly nowMs: number
}

/** Why a command changed nothing. Every node comes to the same result. */
export type MetaRefusal =
  | 'not-bootstrapped'
  | 'already-bootstrapped'
  | 'bad-name'
  | 'bad-address'
  | 'name-taken'
  | 'address-taken'
  | 'indexes-used-up'
  | 'token-unknown'
  | 'token-expired'
  | 'too-many-tokens'
  | 'no-such-member'
  /**
   * The node has another disk than the cluster knows. What it held is lost, so it must join as a
   * new member.
   */
  | 'wiped-disk'
  /** The state is not what the sender saw: somebody else was faster. */
  | 'conflict'
  /** A member in this state cannot get into that one. */
  | 'bad-transition'
  /** No member would be left to hold anything. */
  | 'last-member'
  /** The table still has partitions for the member. */
  | 'still-holds'
  | 'bad-table'
  | 'bad-version'
  /** The leader cannot read what another node has sent, and did not put it into the log. */
  | 'bad-request'
  /**
   * The leader has looked at the copies of what the node holds, and did not put the command into
   * the log (removal.ts).
   */
  | 'endangers'
  | 'endangers-files'
  | 'too-few-copies'

/** `value`: the index that add-member grants, or the new version of set-table. Otherwise 0. */
export type MetaResult =
  | { readonly ok: true; readonly value: number }
  | { readonly ok: false; readonly error: MetaRefusal }

export interface Applied {
  /** The same object as before if the command changed nothing. */
  readonly state: MetaState | null
  readonly result: MetaResult
}
