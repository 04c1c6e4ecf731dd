import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { imageSize } from 'image-size'
import type { Json } from '../chat/command.ts'
import { ApiRefused, ApiUnanswered, isKeyRefused } from './api-calls.ts'
import type { ApiBody, ApiCalls } from './api-calls.ts'
import { ArchiveUnusable, FileMissing } from './archive.ts'
import type { OldFile } from './archive.ts'
import type { ImportProgress, KnownFile, KnownPerson } from './import-progress.ts'
import type { RichTextWriter } from './rich-text.ts'

export interface FileOptions {
  readonly withFiles: boolean
  /** A file that keeps failing is left out. Otherwise the import ends there. */
  readonly skipFailingFiles?: boolean
}

export interface ImportedFilesDeps {
  readonly calls: Pick<ApiCalls, 'call'>
  readonly progress: ImportProgress
  readonly options: FileOptions
  brought(): void
  leaveOut(why: string): void
}

/** A file that the cluster may remove so soon is sent again, ms. */
const fileMarginMs = 180_000
/** Pictures of which only the bytes are known are read as a whole, to find their size. */
const pictures = /^image\/(png|jpe?g|gif|webp)$/

/** Uploads the files of messages. */
export class ImportedFiles {
  readonly #deps: ImportedFilesDeps

  constructor(deps: ImportedFilesDeps) {
    this.#deps = deps
  }

  /** If the file can never be had or is refused, its name stays. No later run can add it, so other failures end this one, and so does a quota. */
  async bring(
    file: OldFile,
    place: string,
    by: KnownPerson,
    to: RichTextWriter,
    attachments: string[],
    isRepeated = false,
  ): Promise<void> {
    const { name, type } = file
    const missing = (why: string): void => {
      this.#deps.leaveOut(`files: ${why}`)
      if (!to.isEmpty) to.text('\n')
      to.text(`📎 ${name}`)
    }
    if (!this.#deps.options.withFiles) return missing('not asked for')
    try {
      const { size, ...source } = await measured(file)
      const { url } = await this.#upload(place, `/v1/users/${by.uid}/files`, { type, ...source })
      attachments.push(url)
      const data: { [key: string]: Json } = { mime: type, name, ref: url }
      if (size === undefined) to.file('EX', data)
      else to.file('IM', { ...data, ...size })
      this.#deps.brought()
    } catch (error) {
      if (isKeyRefused(error)) throw error
      // A source that breaks off looks like a silent node. The file is at fault only if it fails again after a node has answered.
      if (error instanceof ApiUnanswered && !isRepeated) {
        await this.#untilAnswer(by)
        return this.bring(file, place, by, to, attachments, true)
      }
      const { message: why } = error as Error
      const isFull = error instanceof ApiRefused && error.error === 'quota'
      const isFinal = error instanceof FileMissing || (error instanceof ApiRefused && !isFull)
      if (isFinal || this.#deps.options.skipFailingFiles === true) return missing(why)
      const first = isFull ? 'Raise file-quota-per-user or file-quota' : 'Try again later'
      const or = error instanceof ArchiveUnusable ? 'Or' : `${first}, or` // that one names its cure
      const cure = `${or} go on without such files: --skip-failing-files`
      throw new Error(`the file ${JSON.stringify(name)} did not come: ${why}. ${cure}`, {
        cause: error,
      })
    }
  }

  /** Throws ApiUnanswered. A refusal is an answer. */
  async #untilAnswer({ uid }: KnownPerson): Promise<void> {
    await this.#deps.calls.call('GET', `/v1/users/${uid}`).catch((error: unknown) => {
      if (!(error instanceof ApiRefused)) throw error
    })
  }

  /** The cluster knows a message again only if it names the same file. */
  async #upload(place: string, path: string, file: ApiBody['file'] & {}): Promise<KnownFile> {
    const { calls, progress } = this.#deps
    const known = await progress.file(place)
    if (known !== undefined && Date.parse(known.expires) > Date.now() + fileMarginMs) return known
    const stored = await calls.call<KnownFile>('POST', path, { file })
    await progress.knowFile(place, stored)
    return stored
  }
}

interface Measured {
  open(): Promise<Readable>
  /** Of a picture. */
  readonly size?: { readonly width: number; readonly height: number }
}

/** Apps show a picture in the text only if they know its size. */
async function measured(file: OldFile): Promise<Measured> {
  const { type, width, height } = file
  const open = (): Promise<Readable> => file.open()
  if (!pictures.test(type)) return { open }
  if (width !== undefined && height !== undefined) return { open, size: { width, height } }
  const bytes = await buffer(await file.open())
  const again = async (): Promise<Readable> => Readable.from([bytes])
  try {
    const found = imageSize(bytes)
    return { open: again, size: { width: found.width, height: found.height } }
  } catch {
    return { open: again } // no picture, whatever its name says: it goes as a file
  }
}
