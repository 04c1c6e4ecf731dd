import { sometimes } from '../assert.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { responseKinds } from '../wire/peer-kinds.ts'
import type { BootId, PeerAddress, PeerIdentity } from './identity.ts'
import type { Incoming } from './incoming.ts'
import { PeerLink, type LinkDeps } from './peer-link.ts'

export interface PeerEvents {
  up(node: NodeIndex, bootId: BootId): void
  down(node: NodeIndex): void
}

/**
 * One other node: the link to it, the link from it, and what the rooms above were told last.
 *
 * The node is up when the link to it has passed the handshake. It is down as soon as either link
 * breaks. If only the one from it broke, `down` is called at once, because a killed process shows
 * there first. A ping then asks whether the other link still works, and its answer brings the node
 * up again. A node that is down can still send on its own link. If it has, `down` is called once
 * more when that link ends, so that the rooms forget what those messages have begun.
 */
export class Peer {
  readonly node: NodeIndex
  readonly address: PeerAddress
  readonly link: PeerLink
  /** True while messages to it wait for a flush. Whoever flushes sets it. */
  isDirty = false
  readonly #deps: LinkDeps
  readonly #events: PeerEvents
  #incoming: Incoming | null = null
  /** Responses that wait for the node to be up, oldest first. */
  readonly #kept: PeerMessage[] = []
  #isUp = false
  #isClosed = false

  constructor(node: NodeIndex, address: PeerAddress, deps: LinkDeps, events: PeerEvents) {
    this.node = node
    this.address = address
    this.#deps = deps
    this.#events = events
    this.link = new PeerLink(node, address, deps, {
      up: (identity) => this.#linkUp(identity),
      alive: () => this.#tellUp(),
      down: (why) => this.#tellDown(why),
    })
  }

  get isUp(): boolean {
    return this.#isUp
  }

  /** Bytes that the connection from the node has brought. 0 while the node is down. */
  get bytesHeard(): number {
    return this.#isUp ? (this.#incoming?.socket.bytesHeard ?? 0) : 0
  }

  /** See PeerLink.post. Also returns false while the node counts as down. */
  post(message: PeerMessage): boolean {
    return this.#isUp && this.link.post(message)
  }

  /**
   * The node is down here, but its own link may be up: then it can ask, and will hear of no loss. So a response waits until
   * the node is up. Returns false for any other message.
   */
  keep(message: PeerMessage): boolean {
    if (this.#incoming === null || !responseKinds.has(message[0])) return false
    if (this.#kept.push(message) > this.#deps.settings.maxKeptResponses) this.#kept.shift()
    this.#deps.report.kept()
    return true
  }

  /**
   * The node has connected and proved who it is. This replaces an earlier connection, which is
   * certainly dead.
   */
  accept(incoming: Incoming, identity: PeerIdentity): void {
    const before = this.#incoming
    this.#incoming = incoming
    if (before !== null) {
      sometimes(true, 'peer: a new incoming link replaced one that looked alive')
      before.close('replaced by a newer connection')
      this.#incomingLost(before, 'replaced by a newer connection')
    }
    this.#fence(identity)
    this.link.hurry()
  }

  /** The connection from the node broke. */
  lost(incoming: Incoming, why: string): void {
    if (this.#incoming !== incoming) return
    this.#incoming = null
    this.#incomingLost(incoming, why)
  }

  tick(now: number): void {
    this.link.tick(now)
    this.#incoming?.tick(now)
  }

  /** The node is no longer a member, or this node stops. */
  close(): void {
    this.#isClosed = true
    this.link.close()
    const incoming = this.#incoming
    if (incoming === null) return
    this.lost(incoming, 'closed here')
    incoming.close('closed here')
  }

  #linkUp(identity: PeerIdentity): void {
    const incoming = this.#incoming
    if (incoming?.peer != null && incoming.peer.bootId < identity.bootId) {
      incoming.close('left behind by an earlier start of the node')
    }
    this.#tellUp()
  }

  #incomingLost(incoming: Incoming, why: string): void {
    this.#kept.length = 0 // with its link the node has given up its requests
    if (this.#isUp) this.#tellDown(why)
    else if (incoming.hasBrought) this.#events.down(this.node)
    this.link.ping()
  }

  /** The node has started again. A link to its earlier run is dead, whatever it looks like. */
  #fence(identity: PeerIdentity): void {
    const linked = this.link.peer
    if (linked !== null && linked.bootId < identity.bootId) {
      sometimes(true, 'peer: a restart showed before the old link broke')
      this.link.reset('the node was started anew')
    }
  }

  #tellUp(): void {
    const identity = this.link.peer
    if (this.#isUp || this.#isClosed || identity === null) return
    this.#isUp = true
    this.#deps.report.up(this.node, identity.bootId)
    for (const response of this.#kept.splice(0)) this.link.post(response)
    this.#events.up(this.node, identity.bootId)
    this.link.flush()
  }

  #tellDown(why: string): void {
    if (!this.#isUp) return
    this.#isUp = false
    if (this.#incoming !== null) this.#incoming.hasBrought = false
    this.#deps.report.down(this.node, why)
    this.#events.down(this.node)
  }
}
