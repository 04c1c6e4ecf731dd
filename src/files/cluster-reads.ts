import type { FileFacts } from '../chat/ask.ts'
import type { FileId } from '../ids/file-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Logger } from '../ports.ts'
import type { Copies } from './copies.ts'
import { blockBytes, CopyDamaged } from './copy-format.ts'
import type { CopyLinks } from './copy-links.ts'
import { FileUnavailable } from './file-store.ts'

/** Downloads that may take the memory for large reads, 3 MiB each, at the same time. The others take a quarter of it. */
const maxLargeReads = 16
const blocksOfLargeRead = 4
/** What is fetched from another node at once: as much as a reader of this disk holds (copy-reader.ts). */
const readsPerPart = 3
/** The memory of a download without large reads. */
export const smallReadBytes = readsPerPart * blockBytes

export interface ClusterReadsDeps {
  readonly self: NodeIndex
  readonly copies: Copies
  readonly links: CopyLinks
  /** Whom to ask for a copy, in this order. */
  others(file: FileId): readonly NodeIndex[]
  /** The copy of this node is damaged. */
  onDamaged(file: FileId, damage: CopyDamaged): void
  readonly logger: Logger
}

/** Content [from, to) of a file, and in what steps it is read. */
interface ContentRange {
  readonly file: FileId
  readonly hash: string
  readonly from: number
  readonly to: number
  readonly blocksAtOnce: number
  /** As for {@link CopyLinks.fetch}. */
  readonly isPaced: boolean
}

/** Reads a file from the copy of this node and from those of the others. */
export class ClusterReads {
  readonly #deps: ClusterReadsDeps
  #largeReads = 0

  constructor(deps: ClusterReadsDeps) {
    this.#deps = deps
  }

  async *read(
    file: FileId,
    { size, hash }: FileFacts,
    from: number,
    to: number,
    isPaced = false,
  ): AsyncGenerator<Uint8Array> {
    const isLarge = to - from > blockBytes && this.#largeReads < maxLargeReads
    const blocksAtOnce = isLarge ? blocksOfLargeRead : 1
    if (isLarge) this.#largeReads++
    try {
      // A node that has failed at one place may have what follows.
      for (let at = from; at < to;) {
        const range = { file, hash, from: at, to, blocksAtOnce, isPaced }
        let reached = yield* this.#readFromEach(range)
        // A damaged block takes good ones before it along, if they are read or sent together.
        const blockEnd = at - (at % blockBytes) + blockBytes
        if (reached === at && blockEnd < to) {
          reached = yield* this.#readFromEach({ ...range, to: blockEnd, blocksAtOnce: 1 })
        }
        if (reached === at) throw new FileUnavailable(`no node has bytes ${at} to ${to} of ${size}`)
        at = reached
      }
    } finally {
      if (isLarge) this.#largeReads--
    }
  }

  /** The copy of one node, paced. Ends early or throws if that gives no more. */
  copyAt(node: NodeIndex, file: FileId, { size, hash }: FileFacts): AsyncGenerator<Uint8Array> {
    const whole = { file, hash, from: 0, to: size }
    return this.#readFrom(node, { ...whole, blocksAtOnce: blocksOfLargeRead, isPaced: true })
  }

  /** Each node continues where the one before has ended, this one first. Returns how far they came. */
  async *#readFromEach(range: ContentRange): AsyncGenerator<Uint8Array, number> {
    const { self, logger } = this.#deps
    let at = range.from
    for (const node of [self, ...this.#deps.others(range.file)]) {
      try {
        for await (const chunk of this.#readFrom(node, { ...range, from: at })) {
          at += chunk.length
          yield chunk
        }
      } catch (error) {
        if (error instanceof CopyDamaged) this.#deps.onDamaged(range.file, error)
        logger.info({ error: String(error), at }, 'another node continues to send a file')
      }
      if (at === range.to) break
    }
    return at
  }

  /** Ends early or throws if that node gives no more. */
  #readFrom(node: NodeIndex, range: ContentRange): AsyncGenerator<Uint8Array> {
    const { self, copies } = this.#deps
    const { file, blocksAtOnce } = range
    if (node !== self) return this.#readAt(node, range)
    return copies.read(file, range, { reusesMemory: true, blocksAtOnce })
  }

  /** Takes each part whole before it yields any of it, so that a slow client holds nothing at `node`. Ends early if that gives no more. */
  async *#readAt(node: NodeIndex, range: ContentRange): AsyncGenerator<Uint8Array> {
    const partBytes = readsPerPart * range.blocksAtOnce * blockBytes
    for (let at = range.from; at < range.to;) {
      const end = Math.min(range.to, at - (at % blockBytes) + partBytes)
      const chunks = await this.#deps.links.fetch(node, range.file, at, end, range.isPaced)
      const part: Uint8Array[] = []
      try {
        for await (const chunk of chunks ?? []) part.push(chunk)
      } finally {
        yield* part // also what came before an error
      }
      at += part.reduce((bytes, chunk) => bytes + chunk.length, 0)
      if (at < end) return
    }
  }
}
