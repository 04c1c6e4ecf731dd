import type { Manifest } from '../chat/file-manifest.ts'
import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Logger } from '../ports.ts'
import type { Copies } from './copies.ts'

export interface MissingCopiesDeps {
  readonly self: NodeIndex
  readonly copies: Copies
  /** The nodes that should have copies of a partition's files, by the current table. None: this node knows no table yet. */
  keepersOf(partition: GroupId): readonly NodeIndex[]
  /** Partitions whose manifests are all here, and that wait for their check. */
  dueChecks(): readonly GroupId[]
  manifests(partition: GroupId): AsyncIterable<readonly [FileId, Manifest]>
  readonly logger: Logger
}

/** The copies of a partition that could not be fetched. */
export interface Unfetched {
  readonly count: number
  /** Those of them that no member has. Nobody waits for these. */
  readonly lost: ReadonlySet<FileId>
}

/** Knows of the copies that this node should have and lacks. */
export class MissingCopies {
  readonly #deps: MissingCopiesDeps
  /** As of the last visit that has ended. */
  readonly #unfetched = new Map<GroupId, Unfetched>()
  /** Also of the partition that is being visited, and of those that wait for it. */
  readonly #counts = new Map<GroupId, number>()

  constructor(deps: MissingCopiesDeps) {
    this.#deps = deps
  }

  get count(): number {
    let all = 0
    for (const [partition, count] of this.#counts) {
      if (this.#isKept(partition)) all += count
      else this.#counts.delete(partition)
    }
    return all
  }

  /** A partition that has moved away may never be tended here again. */
  get unfetched(): [GroupId, Unfetched][] {
    return [...this.#unfetched].filter(([partition]) => this.#isKept(partition))
  }

  wasLost(partition: GroupId, file: FileId): boolean {
    return this.#unfetched.get(partition)?.lost.has(file) === true
  }

  /** A visit is under way, and so many copies are still missing. */
  note(partition: GroupId, count: number): void {
    this.#counts.set(partition, count)
  }

  visited(partition: GroupId, left: Unfetched): void {
    if (left.count > 0) {
      this.#unfetched.set(partition, left)
      this.#counts.set(partition, left.count)
    } else {
      this.#unfetched.delete(partition)
      this.#counts.delete(partition)
    }
  }

  /** Counts in the partitions that wait for their check, once in each. Their turn may come only after hours. */
  async countAhead(): Promise<void> {
    for (const partition of this.#deps.dueChecks()) {
      if (this.#counts.has(partition)) continue
      this.#counts.set(partition, 0)
      try {
        this.#counts.set(partition, await this.#countIn(partition))
      } catch (error) {
        // That must not keep the copies of other partitions away.
        this.#deps.logger.warn({ partition, error: String(error) }, 'copies could not be counted')
      }
    }
  }

  async #countIn(partition: GroupId): Promise<number> {
    const here = await this.#deps.copies.of(partition)
    let count = 0
    for await (const [file, manifest] of this.#deps.manifests(partition))
      if (manifest.file !== undefined && !here.has(file)) count++
    return count
  }

  #isKept(partition: GroupId): boolean {
    return this.#deps.keepersOf(partition).includes(this.#deps.self)
  }
}
