import { keyText, rowsIn } from '../../src/backup/row-facts.ts'
import { decodeManifest, isFileDue } from '../../src/chat/file-manifest.ts'
import type { Manifest } from '../../src/chat/file-manifest.ts'
import { tables } from '../../src/chat/tables.ts'
import { fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { entityOf, isFileRow, isTopicRow, rowKeyOffset } from '../../src/partition/rows.ts'
import type { World } from '../topic/world.ts'

/** A message or a description that somebody has written with a file. */
export interface Use {
  readonly file: FileId
  readonly uid: UserId
  /** `listed`: a description that also lists the file, and so names it twice. */
  readonly by: 'message' | 'shown' | 'listed'
  /** Set when it commits: the file was there for this user then. */
  isOwed?: boolean
  /** When it committed, ms, and whether the grace time of the file was over then. */
  committed?: { readonly at: number; readonly isLate: boolean }
}

const namingTables: number[] = [tables.messages, tables.scheduled, tables.self]

/** Reads in all logs which rows name which files. It does not look at what topics record of that. */
export class Ledger {
  readonly manifests = new Map<FileId, Manifest>()
  /** Files that were whole once, and were swept or taken down. */
  readonly ended = new Set<FileId>()
  readonly wrongs: string[] = []
  readonly #uses: Use[] = []
  readonly #rows = new Map<string, readonly Use[]>()
  readonly #world: World
  readonly #graceMs: number

  constructor(world: World, graceMs: number) {
    this.#world = world
    this.#graceMs = graceMs
    for (const { witnesses } of world.groups)
      witnesses.push((entries) => {
        for (const row of entries.flatMap(({ data }) => rowsIn(data))) this.#note(row)
      })
  }

  /** The address that this use must hold. Its extension tells it from all others. */
  urlFor(use: Use): string {
    return fileUrl(use.file, `use${this.#uses.push(use) - 1}`)
  }

  /** Those that are stored now. */
  usesOf(file: FileId): Use[] {
    return [...this.#rows.values()].flat().filter((it) => it.file === file)
  }

  everUsesOf(file: FileId): Use[] {
    return this.#uses.filter((it) => it.file === file && it.isOwed !== undefined)
  }

  #note({ key, value }: Effect): void {
    if (key[0] === 0x10 && isFileRow(key))
      return this.#noteManifest(fileIdFromBytes(entityOf(key), 1), value && decodeManifest(value))
    if (!isTopicRow(key) || !namingTables.includes(key[rowKeyOffset - 1]!)) return
    const found = [...(value === null ? '' : keyText(value)).matchAll(/\.use(\d+)/g)]
    const uses = found.map(([, n]) => this.#uses[Number(n)]!)
    this.#rows.set(keyText(key), uses)
    for (const use of uses) {
      const manifest = this.manifests.get(use.file)
      const { file, uid, isDeleted } = manifest ?? {}
      use.isOwed ??= file !== undefined && (uid === use.uid || isDeleted !== true)
      const at = this.#world.time.now()
      const isLate = manifest !== undefined && isFileDue(manifest, at + this.#skewMs, this.#graceMs)
      use.committed ??= { at, isLate }
    }
  }

  get #skewMs(): number {
    const times = this.#world.nodes.map(({ clock }) => clock.now())
    return Math.max(...times) - Math.min(...times)
  }

  /** The two limits in docs/operating/files.md: the sweep overtakes a late name, and a deletion seems older than a forward. */
  #excuse(file: FileId, manifest: Manifest | null): void {
    const isHidden = manifest?.isDeleted === true && this.manifests.get(file)?.isDeleted !== true
    for (const use of this.everUsesOf(file)) {
      const { at, isLate } = use.committed!
      const isClose = this.#world.time.now() - at < this.#skewMs
      if (manifest === null ? isLate : isHidden && isClose && use.uid !== manifest.uid)
        use.isOwed = false
    }
  }

  #noteManifest(file: FileId, manifest: Manifest | null): void {
    const isWhole = manifest?.file !== undefined
    if (isWhole && this.ended.has(file)) this.wrongs.push(`${file} has come back`)
    if (!isWhole && this.manifests.get(file)?.file !== undefined) this.ended.add(file)
    this.#excuse(file, manifest)
    if (manifest === null) this.manifests.delete(file)
    else this.manifests.set(file, manifest)
  }
}
