import type { EntityRequest, EntityResponse, FileFacts } from '../chat/ask.ts'
import { Unanswered } from '../edge/topics.ts'
import type { FileId } from '../ids/file-id.ts'
import { isSameNodes } from '../ids/node-index.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { isFound } from './cluster-store.ts'
import type { Copies } from './copies.ts'
import { FileUnavailable, keepWritten } from './file-store.ts'
import type { FileStore } from './file-store.ts'

export interface FileCommitsDeps {
  readonly copies: Copies
  readonly store: FileStore
  order(entity: string, ask: EntityRequest): Promise<EntityResponse | Unanswered>
}

/**
 * Commits the manifests of stored files. The table by which a file was stored may be old, and its real keepers may have checked
 * their copies before the commit. So the owner names the voters of the partition, and a majority of them must have the file.
 * Once is enough: when the voters change, all keepers check again, and find the manifest (file-checks.ts).
 */
export class FileCommits {
  readonly #deps: FileCommitsDeps

  constructor(deps: FileCommitsDeps) {
    this.#deps = deps
  }

  /** `keepers`: a majority of these nodes is known to have the file. 'gone': its manifest is not coming any more. */
  async commit(
    file: FileId,
    facts: FileFacts,
    keepers: readonly NodeIndex[] = [],
  ): Promise<'ok' | 'gone' | Unanswered> {
    const { store } = this.#deps
    const ask = { kind: 'file-commit', file: facts, namesVoters: true } as const
    const answer = await this.#deps.order(file, ask)
    if (answer instanceof Unanswered) return answer
    if (answer !== 'ok' && !Array.isArray(answer)) return 'gone'
    // Owners up to 0.3.33 name none.
    const voters: readonly NodeIndex[] = answer === 'ok' ? store.keepersOf(file) : answer
    return (await this.follow(file, facts, keepers, voters)) ? 'ok' : new Unanswered(store.failure)
  }

  /** The same for bytes that have come back. It repeats the commit of a file that has one, so it changes no row. False: not sure. */
  async recommit(file: FileId, keepers: readonly NodeIndex[]): Promise<boolean> {
    const found = await this.#deps.order(file, { kind: 'file-find' })
    if (found instanceof Unanswered) return false
    if (!isFound(found)) return true // it is gone, or its commit is still to come
    return !((await this.commit(file, found.file, keepers)) instanceof Unanswered)
  }

  /** A majority of `keepers` has the file. True: so has one of `nodes` now. */
  async follow(
    file: FileId,
    facts: FileFacts,
    keepers: readonly NodeIndex[],
    nodes: readonly NodeIndex[],
  ): Promise<boolean> {
    if (isSameNodes(nodes, keepers) || (await this.#deps.store.isKeptBy(file, nodes))) return true
    return this.#keepAgain(file, facts, nodes)
  }

  async #keepAgain(file: FileId, facts: FileFacts, nodes: readonly NodeIndex[]): Promise<boolean> {
    const { copies, store } = this.#deps
    const writer = await copies.begin()
    try {
      // The read uses the memory of its chunks again.
      for await (const chunk of store.read(file, facts, 0, facts.size))
        await writer.write(Buffer.from(chunk))
      return await keepWritten(store, file, writer, facts, nodes)
    } catch (error) {
      if (error instanceof FileUnavailable) return false
      throw error
    } finally {
      await writer.abort() // there is nothing to remove once the copy has its place
    }
  }
}
