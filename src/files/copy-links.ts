import { sometimes } from '../assert.ts'
import type { FileId } from '../ids/file-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { numberFloor } from '../ids/number-floor.ts'
import type { BulkPort, BulkSink } from '../peer/bulk-port.ts'
import type { BootId } from '../peer/identity.ts'
import { PeerRequests } from '../peer/requests.ts'
import type { Clock, Counter, Logger, Metrics, Timers } from '../ports.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import type { Copies } from './copies.ts'
import { checkOf, contentSize, CopyDamaged, decodeFoot, footBytes } from './copy-format.ts'
import type { CopyReader } from './copy-reader.ts'
import type { CopyWriter, Known } from './copy-writer.ts'
import { EarlyCopies } from './early-copies.ts'
import { Places } from './places.ts'
import { withProgressDeadline } from './progress-deadline.ts'

/** How long a node may take to say whether it has a copy, ms. */
const answerMs = 2_000
/** How long a promised stream may take to begin, ms. */
const beginMs = 4_000
/** How long a part waits for its turn, ms. Then it is dropped: it would come too late, and hold up those behind it. */
const partWaitMs = beginMs - 1_000
/** Parts that this node sends at the same time. They have places of their own, so downloads and uploads never wait for each other. Paced parts have as many again. */
const maxParts = 12
/** Paced parts go in slices of this size. A whole block would hold up the messages on a line of 10 Mbit/s for 0.2 s. */
const sliceBytes = 32 * 1024
/** Copies that it sends to one node at the same time: its disk may hang. Others wait for their turn. */
const maxCopiesToNode = 8
/** The same for all nodes together. Two that hang leave a third one all its places. */
const maxCopies = 3 * maxCopiesToNode
/** Copies that wait for one node, each with an open file: one for each upload that may be under way. Above: that node fetches it later. */
export const maxWaitingCopies = 512
/** Parts that wait for their turn. Above: the node that asks is told to ask another one. */
const maxWaitingParts = 4_096
/** Copies that are open at the same time to tell other nodes that they are here. Other questions wait for their turn. */
const maxLooks = 8
/** Uploads that are sent on while they arrive. Others are sent when they are complete. */
const maxEarly = 4

export interface CopyLinkDeps {
  readonly copies: Copies
  readonly bulk: BulkPort
  /** The rate of what this node sends in the background. Snapshots use it, too. */
  readonly pace: { take(bytes: number): Promise<void> }
  readonly space: { readonly isFull: boolean }
  readonly bootId: BootId
  post(to: NodeIndex, message: PeerMessage): boolean
  /** A copy of this node that another one has asked for is damaged. */
  onDamaged(file: FileId, error: CopyDamaged): void
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

/** A complete copy to store. `check` covers its blocks (checkOf). */
type CopyHeader = readonly [kind: 'copy', file: FileId, hash: string, check: number]
/** A copy whose last chunk is its foot. */
type EarlyHeader = readonly [kind: 'early', file: FileId]
/** The part that was requested under this number. */
type PartHeader = readonly [kind: 'part', n: number]
/** Asks for content [from, to) as a stream under a number; without one, only whether there is a copy. Nodes of 0.3.28 ignore `isPaced`. */
type Question = readonly [file: FileId, n: number, from: number, to: number, isPaced?: boolean]

interface Awaited {
  begin(chunks: AsyncIterable<Uint8Array>): void
  readonly ended: Promise<void>
}

/** The copies that go to one node. */
interface Line {
  readonly places: Places
  /** How many streams it has stopped taking. */
  stalls: number
}

/** Sends copies to other nodes, and gets copies from them. */
export class CopyLinks {
  readonly #deps: CopyLinkDeps
  readonly #requests: PeerRequests
  readonly #pushes = new Places(maxCopies)
  readonly #parts = new Places(maxParts)
  readonly #pacedParts = new Places(maxParts)
  readonly #looks = new Places(maxLooks)
  readonly #lines = new Map<NodeIndex, Line>()
  readonly #awaited = new Map<number, Awaited>()
  readonly #leaving = new Set<FileId>()
  readonly #unsent: Counter
  #early = 0
  /** Of parts. One that the last run of this node asked for may still come, so each run has numbers of its own. */
  #lastNumber: number

