import type { NodeIndex } from '../ids/node-index.ts'
import { afterLull } from '../ports.ts'
import type { Cancel, Gauge, Link, Logger, Metrics } from '../ports.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { BulkTable } from './bulk-table.ts'
import type { BulkWriter } from './bulk-writer.ts'
import type { BulkReader } from './bulk-reader.ts'
import type { Expulsion, HandshakeRefusal } from './handshake.ts'
import type { BootId, PeerMembers, PeerAddress, PeerIdentity, PeerSelf } from './identity.ts'
import type { Incoming } from './incoming.ts'
import { LinkReport } from './link-report.ts'
import { Loopback } from './loopback.ts'
import type { LinkDeps } from './peer-link.ts'
import type { TimeExchange } from './cluster-clock.ts'
import { Peer } from './peer.ts'
import { plainTransport, tlsTransport, type PeerTls } from './transport.ts'
import { PeerServer } from './peer-server.ts'
import { defaultPeerSettings, type PeerSettings } from './peer-settings.ts'
import type { WitnessedLog } from './witness.ts'

/** The cluster's clock decides in one of so many ticks: once a second. */
const ticksToDecide = 4

/**
 * Called by the event loop, and never from inside a call to Peers, except from `close`,
 * `refresh` and `doubtNewcomers`. None may throw.
 */
export interface PeerHandlers {
  /**
   * A message came. Messages of one node come in the order in which they were posted, for as long
   * as one connection lives.
   */
  message(from: NodeIndex, message: PeerMessage): void
  /** You may post messages to the node. Those posted before may be lost, but none comes twice. */
  up(node: NodeIndex, bootId: BootId): void
  /** A link to or from the node broke. Follows each `up`, and also the messages of a node that was not up. */
  down(node: NodeIndex): void
  /**
   * A bulk stream begins. Resolve when it was used, or reject to give it up. Without this method
   * streams are refused.
   */
  bulk?(from: NodeIndex, header: unknown, chunks: BulkReader): Promise<void>
  /**
   * A member has proved that the cluster refuses this node for good. This may be called several
   * times.
   */
  expelled?(reason: Expulsion, by: string): void
}

export interface PeersOptions extends Pick<LinkDeps, 'timers' | 'clock' | 'random' | 'queues'> {
  readonly self: PeerSelf
  /** Keys that prove a member, newest first. Call `doubtNewcomers` after one has ended. */
  readonly secrets: () => readonly Uint8Array[]
  /** The current list of members. Call `refresh` after it has changed. It may contain this node. */
  readonly members: () => PeerMembers
  /** True for a node that was a member and was removed: it is told so. If missing, nobody was. */
  readonly isRemoved?: (node: NodeIndex) => boolean
  /** True for a node that may have joined since this one last heard of the members. If missing, none has. */
  readonly mayHaveJoined?: (node: NodeIndex) => boolean
  readonly logger: Logger
  readonly metrics: Metrics
  readonly handlers: PeerHandlers
  readonly settings?: Partial<PeerSettings>
  /** Missing: wall clocks are not compared. */
  readonly times?: TimeExchange
  /** Missing: nobody hears how far the log of this node has come. */
  readonly log?: WitnessedLog
  /** If missing, connections are plain TCP. */
  readonly tls?: PeerTls | undefined
}

/** The links between this node and all others. */
export class Peers {
  readonly #self: PeerSelf
  readonly #members: () => PeerMembers
  readonly #handlers: PeerHandlers
  readonly #settings: PeerSettings
  readonly #deps: LinkDeps
  readonly #upGauge: Gauge
  readonly #queueGauge: Gauge
  readonly #unprovenGauge: Gauge
  readonly #plainGauge: Gauge
  readonly #peers = new Map<NodeIndex, Peer>()
  readonly #server: PeerServer
  /**
   * Connections of nodes that have proved the secret, and are newer than the list of members. Their messages are passed on:
   * one of them may lead meta, and then nobody else can tell this node of it.
   */
  readonly #newcomers = new Map<NodeIndex, Incoming>()
  readonly #newestBoots = new Map<NodeIndex, BootId>()
  readonly #bulks: BulkTable
  readonly #loopback: Loopback
  /** Nodes for which messages wait until the end of this turn. */
  #dirty: Peer[] = []
  #cancelTick: Cancel
  #ticks = 0
  /** Not null while messages may wait for a write that takes them along. */
  #cancelLull: Cancel | null = null
  #isClosed = false

