import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Cancel } from '../ports.ts'
import { firstRoomKind, peerKinds } from '../wire/peer-kinds.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { reportBytes } from './bulk-window.ts'
import { FrameSocket } from './frame-socket.ts'
import { AcceptorHandshake, isExpulsion, nonceBytes, refusalMessage } from './handshake.ts'
import type { Purpose, HandshakeRefusal } from './handshake.ts'
import type { PeerIdentity } from './identity.ts'
import type { LinkDeps, OpenStreams } from './peer-link.ts'

/**
 * What happens on an accepted connection. Before the peer has proved who it is, only `closed` is
 * called.
 */
export interface IncomingEvents {
  /** The peer has proved who it is. Return null to go on, or the reason to refuse it. */
  proven(incoming: Incoming, peer: PeerIdentity): HandshakeRefusal | null
  message(incoming: Incoming, message: PeerMessage): void
  closed(incoming: Incoming, why: string): void
}

/**
 * A connection that another node made to this one. If it is a link, it only brings messages, and
 * pings are answered. If it carries a bulk stream, its messages are passed on as they are.
 */
export class Incoming {
  peer: PeerIdentity | null = null
  /** True if a message for the rooms above has come since the `Peer` last reset this. */
  hasBrought = false
  readonly socket: FrameSocket
  readonly #deps: LinkDeps
  readonly #events: IncomingEvents
  readonly #handshake: AcceptorHandshake
  readonly #cancelDeadline: Cancel
  #heardAtTick = 0
  #lastHeard = 0
  #lastTick: number
  #lastBeat = 0
  /** Of a bulk stream: how many of the bytes that were heard belong to the handshake, and how many the sender knows of. */
  #handshakeBytes = 0
  #reportedBytes = 0
  #isReportDue = false

  constructor(socket: Socket, deps: LinkDeps, events: IncomingEvents) {
    this.#deps = deps
    this.#events = events
    this.#lastTick = deps.clock.monotonic()
    this.#handshake = new AcceptorHandshake(deps.context, randomBytes(nonceBytes))
    this.socket = new FrameSocket(socket, {
      message: (message) => this.#receive(message),
      closed: (why) => this.#closed(why),
      heard: () => this.#reportSoon(),
    })
    this.#cancelDeadline = deps.timers.after(deps.settings.handshakeMs, () => {
      this.#refuse('deadline')
    })
  }

  get purpose(): Purpose {
    return this.#handshake.purpose
  }

  /** Sends a sign of life when bytes arrive but no ping did. Notices silence. */
  tick(now: number): void {
    if (this.peer === null || this.purpose !== 'link') return
    const { settings } = this.#deps
    const stalled = now - this.#lastTick > settings.pingEveryMs * 2
    this.#lastTick = now
    if (this.socket.bytesHeard !== this.#heardAtTick || stalled) {
      this.#heardAtTick = this.socket.bytesHeard
      this.#lastHeard = now
      // A ping that is merely a little late is answered in a moment anyway.
      if (now - this.#lastBeat >= settings.pingEveryMs * 1.5) this.#beat(0, now)
    } else if (now - this.#lastHeard > settings.deadAfterMs) {
      this.socket.close('no sign of life')
    }
  }

  close(why: string): void {
    this.socket.close(why)
  }

  #receive(message: PeerMessage): void {
    if (this.peer === null) this.#prove(message)
    else if (this.purpose === 'bulk') this.#events.message(this, message)
    else if (message[0] >= firstRoomKind) {
      this.hasBrought = true
      this.#events.message(this, message)
    } else if (message[0] === peerKinds.ping && typeof message[1] === 'number') {
      this.#beat(message[1], this.#deps.clock.monotonic())
      // Not all pings have the list, and none of a node up to 0.3.47.
      if (isOpenStreams(message[2])) this.#deps.bulks().endOthers(this.peer, message[2])
    } else this.socket.close('frame-malformed')
  }

  #prove(message: PeerMessage): void {
    const step = this.#handshake.receive(message)
    if (step.refusal !== null) {
      this.#refuse(step.refusal, step.byPeer, step.send ?? undefined)
      if (step.proven && isExpulsion(step.refusal)) {
        this.#deps.expelled(step.refusal, this.socket.remote)
      }
      return
    }
    if (step.peer !== null) {
      const refusal = this.#events.proven(this, step.peer)
      if (refusal !== null) {
        this.#refuse(refusal)
        return
      }
      this.#cancelDeadline()
      this.peer = step.peer
      this.socket.trust()
      this.#lastHeard = this.#deps.clock.monotonic()
    }
    if (step.send !== null) this.socket.post(step.send)
    if (this.peer !== null && this.purpose === 'bulk') {
      // The first report leaves with the welcome, so the sender knows from its first byte that there will be more.
      this.#handshakeBytes = this.socket.bytesHeard
      this.#report()
    } else this.socket.flush()
  }

  #reportSoon(): void {
    if (this.purpose !== 'bulk' || this.peer === null || this.#isReportDue) return
    if (this.socket.bytesHeard - this.#reportedBytes < reportBytes) return
    this.#isReportDue = true
    this.#deps.timers.soon(() => this.#report())
  }

  /** Tells the sender of a bulk stream how many bytes have come (bulk-window.ts). Nodes of 0.3.29 see only a sign of life in it. */
  #report(): void {
    this.#isReportDue = false
    this.#deps.lastBulk.at = this.#deps.clock.monotonic()
    this.#reportedBytes = this.socket.bytesHeard
    this.socket.send([peerKinds.pong, 0, this.#reportedBytes - this.#handshakeBytes])
  }

  #beat(asked: number, now: number): void {
    this.#lastBeat = now
    const { times, context } = this.#deps
    const time = asked === 0 ? undefined : times?.read()
    const reach = asked === 0 ? undefined : context.log?.reach()
    const said = [time?.agreed ?? null, time?.machine ?? null, reach ?? null]
    this.socket.send([peerKinds.pong, asked, ...said])
  }

  #refuse(reason: HandshakeRefusal, byPeer = false, message = refusalMessage(reason)): void {
    const by = byPeer ? 'peer' : 'us'
    this.#deps.report.refused({ by, reason, peer: this.socket.remote })
    if (!byPeer) this.socket.post(message)
    this.socket.finish(reason)
  }

  #closed(why: string): void {
    this.#cancelDeadline()
    this.#events.closed(this, why)
  }
}

function isOpenStreams(value: unknown): value is OpenStreams {
  return Array.isArray(value) && value.length > 0 && value.every(Number.isInteger)
}
