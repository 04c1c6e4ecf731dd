import { randomInt } from 'node:crypto'
import { readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import type { Cancel, Gauge, Metrics, Timers } from '../ports.ts'
import { keepTable, keptName, keptTables, readMerged } from './kept-tables.ts'
import { tableName } from './level-manifest.ts'
import type { KeyRange } from './store.ts'
import { checkTable } from './table-file.ts'
import { TableList } from './table-list.ts'

/** Between two files of a round, ms. A file has some 2 MB, and its check takes some 10 ms of a core: a hundredth. */
const fileEveryMs = 1_000
/** Between two rounds over all files, ms: at least, and for each file. So a store of any size takes a thousandth of a core on average. */
const restMs = 3_600_000
const restPerFileMs = 9_000
/** But no file waits much longer than this, ms. */
const maxRestMs = 14 * 86_400_000
/** Between two looks for merged tables, ms. So long they may take their space. */
export const sweepEveryMs = 5_000
/**
 * After so many of those new tables are kept, and verified ones count as such no longer. Most tables of a busy store are merged
 * sooner, and from the memory of the system: to verify them all would cost much, and say nothing about the disk.
 */
export const sweepsToKeep = 12
/** Blocks that are checked before everything else has its turn, 16 KiB each. */
const blocksAtOnce = 32

export interface ScrubDeps {
  /** The folder of LevelDB. */
  readonly dir: string
  readonly timers: Timers
  /** How many merged tables wait to be verified. */
  readonly merged: Gauge
  /** The size of LevelDB's manifest, bytes. */
  readonly manifest: Gauge
  /** False: no new table is kept for now. */
  keepsTables(): boolean
  /** `fault` names file and block. Unless this closes the scrub, that goes on as if the file were whole. */
  damaged(fault: string): void
  /** The folder cannot be read, or takes no hard links. The scrub goes on later. Not called again for the same code of error. */
  failed(error: unknown): void
}

export function scrubGauges(metrics: Metrics): Pick<ScrubDeps, 'merged' | 'manifest'> {
  return {
    merged: metrics.gauge(
      'store_merged_tables',
      'Table files that LevelDB has merged, and that take their space until they are verified',
    ),
    manifest: metrics.gauge(
      'store_manifest_bytes',
      'Size of the list of table files of LevelDB, which grows until the node starts again',
    ),
  }
}

/**
 * Verifies table files: all of them again and again, a little at a time, so that damage is found before it is needed; those that
 * LevelDB has merged (kept-tables.ts); and those of a range, on demand.
 */
export class Scrub {
  readonly #deps: ScrubDeps
  readonly #tables: TableList
  #kept = new Set<number>()
  /** Tables that were verified on demand a moment ago. */
  readonly #verified = new Set<number>()
  readonly #reportedErrors = new Set<unknown>()
  #cancelRound: Cancel = () => undefined
  #cancelSweep: Cancel = () => undefined
  #isClosed = false
  /** The last task in the queue. Each begins when the one before has ended. Only the round goes on beside them. */
  #last: Promise<void> = Promise.resolve()

  constructor(deps: ScrubDeps) {
    this.#deps = deps
    this.#tables = new TableList(deps.dir)
    void this.#inTurn(async () => {
      this.#kept = new Set(await keptTables(deps.dir))
      await this.#sweep()
    })
    this.#sweepLater(1)
    void this.#round()
  }

  /** Resolves when it changes nothing in the folder any more. */
  close(): Promise<void> {
    this.#isClosed = true
    this.#cancelRound()
    this.#cancelSweep()
    return this.#last
  }

  /** Verifies the merged tables, and gives their space back. */
  sweep(): Promise<void> {
    return this.#inTurn(() => this.#sweep())
  }

  /** The table files that LevelDB does not use any more, or not yet. */
  async unused(): Promise<number[]> {
    await this.sweep()
    return tablesAmong(await readdir(this.#deps.dir)).filter((table) => !this.#tables.has(table))
  }

  /** Verifies all tables from which the rows of a range come. Resolves when it has reported what it found. */
  checkNow(range: KeyRange): Promise<void> {
    this.#verified.clear()
    return this.checkOnce(range)
  }

  /** The same, but it leaves out those that it has verified within the last minute. */
  checkOnce(range: KeyRange): Promise<void> {
    return this.#inTurn(async () => {
      await this.#sweep()
      for (const table of this.#tables.within(range)) {
        if (!this.#verified.has(table) && (await this.#check(table))) this.#verified.add(table)
      }
    })
  }

  #inTurn(task: () => Promise<void>): Promise<void> {
    this.#last = this.#last.then(() => (this.#isClosed ? undefined : task())).catch(this.#failed)
    return this.#last
  }

  readonly #failed = (error: unknown): void => {
    const { code } = error as NodeJS.ErrnoException
    if (this.#isClosed || this.#reportedErrors.has(code)) return
    this.#reportedErrors.add(code)
    this.#deps.failed(error)
  }

  #sweepLater(count: number): void {
    if (this.#isClosed) return
    this.#cancelSweep = this.#deps.timers.after(sweepEveryMs, () => {
      void this.#inTurn(async () => {
        await this.#sweep()
        const isDue = count % sweepsToKeep === 0
        if (isDue) this.#verified.clear()
        // The first ones do not wait: those of a founder may be years old.
        if ((isDue || this.#kept.size === 0) && this.#deps.keepsTables())
          await this.#keepNewTables()
      }).then(() => this.#sweepLater(count + 1))
    })
  }

  async #sweep(): Promise<void> {
    await this.#tables.update()
    this.#deps.manifest.set(this.#tables.manifestBytes)
    const merged = [...this.#kept].filter((table) => !this.#tables.has(table))
    let waiting = merged.length
    this.#deps.merged.set(waiting)
    for (const table of merged) {
      if (!(await this.#check(table))) continue
      await rm(join(this.#deps.dir, keptName(table)), { force: true })
      this.#kept.delete(table)
      this.#deps.merged.set(--waiting)
    }
  }

  async #keepNewTables(): Promise<void> {
    for (const table of this.#tables.all()) {
      if (this.#kept.has(table) || this.#isClosed) continue
      if (await keepTable(this.#deps.dir, table)) this.#kept.add(table)
    }
  }

  async #round(): Promise<void> {
    for (;;) {
      this.#reportedErrors.clear()
      const all = await readdir(this.#deps.dir).catch((error: unknown) => {
        this.#failed(error)
        return []
      })
      const tables = tablesAmong(all)
      // Otherwise a node that never runs for a whole round would never come to the last ones.
      const first = randomInt(tables.length + 1)
      for (const table of [...tables.slice(first), ...tables.slice(0, first)]) {
        await this.#pause(fileEveryMs)
        await this.#check(table)
      }
      await this.#pause(Math.min(Math.max(restMs, tables.length * restPerFileMs), maxRestMs))
    }
  }

  /** Reports what is wrong. False: the table cannot be read, or the scrub has ended. */
  async #check(table: number): Promise<boolean> {
    if (this.#isClosed) return false
    try {
      // Look twice: this may end the node.
      const fault = (await this.#faultIn(table)) && (await this.#faultIn(table))
      if (fault !== null && !this.#isClosed) this.#deps.damaged(`${tableName(table)}: ${fault}`)
      return !this.#isClosed
    } catch (error) {
      this.#failed(error)
      return false
    }
  }

  /** Null: the file is whole, LevelDB has deleted it before it was kept, or it is merged and the disk fails to read it. */
  async #faultIn(table: number): Promise<string | null> {
    // Before the read: LevelDB may finish a table meanwhile.
    const wasInUse = this.#tables.has(table) || this.#kept.has(table)
    const { dir } = this.#deps
    const file =
      (await readFile(join(dir, tableName(table))).catch(nullIfGone)) ??
      (await readMerged(join(dir, keptName(table)), this.#failed).catch(nullIfGone))
    if (file === null) return null
    let blocks = 0
    for (const fault of checkTable(file, wasInUse)) {
      if (fault !== null) return fault
      if (++blocks % blocksAtOnce === 0) await setImmediate()
    }
    return null
  }

  /** Never resolves after the end. */
  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#isClosed) this.#cancelRound = this.#deps.timers.after(ms, resolve)
    })
  }
}

function tablesAmong(names: readonly string[]): number[] {
  return names.filter((name) => name.endsWith('.ldb')).map((name) => parseInt(name, 10))
}

function nullIfGone(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null
  throw error
}
