import { sometimes } from '../assert.ts'
import type { Gauge, Logger, Timers } from '../ports.ts'
import { clearPiece } from './clear-piece.ts'
import { unwatchedSpace, whenFree } from './free-space.ts'
import type { FreeSpace } from './free-space.ts'
import { HeldTables } from './held-tables.ts'
import { LastingLevel } from './lasting-level.ts'
import {
  hasStore,
  isRefused,
  noteDamage,
  notedSuspicion,
  noteSuspicion,
  refuseMergedDamage,
  StoreDamaged,
} from './damage.ts'
import { leftOutRows, readLife, restoreLife, writeLife } from './level-life.ts'
import { cutTornManifest, readManifest } from './level-manifest.ts'
import type { LevelStoreOptions } from './level-options.ts'
import { keyAfter } from './keys.ts'
import { hasLostWrites } from './level-records.ts'
import { LevelSnapshot, readRange } from './level-snapshot.ts'
import { makeFolderInBackground } from './make-folder.ts'
import { isNumbered, withBlocks, withoutBlocks } from './message-blocks.ts'
import { PlainLevel, viewsOnly } from './plain-level.ts'
import type { PurgeRun } from './purge-run.ts'
import { purgeTables } from './purged-tables.ts'
import { RemovedRanges } from './removed-ranges.ts'
import type {
  KeyRange,
  LaterWrite,
  NewMessageRows,
  Op,
  Pair,
  RangeQuery,
  Store,
  StoreSnapshot,
} from './store.ts'
import { StoreBroken, ViewLost } from './store.ts'
import { Scrub, scrubGauges, type ScrubDeps } from './scrub.ts'
import { Space } from './space.ts'
import { rewriteSplitKeys } from './split-keys.ts'
import { takeStoreFormat } from './store-format.ts'
import { WriteQueue } from './write-queue.ts'

type Db = PlainLevel

/** What is known about a store when it has been opened. */
interface Found {
  readonly doubtful: boolean
  readonly format: number
}

/**
 * Size of LevelDB's memtable and write-ahead log, bytes. After a crash so much may have to be read
 * again.
 */
const writeBufferBytes = 16 * 1024 * 1024
/** Rows are compressed and read in blocks of this size, bytes. With LevelDB's own 4 KiB a publish took a twentieth more processor time. */
const blockBytes = 16 * 1024
/** Blocks that are kept uncompressed in memory, bytes. */
const cacheBytes = 64 * 1024 * 1024
/** What the splitting of blocks may take of a full disk, bytes. */
const maxDoubledBytes = 8 * 1024 * 1024

/** A stop has a deadline, so it removes the links of kept tables for this long only, ms. The next start removes the rest. */
const maxReleaseMs = 3_000

const refillCure =
  'start the node again, and the others refill it. A cluster of one node needs a backup'
const lastCopyCure =
  'No other node can refill this one, so it goes on, and some rows may be wrong. Restore a backup from before the damage: docs/operating/running.md'

/** The store on LevelDB; see docs/internals/store.md. */
export class LevelStore implements Store {
  /** As `storeFormat`, or older. */
  readonly format: number
  #doubtful: boolean
  readonly #dir: string
  readonly #db: Db
  readonly #scrubbed: Pick<ScrubDeps, 'merged' | 'manifest'>
  readonly #isDamaged: Gauge
  #damage: string | undefined
  readonly #lasting: LastingLevel
  readonly #queue: WriteQueue
  readonly #space: Space
  readonly #free: FreeSpace
  readonly #removed: RemovedRanges
  /** Blocks that were split while the disk was full, and their size. */
  readonly #doubled: RemovedRanges
  #doubledBytes = 0
  #scrub: Scrub | null = null
  readonly #held: HeldTables
  #closing: Promise<void> | null = null

