import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { statSync, truncateSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, parse, relative } from 'node:path'
import { CouldNotRun } from '../could-not-run.ts'
import type { Prng } from '../prng.ts'
import { writtenBytes } from '../world/data-damage.ts'
import { filesBelow } from '../world/power-loss.ts'
import type { Uploaded } from './uploads.ts'

/** How far a log was written. */
export interface LogEnd {
  readonly segment: string
  readonly bytes: number
}

/** Every write to a log ends with a sector of this size. */
const sectorBytes = 4096
/** Bytes of a segment behind its head and that of the first frame (docs/internals/store.md). */
const firstRecord = [104, 128] as const
/** The files in which a store has its rows: tables, and its own log. */
const rowFile = /^\d+\.(ldb|log)$/

/** The data folder of one node, and what can happen to it. Each harm tells what it has done. */
export class DataFolder {
  readonly node: string
  readonly path: string
  readonly #prng: Prng

  constructor(node: string, path: string, prng: Prng) {
    this.node = node
    this.path = path
    this.#prng = prng
  }

  get exists(): boolean {
    return existsSync(this.path)
  }

  /** Of all its stores, also those that were set aside. */
  get rowBytes(): number {
    const files = filesBelow(this.path).filter((path) => rowFile.test(basename(path)))
    return files.reduce((sum, path) => sum + statSync(path).size, 0)
  }

  /** A store writes its first one when a log is cut for the first time. */
  get hasTable(): boolean {
    return this.#tables().length > 0
  }

  get logEnd(): LogEnd {
    const segment = this.#segments().at(-1) ?? this.#lacks('log')
    return { segment, bytes: writtenBytes(segment) }
  }

  /** A copy begins with the bytes of its file. */
  hasCopy(file: Uploaded): boolean {
    const path = this.#copyOf(file)
    if (path === undefined) return false
    return readFileSync(path).subarray(0, file.bytes.length).equals(file.bytes)
  }

  burn(): string {
    rmSync(this.path, { recursive: true })
    return `${this.node}: the folder is gone`
  }

  /** Cuts the last segment. What was written at `kept` stays. */
  cutLog(kept: LogEnd): string {
    const { segment, bytes } = this.logEnd
    const from = segment === kept.segment ? kept.bytes : sectorBytes
    const size = Math.floor(this.#prng.between(from, (from + bytes) / 2))
    truncateSync(segment, size)
    return `${this.#name(segment)} cut at ${size} of ${bytes} bytes`
  }

  /** In the first record of the oldest segment: behind that there are always others, so it is no torn end. */
  spoilLog(): string {
    const segment = this.#segments()[0] ?? this.#lacks('log')
    return this.#flip(segment, ...firstRecord)
  }

  /** In the first half of the largest one, which holds rows and no index. */
  spoilTable(): string {
    const [largest] = this.#tables().toSorted((a, b) => statSync(b).size - statSync(a).size)
    const table = largest ?? this.#lacks('table')
    return this.#flip(table, 0, statSync(table).size / 2)
  }

  /** Its bytes rot, or it is gone. */
  spoilCopy(file: Uploaded): string {
    const path = this.#copyOf(file) ?? this.#lacks(`copy of ${file.url}`)
    if (this.#prng.chance(0.5)) return this.#flip(path, 0, file.bytes.length)
    rmSync(path)
    return `${this.#name(path)} removed`
  }

  loseCurrent(): string {
    const current = join(this.path, 'data', 'CURRENT')
    rmSync(current)
    return `${this.#name(current)} removed`
  }

  /** The cure that the server names for a store without that file, also for one that was set aside. */
  writeCurrent(): void {
    for (const path of filesBelow(this.path)) {
      const current = join(dirname(path), 'CURRENT')
      if (basename(path).startsWith('MANIFEST-') && !existsSync(current))
        writeFileSync(current, `${basename(path)}\n`)
    }
  }

  /** Its node must stand still meanwhile. */
  copy(): void {
    cpSync(this.path, `${this.path}.copy`, { recursive: true })
  }

  putBack(): string {
    rmSync(this.path, { recursive: true })
    renameSync(`${this.path}.copy`, this.path)
    return `${this.node}: the older copy is put back`
  }

  /** Those that have more than their head, the oldest first. */
  #segments(): string[] {
    return filesBelow(join(this.path, 'log')).filter(
      (path) => path.endsWith('.seg') && writtenBytes(path) > 2 * sectorBytes,
    )
  }

  #tables(): string[] {
    return filesBelow(join(this.path, 'data')).filter((path) => path.endsWith('.ldb'))
  }

  /** It lies in the folder of its partition, under its name without the extension. */
  #copyOf({ url }: Uploaded): string | undefined {
    const files = join(this.path, 'files')
    const places = readdirSync(files).map((partition) => join(files, partition, parse(url).name))
    return places.find((path) => existsSync(path))
  }

  #flip(path: string, from: number, to: number): string {
    const bytes = readFileSync(path)
    const at = Math.floor(this.#prng.between(from, to))
    bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << this.#prng.below(8)), at)
    writeFileSync(path, bytes)
    return `a bit of byte ${at} of ${this.#name(path)} flipped`
  }

  #name(path: string): string {
    return relative(dirname(this.path), path)
  }

  #lacks(what: string): never {
    throw new CouldNotRun(`${this.node} has no ${what} to damage`)
  }
}
