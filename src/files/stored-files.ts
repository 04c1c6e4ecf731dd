import type { FileFacts } from '../chat/ask.ts'
import type { FileId } from '../ids/file-id.ts'
import type { Copies } from './copies.ts'
import type { CopyWriter } from './copy-writer.ts'
import type { FileCommits } from './file-commits.ts'
import { keepWritten } from './file-store.ts'
import type { FileStore } from './file-store.ts'

/** Files of a restore that have begun and not ended. Above: the oldest is given up. */
const maxOpen = 16

/** Reads and writes the bytes of files for backups. The manifests are rows, and come with those. */
export class StoredFiles {
  readonly #copies: Copies
  readonly #store: FileStore
  readonly #commits: FileCommits
  readonly #space: { readonly isFull: boolean }
  readonly #open = new Map<FileId, CopyWriter>()

  constructor(
    copies: Copies,
    store: FileStore,
    commits: FileCommits,
    space: { readonly isFull: boolean },
  ) {
    this.#copies = copies
    this.#store = store
    this.#commits = commits
    this.#space = space
  }

  /** The bytes [from, to). Rejects with FileUnavailable if no node has them. */
  async read(file: FileId, facts: FileFacts, from: number, to: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafeSlow(to - from)
    let at = 0
    for await (const part of this.#store.read(file, facts, from, to)) {
      bytes.set(part, at)
      at += part.length
    }
    return bytes
  }

  /**
   * Adds `part` at its place. At 0 the file begins anew. False: an earlier part is missing here. If it rejects, as on a full disk,
   * nothing of the file stays.
   */
  async write(file: FileId, at: number, part: Uint8Array): Promise<boolean> {
    try {
      return await this.#write(file, at, part)
    } catch (error) {
      await this.#giveUp(file)
      throw error
    }
  }

  async #write(file: FileId, at: number, part: Uint8Array): Promise<boolean> {
    if (this.#space.isFull)
      throw new Error('the disk of this node is full. Make room, and run the same restore again')
    if (at === 0) {
      await this.#giveUp(file)
      const [oldest] = this.#open.keys()
      if (this.#open.size >= maxOpen && oldest !== undefined) await this.#giveUp(oldest)
      this.#open.set(file, await this.#copies.begin())
    }
    const writer = this.#open.get(file)
    if (writer?.size !== at) return false
    await writer.write(part)
    return true
  }

  /**
   * Gives the file to the nodes that keep it. False: it is not as `facts` say, or too few have it. The partition may move meanwhile.
   * In a cluster that `isInUse` its owner says where it is then. During a whole restore it has no owner, and the table must do.
   */
  async finish(
    file: FileId,
    facts: Pick<FileFacts, 'hash' | 'type'>,
    isInUse = false,
  ): Promise<boolean> {
    const writer = this.#open.get(file)
    if (writer === undefined) return false
    this.#open.delete(file)
    try {
      const whole = { ...facts, size: writer.size, at: 0 }
      const keepers = this.#store.keepersOf(file)
      if (!(await keepWritten(this.#store, file, writer, facts, keepers))) return false
      if (isInUse) return await this.#commits.recommit(file, keepers)
      return await this.#commits.follow(file, whole, keepers, this.#store.keepersOf(file))
    } finally {
      await writer.abort() // there is nothing to remove once the copy has its place
    }
  }

  async #giveUp(file: FileId): Promise<void> {
    const writer = this.#open.get(file)
    this.#open.delete(file)
    await writer?.abort()
  }
}
