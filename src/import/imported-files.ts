import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { imageSize } from 'image-size'
import { maxAttachments } from '../ids/file-id.ts'
import { ApiRefused, ApiUnanswered, isKeyRefused } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import { ArchiveUnusable, FileMissing } from './archive.ts'
import type { OldFile } from './archive.ts'
import type { RichTextWriter } from './rich-text.ts'

export interface FileOptions {
  readonly withFiles: boolean
  /** A file that keeps failing is left out. Otherwise the import ends there. */
  readonly skipFailingFiles?: boolean
}

export interface ImportedFilesDeps {
  readonly calls: Pick<ApiCalls, 'call'>
  readonly options: FileOptions
  leaveOut(why: string): void
}

/** A file in the cluster, as a message shows it. */
interface Uploaded {
  readonly url: string
  readonly size: Measured['size']
  /** A message that is sent later could come when the cluster has removed it, ms since 1970. */
  readonly goodUntil: number
}

interface UploadAnswer {
  readonly url: string
  readonly expires: string
}

/** So long the attempts to send a message may take, ms. */
const marginMs = 180_000
/** So long an upload is good in any case, ms: `file-grace-s` may be below the margin, or this clock ahead. */
const leastGoodMs = 30_000
const waited = 'it has waited too long for the other files of its message'
/** Pictures of which only the bytes are known are read as a whole, to find their size. */
const pictures = /^image\/(png|jpe?g|gif|webp)$/

/**
 * Uploads the files of messages. No run takes the uploads of an earlier one: its export may have had other files in their places,
 * and the cluster may have removed them.
 */
export class ImportedFiles {
  readonly #deps: ImportedFilesDeps

  constructor(deps: ImportedFilesDeps) {
    this.#deps = deps
  }

  /** Adds its files to a message of the user `by`, and returns its attachments. Of a file that is left out the name stays. */
  async bring(files: readonly OldFile[], by: string, to: RichTextWriter): Promise<string[]> {
    const uploads = new Map<number, Uploaded | undefined>()
    let count = 0
    for (const [i, file] of files.entries()) {
      if (count === maxAttachments) this.#leaveOut(`a message has ${maxAttachments} at most`)
      else uploads.set(i, await this.#upload(file, by))
      if (uploads.get(i) !== undefined) count++
    }
    // A file waits for the others of its message, and nothing names it meanwhile.
    const isStale = (i: number): boolean => Date.now() > (uploads.get(i)?.goodUntil ?? Infinity)
    for (const [i, file] of files.entries()) {
      if (isStale(i)) uploads.set(i, await this.#upload(file, by))
    }
    for (const [i, file] of files.entries()) {
      if (isStale(i)) uploads.set(i, this.#skip(file, new Error(waited), 'Raise file-grace-s, or'))
      write(file, uploads.get(i), to)
    }
    return [...uploads.values()].flatMap((it) => it?.url ?? [])
  }

  /** Undefined: it can never be had, or is refused. No later run can add it, so other failures end this one, and so does a quota. */
  async #upload(file: OldFile, by: string, isRepeated = false): Promise<Uploaded | undefined> {
    const { calls, options } = this.#deps
    if (!options.withFiles) return this.#leaveOut('not asked for')
    try {
      const { size, ...source } = await measured(file)
      const body = { file: { type: file.type, ...source } }
      const { url, expires } = await calls.call<UploadAnswer>('POST', `/v1/users/${by}/files`, body)
      const goodUntil = Math.max(Date.parse(expires) - marginMs, Date.now() + leastGoodMs)
      return { url, size, goodUntil }
    } catch (error) {
      if (isKeyRefused(error)) throw error
      // A source that breaks off looks like a silent node. The file is at fault only if it fails again after a node has answered.
      if (error instanceof ApiUnanswered && !isRepeated) {
        await this.#untilAnswer(by)
        return this.#upload(file, by, true)
      }
      const cause = error as Error
      const isFull = error instanceof ApiRefused && error.error === 'quota'
      if (error instanceof FileMissing || (error instanceof ApiRefused && !isFull))
        return this.#leaveOut(cause.message)
      if (error instanceof ArchiveUnusable) return this.#skip(file, cause, 'Or') // that one names its cure
      const first = isFull ? 'Raise file-quota-per-user or file-quota' : 'Try again later'
      return this.#skip(file, cause, `${first}, or`)
    }
  }

  /** Throws unless the operator has allowed it. `or`: what else they can do. */
  #skip({ name }: OldFile, cause: Error, or: string): undefined {
    if (this.#deps.options.skipFailingFiles === true) return this.#leaveOut(cause.message)
    const cure = `${or} go on without such files: --skip-failing-files`
    throw new Error(`the file ${JSON.stringify(name)} did not come: ${cause.message}. ${cure}`, {
      cause,
    })
  }

  #leaveOut(why: string): undefined {
    this.#deps.leaveOut(`files: ${why}`)
  }

  /** Throws ApiUnanswered. A refusal is an answer. */
  async #untilAnswer(uid: string): Promise<void> {
    await this.#deps.calls.call('GET', `/v1/users/${uid}`).catch((error: unknown) => {
      if (!(error instanceof ApiRefused)) throw error
    })
  }
}

function write({ name, type }: OldFile, uploaded: Uploaded | undefined, to: RichTextWriter): void {
  if (uploaded === undefined) {
    to.text(`${to.isEmpty ? '' : '\n'}📎 ${name}`)
    return
  }
  const { url, size } = uploaded
  to.file(size === undefined ? 'EX' : 'IM', { mime: type, name, ref: url, ...size })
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
