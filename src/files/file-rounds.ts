import type { EntityRequest, EntityResponse, FileFacts } from '../chat/ask.ts'
import { isFileDue, isFileUnused } from '../chat/file-manifest.ts'
import type { Manifest } from '../chat/file-manifest.ts'
import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { someAtOnce } from '../limits.ts'
import type { Cancel, Clock, Counter, Logger, Metrics, Timers } from '../ports.ts'
import type { FileChecks } from './file-checks.ts'
import type { FileStore } from './file-store.ts'
import type { SweepGuard } from './sweep-guard.ts'

export interface FileRoundsDeps {
  readonly store: FileStore
  readonly checks: Pick<FileChecks, 'open' | 'due'>
  readonly guard: Pick<SweepGuard, 'heardUntil' | 'silent'>
  /** Partitions of which this node has rows or copies. */
  partitions(): Iterable<GroupId>
  /** True if some work could not be done at once. */
  isBehind(): boolean
  /** Also those of files that were taken down. */
  manifests(partition: GroupId): AsyncIterable<readonly [FileId, Manifest]>
  /** Index of the last log entry of the partition that this node has applied. Undefined: it is not a replica. */
  applied(partition: GroupId): number | undefined
  /** The term in which this node owns the partition. Undefined: it does not. */
  ownedInTerm(partition: GroupId): number | undefined
  ask(entity: string, ask: EntityRequest): Promise<EntityResponse | undefined>
  /** How long a file is kept that nothing names, ms. */
  readonly graceMs: number
  readonly pauses?: RoundPauses
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

/**
 * Pauses, ms: between two rounds over all partitions, between rounds while work is left, and
 * after a partition with files.
 */
export interface RoundPauses {
  readonly roundMs: number
  readonly soonMs: number
  readonly partitionMs: number
}

const defaultPauses: RoundPauses = { roundMs: 30_000, soonMs: 2_000, partitionMs: 20 }
/** How often the node looks whether a round or a check is due, ms. */
const lookEveryMs = 500

/**
 * A visit reads all manifests of a partition and lists its copies. So that this takes the same share of a node however many
 * files there are, the partition then rests for `roundMs` for each so many files. `settled`: nothing has changed, and no work is known.
 */
const filesPerRound = { changed: 300, settled: 15 }

/**
 * Files that one visit removes, and so many at a time. Above: the others go in the next rounds. One user may leave 262,144, and
 * checks wait for the round (P10).
 */
const sweptPerVisit = 1_024
const sweptAtOnce = 16

/** What was found in a partition. */
interface Visit {
  /** Of this visit and of the first one, monotonic ms. */
  readonly at: number
  readonly firstAt: number
  readonly applied: number | undefined
  readonly files: number
  /** Time alone makes such a file due. */
  readonly hasUnused: boolean
  /** Files that were due, and stayed because a partition was silent. */
  readonly postponed: number
  /** More files could go than one visit removes. */
  readonly hasMore: boolean
}

/** So many unused files stay, because this partition did not answer. Others may be silent, too. */
export interface PostponedSweep {
  readonly files: number
  readonly partition: GroupId
}

/**
 * Visits the partitions of this node in turn, one at a time. Where the node leads, it removes files
 * that nothing has named for the grace time. Everywhere, it makes the stored copies match the
 * manifests.
 */
export class FileRounds {
  readonly #deps: FileRoundsDeps
  readonly #swept: Counter
  readonly #pauses: RoundPauses
  #cancel: Cancel = () => undefined
  #isClosed = false
  /** When the last round over all partitions ended, monotonic ms. */
  #roundAt = -Infinity
  /** No look begins before, monotonic ms: one is under way, or the last has failed. */
  #restsUntil = -Infinity
  readonly #lastVisits = new Map<GroupId, Visit>()
  /** The latest term in which this node has visited as the owner, and since when it finds files in it, monotonic ms. */
  readonly #owned = new Map<GroupId, { readonly term: number; readonly since: number }>()

  constructor(deps: FileRoundsDeps) {
    this.#deps = deps
    this.#pauses = deps.pauses ?? defaultPauses
    this.#swept = deps.metrics.counter(
      'files_swept_total',
      'Files removed because nobody names them, and uploads that were given up',
    )
  }

