import { link, mkdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Cancel, Timers } from '../ports.ts'
import { keptName } from './kept-tables.ts'
import { tableName } from './level-manifest.ts'

/** So few tables LevelDB may delete by itself. */
export const fewTables = 16
/** It is asked to after this time, so that many short views share that, ms. */
const afterViewMs = 5_000

export interface HeldTablesDeps {
  /** The folder of LevelDB. */
  readonly dir: string
  readonly timers: Timers | undefined
  /** The table files in it that LevelDB does not use any more, or not yet. */
  unused(): Promise<number[]>
  /** Has LevelDB delete those that no view holds. */
  deleteUnused(): Promise<void>
}

/**
 * LevelDB deletes all tables that a view has held in one go, and each read waits for that in the event loop: 1.2 s for 1.4 GB.
 * A file that has a second name is deleted at once. So they get one, and give their space back in the background. Those names
 * lie beside the kept tables, and what is left of them goes with these at a stop or a start.
 */
export class HeldTables {
  readonly #deps: HeldTablesDeps
  #lastTurn: Promise<unknown> = Promise.resolve()
  #later: Cancel | undefined
  #isEnded = false

  constructor(deps: HeldTablesDeps) {
    this.#deps = deps
  }

  /** Calls `closeView`, and ends as that does. */
  release(closeView: () => Promise<void>): Promise<void> {
    const links: string[] = []
    // Whatever fails here, as on a full disk, only leaves the work to LevelDB, or to the next start.
    const closed = this.#lastTurn.then(() => this.#link(links)).then(closeView, closeView)
    const remove = () => this.#remove(links)
    this.#lastTurn = Promise.allSettled([closed.then(remove, remove)])
    return closed
  }

  /** Resolves when it changes nothing in the folder any more. */
  async end(): Promise<void> {
    this.#isEnded = true
    this.#later?.()
    await this.#lastTurn
  }

  async #link(links: string[]): Promise<void> {
    const { dir } = this.#deps
    const tables = this.#isEnded ? [] : await this.#deps.unused()
    if (tables.length <= fewTables) return
    await mkdir(dirname(join(dir, keptName(0))), { recursive: true })
    for (const table of tables) {
      if (this.#isEnded) return
      const path = join(dir, `${keptName(table)}.held`)
      links.push(path)
      await link(join(dir, tableName(table)), path).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT' && error.code !== 'EEXIST') throw error
      })
    }
  }

  async #remove(links: readonly string[]): Promise<void> {
    if (this.#isEnded) return
    this.#later ??= this.#deps.timers?.after(afterViewMs, () => {
      this.#later = undefined
      this.#lastTurn = Promise.allSettled([this.#lastTurn.then(() => this.#deps.deleteUnused())])
    })
    if (links.length === 0) return
    try {
      await this.#deps.deleteUnused()
    } finally {
      for (const path of links) if (!this.#isEnded) await rm(path, { force: true })
    }
  }
}
