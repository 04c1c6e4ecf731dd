import type { Json } from '../chat/command.ts'
import { decodeManifest, usageOf, usageOfAll } from '../chat/file-manifest.ts'
import type { FileUsage } from '../chat/file-request.ts'
import type { OutboxItem } from '../chat/outcome.ts'
import { fromJsonRow, ifReadable } from '../chat/row-bytes.ts'
import { shownFiles } from '../chat/shown-files.ts'
import { fileIdFromBytes } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Effect } from '../partition/effect.ts'
import { entityKey, entityOf } from '../partition/rows.ts'
import { keyText } from './row-facts.ts'

/** The description of a user or topic. */
interface Described {
  readonly public?: Json | undefined
  readonly files?: readonly FileId[] | undefined
}

const nothing: FileUsage = { files: 0, bytes: 0 }

/** Counts anew, after a loss, what names each file and what each quota holds. A part of `mending.ts`. */
export class FileCounts {
  /** The files that are there, and not taken down. */
  readonly #there = new Set<FileId>()
  /** How many names of a file it has not heard of. */
  readonly #unheard = new Map<string, number>()
  /** What each quota should hold now: its files, less what is under way to it. */
  readonly #due = new Map<string, FileUsage>()
  /** What the quotas hold, by their keys. Null: that cannot be parsed. */
  readonly #counted = new Map<string, FileUsage | null>()

  /** `listed`: the files of its messages, once for each. */
  takeNames({ public: card, files = [] }: Described, listed: readonly FileId[] = []): void {
    for (const file of [...shownFiles(card), ...files, ...listed]) this.#name(file, 1)
  }

  takeManifest({ key, value }: Effect): void {
    const manifest = value === null ? undefined : ifReadable(() => decodeManifest(value))
    if (manifest?.file === undefined) return
    const { uid, named, file } = manifest
    const id = fileIdFromBytes(entityOf(key), 1)
    this.#there.add(id)
    this.#name(id, -named)
    this.#use(usageOfAll, 1, file.size)
    if (uid !== '') this.#use(usageOf(uid), 1, file.size)
  }

  /** The row of an entity whose key is a hash, and which has no holder. It may be a quota. */
  takeQuota(entity: string, row: Uint8Array): void {
    this.#counted.set(entity, ifReadable(() => fromJsonRow(row) as FileUsage) ?? null)
  }

  takeMail({ to, fact }: OutboxItem): void {
    if (fact.kind === 'file-named') this.#name(to, -fact.by)
    if (fact.kind === 'file-usage') this.#use(to, -fact.files, -fact.bytes)
  }

  /**
   * A file hears of the names that it has missed, or it would be removed as unused. They come from nobody, so they neither make
   * it public nor bring a deleted one back. One that counts too many stays: an older backup may bring back what named it.
   */
  *names(at: number): Generator<OutboxItem> {
    for (const file of this.#there) {
      for (let left = this.#unheard.get(file) ?? 0; left > 0; left--)
        yield { to: file, fact: { kind: 'file-named', by: 1, shown: false, at } }
    }
  }

  /** Each quota gets exactly the files that are left. */
  *quotas(users: Iterable<UserId>): Generator<OutboxItem> {
    for (const to of [usageOfAll, ...[...users].map(usageOf)]) {
      const row = this.#counted.get(keyText(entityKey(to)))
      if (row === null) continue
      const [due, counted] = [this.#due.get(to) ?? nothing, row ?? nothing]
      const [files, bytes] = [due.files - counted.files, due.bytes - counted.bytes]
      if (files !== 0 || bytes !== 0) yield { to, fact: { kind: 'file-usage', files, bytes } }
    }
  }

  #name(file: string, by: number): void {
    const unheard = (this.#unheard.get(file) ?? 0) + by
    if (unheard === 0) this.#unheard.delete(file)
    else this.#unheard.set(file, unheard)
  }

  #use(quota: string, files: number, bytes: number): void {
    const due = this.#due.get(quota) ?? nothing
    this.#due.set(quota, { files: due.files + files, bytes: due.bytes + bytes })
  }
}