  start(): void {
    // A periodic task runs with the others, and so does not wake an idle node.
    const ms = Math.min(lookEveryMs, this.#pauses.soonMs)
    this.#cancel = this.#deps.timers.every(ms, () => void this.#tick())
  }

  close(): void {
    this.#isClosed = true
    this.#cancel()
  }

  /** In the partitions that this node owns, as of their last visits. Null: nothing stays for that reason. */
  get postponed(): PostponedSweep | null {
    const partition = this.#deps.guard.silent
    let files = 0
    for (const [visited, { postponed }] of this.#lastVisits)
      if (this.#deps.ownedInTerm(visited) !== undefined) files += postponed
    return partition === undefined || files === 0 ? null : { files, partition }
  }

  async #tick(): Promise<void> {
    const { clock, logger } = this.#deps
    if (clock.monotonic() < this.#restsUntil) return
    this.#restsUntil = Infinity
    try {
      await this.#look()
      this.#restsUntil = -Infinity
    } catch (error) {
      if (this.#isClosed) return
      logger.warn({ error: String(error) }, 'the files of some partitions could not be tended')
      this.#restsUntil = clock.monotonic() + this.#pauses.roundMs
    }
  }

  /** A check does not wait for the next round: until it is done, nobody can rely on this node's copies. */
  async #look(): Promise<void> {
    const { checks, clock } = this.#deps
    const { soonMs, roundMs } = this.#pauses
    const pauseMs = this.#deps.isBehind() ? soonMs : roundMs
    const isRound = clock.monotonic() - this.#roundAt >= pauseMs
    if (isRound) this.#deps.store.countMissing()
    await this.#visitAll(
      new Set([...checks.open, ...(isRound ? this.#deps.partitions() : [])]),
      (partition) => checks.due(partition) !== null || (isRound && !this.#isResting(partition)),
    )
    if (isRound) this.#roundAt = clock.monotonic()
  }

  /** Throws afterwards if some partitions could not be tended: others must not wait for them. */
  async #visitAll(partitions: Iterable<GroupId>, isDue: (it: GroupId) => boolean): Promise<void> {
    let failed: unknown = null
    for (const partition of partitions) {
      if (this.#isClosed) return
      if (!isDue(partition)) continue
      const hasFiles = await this.#visit(partition).catch((error: unknown) => {
        failed ??= error
        return true
      })
      if (!hasFiles) continue
      await new Promise<void>((resolve) =>
        this.#deps.timers.after(this.#pauses.partitionMs, resolve),
      )
    }
    if (failed !== null) throw failed
  }

  #isResting(partition: GroupId): boolean {
    const last = this.#lastVisits.get(partition)
    const applied = this.#deps.applied(partition)
    if (last?.applied === undefined || applied === undefined || last.hasMore) return false
    const isSettled = applied === last.applied && !last.hasUnused && !this.#deps.isBehind()
    const rounds = last.files / filesPerRound[isSettled ? 'settled' : 'changed']
    // Rests grow slowly: at the first visits the replica may still have been catching up.
    const restMs = Math.min(rounds * this.#pauses.roundMs, last.at - last.firstAt)
    return this.#deps.clock.monotonic() - last.at < restMs
  }

  /** While a partition has no owner, the news that its files are named wait in outboxes. They must arrive before any is removed. */
  #maySweep(partition: GroupId, term: number): boolean {
    const now = this.#deps.clock.monotonic()
    const known = this.#owned.get(partition)
    const since = known?.term === term ? known.since : now
    this.#owned.set(partition, { term, since })
    return now - since >= this.#newsMs
  }

  /** How long outboxes get to deliver after an outage, ms. */
  get #newsMs(): number {
    return Math.min(this.#pauses.roundMs, this.#deps.graceMs)
  }

  /** Returns false if the partition has no files. */
  async #visit(partition: GroupId): Promise<boolean> {
    const { clock, graceMs, store } = this.#deps
    const term = this.#deps.ownedInTerm(partition)
    const isOwner = term !== undefined
    const maySweep = isOwner && this.#maySweep(partition, term)
    const checked = this.#deps.checks.due(partition)
    const known = new Map<FileId, FileFacts>()
    const due = new Map<FileId, Manifest>()
    const takenDown: FileId[] = []
    const last = this.#lastVisits.get(partition)
    const applied = this.#deps.applied(partition)
    const isStillEmpty = last?.files === 0 && applied !== undefined && applied === last.applied
    const at = clock.monotonic()
    const firstAt = last?.applied === undefined ? at : last.firstAt
    const visit = { at, firstAt, applied, files: 0, hasUnused: false }
    for await (const [file, manifest] of isStillEmpty ? [] : this.#deps.manifests(partition)) {
      visit.files++
      if (manifest.isTakenDown === true) {
        takenDown.push(file)
        continue
      }
      visit.hasUnused ||= isFileUnused(manifest)
      const isDue = maySweep && isFileDue(manifest, clock.now(), graceMs)
      if (isDue && clock.isInDoubt !== true) due.set(file, manifest)
      if (manifest.file !== undefined) known.set(file, manifest.file)
    }
    // A restore fills an empty partition and its outboxes without a new term.
    if (visit.files === takenDown.length) this.#owned.delete(partition)
    const { swept, ...left } = await this.#sweep(
      due,
      () => this.#deps.ownedInTerm(partition) === term,
    )
    for (const file of swept) known.delete(file)
    await store.tend(partition, known, isOwner, [...swept, ...takenDown])
    this.#lastVisits.set(partition, { ...visit, ...left })
    checked?.()
    return visit.files > 0
  }

  /** A message in any partition may name a file. But an upload that was never committed has nothing that a message could use. */
  async #sweep(
    due: ReadonlyMap<FileId, Manifest>,
    isOwned: () => boolean,
  ): Promise<{ swept: FileId[] } & Pick<Visit, 'postponed' | 'hasMore'>> {
    const { guard, graceMs } = this.#deps
    const committed = [...due.values()].filter(({ file }) => file !== undefined).length
    const heardUntil = committed > 0 ? await guard.heardUntil(this.#newsMs) : -Infinity
    const mayGo = [...due].filter(
      ([, manifest]) => manifest.file === undefined || isFileDue(manifest, heardUntil, graceMs),
    )
    const swept: FileId[] = []
    await someAtOnce(sweptAtOnce, mayGo.slice(0, sweptPerVisit), async ([file]) => {
      if (!isOwned()) return // each question might wait for its deadline
      if ((await this.#deps.ask(file, { kind: 'file-sweep', graceMs })) === true) swept.push(file)
    })
    this.#swept.add(swept.length)
    const postponed = guard.silent === undefined ? 0 : committed
    return { swept, postponed, hasMore: mayGo.length > sweptPerVisit }
  }
}
