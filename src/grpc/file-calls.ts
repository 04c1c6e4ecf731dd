import { Readable } from 'node:stream'
import type { ServerReadableStream, ServerWritableStream } from '@grpc/grpc-js'
import { work } from '../edge/work-debts.ts'
import { errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import { Shares } from '../limits.ts'
import type { Cancel } from '../ports.ts'
import type { ConnectionServerDeps } from '../session/client-protocol.ts'
import { isRefusal, refusal } from '../session/refusal.ts'
import type { Refusal } from '../session/refusal.ts'
import type { Person } from '../session/check-secret.ts'
import type { ClientFiles, FileAbout, SentFile } from '../session/sent-file.ts'

/** Downloads of this node by gRPC at the same time, half of them from one address. Above: 503. */
const maxDownloads = 128
/** Bytes of a file in one message. Clients take up to 4 MiB if not told otherwise. */
const pieceBytes = 256 * 1024
/** While the server waits for a client, at least `leastBytes` flow in each window, ms. Otherwise the call ends. */
const stallMs = 120_000
const leastBytes = 64 * 1024

interface Auth {
  readonly scheme?: string
  /** The base64 of the secret, as in HTTP. */
  readonly secret?: string
}

/** FileUpReq. The first one says what comes, any may bring content. */
export interface UploadPart {
  readonly id?: string
  readonly auth?: Auth | null
  readonly meta?: { readonly mime_type?: string; readonly size?: number } | null
  readonly content?: Buffer
}

/** FileDownReq. */
export interface DownloadRequest {
  readonly id?: string
  readonly auth?: Auth | null
  readonly uri?: string
  readonly if_modified?: string
}

/** FileUpResp, FileDownResp. */
export interface FileAnswer {
  readonly id: string
  readonly code: number
  readonly text: string
  readonly meta?: object
  readonly content?: Uint8Array
}

type Pays = NonNullable<SentFile['pays']>

/** A client hardly reads or sends anything. */
export class TooSlow extends Error {}

export interface Flow {
  readonly bytesRead: number
  readonly bytesWritten: number
}

/** Whoever makes a call. */
export interface Caller {
  readonly address: string
  /** Its connection is a proxy's, so the bytes that flow there say nothing of this client. */
  readonly isShared: boolean
  /** What shows that the client sends or reads. A shared connection gives the bytes of the call, and none that are written. */
  readonly flow: Flow
  /** Says that it is a user. Until then the call is bounded as that of a stranger. */
  proven(): void
  /** Ends the call at once, and drops what waits for it. Its connection goes with it, unless that is a proxy's. */
  readonly cut: () => void
}

/** The calls `LargeFileReceive` and `LargeFileServe`: files as HTTP takes and serves them. */
export class FileCalls {
  readonly #files: ClientFiles
  readonly #deps: ConnectionServerDeps
  readonly #downloads = new Shares()
  #count = 0

  constructor(files: ClientFiles, deps: ConnectionServerDeps) {
    this.#files = files
    this.#deps = deps
  }

  /** Takes a file. */
  async receive(
    call: ServerReadableStream<UploadPart, FileAnswer>,
    caller: Caller,
  ): Promise<FileAnswer> {
    const { address } = caller
    const parts = this.#parts(call, caller.flow)
    const { value: first } = await parts.next()
    const { id = '', auth, meta } = first ?? {}
    const who = await this.#who(auth, caller)
    if (isRefusal(who)) return refused(id, who.error)
    const { pays } = this.#deps.fileBill(address, who.uid)
    const body = new ArrivingFile(first, parts, pays)
    call.once('cancelled', () => body.destroy())
    const sent: SentFile = {
      body,
      size: meta?.size ?? 0,
      address,
      type: meta?.mime_type ?? '',
      // Node's client ends its half of a call before it cancels it, so a part looks like a whole file.
      isCancelled: () => call.cancelled,
      pays,
    }
    const take = () => this.#files.uploads.takeFor(who, sent)
    const kept = (await this.#deps.withFile(address, take)) ?? 'queue-full'
    if (body.errored instanceof TooSlow) throw body.errored
    if (typeof kept === 'string') return refused(id, kept)
    return { id, ...ok, meta: metaOf(kept.url, kept) }
  }

  /** Sends a file, or why it does not. */
  async serve(
    call: ServerWritableStream<DownloadRequest, FileAnswer>,
    caller: Caller,
  ): Promise<void> {
    const { address } = caller
    const hasPlace = this.#downloads.admits(address, maxDownloads - this.#count)
    const sent = hasPlace
      ? await this.#deps.withFile(address, () => this.#send(call, caller))
      : null
    if (sent !== null) return
    call.write(refused(call.request.id ?? '', 'queue-full')) // `end` would take it for metadata
    call.end()
  }

  async #send(
    call: ServerWritableStream<DownloadRequest, FileAnswer>,
    caller: Caller,
  ): Promise<void> {
    const { address } = caller
    this.#count++
    this.#downloads.take(address)
    try {
      for await (const answer of this.#answers(call.request, caller)) {
        await this.#written(call, answer, caller)
        if (call.cancelled) return
      }
      call.end()
    } finally {
      this.#count--
      this.#downloads.leave(address)
    }
  }

  async *#answers(
    { id = '', auth, uri = '', if_modified: known }: DownloadRequest,
    caller: Caller,
  ): AsyncGenerator<FileAnswer> {
    const who = await this.#who(auth, caller)
    if (isRefusal(who)) return yield refused(id, who.error)
    const found = await this.#files.downloads.find(uri)
    if (typeof found === 'string') return yield refused(id, found)
    const [name = ''] = uri.split('/').slice(-1)
    const meta = metaOf(name, found)
    if (known === found.etag) return yield { id, code: 304, text: 'not modified', meta }
    if (found.size === 0) yield { id, ...ok, meta }
    const { pays } = this.#deps.fileBill(caller.address, who.uid)
    // Node does not tell how much of one write a call has taken. So there each must leave within a window.
    const piece = caller.isShared ? leastBytes : pieceBytes
    for await (const chunk of found.chunks(pays)) {
      for (let at = 0; at < chunk.length; at += piece) {
        yield { id, ...ok, meta, content: chunk.subarray(at, at + piece) }
      }
    }
  }

  async #who(auth: Auth | null | undefined, caller: Caller): Promise<Person | Refusal> {
    const { scheme = '', secret = '' } = auth ?? {}
    if (scheme === '' || secret === '') return refusal('auth-required')
    const who = await this.#deps.who({ scheme, secret }, caller.address)
    if (isRefusal(who)) return who
    // First this: until it is proven, a call has a place, and brings only one message.
    await this.#deps.fileBill(caller.address, who.uid).pays(work.httpRequest)
    caller.proven()
    return who
  }

  /** What the client sends. Throws if it has broken off, or hardly sends anything. */
  async *#parts(
    call: ServerReadableStream<UploadPart, FileAnswer>,
    flow: Flow,
  ): AsyncGenerator<UploadPart, undefined> {
    const parts = call[Symbol.asyncIterator]() as AsyncIterator<UploadPart>
    for (;;) {
      const next = parts.next()
      const { done, value } = await this.#whileBytesFlow(next, () => flow.bytesRead, call)
      if (done === true) return undefined
      yield value
    }
  }

  async #written(
    call: ServerWritableStream<DownloadRequest, FileAnswer>,
    answer: FileAnswer,
    { flow, cut }: Caller,
  ): Promise<void> {
    const left = new Promise<void>((resolve) => {
      call.once('cancelled', resolve)
      call.write(answer, () => {
        call.off('cancelled', resolve)
        resolve()
      })
    })
    await this.#whileBytesFlow(left, () => flow.bytesWritten, { destroy: cut })
  }

  async #whileBytesFlow<T>(
    step: Promise<T>,
    flowed: () => number,
    stream: { destroy(error: Error): void },
  ): Promise<T> {
    // Not by `every`: its first period may end at once.
    const watch = (before: number): Cancel =>
      this.#deps.timers.after(stallMs, () => {
        if (flowed() - before < leastBytes) stream.destroy(new TooSlow())
        else cancel = watch(flowed())
      })
    let cancel = watch(flowed())
    try {
      return await step
    } finally {
      cancel()
    }
  }
}

/** The content of a file, from the messages that bring it. */
class ArrivingFile extends Readable {
  readonly #parts: AsyncGenerator<UploadPart, undefined>
  readonly #pays: Pays

  constructor(
    first: UploadPart | undefined,
    rest: AsyncGenerator<UploadPart, undefined>,
    pays: Pays,
  ) {
    super()
    this.#parts = rest
    this.#pays = pays
    this.on('error', () => {}) // `close` follows
    if (first?.content?.length) this.push(first.content)
  }

  override _read(): void {
    this.#next().then(
      (content) => this.push(content),
      (error: Error) => this.destroy(error),
    )
  }

  async #next(): Promise<Buffer | null> {
    for (;;) {
      await this.#pays(work.request) // for the part before, besides its bytes: it may be empty
      const { done, value } = await this.#parts.next()
      if (done === true) return null
      if (value.content?.length) return value.content
    }
  }
}

const ok = { code: 200, text: 'ok' } as const

function refused(id: string, error: ErrorCode): FileAnswer {
  const { ctrl: code, text } = errors[error]
  return { id, code, text }
}

function metaOf(name: string, { size, type, etag }: FileAbout): object {
  return { name, mime_type: type, etag, size }
}
