import type { NodeIndex } from '../ids/node-index.ts'
import { Shares } from '../limits.ts'
import type { MessageRouter } from '../peer/message-router.ts'
import type { Peers } from '../peer/peers.ts'
import { PeerRequests } from '../peer/requests.ts'
import type { Respond } from '../peer/requests.ts'
import type { Clock, Gauge, Link, Metrics, Timers } from '../ports.ts'
import { lostMessage } from '../session/long-poll.ts'
import type { PollAnswer, PollRelay, PollRequest } from '../session/long-polling.ts'
import { keptCopy } from '../tcp/read-chunks.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import { PollWindow } from './poll-window.ts'

/** A poll is held for up to 25 s by the node that has the session. Above: its answer counts as lost, ms. */
const answerMs = 40_000
/** Requests without an answer. A poll stays one after its client has hung up, so one address may have only as many as are free. Above: `unreachable`. */
export const maxPassedOn = 65_536
/** Messages whose write was cut, on their way back, bytes; one address may have as much as is free. Above: they are dropped, and their sessions end. */
const maxReturningBytes = 4 * 1024 * 1024
const kinds = { request: peerKinds.pollRequest, response: peerKinds.pollResponse }
/** A poll of no session, which nodes of every version answer at once: `gone`. Null, from 0.4.6 on: the message before it was dropped. */
const probe: PollRequest = { sid: '', message: null }

type Done = (answer: PollAnswer | 'unreachable') => void

export interface PollRelayDeps {
  readonly self: NodeIndex
  readonly bootId: number
  readonly node: { readonly timers: Timers; readonly clock: Clock; readonly metrics: Metrics }
  readonly peers: Pick<Peers, 'post' | 'isUp'> & {
    linkTo(node: NodeIndex): Pick<Link, 'whenArrived'> | undefined
  }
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
  readonly #windows = new Map<NodeIndex, PollWindow>()
  readonly #waiting: Gauge
  /** Requests without an answer, by the address of their client. */
  readonly #passedOn = new Shares()
  readonly #returning = new Shares()
  #returningBytes = 0

  constructor(deps: PollRelayDeps) {
    const { bootId, node, peers, router } = deps
    this.self = deps.self
    this.#deps = deps
    this.#waiting = node.metrics.gauge(
      'poll_messages_waiting',
      'Messages from and to clients that poll through another node, which wait for room on the link',
    )
    this.#requests = new PeerRequests({
      post: (to, message) => peers.post(to, message),
      bootId,
      serve: (from, body, reply) => void this.#serve(from, ownRequest(body as PollRequest), reply),
      timers: node.timers,
      clock: node.clock,
      metrics: node.metrics,
      kinds,
      maxOutstanding: maxPassedOn,
    })
    router.register(Object.values(kinds), (from, m) => void this.#requests.receive(from, m))
  }

  /** If a message may have been lost on the way, the session counts as gone: its client would go on with a gap (P4). */
  ask(to: NodeIndex, request: PollRequest): Promise<PollAnswer | 'unreachable'> {
    const { address, message, missed } = request
    return new Promise((resolve) => {
      const send = (): void => this.#send(to, request, resolve)
      if (address === undefined || !this.#deps.peers.isUp(to)) send()
      else if (missed !== undefined) this.#return(to, { ...request, address, missed }, resolve)
      else if (message === null) send()
      else this.#windowOf(to).offer(address, message.length, send, () => resolve('unreachable'))
    })
  }

  /** Polls do not wait for room. So this must not either, or the next message of its session would overtake it (P4). */
  #return(
    to: NodeIndex,
    request: PollRequest & { address: string; missed: Buffer },
    done: Done,
  ): void {
    const { address, missed } = request
    if (!this.#returning.admits(address, maxReturningBytes - this.#returningBytes)) {
      return this.#send(to, { ...request, missed: lostMessage }, done)
    }
    const bytes = missed.length
    this.#returning.take(address, bytes)
    this.#returningBytes += bytes
    this.#send(to, request, (answer) => {
      this.#returning.leave(address, bytes)
      this.#returningBytes -= bytes
      done(answer)
    })
  }

  #send(to: NodeIndex, request: PollRequest, done: Done): void {
    const { address = '' } = request
    const hasPlace = this.#passedOn.admits(address, maxPassedOn - this.#requests.outstanding)
    if (!hasPlace || !this.#deps.peers.isUp(to)) return done('unreachable')
    this.#passedOn.take(address)
    this.#requests.ask(to, request, answerMs, (answer, end) => {
      this.#passedOn.leave(address)
      if (Buffer.isBuffer(answer)) this.#taken.add(to)
      if (end === 'answer') done(ownAnswer(answer as PollAnswer))
      else if (end === 'not-sent') done('unreachable')
      // What a client has sent may wait there for long, while its session takes no more.
      else done(end === 'timeout' && request.message !== null ? null : 'gone')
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

  /** A message for a poll waits for the next one if the other node has gone meanwhile, is not linked yet, or its link has no room in time. */
  async #serve(from: NodeIndex, request: PollRequest, reply: Respond): Promise<void> {
    const downs = this.#downs.get(from)
    // This node may have given up the poll, and told a client that was no longer there.
    const isDropped = request.sid === probe.sid && !this.#taken.delete(from)
    const answer = await this.#deps.serve(request)
    if (!Buffer.isBuffer(answer)) return reply(isDropped ? null : answer)
    const { sid, address = '' } = request
    const giveBack = (): void => void this.#giveBack(sid, answer, reply)
    const send = (): void => {
      if (this.#downs.get(from) !== downs || !this.#deps.peers.isUp(from)) return giveBack()
      reply(answer)
      this.#deps.underWay(sid, this.#hasCaughtUp(from))
    }
    this.#windowOf(from).offer(address, answer.length, send, giveBack)
  }

  async #giveBack(sid: string, missed: Buffer, reply: Respond): Promise<void> {
    reply(await this.#deps.serve({ sid, message: null, missed }))
    this.#deps.underWay(sid, true)
  }

  #windowOf(node: NodeIndex): PollWindow {
    return this.#windows.getOrInsertComputed(node, () => {
      const link = () => this.#deps.peers.linkTo(node)
      return new PollWindow({ link, timers: this.#deps.node.timers, counted: this.#counted })
    })
  }

  readonly #counted = (): void =>
    this.#waiting.set(this.#windows.values().reduce((sum, it) => sum + it.waiting, 0))

  /** A link keeps its order: a node that answers has dealt with all that was sent to it before. */
  #hasCaughtUp(node: NodeIndex): Promise<boolean> {
    return new Promise((resolve) => {
      this.#requests.ask(node, probe, answerMs, (answer) => resolve(answer === 'gone'))
    })
  }
}

/** Its message may wait for long, and counts by its length. As it comes from a link, it keeps a whole frame in memory. */
function ownRequest(request: PollRequest): PollRequest {
  const { message, missed } = request
  if (missed !== undefined) return { ...request, missed: keptCopy(missed) }
  return message === null ? request : { ...request, message: keptCopy(message) }
}

/** The same for a message that waits for its client. */
function ownAnswer(answer: PollAnswer): PollAnswer {
  return Buffer.isBuffer(answer) ? keptCopy(answer) : answer
}
