import { sometimes } from '../assert.ts'
import type { SessionId } from '../chat/command.ts'
import type { Revocation } from '../chat/outcome.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Post, PrincipalTuple, PrincipalWithTerm } from '../wire/topic-messages.ts'
import { topicKinds } from '../wire/topic-messages.ts'

export interface RevocationsDeps {
  readonly self: NodeIndex
  readonly post: Post
  /** The other members. */
  nodes(): Iterable<NodeIndex>
  /** True if this node knows that the login of the session was revoked. */
  isRevoked(uid: UserId, serial: number, sid: SessionId): boolean
}

/**
 * The owner's part in ending logins: tells every node, and refuses later requests of such a login.
 */
export class Revocations {
  readonly #deps: RevocationsDeps

  constructor(deps: RevocationsDeps) {
    this.#deps = deps
  }

  /** `principal` is undefined if the request comes from a node of version 0.1.0. */
  refuses(
    uid: UserId,
    sid: SessionId,
    principal: PrincipalTuple | PrincipalWithTerm | undefined,
  ): boolean {
    if (principal === undefined) return false
    const isRevoked = this.#deps.isRevoked(principal[0] ?? uid, principal[1], sid)
    sometimes(isRevoked, 'owner: a request on a revoked login was refused')
    return isRevoked
  }

  /** Call it after the commit. The user may have sessions on any node, including this one. */
  tell({ revoked }: { readonly revoked?: Revocation }): void {
    if (revoked === undefined) return
    const { uid, serial, by, closed, before = serial - 1 } = revoked
    const { self, post } = this.#deps
    for (const node of [self, ...this.#deps.nodes()])
      post(node, [topicKinds.revoked, uid, serial, by, closed, before])
  }
}
