import { randomInt } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Cancel, Timers } from '../ports.ts'
import { checkTable } from './table-file.ts'

/** Between two files, ms. A file has some 2 MB, and its check takes some 10 ms of a core: a hundredth. */
const fileEveryMs = 1_000
/** Between two rounds over all files, ms: at least, and for each file. So a store of any size takes a thousandth of a core on average. */
const restMs = 3_600_000
const restPerFileMs = 9_000
/** But no file waits much longer than this, ms. */
const maxRestMs = 14 * 86_400_000
/** Blocks that are checked before everything else has its turn, 4 KiB each. */
const blocksAtOnce = 32

export interface ScrubDeps {
  /** The folder of LevelDB. */
  readonly dir: string
  readonly timers: Timers
  /** `fault` names file and block. */
  damaged(fault: string): void
  /** The folder cannot be read. The scrub goes on later. */
  failed(error: unknown): void
}

/** Reads all table files again and again, a little at a time, and verifies them. So damage is found before it is needed. */
export class Scrub {
  readonly #deps: ScrubDeps
  #cancel: Cancel = () => undefined
  #isClosed = false
  #restMs = restMs
  /** The last check that was asked for out of turn. */
  #urgent: Promise<void> = Promise.resolve()

  constructor(deps: ScrubDeps) {
    this.#deps = deps
    this.#round()
  }

  close(): void {
    this.#isClosed = true
    this.#cancel()
  }

  /** Verifies these files without rests, one caller after the other. Resolves when it has told what it found. */
  checkNow(names: readonly string[]): Promise<void> {
    const checked = this.#urgent.then(() => this.#firstFault(names, () => this.#yield()))
    this.#urgent = checked.then(
      (fault) => {
        if (fault !== null && !this.#isClosed) this.#deps.damaged(fault)
      },
      (error: unknown) => this.#deps.failed(error),
    )
    return this.#urgent
  }

  #round(): void {
    this.#checkAll().then(
      (fault) => {
        if (this.#isClosed) return
        if (fault !== null) this.#deps.damaged(fault)
        else this.#cancel = this.#deps.timers.after(this.#restMs, () => this.#round())
      },
      (error: unknown) => {
        if (this.#isClosed) return
        this.#deps.failed(error)
        this.#cancel = this.#deps.timers.after(restMs, () => this.#round())
      },
    )
  }

  async #checkAll(): Promise<string | null> {
    const names = (await readdir(this.#deps.dir)).filter((name) => name.endsWith('.ldb'))
    this.#restMs = Math.min(Math.max(restMs, names.length * restPerFileMs), maxRestMs)
    // Otherwise a node that never runs for a whole round would never come to the last ones.
    const first = names.splice(randomInt(names.length + 1))
    return this.#firstFault([...first, ...names], () => this.#pause(fileEveryMs))
  }

  async #firstFault(names: readonly string[], rest: () => Promise<void>): Promise<string | null> {
    for (const name of names) {
      await rest()
      if (this.#isClosed) return null
      if ((await this.#check(name)) === null) continue
      // Look twice: this ends the node.
      await rest()
      const fault = await this.#check(name)
      if (fault !== null) return `${name}: ${fault}`
    }
    return null
  }

  /** Null: the file is whole, or LevelDB has removed it meanwhile. */
  async #check(name: string): Promise<string | null> {
    const file = await readFile(join(this.#deps.dir, name)).catch(
      (error: NodeJS.ErrnoException) => {
        if (error.code === 'ENOENT') return null
        throw error
      },
    )
    if (file === null) return null
    let blocks = 0
    for (const fault of checkTable(file)) {
      if (fault !== null) return fault
      if (++blocks % blocksAtOnce === 0) await this.#yield()
    }
    return null
  }

  /** Too short to be worth cancelling. */
  #yield(): Promise<void> {
    return new Promise((resolve) => void this.#deps.timers.after(1, resolve))
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#cancel = this.#deps.timers.after(ms, resolve)
    })
  }
}
