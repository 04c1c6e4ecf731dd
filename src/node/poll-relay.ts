import type { NodeIndex } from '../ids/node-index.ts'
import type { MessageRouter } from '../peer/message-router.ts'
import type { Peers } from '../peer/peers.ts'
import { PeerRequests } from '../peer/requests.ts'
import type { Respond } from '../peer/requests.ts'
import type { Clock, Metrics, Timers } from '../ports.ts'
import type { PollAnswer, PollRelay, PollRequest } from '../session/long-polling.ts'
import { peerKinds } from '../wire/peer-kinds.ts'

/** A poll is held for up to 25 s by the node that has the session. Above: its answer counts as lost, ms. */
const answerMs = 40_000
const kinds = { request: peerKinds.pollRequest, response: peerKinds.pollResponse }
/** A poll of no session, which nodes of every version answer at once: `gone`. Null, from 0.4.6 on: the message before it was dropped. */
const probe: PollRequest = { sid: '', message: null }

export interface PollRelayDeps {
  readonly self: NodeIndex
  readonly bootId: number
  readonly node: { readonly timers: Timers; readonly clock: Clock; readonly metrics: Metrics }
  readonly peers: Pick<Peers, 'post' | 'isUp'>
  readonly router: MessageRouter
  /** Serves what other nodes pass on. */
  serve(request: PollRequest): Promise<PollAnswer>
  /** Follows each message that `serve` has given. `passed` says whether it has left the other node, or is back. */
  underWay(sid: string, passed: Promise<boolean> | true): void
}

/**
 * Passes requests of clients that poll to the node that has their session, over the links between nodes.
 * See docs/decisions/0006-long-polling-over-peer-links.md.
 */
export class PeerPollRelay implements PollRelay {
  readonly self: NodeIndex
  readonly #deps: PollRelayDeps
  readonly #requests: PeerRequests
  /** How often the link to each node has gone down. */
  readonly #downs = new Map<NodeIndex, number>()
  /** Nodes whose last message has found its poll here. Their probe comes right behind it. */
  readonly #taken = new Set<NodeIndex>()

  constructor(deps: PollRelayDeps) {
    const { bootId, node, peers, router } = deps
    this.self = deps.self
    this.#deps = deps
    this.#requests = new PeerRequests({
      post: (to, message) => peers.post(to, message),
      bootId,
      serve: (from, body, reply) => void this.#serve(from, body as PollRequest, reply),
      timers: node.timers,
      clock: node.clock,
      metrics: node.metrics,
      kinds,
    })
    router.register(Object.values(kinds), (from, m) => void this.#requests.receive(from, m))
  }

  /** If a message may have been lost on the way, the session counts as gone: its client would go on with a gap (P4). */
  ask(to: NodeIndex, request: PollRequest): Promise<PollAnswer | 'unreachable'> {
    return new Promise((resolve) => {
      if (!this.#deps.peers.isUp(to)) return resolve('unreachable')
      this.#requests.ask(to, request, answerMs, (answer, end) => {
        if (Buffer.isBuffer(answer)) this.#taken.add(to)
        if (end === 'answer') resolve(answer as PollAnswer)
        else if (end === 'not-sent') resolve('unreachable')
        // What a client has sent may wait there for long, while its session takes no more.
        else resolve(end === 'timeout' && request.message !== null ? null : 'gone')
      })
    })
  }

  /** The link to a node is gone. */
  down(node: NodeIndex): void {
    this.#downs.set(node, (this.#downs.get(node) ?? 0) + 1)
    this.#taken.delete(node)
    this.#requests.down(node)
  }

  close(): void {
    this.#requests.close()
  }

  /** A message for a poll whose node has gone meanwhile, or is not linked yet, waits for the next poll. */
  async #serve(from: NodeIndex, request: PollRequest, reply: Respond): Promise<void> {
    const downs = this.#downs.get(from)
    // This node may have given up the poll, and told a client that was no longer there.
    const isDropped = request.sid === probe.sid && !this.#taken.delete(from)
    const answer = await this.#deps.serve(request)
    if (!Buffer.isBuffer(answer)) return reply(isDropped ? null : answer)
    if (this.#downs.get(from) === downs && this.#deps.peers.isUp(from)) {
      reply(answer)
      this.#deps.underWay(request.sid, this.#hasCaughtUp(from))
    } else {
      reply(await this.#deps.serve({ sid: request.sid, message: null, missed: answer }))
      this.#deps.underWay(request.sid, true)
    }
  }

  /** A link keeps its order: a node that answers has dealt with all that was sent to it before. */
  #hasCaughtUp(node: NodeIndex): Promise<boolean> {
    return new Promise((resolve) => {
      this.#requests.ask(node, probe, answerMs, (answer) => resolve(answer === 'gone'))
    })
  }
}
