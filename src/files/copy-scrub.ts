import { randomInt } from 'node:crypto'
import type { Manifest } from '../chat/file-manifest.ts'
import { fileBytes } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Cancel, Counter, Logger, Metrics, Timers } from '../ports.ts'
import type { Copies } from './copies.ts'
import { CopyDamaged } from './copy-format.ts'

/** The scrub reads so many bytes per ms at most: 88 GB a day. */
const scrubRate = 1024
/** It pauses when it has read so much, bytes. To wake a node costs as much as to read. */
const stepBytes = 4 * 1024 * 1024
/** To find and open a copy counts as so many bytes. */
const openBytes = 1024 * 1024
/** Before the first pass, ms: a node that starts has enough to do. */
const firstRestMs = 600_000
/** Between two passes over all copies, ms. */
const restMs = 7 * 86_400_000

export interface CopyScrubDeps {
  readonly copies: Pick<Copies, 'partitions' | 'read'>
  manifests(partition: GroupId): AsyncIterable<readonly [FileId, Manifest]>
  onDamaged(file: FileId, damage: CopyDamaged): void
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

/** Reads all copies of this node again and again, slowly. So damage is found while other nodes still have the good bytes. */
export class CopyScrub {
  readonly #deps: CopyScrubDeps
  readonly #scrubbed: Counter
  /** Ends the pause that is under way. */
  #wake: Cancel = () => undefined
  #isClosed = false
  /** What was read since the last pause, bytes. */
  #spent = 0
  /** What could not be read in this pass for other reasons than damage: how much, and why the last of it. */
  #failures = { count: 0, error: '' }

  constructor(deps: CopyScrubDeps) {
    this.#deps = deps
    this.#scrubbed = deps.metrics.counter(
      'files_scrubbed_bytes_total',
      'Bytes of copies that were verified in the background',
    )
  }

  start(): void {
    void this.#run()
  }

  close(): void {
    this.#isClosed = true
    this.#wake()
  }

  async #run(): Promise<void> {
    await this.#pause(firstRestMs)
    while (!this.#isClosed) {
      await this.#pass()
      await this.#pause(restMs)
    }
  }

  /** Begins at a random place. Otherwise a node that never runs for a whole pass would never come to the last copies. */
  async #pass(): Promise<void> {
    const all = [...this.#deps.copies.partitions]
    const first = randomInt(all.length + 1)
    this.#failures = { count: 0, error: '' }
    for (const partition of [...all.slice(first), ...all.slice(0, first)]) {
      const firstByte = randomInt(256)
      await this.#visit(partition, firstByte, 256).catch(this.#failed)
      await this.#visit(partition, 0, firstByte).catch(this.#failed)
    }
    if (this.#failures.count === 0 || this.#isClosed) return
    const cure = 'Cure that error. They have their next turn in a week, or after a restart'
    this.#deps.logger.warn({ ...this.#failures, cure }, 'some copies could not be verified')
  }

  /** Verifies the files whose ids begin with a byte in [low, high). */
  async #visit(partition: GroupId, low: number, high: number): Promise<void> {
    if (this.#isClosed) return
    for await (const [file, { file: facts }] of this.#deps.manifests(partition)) {
      const [byte = 0] = fileBytes(file)
      if (facts === undefined || byte < low || byte >= high) continue
      await this.#spend(openBytes)
      if (this.#isClosed) return
      await this.#verify(file, facts.hash, facts.size).catch(this.#failed)
    }
  }

  /** A copy that is not there is left to the rounds. */
  async #verify(file: FileId, hash: string, size: number): Promise<void> {
    const blocks = this.#deps.copies.read(file, { hash, from: 0, to: size }, { reusesMemory: true })
    try {
      for await (const { length } of blocks) {
        this.#scrubbed.add(length)
        await this.#spend(length)
        if (this.#isClosed) return
      }
    } catch (error) {
      if (!(error instanceof CopyDamaged)) throw error
      if (!this.#isClosed) this.#deps.onDamaged(file, error)
    }
  }

  readonly #failed = (error: unknown): void => {
    this.#failures = { count: this.#failures.count + 1, error: String(error) }
  }

  async #spend(bytes: number): Promise<void> {
    this.#spent += bytes
    if (this.#spent < stepBytes) return
    const ms = this.#spent / scrubRate
    this.#spent = 0
    await this.#pause(ms)
  }

  /** The end cuts it short, so that no copy stays open. */
  async #pause(ms: number): Promise<void> {
    if (this.#isClosed) return
    await new Promise<void>((resolve) => {
      const cancel = this.#deps.timers.after(ms, resolve)
      this.#wake = () => {
        cancel()
        resolve()
      }
    })
  }
}
