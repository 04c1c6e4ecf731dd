import type { MemberState } from '../meta/meta-state.ts'
import type { FirstMember } from '../config/config.ts'
import type { Options } from '../config/options.ts'
import type { AdminRefusal } from './admin-refusals.ts'
import type { SecretRotation } from './secret-rotation.ts'

/**
 * What administrators may ask of any node. The admin endpoints call it, and the command line calls
 * the endpoints. Every answer that is not `ok` says what is wrong and what to do.
 */
export interface Administration {
  /**
   * Makes a token with which new nodes may join until it expires. Only this answer ever holds the
   * plain token.
   */
  newToken(validForMs: number): Promise<AdminAnswer<NewToken>>
  /** `id`: as in `tokens`. */
  revokeToken(id: string): Promise<AdminAnswer<null>>
  tokens(): readonly KnownToken[]
  /** The secret of the cluster can be changed. */
  readonly secret: Pick<SecretRotation, 'report' | 'rotate' | 'endOlder'>
  /**
   * Gives a new node its place in the cluster. The same boot id always gets the same answer.
   * `holdsData`: it has said that it is no edge, so it needs a zone where all have one.
   */
  admit(request: JoinRequest, holdsData?: boolean): Promise<AdminAnswer<Admission>>
  /** What a node with this token would be told of the cluster. It changes nothing. */
  preview(tokenHash: string): AdminAnswer<Pick<Admission, 'cluster'>>
  /**
   * `draining`: the cluster moves away whatever the node holds. `active`: the node may be given
   * partitions again.
   */
  setState(node: string, state: 'active' | 'draining'): Promise<AdminAnswer<MemberState>>
  /**
   * Removes a node for ever. `force`: the node will not come back, so it is removed although it
   * still holds partitions. `loseFiles`: also if it may have the only copies of files.
   */
  remove(node: string, force: boolean, loseFiles?: boolean): Promise<AdminAnswer<null>>
}

export type AdminAnswer<T> =
  | { readonly ok: true; readonly value: T }
  | {
      readonly ok: false
      /** For programs. */
      readonly error: AdminRefusal
      /** For people: what is wrong, and the cure. */
      readonly says: string
    }

export interface NewToken {
  readonly id: string
  readonly token: string
  readonly expiresAtMs: number
}

export interface KnownToken {
  /** The first 12 digits of the token's hash. */
  readonly id: string
  readonly expiresAtMs: number
}

export interface JoinRequest {
  readonly name: string
  readonly peer: string
  readonly client: string
  readonly zone: string
  readonly bootId: number
  readonly incarnation: string
  readonly tokenHash: string
}

/** What a new node must know to become a member. */
export interface Admission {
  readonly index: number
  readonly clusterId: string
  readonly cluster: {
    readonly name: string
    readonly profile: 'development' | 'production'
    readonly partitions: number
    readonly replicationFactor: number
    readonly virtualNodes: number
    /**
     * The options in which the cluster differs from the defaults. The new node begins with the
     * same.
     */
    readonly options: Partial<Options>
  }
  readonly members: readonly FirstMember[]
  /** The cluster's secrets (SecretBundle), sealed under a key that only the token can give. */
  readonly sealed: string
  /**
   * An HMAC under the secret, over all of this and the request: proves that nobody changed either
   * on the way.
   */
  readonly proof: string
}
