import { fresh } from 'fresh'
import { combineRanges, parse as parseRange } from 'range-parser'
import type { EntityRequest, EntityResponse, FileFacts, FoundFile } from '../chat/ask.ts'
import { work } from '../edge/work-debts.ts'
import type { ErrorCode } from '../errors.ts'
import { parseFileUrl } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import type { Clock, Counter, Logger, Metrics } from '../ports.ts'
import type { HttpCall } from '../session/http-route.ts'
import { isRefusal } from '../session/refusal.ts'
import type { FileContent } from '../session/sent-file.ts'
import { writtenInBlocks } from '../session/written-in-blocks.ts'
import { isFound } from './cluster-store.ts'
import { isShownInline } from './content-type.ts'
import { answerError } from './file-answer.ts'
import { aboutFile } from './file-store.ts'
import type { FileStore } from './file-store.ts'

/** Clients may use a file for a day without asking again, because it never changes. */
const maxAgeS = 86_400

export interface DownloadDeps {
  readonly store: FileStore
  ask(entity: string, ask: EntityRequest): Promise<EntityResponse | undefined>
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: Metrics
}

/** What of a file is sent: [from, to). */
interface Part {
  readonly from: number
  readonly to: number
  /** The client has asked for these bytes, perhaps all of them. Players of sound and video want status 206 then. */
  readonly isRange: boolean
}

/** Serves files to clients (protocol.md 10.3). */
export class Downloads {
  readonly #deps: DownloadDeps
  readonly #served: Counter
  readonly #bytes: Counter
  readonly #broken: Counter

  constructor(deps: DownloadDeps) {
    const { metrics } = deps
    this.#deps = deps
    this.#served = metrics.counter(
      'files_served_total',
      'Files, and parts of files, sent to clients',
    )
    this.#bytes = metrics.counter('files_served_bytes_total', 'Bytes of files sent to clients')
    const help = 'Downloads that broke off because no node had the rest'
    this.#broken = metrics.counter('files_broken_downloads_total', help)
  }

  async serve(call: HttpCall): Promise<void> {
    const file = parseFileUrl(call.path)
    const found = file === null ? null : await this.#deps.ask(file, { kind: 'file-find' })
    if (found === undefined) return this.#refuse(call, 'no-owner')
    const refusal = await this.#refusal(call, isFound(found) && found.shown)
    if (refusal !== null) return this.#refuse(call, refusal)
    if (file === null || !isFound(found) || found.isDeleted === true)
      return this.#refuse(call, 'not-found')
    await this.#answer(call, file, found)
  }

  /** For clients without HTTP, who have said who they are. */
  async find(url: string): Promise<FileContent | ErrorCode> {
    const file = parseFileUrl(url)
    const found = file === null ? null : await this.#deps.ask(file, { kind: 'file-find' })
    if (found === undefined) return 'no-owner'
    if (file === null || !isFound(found) || found.isDeleted === true) return 'not-found'
    return { ...aboutFile(found.file), chunks: (pays) => this.#read(file, found.file, pays) }
  }

  async *#read(file: FileId, facts: FileFacts, pays: HttpCall['pays']): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of this.#deps.store.read(file, facts, 0, facts.size)) {
        this.#bytes.add(chunk.length)
        await pays(chunk.length * work.fileByteOut)
        yield chunk
      }
      this.#served.add()
    } catch (error) {
      this.#failed(file, error)
      throw error
    }
  }

  #failed(file: FileId, error: unknown): void {
    this.#broken.add()
    this.#deps.logger.warn({ file, error: String(error) }, 'a file could not be served')
  }

  /**
   * Everybody may see what a public description shows, because apps fetch avatars without a token.
   */
  async #refusal(call: HttpCall, isShown: boolean): Promise<ErrorCode | null> {
    if (isShown) return null
    if (!call.hasKey()) return 'denied'
    const who = await call.who()
    if (who === null) return 'auth-required'
    return isRefusal(who) ? who.error : null
  }

  async #answer(call: HttpCall, file: FileId, { file: facts, shown }: FoundFile): Promise<void> {
    const { request, response } = call
    const headers = headersOf(facts, shown, call.query.get('asatt') === '1')
    if (fresh(request.headers, { getHeader: (name) => headers[name] })) {
      response.writeHead(304, headers).end()
      return
    }
    const part = partOf(call, facts, headers.etag)
    if (part === null) {
      response.setHeader('content-range', `bytes */${facts.size}`)
      return this.#refuse(call, 'bad-range')
    }
    const { from, to, isRange } = part
    const about = {
      ...headers,
      'content-type': facts.type,
      'content-length': to - from,
      ...(isRange ? { 'content-range': `bytes ${from}-${to - 1}/${facts.size}` } : {}),
    }
    const status = isRange ? 206 : 200
    if (request.method === 'HEAD' || from === to) {
      response.writeHead(status, about).end()
      return
    }
    await this.#send(call, file, facts, part, () => response.writeHead(status, about))
  }

  /** `begin` is called with the first bytes. Before that, an error can still be reported. */
  async #send(
    call: HttpCall,
    file: FileId,
    facts: FileFacts,
    { from, to }: Part,
    begin: () => void,
  ): Promise<void> {
    const { response } = call
    try {
      for await (const chunk of this.#deps.store.read(file, facts, from, to)) {
        if (!response.headersSent) begin()
        this.#bytes.add(chunk.length)
        await Promise.all([
          writtenInBlocks(response, chunk),
          call.pays(chunk.length * work.fileByteOut),
        ])
        if (response.destroyed) return
      }
      response.end()
      this.#served.add()
    } catch (error) {
      this.#failed(file, error)
      if (response.headersSent) response.destroy()
      else answerError(response, this.#deps.clock.now(), this.#deps.store.failure)
    }
  }

  #refuse({ response }: HttpCall, error: ErrorCode): void {
    answerError(response, this.#deps.clock.now(), error)
  }
}