  constructor(options: PeersOptions) {
    const { self, secrets, timers, clock, random, logger, metrics, handlers } = options
    this.#self = self
    this.#members = options.members
    this.#handlers = handlers
    this.#settings = { ...defaultPeerSettings, ...options.settings }
    this.#upGauge = metrics.gauge('peer_up', 'Peers that messages can be posted to')
    this.#queueGauge = metrics.gauge('peer_queue_bytes', 'Bytes that wait for peers, all links')
    this.#unprovenGauge = metrics.gauge('peer_unproven', 'Connections in the handshake')
    this.#plainGauge = metrics.gauge('peer_plain_links', 'Links to peers without TLS')
    this.#deps = {
      context: {
        self,
        secrets,
        members: options.members,
        isRemoved: options.isRemoved ?? (() => false),
        mayHaveJoined: options.mayHaveJoined ?? (() => false),
        newestBoot: (node) => this.#newestBoots.get(node) ?? 0,
        log: options.log,
      },
      settings: this.#settings,
      transport:
        options.tls === undefined
          ? plainTransport
          : tlsTransport(options.tls, this.#settings, clock),
      timers,
      clock,
      random,
      report: new LinkReport(logger, metrics, clock),
      lastBulk: { at: 0 },
      bulks: () => this.#bulks,
      times: options.times,
      queues: options.queues,
      expelled: (reason, by) => handlers.expelled?.(reason, by),
    }
    this.#server = new PeerServer(this.#deps, this.#incomingEvents)
    this.#bulks = new BulkTable(this.#deps, metrics, handlers.bulk?.bind(handlers))
    this.#loopback = new Loopback(
      { clock, timers },
      metrics,
      this.#settings.maxLoopback,
      (message) => handlers.message(self.index, message),
    )
    this.#cancelTick = timers.every(this.#settings.pingEveryMs / 2, () => this.#tick())
  }

  /**
   * Listens at `port` (0: any free one) and connects to all members. Rejects if it cannot have the
   * port.
   */
  async listen(host: string, port: number): Promise<void> {
    await this.#server.listen(host, port)
    this.refresh()
  }

  /** The port that `listen` got. 0 before. */
  get port(): number {
    return this.#server.port
  }

  /** The list of members has changed: connects to new ones, and closes links to those that are gone. */
  refresh(): void {
    if (this.#isClosed) return
    const members = this.#members()
    for (const [node, peer] of this.#peers) {
      const address = members.get(node)
      if (address === undefined || !isSame(address, peer.address)) this.#drop(peer)
    }
    for (const [node, address] of members) {
      if (node === this.#self.index || this.#peers.has(node)) continue
      const peer = new Peer(node, address, this.#deps, this.#peerEvents)
      this.#peers.set(node, peer)
      peer.link.dial()
    }
    for (const [node, incoming] of this.#newcomers) {
      const [peer, identity] = [this.#peers.get(node), incoming.peer]
      if (peer === undefined && this.#deps.context.mayHaveJoined(node)) continue
      this.#newcomers.delete(node)
      // Where the cluster knows its disk, another handshake must compare that.
      const needsNoCheck = peer !== undefined && (peer.address.incarnation ?? '') === ''
      if (needsNoCheck && peer.address.name === identity?.name) peer.accept(incoming, identity)
      else incoming.close('the list of members has changed')
    }
  }

  /** A secret has ended. Nobody can see or remove a node that the cluster does not list, so it must prove another. */
  doubtNewcomers(): void {
    for (const incoming of this.#newcomers.values()) incoming.close('a secret has ended')
    const { mayHaveJoined } = this.#deps.context
    const dialled = [...this.#peers.values()].filter(({ node }) => mayHaveJoined(node))
    for (const peer of dialled) {
      this.#drop(peer)
      // Its index may be granted to another node, whose start would count as stale.
      this.#newestBoots.delete(peer.node)
    }
    if (dialled.length > 0) this.refresh()
  }

  /** The name of a member, or the one that a newcomer has proved. Undefined for any other node. */
  nameOf(node: NodeIndex): string | undefined {
    return this.#peers.get(node)?.address.name ?? this.#newcomers.get(node)?.peer?.name
  }

  /**
   * Posts a message. Everything that is posted in one turn of the event loop leaves in one write.
   * Returns false if it certainly was not sent: the node is down, too much waits for it, or the
   * message is larger than any may be. A message to this node itself is not encoded and arrives at
   * the end of the turn, so do not change it afterwards. You may change any other but a response:
   * that may wait for a node that is down, see Peer.keep.
   * `mayWait`: it is not worth waking the node for. It leaves with the next one that is, or after `lullMs`.
   */
  post(to: NodeIndex, message: PeerMessage, mayWait = false): boolean {
    if (to === this.#self.index) return this.#loopback.post(message)
    const peer = this.#peers.get(to)
    if (peer === undefined) return false
    if (!peer.isUp) return peer.keep(message)
    if (!mayWait) this.#flushSoon(peer)
    else this.#cancelLull ??= afterLull(this.#deps.timers, () => this.#flushAll())
    return peer.post(message)
  }

  /** True if you can post messages to the node. Always true for this node itself. */
  isUp(node: NodeIndex): boolean {
    return node === this.#self.index || this.#peers.get(node)?.isUp === true
  }

  /** For people: the nodes that are not up, by name, and why. */
  unlinked(): Record<string, string> {
    const down = [...this.#peers.values()].filter((peer) => !peer.isUp)
    return Object.fromEntries(
      down.map(({ address: { name, host, port }, link }) => [
        name,
        `${host}:${port}: ${link.whyDown}`,
      ]),
    )
  }

  /** Average round trip, ms. 0 for this node itself, undefined if it is not known. */
  rtt(node: NodeIndex): number | undefined {
    return node === this.#self.index ? 0 : this.#peers.get(node)?.link.rttMs
  }

  isSlow(node: NodeIndex): boolean {
    return this.#peers.get(node)?.link.isSlow === true
  }

  bytesFrom(node: NodeIndex): number {
    return this.#peers.get(node)?.bytesHeard ?? 0
  }

  /** Bytes that were posted to the node and have not left yet. 0 for this node itself. */
  waitingBytes(node: NodeIndex): number {
    return this.#peers.get(node)?.link.waitingBytes ?? 0
  }

  /** Undefined for this node itself, and for one that is no member. */
  linkTo(node: NodeIndex): Link | undefined {
    return this.#peers.get(node)?.link
  }

  /**
   * Opens a stream of chunks to one node, on a connection of its own, so that it never delays
   * messages. `header` tells the other side what it is. This never fails; the first write does.
   */
  openBulk(to: NodeIndex, header: unknown): BulkWriter {
    return this.#bulks.open(to, this.#members().get(to), header, this.#peers.get(to)?.link)
  }

  /** Closes all links, and calls `down` for those that were up. You may call it twice. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#cancelTick()
    this.#cancelLull?.()
    this.#server.close()
    for (const incoming of this.#newcomers.values()) incoming.close('closed here')
    for (const peer of this.#peers.values()) this.#drop(peer)
    this.#bulks.close()
    this.#loopback.close()
  }

  readonly #incomingEvents = {
    proven: (incoming: Incoming, peer: PeerIdentity) => this.#proven(incoming, peer),
    message: (incoming: Incoming, message: PeerMessage) => {
      if (incoming.purpose === 'bulk') this.#bulks.message(incoming, message)
      else if (incoming.peer !== null) this.#handlers.message(incoming.peer.index, message)
    },
    closed: (incoming: Incoming, why: string) => {
      if (incoming.purpose === 'bulk') this.#bulks.closed(incoming, why)
      else if (incoming.peer !== null) this.#lost(incoming.peer.index, incoming, why)
    },
  }

  readonly #peerEvents = {
    up: (node: NodeIndex, bootId: BootId) => {
      this.#sawBoot(node, bootId)
      this.#countUp()
      this.#handlers.up(node, bootId)
    },
    down: (node: NodeIndex) => {
      this.#countUp()
      this.#handlers.down(node)
    },
  }

  #proven(incoming: Incoming, identity: PeerIdentity): HandshakeRefusal | null {
    const peer = this.#peers.get(identity.index)
    if (peer === undefined) return this.#takeNewcomer(identity.index, incoming)
    this.#sawBoot(identity.index, identity.bootId)
    if (incoming.purpose === 'bulk') return this.#bulks.accept(incoming, identity)
    peer.accept(incoming, identity)
    return null
  }

  #takeNewcomer(node: NodeIndex, incoming: Incoming): HandshakeRefusal | null {
    // The list of members may have changed during the handshake, before `refresh` was called.
    const isTaken = incoming.purpose === 'link' && this.#deps.context.mayHaveJoined(node)
    if (!isTaken) return 'unknown-member'
    this.#newcomers.get(node)?.close('replaced by a newer connection')
    this.#newcomers.set(node, incoming)
    return null
  }

  #lost(node: NodeIndex, incoming: Incoming, why: string): void {
    if (this.#newcomers.get(node) === incoming) this.#newcomers.delete(node)
    else this.#peers.get(node)?.lost(incoming, why)
  }

  #sawBoot(node: NodeIndex, bootId: BootId): void {
    if (bootId > (this.#newestBoots.get(node) ?? 0)) this.#newestBoots.set(node, bootId)
  }

  #drop(peer: Peer): void {
    this.#peers.delete(peer.node)
    peer.close()
    this.#bulks.drop(peer.node)
  }

  #flushSoon(peer: Peer): void {
    if (peer.isDirty) return
    peer.isDirty = true
    if (this.#dirty.push(peer) === 1) this.#deps.timers.soon(this.#flush)
  }

  #flushAll(): void {
    this.#cancelLull = null
    for (const peer of this.#peers.values()) this.#flushSoon(peer)
  }

  readonly #flush = (): void => {
    const dirty = this.#dirty
    this.#dirty = []
    for (const peer of dirty) {
      peer.isDirty = false
      peer.link.flush()
    }
  }

  #tick(): void {
    if (this.#ticks++ % ticksToDecide === 0) this.#deps.times?.decide()
    const now = this.#deps.clock.monotonic()
    let waiting = 0
    let plain = 0
    for (const peer of this.#peers.values()) {
      peer.tick(now)
      this.#flushSoon(peer)
      if (peer.link.isPlain) plain++
      waiting += peer.link.waitingBytes
    }
    for (const incoming of this.#newcomers.values()) incoming.tick(now)
    this.#plainGauge.set(plain)
    this.#queueGauge.set(waiting)
    this.#unprovenGauge.set(this.#server.unproven)
    this.#bulks.tick(now)
  }

  #countUp(): void {
    this.#upGauge.set([...this.#peers.values()].filter((peer) => peer.isUp).length)
  }
}

function isSame(a: PeerAddress, b: PeerAddress): boolean {
  return a.name === b.name && a.host === b.host && a.port === b.port
}
