import { EventEmitter } from 'node:events'
import { MemoryShare } from '../../src/limits.ts'
import { PeerPollRelay } from '../../src/node/poll-relay.ts'
import { MessageRouter } from '../../src/peer/message-router.ts'
import { noMetrics } from '../../src/ports.ts'
import type { HttpCall } from '../../src/session/http-route.ts'
import type { LongPoll } from '../../src/session/long-poll.ts'
import { LongPolling } from '../../src/session/long-polling.ts'
import { Session } from '../../src/session/session.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { UnfinishedMessages } from '../../src/session/unfinished-messages.ts'
import { UntakenFrames } from '../../src/session/untaken-frames.ts'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { VirtualEdge } from '../session/virtual-edge.ts'
import type { World, WorldNode } from './world.ts'

/** So few that a client which does not poll soon gets its messages by pull. */
const bounds = { frames: 48, bytes: 4 * 1024 * 1024 }

/** Status 0: the connection has broken. */
export type Answered = (status: number, body: string) => void

/** One request by HTTP, as much of it as long polling uses. */
export class Exchange extends EventEmitter {
  destroyed = false
  writableFinished = false
  readonly socket = { errored: null, setTimeout() {}, destroy: () => this.break() }
  readonly req
  readonly #answered: Answered
  #status = 0

  constructor(body: string, answered: Answered) {
    super()
    this.#answered = answered
    async function* iterator() {
      yield Buffer.from(body)
    }
    const headers = { 'content-length': body.length }
    this.req = { headers, rawHeaders: [], socket: this.socket, iterator }
  }

  writeHead(status: number): void {
    this.#status = status
  }

  end(body: Buffer): void {
    this.writableFinished = true
    this.giveUp()
    this.#answered(this.#status, String(body))
  }

  /** The client hangs up, and the node notices that. */
  giveUp(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.emit('close')
  }

  break(): void {
    if (this.destroyed) return
    this.giveUp()
    this.#answered(0, '')
  }
}

/** Real long polling of one node, whose requests go over the links of its world. */
export class PollNode {
  readonly edge: VirtualEdge
  /** The connection of the latest session, and all that was sent to it. */
  latest: { readonly poll: LongPoll; readonly frames: string[] } | null = null
  readonly #world: World
  readonly #node: WorldNode
  readonly #polling: LongPolling
  readonly #memory = new MemoryShare(Infinity, { set() {} })
  readonly #serving = new Set<Exchange>()
  readonly #up = new Set<number>()
  /** Responses that wait for their link, as in src/peer/peer.ts. */
  readonly #kept = new Map<number, PeerMessage[]>()
  #count = 0

  /** `onDown`: a link has gone down. */
  constructor(world: World, node: WorldNode, isLinked: boolean, onDown: () => void) {
    const { clock, timers, index } = (this.#node = node)
    const [memory, router] = [this.#memory, new MessageRouter(noMetrics)]
    this.#world = world
    this.edge = new VirtualEdge(world, node)
    for (const other of isLinked ? world.nodes : []) this.#up.add(other.index)
    const relay: PeerPollRelay = new PeerPollRelay({
      self: index,
      bootId: world.starts,
      node: { clock, timers, metrics: noMetrics },
      peers: {
        isUp: (to) => this.#up.has(to),
        post: (to, message) => this.#post(to, message),
        linkTo: () => undefined,
      },
      router,
      serve: (request) => this.#polling.serve(request),
      underWay: (sid, passed) => this.#polling.underWay(sid, passed),
    })
    const untaken = new UntakenFrames(memory, timers, { add() {} })
    this.#polling = new LongPolling({
      clock,
      timers,
      messageBounds: { maxBytes: 4_096, maxSkippedBytes: 4_096 },
      queueBounds: new TurnFlusher(timers, bounds, { memory, untaken }),
      unfinished: new UnfinishedMessages(memory, { add() {} }),
      relay,
      newConnections: this.edge.deps.newConnections,
      charge() {},
      admits: () => null,
      begin: (poll) => this.#begin(poll),
    })
    this.#overhear(router, (other) => [onDown(), relay.down(other)])
    node.sockets.add(() => this.#stop())
  }

  /** What it still holds. */
  get left(): string[] {
    const { table, heartbeat } = this.edge.deps
    const counts = {
      sessions: table.size,
      pulses: heartbeat.size,
      connections: this.#polling.size,
      requests: this.#serving.size,
      bytes: this.#memory.bytes,
    }
    return Object.entries(counts).flatMap(([what, n]) => (n === 0 ? [] : `${n} ${what}`))
  }

  request(sid: string, body: string, answered: Answered): Exchange {
    const response = new Exchange(body, answered)
    const call = { request: response.req, response, query: new URLSearchParams({ sid }) }
    this.#serving.add(response)
    const done = this.#polling.route.handle({ ...call, address: '' } as unknown as HttpCall)
    void done?.then(() => this.#serving.delete(response))
    return response
  }

  #begin(poll: LongPoll): boolean {
    const { frames } = (this.latest = { poll, frames: [] as string[] })
    const push = poll.push.bind(poll)
    poll.push = (bytes) => frames.push(String(bytes)) > 0 && push(bytes)
    const sid = `p${this.#world.starts}-${this.#node.index}-${this.#count++}`
    poll.listener = new Session(this.edge.deps, poll, sid, '')
    return true
  }

  #stop(): void {
    if (this.#node.isDead) for (const exchange of this.#serving) exchange.break()
    else this.#node.timers.soon(() => this.#node.sockets.add(() => this.#stop()))
    for (const session of this.edge.deps.table.all()) session.sendAwayNow()
  }

  #post(to: number, message: PeerMessage): boolean {
    const { isDead, index } = this.#node
    if (isDead) return false
    if (this.#up.has(to) && this.#world.post(index, to, message as TopicMessage)) return true
    if (message[0] !== peerKinds.pollResponse) return false
    return this.#kept.getOrInsert(to, []).push(message) > 0
  }

  /** The world tells only the topics of its links. */
  #overhear(router: MessageRouter, down: (other: number) => void): void {
    const { topics } = this.#node
    const receive = topics.receive.bind(topics)
    const [nodeUp, nodeDown] = [topics.nodeUp.bind(topics), topics.nodeDown.bind(topics)]
    const kinds: readonly number[] = [peerKinds.pollRequest, peerKinds.pollResponse]
    topics.receive = (from, message) => {
      if (!kinds.includes(message[0])) return receive(from, message)
      router.receive(from, message.map(withBuffers) as unknown as PeerMessage)
    }
    topics.nodeUp = (other) => {
      const kept = this.#kept.get(other)?.splice(0) ?? []
      this.#up.add(other)
      for (const response of kept) this.#post(other, response)
      nodeUp(other)
    }
    topics.nodeDown = (other) => {
      this.#up.delete(other)
      this.#kept.delete(other)
      down(other)
      nodeDown(other)
    }
  }
}

/** The copies of a world have plain bytes, where a link gives Buffers. */
function withBuffers(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, withBuffers(it)]))
}