  constructor(deps: CopyLinkDeps) {
    this.#deps = deps
    this.#unsent = deps.metrics.counter(
      'files_unsent_total',
      'Copies that were not sent because too many waited for their node. It fetches them later',
    )
    this.#lastNumber = numberFloor(deps.bootId)
    this.#requests = new PeerRequests({
      ...deps,
      kinds: { request: peerKinds.fileQuestion, response: peerKinds.fileAnswer },
      serve: (from, question, reply) => {
        this.#serve(from, question as Question).then(reply, (error: unknown) => {
          this.#unreadable((question as Question)[0], error)
          // A node that could not look may well have a copy.
          reply(error instanceof CopyDamaged ? false : null)
        })
      },
    })
  }

  /** Sends a complete copy. Returns true if it is on disk there. One that waits behind a stream that stalls is given up, too. */
  async push(to: NodeIndex, file: FileId, reader: CopyReader): Promise<boolean> {
    const { size, hash } = reader.foot
    const header: CopyHeader = ['copy', file, hash, checkOf(reader.foot)]
    const line = this.#lineTo(to)
    if (line.places.waiting >= maxWaitingCopies) {
      this.#unsent.add()
      return false
    }
    const { stalls } = line
    const send = () => this.#send(to, file, header, reader.read(0, size, { isRaw: true }))
    return line.places.run(async () => line.stalls === stalls && this.#pushes.run(send))
  }

  /** Begins to send a copy whose content is still arriving. Null: too many are under way. */
  begin(file: FileId, nodes: readonly NodeIndex[]): EarlyCopies | null {
    if (this.#early >= maxEarly) return null
    this.#early++
    const header: EarlyHeader = ['early', file]
    const sinks = nodes.map((to) => [to, this.#open(to, header)] as const)
    return new EarlyCopies(new Map(sinks), this.#deps, () => this.#early--)
  }

  /** True if the node has a copy. Undefined if it does not answer, or cannot tell. */
  async has(node: NodeIndex, file: FileId): Promise<boolean | undefined> {
    const answer = await this.#ask(node, [file, 0, 0, 0])
    return typeof answer === 'boolean' ? answer : undefined
  }

  /** While `work` may give up the copy of this node, nobody is told that it is here: they might give up theirs for it. */
  async whileLeaving(file: FileId, work: () => Promise<void>): Promise<void> {
    this.#leaving.add(file)
    await work().finally(() => this.#leaving.delete(file))
  }

  /**
   * Gets content [from, to) of the node's copy. Null if it has none or does not answer. It ends early where the copy is damaged.
   * It takes one of few places there until it has been read, so do not read it at the pace of a client.
   * `isPaced`: no client waits for it, so the node sends it at the rate of its `pace`.
   */
  async fetch(
    node: NodeIndex,
    file: FileId,
    from: number,
    to: number,
    isPaced = false,
  ): Promise<AsyncIterable<Uint8Array> | null> {
    const n = ++this.#lastNumber
    const stream = this.#await(n)
    if ((await this.#ask(node, [file, n, from, to, isPaced])) === true) return stream.read()
    stream.giveUp()
    return null
  }

  /**
   * Takes a bulk stream whose header belongs to this room. Resolves when the stream has been used.
   */
  async receiveBulk(header: unknown, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const said = header as CopyHeader | EarlyHeader | PartHeader
    if (said[0] === 'copy') {
      return this.#keep(said[1], 'hash', (writer) => writeCopy(said, chunks, writer))
    }
    if (said[0] === 'early') {
      return this.#keep(said[1], 'hash and sums', (writer) => writeEarlyCopy(chunks, writer))
    }
    const awaited = this.#awaited.get(said[1])
    this.#awaited.delete(said[1])
    awaited?.begin(chunks)
    await awaited?.ended
  }

  /** Takes a message of the kinds fileQuestion and fileAnswer. */
  receive(from: NodeIndex, message: PeerMessage): void {
    this.#requests.receive(from, message)
  }

  down(node: NodeIndex): void {
    this.#requests.down(node)
  }

  close(): void {
    this.#requests.close()
  }

  #ask(node: NodeIndex, question: Question): Promise<unknown> {
    return new Promise((resolve) => {
      this.#requests.ask(node, question, answerMs, (answer) => resolve(answer))
    })
  }

  async #serve(from: NodeIndex, [file, n, low, high, isPaced]: Question): Promise<boolean | null> {
    if (n === 0 && this.#leaving.has(file)) return null
    const { clock, copies } = this.#deps
    const until = clock.monotonic() + partWaitMs
    const withCopy = async (use: (reader: CopyReader) => unknown): Promise<boolean> => {
      const reader = await copies.reader(file)
      if (reader === null) return false
      try {
        await use(reader)
      } finally {
        await reader.close()
      }
      return true
    }
    if (!(await this.#looks.run(() => withCopy(() => {})))) return false
    if (n === 0) return !copies.isUnsynced(file) // who asks may then remove the last other copy
    const places = isPaced === true ? this.#pacedParts : this.#parts
    if (places.waiting >= maxWaitingParts) return false
    // A part that waits holds no file.
    const send = (reader: CopyReader) => {
      const blocks = this.#whileReadable(file, reader.read(low, high))
      return this.#send(from, file, ['part', n], isPaced === true ? this.#paced(blocks) : blocks)
    }
    places
      .run(async () => clock.monotonic() < until && withCopy(send))
      .catch((error: unknown) => this.#unreadable(file, error))
    return true
  }

  /** A stream that is aborted loses its good blocks, and may never begin at the other node, which then waits `beginMs`. */
  async *#whileReadable(file: FileId, blocks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    try {
      yield* blocks
    } catch (error) {
      this.#unreadable(file, error)
    }
  }

  async *#paced(blocks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const block of blocks) {
      for (let at = 0; at < block.length; at += sliceBytes) {
        const slice = block.subarray(at, at + sliceBytes)
        await this.#deps.pace.take(slice.length)
        yield slice
      }
    }
  }

  #unreadable(file: FileId, error: unknown): void {
    if (error instanceof CopyDamaged) this.#deps.onDamaged(file, error)
    else this.#deps.logger.warn({ file, error: String(error) }, 'a copy could not be read')
  }

  #lineTo(node: NodeIndex): Line {
    const line = this.#lines.get(node) ?? { places: new Places(maxCopiesToNode), stalls: 0 }
    this.#lines.set(node, line)
    return line
  }

  #open(to: NodeIndex, header: CopyHeader | EarlyHeader | PartHeader): BulkSink {
    const { bulk, timers, logger } = this.#deps
    return withProgressDeadline(bulk.openBulk(to, header), timers, () => {
      this.#lineTo(to).stalls++
      logger.warn({ to }, 'a node has stopped taking a file: its disk may hang')
    })
  }

  async #send(
    to: NodeIndex,
    file: FileId,
    header: CopyHeader | PartHeader,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<boolean> {
    const sink = this.#open(to, header)
    try {
      for await (const chunk of chunks) await sink.write(chunk)
      await sink.end()
      return true
    } catch (error) {
      sink.abort()
      if (error instanceof CopyDamaged) this.#deps.onDamaged(file, error)
      this.#deps.logger.info({ to, error: String(error) }, 'a file did not reach a node')
      return false
    }
  }

  /** `write` writes and finishes the copy, and throws if it is not what was sent. */
  async #keep(
    file: FileId,
    known: Known,
    write: (writer: CopyWriter) => Promise<void>,
  ): Promise<void> {
    const { copies, space } = this.#deps
    if (space.isFull) throw new Error('the disk is full')
    const writer = await copies.begin(known)
    try {
      await write(writer)
      await copies.place(writer.path, file)
      copies.disk.uploaded()
    } catch (error) {
      await writer.abort()
      throw error
    }
  }

  /** Expects a stream with the number `n`, which may arrive before the answer. Its sender waits until it is read or given up. */
  #await(n: number): { read(): AsyncIterable<Uint8Array>; giveUp(): void } {
    let begin: (chunks: AsyncIterable<Uint8Array>) => void = () => undefined
    let fail: (error: Error) => void = () => undefined
    let end: () => void = () => undefined
    const chunks = new Promise<AsyncIterable<Uint8Array>>((resolve, reject) => {
      begin = resolve
      fail = reject
    })
    chunks.catch(() => undefined) // the reader gets the error
    const ended = new Promise<void>((resolve) => (end = resolve))
    this.#awaited.set(n, { begin, ended })
    const cancel = this.#deps.timers.after(beginMs, () => {
      sometimes(this.#awaited.delete(n), 'files: a promised stream did not come')
      fail(new Error('no stream came'))
    })
    return {
      async *read() {
        try {
          const stream = await chunks
          cancel()
          yield* stream
        } finally {
          end()
        }
      },
      giveUp: () => {
        this.#awaited.delete(n)
        cancel()
        end()
      },
    }
  }
}

async function writeCopy(
  [, , hash, check]: CopyHeader,
  chunks: AsyncIterable<Uint8Array>,
  writer: CopyWriter,
): Promise<void> {
  for await (const chunk of chunks) await writer.write(chunk)
  const foot = await writer.finish({ hash })
  if (checkOf(foot) !== check) throw new CopyDamaged('other bytes came than were sent')
}

/**
 * The sender has computed the checksums, and each frame had its own. What changes on the way to this
 * disk is found when the copy is read.
 */
async function writeEarlyCopy(
  chunks: AsyncIterable<Uint8Array>,
  writer: CopyWriter,
): Promise<void> {
  let last: Uint8Array = Buffer.alloc(0)
  for await (const chunk of chunks) {
    if (last.length > 0) await writer.write(last)
    last = chunk
  }
  const foot = Buffer.from(last)
  const size = contentSize(foot.subarray(-footBytes), writer.size + foot.length)
  await writer.finish(decodeFoot(foot, size))
}