/**
 * The headers of every answer about a file. No file may run in the name of the page that shows it:
 * browsers must not guess types or run scripts, and show only pictures, sound and video in place.
 */
function headersOf(
  facts: FileFacts,
  isShown: boolean,
  isAttachment: boolean,
): Record<string, string> & { readonly etag: string } {
  const { type, etag } = aboutFile(facts)
  return {
    etag: `"${etag}"`,
    'last-modified': new Date(facts.at).toUTCString(),
    'cache-control': `${isShown ? 'public' : 'private'}, max-age=${maxAgeS}`,
    'accept-ranges': 'bytes',
    'x-content-type-options': 'nosniff',
    'content-security-policy':
      "default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'; sandbox",
    ...(isAttachment || !isShownInline(type) ? { 'content-disposition': 'attachment' } : {}),
  }
}

/** Characters of a Range header. Above: it is ignored. To join a thousand parts takes longer than a request pays for. */
const maxRangeLength = 256
/** A bit in the `code` of range-parser. Such a header is ignored, as RFC 9110 14.2 allows. */
const malformedRange = 1

/**
 * The requested part. A request for several parts gets the whole file. Null if the file has none of
 * the part.
 */
function partOf({ request }: HttpCall, { size }: FileFacts, etag: string): Part | null {
  const whole = { from: 0, to: size, isRange: false }
  const { range } = request.headers
  const condition = request.headers['if-range']
  if (range === undefined || (condition !== undefined && condition !== etag)) return whole
  if (range.length > maxRangeLength) return whole
  const { code, type, ranges } = parseRange(size, range)
  if (type !== 'bytes' || (code & malformedRange) !== 0) return whole
  if (code !== 0 && ranges.length === 0) return null
  const [only, ...more] = combineRanges(ranges)
  return more.length > 0 || only === undefined
    ? whole
    : { from: only.start, to: only.end + 1, isRange: true }
}
