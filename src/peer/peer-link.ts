import { randomBytes } from 'node:crypto'
import { sometimes } from '../assert.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Cancel, Clock, Link, Queues, Random, Timers } from '../ports.ts'
import { afterLookup } from '../tcp/name-lookups.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { Backoff } from './backoff.ts'
import { FrameSocket } from './frame-socket.ts'
import {
  DialerHandshake,
  isExpulsion,
  nonceBytes,
  type Expulsion,
  type HandshakeDeps,
} from './handshake.ts'
import type { PeerAddress, PeerIdentity } from './identity.ts'
import type { TimeExchange } from './cluster-clock.ts'
import type { LinkReport } from './link-report.ts'
import type { PeerSettings } from './peer-settings.ts'
import { QueueProbe } from './queue-probe.ts'
import { RoundTrips } from './round-trips.ts'
import type { Transport } from './transport.ts'
import { isLogReach, type LogReach } from './witness.ts'

/** The number of the last bulk stream that a node has opened since its start, then those of its open streams to one node. */
export type OpenStreams = readonly [last: number, ...open: number[]]

/** Pings name the open bulk streams. So a receiver learns that one has ended, also if that connection passes nothing any more. */
export interface StreamLists {
  openTo(node: NodeIndex): OpenStreams
  endOthers(from: PeerIdentity, streams: OpenStreams): void
}

/** What links need from outside. All links of a node share one. */
export interface LinkDeps {
  readonly context: HandshakeDeps
  readonly settings: PeerSettings
  readonly transport: Transport
  readonly timers: Timers
  readonly clock: Clock
  readonly random: Random
  readonly report: LinkReport
  /** When bytes of a bulk stream were last reported, to this node or by it, monotonic ms. */
  readonly lastBulk: { at: number }
  bulks(): StreamLists
  /** Compares wall clocks: each pong has the time of the node that answers. */
  readonly times: TimeExchange | undefined
  /** Missing: nobody hears how long messages wait on the links. */
  readonly queues?: Queues | undefined
  /** A node that knows the secret refused this one for good. */
  expelled(reason: Expulsion, by: string): void
}

export interface PeerLinkEvents {
  /** The peer has proved who it is, and knows this node. From now on you may post messages. */
  up(peer: PeerIdentity): void
  /** The link was up and is gone. */
  down(why: string): void
  /** The peer has just answered a ping. */
  alive(): void
}

/**
 * The connection that this node makes to one other node. Only this side sends messages on it. The
 * other side sends its part of the handshake and signs of life. So there is one connection for each
 * direction between two nodes, and each can fail alone. It connects again and again until it is
 * closed.
 */
export class PeerLink implements Link {
  readonly target: NodeIndex
  readonly #address: PeerAddress
  readonly #deps: LinkDeps
  readonly #events: PeerLinkEvents
  readonly #backoff: Backoff
  #socket: FrameSocket | null = null
  /** Null until the handshake is done. */
  #peer: PeerIdentity | null = null
  #cancelTimer: Cancel = () => {}
  #isClosed = false
  #isOverfull = false
  #lastHeard = 0
  #lastTick = 0
  #lastPing = 0
  #roundTrips: RoundTrips
  /** Of the connection that is up. Null if nobody hears of its queue. */
  #probe: QueueProbe | null = null
  /** Who waits for the answer to a ping, and when that was posted, monotonic ms. Oldest first. */
  readonly #awaited: { readonly at: number; readonly tell: (hasArrived: boolean) => void }[] = []
  #whyLost: string | undefined
  /** How far the log of the peer had come at its last pong. It outlives connections. */
  #witnessed: LogReach | null = null
  /** A connection beside a plain link, which tries whether TLS works by now. */
  #trial: FrameSocket | null = null
  /** When the link came up, or the last trial ended, monotonic ms. */
  #lastTrial = 0

  constructor(target: NodeIndex, address: PeerAddress, deps: LinkDeps, events: PeerLinkEvents) {
    this.target = target
    this.#address = address
    this.#deps = deps
    this.#events = events
    const { backoffMinMs, backoffMaxMs } = deps.settings
    this.#backoff = new Backoff({ minMs: backoffMinMs, maxMs: backoffMaxMs }, deps.random)
    this.#roundTrips = new RoundTrips(deps.settings.slowRttMs)
  }

  /** The node at the other end. Null while the link is not up. */
  get peer(): PeerIdentity | null {
    return this.#peer
  }

