import { sometimes } from '../assert.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { Cancel, Timers } from '../ports.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { CheckLogins, LoginTuple, Post } from '../wire/topic-messages.ts'
import type { Hub } from './hub.ts'

/** How often another node is asked, ms. */
const checkEveryMs = 2_000
/** Accounts in one question. Above: the others follow in the next ones. */
export const maxCheckedLogins = 1_000
/** Calls for other nodes share one user's part of all calls. Above: the account waits for the next round. */
const payer = 'other nodes'

export interface LoginDetourDeps {
  readonly partitions: number
  readonly hub: Pick<Hub, 'loginsWithoutLease' | 'ownerOf' | 'askIfReadable'>
  readonly post: Post
  /** The other members. */
  nodes(): Iterable<NodeIndex>
  readonly timers: Timers
}

/**
 * Ends revoked sessions on a node that does not hear the owner of their accounts. Without a lease their requests are
 * refused, but messages still come to them. So the node has others ask that owner (docs/internals/edge.md).
 */
export class LoginDetour {
  readonly close: Cancel
  readonly #deps: LoginDetourDeps
  /** The rest of a round through all accounts without a lease. Null: the next question begins one. */
  #round: Iterator<LoginTuple> | null = null
  /** The node that is asked in this round. Nobody says whether it reaches the owner, so each round goes to the next. */
  #via: NodeIndex = 0

  constructor(deps: LoginDetourDeps) {
    this.#deps = deps
    this.close = deps.timers.every(checkEveryMs, () => this.#askAnother())
  }

  /** Asks the owners for `from`, and tells it of the logins that are void. */
  check(from: NodeIndex, [, logins]: CheckLogins): void {
    const { hub, partitions } = this.#deps
    for (const login of logins)
      if (hub.ownerOf(partitionOf(login[0], partitions)) !== 0) void this.#checkOne(from, login)
  }

  async #checkOne(from: NodeIndex, [uid, known]: LoginTuple): Promise<void> {
    const { hub, post } = this.#deps
    const answer = await hub.askIfReadable(uid, { kind: 'serial' }, undefined, payer)
    if (typeof answer !== 'number') return
    // An account that was open with `known` has at least the next serial now. So this ends no later login, however late it comes.
    const closed = answer === 0
    const serial = closed ? known + 1 : answer
    sometimes(serial > known, 'edge: a revocation was found for another node')
    if (serial > known) post(from, [topicKinds.revoked, uid, serial, '', closed])
  }

  #askAnother(): void {
    const isNewRound = this.#round === null
    this.#round ??= this.#deps.hub.loginsWithoutLease()
    const logins: LoginTuple[] = []
    while (this.#round !== null && logins.length < maxCheckedLogins) {
      const next = this.#round.next()
      if (next.done === true) this.#round = null
      else logins.push(next.value)
    }
    if (logins.length > 0) this.#send(logins, isNewRound ? this.#via + 1 : this.#via)
  }

  /** To the first node from `first` on whose link takes it. */
  #send(logins: readonly LoginTuple[], first: NodeIndex): void {
    const nodes = [...this.#deps.nodes()].toSorted((a, b) => a - b)
    const inTurn = [...nodes.filter((it) => it >= first), ...nodes.filter((it) => it < first)]
    this.#via = inTurn.find((it) => this.#deps.post(it, [topicKinds.checkLogins, logins])) ?? 0
  }
}
