import type { NodeIndex } from '../ids/node-index.ts'
import type { Gauge, Metrics } from '../ports.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { BulkReader } from './bulk-reader.ts'
import { Arrivals } from './bulk-window.ts'
import { BulkWriter } from './bulk-writer.ts'
import type { HandshakeRefusal } from './handshake.ts'
import type { BootId, PeerAddress, PeerIdentity } from './identity.ts'
import type { Incoming } from './incoming.ts'
import type { LinkDeps, OpenStreams, PeerLink, StreamLists } from './peer-link.ts'

export type BulkHandler = (from: NodeIndex, header: unknown, chunks: BulkReader) => Promise<void>

interface BulkIn {
  readonly from: NodeIndex
  readonly bootId: BootId
  /** What the sender calls it. Null until the header has come, and from a node up to 0.3.47. */
  number: number | null
  /** Null until the header has come. */
  reader: BulkReader | null
  lastBeat: number
  lastHeardBytes: number
  lastHeard: number
}

/** All bulk streams of this node, in both directions. */
export class BulkTable implements StreamLists {
  readonly #deps: LinkDeps
  readonly #handler: BulkHandler | undefined
  readonly #gauge: Gauge
  readonly #heldGauge: Gauge
  readonly #arrivals: Arrivals
  readonly #outgoing = new Map<BulkWriter, NodeIndex>()
  readonly #incoming = new Map<Incoming, BulkIn>()
  #lastTick: number
  #lastNumber = 0

  constructor(deps: LinkDeps, metrics: Metrics, handler: BulkHandler | undefined) {
    this.#deps = deps
    this.#handler = handler
    this.#arrivals = new Arrivals(deps.clock)
    this.#lastTick = deps.clock.monotonic()
    this.#gauge = metrics.gauge('peer_bulk_streams', 'Open bulk streams from and to peers')
    this.#heldGauge = metrics.gauge(
      'peer_bulk_held_bytes',
      'Bytes of bulk streams that wait for room on the line',
    )
  }

  open(
    to: NodeIndex,
    address: PeerAddress | undefined,
    header: unknown,
    link: PeerLink | undefined,
  ): BulkWriter {
    const writer: BulkWriter = new BulkWriter(to, address, header, {
      ...this.#deps,
      number: ++this.#lastNumber,
      arrivals: this.#arrivals,
      leastRttMs: () => link?.leastRttMs ?? 0,
      streams: () => this.#outgoing.size,
      closed: () => {
        this.#outgoing.delete(writer)
        this.#count()
      },
    })
    if (address !== undefined) this.#outgoing.set(writer, to)
    this.#count()
    return writer
  }

  /** A node that has proved who it is wants to send a stream. Returns the reason if it may not. */
  accept(incoming: Incoming, peer: PeerIdentity): HandshakeRefusal | null {
    let open = 0
    for (const bulk of this.#incoming.values()) if (bulk.from === peer.index) open++
    if (this.#handler === undefined || open >= this.#deps.settings.maxBulkPerPeer) return 'busy'
    const now = this.#deps.clock.monotonic()
    this.#incoming.set(incoming, {
      from: peer.index,
      bootId: peer.bootId,
      number: null,
      reader: null,
      lastBeat: now,
      lastHeardBytes: 0,
      lastHeard: now,
    })
    this.#count()
    return null
  }

  message(incoming: Incoming, message: PeerMessage): void {
    const bulk = this.#incoming.get(incoming)
    if (bulk === undefined) return
    if (bulk.reader !== null) {
      if (!bulk.reader.receive(message)) incoming.close('frame-malformed')
    } else if (message[0] === peerKinds.bulkOpen) {
      if (typeof message[2] === 'number') bulk.number = message[2]
      bulk.reader = new BulkReader(incoming.socket, this.#deps.settings.maxBulkAheadBytes)
      this.#serve(incoming, bulk.from, message[1], bulk.reader)
    } else {
      incoming.close('frame-malformed')
    }
  }

  closed(incoming: Incoming, why: string): void {
    const bulk = this.#incoming.get(incoming)
    this.#incoming.delete(incoming)
    bulk?.reader?.lost(why)
    this.#count()
  }

  openTo(node: NodeIndex): OpenStreams {
    const open = [...this.#outgoing].filter(([, to]) => to === node)
    return [this.#lastNumber, ...open.map(([writer]) => writer.number)]
  }

  /** Closes the streams that their sender no longer has. A ping may be slow: it says nothing of those that were opened after it. */
  endOthers(sender: PeerIdentity, [last, ...open]: OpenStreams): void {
    for (const [incoming, { from, bootId, number }] of this.#incoming) {
      if (from !== sender.index || bootId > sender.bootId) continue
      const isLeftOut = number !== null && number <= last && !open.includes(number)
      if (isLeftOut || bootId < sender.bootId) incoming.close('the sender has given it up')
    }
  }

  /** Sends a sign of life to senders, and closes streams whose sender is silent. */
  tick(now: number): void {
    const { pingEveryMs, deadAfterMs } = this.#deps.settings
    // While this process stood still it heard nobody. What came meanwhile still waits in the kernel.
    const stoodMs = Math.max(0, now - this.#lastTick - pingEveryMs)
    this.#lastTick = now
    let heldBytes = 0
    for (const writer of this.#outgoing.keys()) {
      writer.tick(now, stoodMs)
      heldBytes += writer.heldBytes
    }
    this.#heldGauge.set(heldBytes)
    for (const [incoming, bulk] of this.#incoming) {
      const { socket } = incoming
      bulk.lastHeard = Math.min(now, bulk.lastHeard + stoodMs)
      if (socket.bytesHeard !== bulk.lastHeardBytes || bulk.reader?.isPaused === true) {
        bulk.lastHeardBytes = socket.bytesHeard
        bulk.lastHeard = now
      }
      if (now - bulk.lastBeat >= pingEveryMs) {
        bulk.lastBeat = now
        socket.send([peerKinds.pong, 0])
      }
      // A sender may wait for its disk between chunks, so it gets far more time than a link.
      if (now - bulk.lastHeard > deadAfterMs * idleTimes && bulk.reader?.isConsumed !== true) {
        socket.close('no sign of life')
      }
    }
  }

  /** Breaks the streams from and to one node. */
  drop(node: NodeIndex): void {
    for (const [writer, to] of this.#outgoing) if (to === node) writer.abort()
    for (const [incoming, { from }] of this.#incoming) {
      if (from === node) incoming.close('closed here')
    }
  }

  close(): void {
    for (const writer of this.#outgoing.keys()) writer.abort()
    for (const incoming of this.#incoming.keys()) incoming.close('closed here')
  }

  #serve(incoming: Incoming, from: NodeIndex, header: unknown, reader: BulkReader): void {
    const handler = this.#handler as BulkHandler
    handler(from, header, reader).then(
      () => {
        if (!reader.isConsumed) {
          incoming.close('the receiver gave the stream up')
          return
        }
        incoming.socket.post([peerKinds.bulkDone])
        incoming.socket.finish('done')
      },
      (error: unknown) => {
        this.#deps.report.bulkFailed(from, error)
        incoming.close('the receiver failed')
      },
    )
  }

  #count(): void {
    this.#gauge.set(this.#outgoing.size + this.#incoming.size)
  }
}

/** A stream without data is closed after this many times `deadAfterMs`. */
const idleTimes = 15