  /** Average time between a ping and its answer, ms. Undefined before the first answer. */
  get rttMs(): number | undefined {
    return this.#roundTrips.averageMs
  }

  /** The shortest of these times of late. */
  get leastRttMs(): number | undefined {
    return this.#roundTrips.leastMs
  }

  /** True while answers come so late that failover is slow. */
  get isSlow(): boolean {
    return this.#roundTrips.isSlow
  }

  /** Why the link is not up, for people: how its last connection ended. */
  get whyDown(): string {
    return this.#whyLost ?? 'no answer yet, from it or from the name servers'
  }

  get waitingBytes(): number {
    return this.#peer === null ? 0 : (this.#socket?.waitingBytes ?? 0)
  }

  /** True if the link is up and not encrypted. */
  get isPlain(): boolean {
    return this.#peer !== null && this.#socket?.isPlain === true
  }

  /** Connects now, unless it is connected or connecting. */
  dial(): void {
    if (this.#isClosed || this.#socket !== null) return
    this.#cancelTimer()
    const { settings, timers, context, transport } = this.#deps
    const handshake = new DialerHandshake(context, this.target, 'link', randomBytes(nonceBytes))
    handshake.witnessed = this.#witnessed
    const dialled = { socket: transport.dial(this.#address), host: this.#address.host }
    const socket: FrameSocket = new FrameSocket(dialled.socket, {
      message: (message) => this.#receive(socket, handshake, message),
      closed: (why) => this.#lost(why),
    })
    this.#socket = socket
    socket.send(handshake.hello())
    this.#cancelTimer = afterLookup(dialled, timers, settings.handshakeMs, (why) =>
      socket.close(why),
    )
  }

  /**
   * Adds a message to the next flush. Returns false if the link is not up, if too much waits (the
   * next flush then starts the link anew), or if the message is larger than any may be. Never calls
   * back.
   */
  post(message: PeerMessage): boolean {
    const socket = this.#socket
    if (socket === null || this.#peer === null || this.#isOverfull) return false
    if (!socket.post(message)) {
      this.#deps.report.oversize(this.target, message[0])
      return false
    }
    // This is only noted here. Otherwise a caller could be called back from inside `post`.
    this.#isOverfull = socket.waitingBytes > this.#deps.settings.maxQueueBytes
    return !this.#isOverfull
  }

  /** Its ping leaves with the next flush. */
  whenArrived(tell: (hasArrived: boolean) => void): boolean {
    const at = this.#deps.clock.monotonic()
    if (!this.post([peerKinds.ping, at])) return false
    this.#awaited.push({ at, tell })
    return true
  }

  /** Writes what was posted. If too much waits, it drops everything and starts the link anew. */
  flush(): void {
    const socket = this.#socket
    if (socket === null || this.#peer === null) return
    if (this.#isOverfull) {
      sometimes(true, 'peer: queue over its bound, link reset')
      this.#deps.report.overflow(this.target, socket.waitingBytes)
      socket.close('queue over its bound')
      return
    }
    if (this.#probe?.wrote(socket.postedBytes) === true) {
      const now = this.#deps.clock.monotonic()
      if (this.#probe.begins(now)) socket.post([peerKinds.ping, now])
    }
    socket.flush()
  }

  /** Closes the connection, if there is one, and connects again. */
  reset(why: string): void {
    this.#socket?.close(why)
  }

  /** The peer has connected to this node, so it is there: connects without waiting any longer. */
  hurry(): void {
    this.#backoff.reset()
    this.dial()
  }

  /** Asks for a sign of life at once. */
  ping(): void {
    this.#ask()
    this.#socket?.flush()
  }

  /** Called several times within `pingEveryMs`. Posts pings for the next flush, and notices silence. */
  tick(now: number): void {
    const { settings } = this.#deps
    const sinceTick = now - this.#lastTick
    this.#lastTick = now
    if (this.#peer === null) return
    if (sinceTick > settings.pingEveryMs * 2) {
      // This process stood still. Answers may be waiting in the kernel.
      sometimes(true, 'peer: own stall forgiven to the peer')
      this.#lastHeard = now
    }
    if (this.isPlain && now - this.#lastTrial > settings.plainForMs) this.#tryTls()
    if (now - this.#lastHeard > settings.deadAfterMs) this.#socket?.close('no sign of life')
    else if (now - this.#lastPing >= settings.pingEveryMs) this.#ask()
  }

  /** Closes the link for good. Calls `down` if it was up. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#cancelTimer()
    this.#socket?.close('closed here')
  }

  /**
   * A link that breaks costs elections, so the plain one stays until the peer has answered by TLS. The end of the handshake
   * of TLS is not enough: the peer looks at our certificate only afterwards.
   */
  #tryTls(): void {
    const { settings, timers, clock, context, transport } = this.#deps
    if (transport.fallsBack !== true || this.#trial !== null) return
    const dialled = { socket: transport.dial(this.#address), host: this.#address.host }
    const cancel = afterLookup(dialled, timers, settings.handshakeMs, (why) => trial.close(why))
    const trial: FrameSocket = new FrameSocket(dialled.socket, {
      message: () => {
        trial.close('it has answered')
        if (!trial.isPlain) this.reset('TLS works now, and this link had none')
      },
      closed: () => {
        cancel()
        this.#trial = null
        this.#lastTrial = clock.monotonic()
      },
    })
    this.#trial = trial
    trial.send(new DialerHandshake(context, this.target, 'link', randomBytes(nonceBytes)).hello())
  }

  #ask(): void {
    if (this.#peer === null) return
    const now = this.#deps.clock.monotonic()
    this.#lastPing = now
    this.#socket?.post([peerKinds.ping, now, this.#deps.bulks().openTo(this.target)])
  }

  #receive(socket: FrameSocket, handshake: DialerHandshake, message: PeerMessage): void {
    if (this.#peer !== null) {
      this.#hearPong(message)
      return
    }
    const step = handshake.receive(message)
    if (step.send !== null) socket.send(step.send)
    if (step.refusal !== null) {
      const { host, port, name } = this.#address
      const by = step.byPeer ? 'peer' : 'us'
      const peer = `${name} ${host}:${port}`
      this.#deps.report.refused({ by, reason: step.refusal, peer })
      socket.finish(step.refusal)
      if (step.proven && isExpulsion(step.refusal)) this.#deps.expelled(step.refusal, peer)
    }
    if (step.peer === null) return
    this.#cancelTimer()
    socket.trust()
    socket.speak(handshake.version)
    this.#backoff.reset()
    this.#isOverfull = false
    this.#lastHeard = this.#deps.clock.monotonic()
    this.#lastTick = this.#lastHeard
    this.#lastTrial = this.#lastHeard
    const { queues } = this.#deps
    this.#probe = queues === undefined ? null : new QueueProbe(queues.watch('pings'))
    this.#peer = step.peer
    this.#events.up(step.peer)
    this.ping()
  }

  #hearPong(message: PeerMessage): void {
    if (message[0] !== peerKinds.pong) {
      this.#socket?.close('frame-malformed')
      return
    }
    const now = this.#deps.clock.monotonic()
    this.#lastHeard = now
    const asked = message[1]
    // A pong without a question is a sign of life: the peer is receiving bytes.
    if (typeof asked !== 'number' || asked <= 0 || asked > now) return
    if (this.#probe?.answered(asked, now) === true) return
    // Such a ping has waited behind much, so it tells nothing of the round trip.
    if (asked >= (this.#awaited[0]?.at ?? Infinity)) return this.#awaited.shift()?.tell(true)
    const took = now - asked
    const isQuiet = this.#deps.lastBulk.at < asked
    if (this.#roundTrips.add(took, isQuiet)) this.#deps.report.slow(this.target, took)
    this.#events.alive()
    const [, , agreed, machine, reach] = message
    if (isLogReach(reach)) this.#witnessed = reach
    if (typeof agreed !== 'number' || typeof machine !== 'number') return // from a node of version 0.1.0
    this.#deps.times?.heard(this.target, { agreed, machine }, took)
  }

  #lost(why: string): void {
    const wasUp = this.#peer !== null
    this.#whyLost = why
    this.#trial?.close(why)
    this.#socket = null
    this.#peer = null
    this.#roundTrips = new RoundTrips(this.#deps.settings.slowRttMs)
    this.#cancelTimer()
    if (!this.#isClosed) {
      const pause = this.#backoff.next()
      this.#cancelTimer = this.#deps.timers.after(pause, () => this.dial())
      this.#deps.report.lost(this.target, wasUp, why)
    }
    if (wasUp) this.#events.down(why)
    for (const { tell } of this.#awaited.splice(0)) tell(false)
  }
}
