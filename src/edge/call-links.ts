import type { NodeIndex } from '../ids/node-index.ts'
import type { Clock, Counter, Metrics, Timers } from '../ports.ts'
import { LinkShares, sharedFromBytes, smallWeight, linkWeight } from '../wire/link-fill.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Post, RefusedMessage, TopicMessage } from '../wire/topic-messages.ts'

export interface CallLinksDeps {
  readonly post: Post
  /** Bytes that were posted to the node and have not left yet. Missing: none ever wait. */
  waitingBytes?(node: NodeIndex): number
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
}

/**
 * Sends calls while their link has room. The requests that a node holds may be several times what a link takes, and after a reset
 * all of them would be sent again at once.
 */
export class CallLinks {
  readonly #deps: CallLinksDeps
  readonly #refuse: (owner: NodeIndex, refusal: RefusedMessage) => void
  readonly #shares = new LinkShares()
  readonly #refused: Counter

  /** `refuse` gets what an overloaded owner would answer. Never at once: its caller might overtake calls that are being sent again. */
  constructor(deps: CallLinksDeps, refuse: (owner: NodeIndex, refusal: RefusedMessage) => void) {
    this.#deps = deps
    this.#refuse = refuse
    this.#refused = deps.metrics.counter(
      'calls_link_full_total',
      'Calls refused because too much waited in the link to their owner',
    )
  }

  /** False: it was not sent, and no answer will come. Calls without a `payer` have one share for each kind. */
  send(owner: NodeIndex, payer: string, call: number, message: TopicMessage): boolean {
    const deps = this.#deps
    const waiting = deps.waitingBytes?.(owner) ?? 0
    if (waiting <= sharedFromBytes) return deps.post(owner, message)
    const key = `${owner} ${payer === '' ? message[0] : payer}`
    const [weight, now] = [linkWeight(message), deps.clock.monotonic()]
    const shares = this.#shares
    const isTaken =
      shares.admits(key, weight, waiting, now) ||
      (signalOf(message) !== undefined && shares.admitsSignal(key, weight, waiting, now)) ||
      (weight <= smallWeight &&
        isUrgent(message) &&
        shares.takes(`${owner} urgent ${message[0]}`, weight, now))
    if (isTaken) return deps.post(owner, message)
    this.#refused.add()
    deps.timers.soon(() => this.#refuse(owner, [topicKinds.refused, call, 'queue-full', 0, 0]))
    return true
  }
}

/**
 * These have a share even of a full link. Without checks of logins, users could not reach the other owners either. And no app
 * learns that its hang-up was refused, so the call would go on.
 */
function isUrgent(message: TopicMessage): boolean {
  if (message[0] === topicKinds.entityRequest) return message[3].kind === 'serial'
  return signalOf(message) === 'hang-up'
}

/** What the message says in a voice or video call, if it belongs to one. */
function signalOf(message: TopicMessage): string | undefined {
  if (message[0] !== topicKinds.request) return undefined
  const command = message[4]
  return command.kind === 'note' && command.what === 'call' ? command.event : undefined
}