  private constructor(
    dir: string,
    db: Db,
    { doubtful, format }: Found,
    options: LevelStoreOptions,
  ) {
    this.format = format
    this.#dir = dir
    this.#db = db
    this.#scrubbed = scrubGauges(options.metrics)
    this.#isDamaged = options.metrics.gauge(
      'store_damaged',
      '1 if this node has gone on with a damaged table file, because no other node could refill it',
    )
    this.#damage = notedSuspicion(dir)
    this.#isDamaged.set(this.#damage === undefined ? 0 : 1)
    this.#doubtful = doubtful
    this.#free = options.space ?? unwatchedSpace
    const lasting = (this.#lasting = new LastingLevel(db, this.#free))
    this.#queue = new WriteQueue(
      {
        batch: (writes) => this.#batch(writes),
        clear: (range) => lasting.write(() => clearPiece(db, range)),
        flush: () => lasting.write(() => db.flush()),
      },
      options,
    )
    this.#held = new HeldTables({
      dir,
      timers: options.timers,
      unused: async () => (await this.#scrub?.unused()) ?? [],
      deleteUnused: () => db.deleteUnused(),
    })
    // Merged tables take their space until they are verified.
    const sweep = () => this.#scrub?.sweep()
    this.#space = new Space(
      {
        size: (range) => this.sizeOf(range),
        compact: ({ gte, lt }) => lasting.read(() => db.compact(gte, lt)).then(sweep),
      },
      options.metrics,
    )
    this.#removed = new RemovedRanges((range) => this.reclaim(range, Infinity))
    this.#doubled = new RemovedRanges(({ gte, lt }) =>
      lasting.write(() => db.compact(gte, lt)).then(sweep),
    )
  }

  /** Rejects if another process has the folder open, and with StoreDamaged if an opening would destroy rows. */
  static async open(dir: string, options: LevelStoreOptions): Promise<LevelStore> {
    const space = options.space ?? unwatchedSpace
    const isNew = !(await hasStore(dir))
    await whenFree(space, () => makeFolderInBackground(dir))
    const life = await readLife(dir)
    if (life.isDoubtful) await cutTornManifest(dir)
    const manifest = await readManifest(dir)
    const isShort = life.note !== null && !life.isDoubtful && (await hasLostWrites(dir, manifest))
    // Rows that LevelDB drops now are gone for good. The note says that nobody has checked them
    // yet.
    if (life.note !== null) await whenFree(space, () => writeLife(dir, 'opening'))
    // It begins to open as soon as it is made.
    const db = new PlainLevel(dir, {
      ...viewsOnly,
      createIfMissing: isNew,
      writeBufferSize: writeBufferBytes,
      blockSize: blockBytes,
      cacheSize: cacheBytes,
      maxOpenFiles: options.openFiles ?? 1_000,
    })
    await whenFree(space, () => db.open())
    try {
      const dropped = isShort || (await leftOutRows(dir, manifest)) !== null
      const format = await takeStoreFormat(db, options.upgrade === true).catch(async (error) => {
        if (!dropped) await restoreLife(dir, life)
        throw error
      })
      if (manifest !== null) await rewriteSplitKeys(db, manifest.splitKeys)
      sometimes(dropped, 'store: LevelDB left out rows of a damaged WAL')
      const doubtful = life.isDoubtful || dropped
      if (!doubtful) await whenFree(space, () => writeLife(dir, 'open'))
      return new LevelStore(dir, db, { doubtful, format }, options)
    } catch (error) {
      await db.close()
      throw error
    }
  }

  get doubtful(): boolean {
    return this.#doubtful
  }

  get damage(): string | undefined {
    return this.#damage
  }

  async trust(): Promise<void> {
    if (!this.#doubtful) return
    await this.sync()
    await whenFree(this.#free, () => writeLife(this.#dir, 'open'))
    this.#doubtful = false
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (isNumbered(key)) return (await this.range({ gte: key, lt: keyAfter(key) }))[0]?.[1]
    return this.#lasting.read(() => this.#db.get(key)).catch(this.#unreadable)
  }

  getMany(keys: Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#lasting.read(() => this.#db.getMany(keys)).catch(this.#unreadable)
  }

  range(query: RangeQuery): Promise<Pair[]> {
    if (query.limit !== undefined && query.limit <= 0) return Promise.resolve([])
    return this.#lasting.read(() => readRange(this.#db, query)).catch(this.#unreadable)
  }

  write(ops: readonly Op[]): Promise<void> {
    return this.#queue.write(ops)
  }

  writeLater(later: LaterWrite, bytes: number): Promise<void> {
    const written = this.#queue.writeLater(later, bytes)
    if (this.#free.isFull) this.#queue.hurry()
    return written
  }

  growLater(later: LaterWrite, bytes: number): boolean {
    return this.#queue.growLater(later, bytes)
  }

  async #batch(writes: readonly (Op | NewMessageRows)[]): Promise<void> {
    const getMany = (keys: Uint8Array[]) => this.getMany(keys)
    const split = (ops: readonly Op[]) => this.#split(ops)
    const ops = this.format < 2 ? withoutBlocks(writes) : await withBlocks(writes, getMany, split)
    await this.#lasting.write(() => this.#db.batchAsIs(ops))
    if (!this.#free.isFull) return
    this.#removed.note(ops)
    this.#removed.giveBack().catch(() => {
      // This only wastes space. If the disk is to blame, the next write reports it.
    })
  }

  /** The messages of a block that was split lie on the disk twice. A full disk gets that space back before more are split. */
  async #split(ops: readonly Op[]): Promise<void> {
    await this.#lasting.write(() => this.#db.batchAsIs(ops))
    if (!this.#free.isFull) return
    this.#doubled.note(ops)
    for (const { value } of ops) this.#doubledBytes += value?.length ?? 0
    if (this.#doubledBytes < maxDoubledBytes) return
    this.#doubledBytes = 0
    await this.#doubled.giveBack()
  }

  get waitingBytes(): number {
    return this.#queue.waitingBytes
  }

  hurry(): void {
    this.#queue.hurry()
  }

  deleteRange(range: KeyRange): Promise<void> {
    return this.#queue.clear(range)
  }

  sizeOf({ gte, lt }: KeyRange): Promise<number> {
    return this.#lasting.read(() => this.#db.sizeOf(gte, lt))
  }

  reclaim(range: KeyRange, removedBytes: number): Promise<boolean> {
    if (this.#closing !== null) return Promise.resolve(false)
    return this.#space.reclaim(range, removedBytes)
  }

  emptied(range: KeyRange): void {
    this.#space.emptied(range)
  }

  purge(run: PurgeRun): Promise<void> {
    const parts = { db: this.#db, lasting: this.#lasting, queue: this.#queue, space: this.#space }
    return purgeTables({ ...parts, store: this, sweep: () => this.#scrub?.sweep() }, run)
  }

  scrub(timers: Timers, logger: Logger, isRefillable = () => true): void {
    if (this.#closing !== null) return
    const says = 'a file of the store has changed on the disk'
    if (this.#damage !== undefined)
      logger.error({ fault: this.#damage }, `${says}. ${lastCopyCure}`)
    this.#scrub ??= new Scrub({
      dir: this.#dir,
      timers,
      ...this.#scrubbed,
      // A merged table that is damaged would keep the node from starting.
      keepsTables: isRefillable,
      damaged: (fault) => {
        if (!isRefillable()) {
          logger.error({ fault }, `${says}. ${lastCopyCure}`)
          return this.#goOnWith(fault, logger)
        }
        logger.error({ fault }, `${says}: this node ends, to be refilled`)
        void this.#scrub?.close()
        this.#fail(Object.assign(new Error(fault), { code: 'LEVEL_CORRUPTION' }))
      },
      failed: (error) =>
        logger.warn({ error: String(error) }, 'the files of the store cannot be checked'),
    })
  }

  /** Only the first damage is kept: its time says which backups are sound. */
  #goOnWith(fault: string, logger: Logger): void {
    if (this.#damage !== undefined) return
    this.#damage = `${fault}, found at ${new Date().toISOString()}`
    this.#isDamaged.set(1)
    try {
      noteSuspicion(this.#dir, this.#damage)
    } catch (error) {
      const says = 'a restart may forget that the store is damaged: copy the backups away'
      logger.error({ error: String(error) }, says)
    }
  }

  verify(range: KeyRange): Promise<void> {
    return this.#unlessEnded(this.#scrub?.checkNow(range))
  }

  /** A check that finds damage ends the store, and one that the end cuts short proves nothing. */
  async #unlessEnded(check: Promise<void> | undefined): Promise<void> {
    await check
    if (this.#queue.broken || this.#closing !== null) throw new StoreBroken('the store has ended')
  }

  sync(): Promise<void> {
    return this.#queue.flush()
  }

  snapshot(): StoreSnapshot {
    if (this.#closing !== null) throw new StoreBroken('the store is closed')
    if (this.#lasting.isOpening) throw new ViewLost()
    const { openings } = this.#lasting
    const view = new LevelSnapshot(this.#db, {
      isLost: () => this.#lasting.openings !== openings,
      unreadable: this.#unreadable,
      verify: (range) => this.#unlessEnded(this.#scrub?.checkOnce(range)),
      release: (closeView) => this.#held.release(closeView),
    })
    return this.#space.watch(view)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /**
   * A block is damaged. This node cannot know what it held, so it must neither lead nor answer from
   * the rest.
   */
  readonly #unreadable = (cause: unknown): never => {
    if (this.#closing !== null) throw cause
    throw this.#fail(cause)
  }

  #fail(cause: unknown): StoreBroken {
    if (isRefused(cause)) return this.#queue.fail('the store cannot be read', cause)
    noteDamage(this.#dir, cause)
    return this.#queue.fail(`the store cannot be read, its files are damaged: ${refillCure}`, cause)
  }

  async #close(): Promise<void> {
    this.#space.end()
    await Promise.all([this.#held.end(), this.#scrub?.close()])
    let flushed = !this.#queue.broken
    if (flushed) {
      await this.#queue.flush().catch((error: unknown) => {
        if (!(error instanceof StoreBroken)) throw error
        flushed = false // onFatal was called; the files are closed all the same
      })
    }
    await this.#queue.end()
    await this.#db.close()
    if (flushed && !this.#doubtful) await writeLife(this.#dir, 'closed')
    if (!flushed) return
    await refuseMergedDamage(this.#dir, maxReleaseMs).catch((error: unknown) => {
      if (!(error instanceof StoreDamaged)) throw error
      noteDamage(this.#dir, error)
      throw new StoreDamaged(`${error.message}; ${refillCure}`)
    })
  }
}
