import type { IncomingMessage } from 'node:http'
import { Transform } from 'node:stream'
import type { Readable, TransformCallback } from 'node:stream'
import { Busboy } from '@fastify/busboy'
import type { BusboyInstance } from '@fastify/busboy'
import { work } from '../edge/work-debts.ts'
import type { ErrorCode } from '../errors.ts'
import type { HttpCall } from '../session/http-route.ts'
import type { FormFields } from '../session/http-who.ts'
import { joinWhilePaused } from '../session/paused-input.ts'
import { joinSmallParts } from '../wire/small-parts.ts'
import type { Intake } from './intake.ts'

/** Fields of a form, and bytes of one field. Above: malformed. */
const maxFields = 16
const maxFieldBytes = 8 * 1024
const maxParts = 24
/** Headers of one part, bytes. Above: the rest is not read. They take the parser far longer than the bytes of a file. */
const maxPartHeaderBytes = 4 * 1024

/** Why a form cannot be used. `aborted`: the client has gone away. */
export type FormFault = ErrorCode | 'aborted'

/** Is charged for all that is read: what is no file costs the parser as much. */
type Payer = Partial<Pick<HttpCall, 'pays'>>

export interface FilePart {
  /** As the client says; may be empty. */
  readonly type: string
  /** The fields that came before it. */
  readonly fields: FormFields
  /** Throws if the form turns out to be broken. */
  readonly chunks: AsyncIterable<Uint8Array>
}

/**
 * Reads a `multipart/form-data` body (protocol.md 10.2). `take` gets the part `file` while it
 * arrives, and returns null when it has used all of it. Other files are dropped. Fields may come
 * before or after the file; `fields` has all of them when this resolves. Resolves with null if the
 * form was complete and had a file. Never settles while `take` is at work.
 */
export function readForm(
  request: IncomingMessage,
  intake: Intake,
  fields: Map<string, string>,
  take: (part: FilePart) => Promise<FormFault | null>,
  payer: Payer = {},
): Promise<FormFault | null> {
  return new Promise((resolve, reject) => {
    if (isBrokenOff(request)) return resolve('aborted')
    const boundary = boundaryOf(request)
    const form = boundary === null ? null : formOf(boundary, intake.pieceBytes)
    if (form === null) return resolve('malformed')
    let file: Readable | null = null
    let taken: Promise<FormFault | null> | null = null
    let isOver = false
    const pieces = new Pieces(intake, payer, (piece) => {
      const parts = partsIn(piece, `\r\n--${boundary}`)
      if (parts > maxParts + 1) end('malformed')
      return isOver ? null : parts * work.formPart
    })
    const drop = (): void => {
      isOver = true
      request.unpipe(pieces)
      request.resume() // the server drops the rest
    }
    const fail = (error: unknown): void => {
      if (isOver) return
      drop()
      reject(error)
    }
    const end = (fault: FormFault | null): void => {
      if (isOver) return
      drop()
      if (fault !== null) file?.destroy(new Error(fault))
      const settle = (): void => resolve(fault)
      if (taken === null) settle()
      else taken.then(settle, settle)
    }
    form.on('field', (name, value, isNameCut, isValueCut) => {
      if (isNameCut || isValueCut) end('malformed')
      else fields.set(name, value)
    })
    form.on('file', (name, stream, _fileName, _encoding, type) => {
      // Needed even if nobody reads the stream any more: an error without a listener would end the
      // process.
      stream.on('error', () => end('malformed'))
      if (name !== 'file' || file !== null || isOver) return void stream.resume()
      file = stream
      taken = take({ type: type ?? '', fields, chunks: stream })
      taken.then((fault) => {
        if (fault !== null) end(fault)
      }, fail) // after `end` this has no effect
    })
    form.on('partsLimit', () => end('malformed'))
    form.on('fieldsLimit', () => end('malformed'))
    form.on('error', () => end('malformed'))
    form.on('finish', () => {
      if (taken === null) end('malformed')
      else taken.then(end, fail)
    })
    request.on('close', () => {
      if (isBrokenOff(request)) end('aborted')
    })
    joinWhilePaused(request)
    request.pipe(pieces).pipe(form)
  })
}

/** The client has gone away before everything was read. */
export class BrokenOff extends Error {}

/** Also if the client had sent everything: what nobody has read yet is lost with its connection. */
function isBrokenOff(body: Readable): boolean {
  return body.destroyed && !body.readableEnded
}

/** A body that is a file as it is. Throws BrokenOff. */
export async function* sentBody(
  body: Readable,
  intake: Intake,
  payer: Payer = {},
): AsyncGenerator<Uint8Array> {
  if (isBrokenOff(body)) throw new BrokenOff() // before anybody listened
  const pieces = new Pieces(intake, payer)
  body.on('close', () => {
    if (isBrokenOff(body)) pieces.destroy(new BrokenOff())
  })
  joinWhilePaused(body)
  try {
    yield* body.pipe(pieces)
  } finally {
    body.unpipe(pieces)
    body.resume() // the client reads its answer when it has sent the rest
  }
}

/** Null if the body is no form, or its boundary has other than printable ASCII characters. */
function boundaryOf({ headers }: IncomingMessage): string | null {
  const type = headers['content-type'] ?? ''
  if (!/^multipart\/form-data\s*;/i.test(type)) return null
  const [, quoted, bare] = /;\s*boundary\s*=\s*(?:"([^"]*)"|([^\s;]*))/i.exec(type) ?? []
  const boundary = quoted ?? bare ?? ''
  return /^[ -~]+$/.test(boundary) && !/["\\]/.test(boundary) ? boundary : null
}

/** A piece is parsed in one step, so the limit of parts has to hold before that. Stops counting above it. */
function partsIn(piece: Buffer, delimiter: string): number {
  let found = 0
  let at = piece.indexOf(delimiter)
  for (; at >= 0 && found <= maxParts + 1; found++) at = piece.indexOf(delimiter, at + 1)
  return found
}

function formOf(boundary: string, pieceBytes: number): BusboyInstance | null {
  try {
    return new Busboy({
      headers: { 'content-type': `multipart/form-data; boundary="${boundary}"` },
      highWaterMark: pieceBytes,
      isPartAFile: (name, _type, fileName) => name === 'file' || fileName !== undefined,
      limits: {
        fields: maxFields,
        fieldSize: maxFieldBytes,
        parts: maxParts,
        headerSize: maxPartHeaderBytes,
      },
    })
  } catch {
    return null // the boundary is too long
  }
}

/**
 * Joins what arrives. The parser, the disk and the links to other nodes have as much work with a small piece as with a large one.
 * The first bytes go on at once, because they may say who the client is.
 */
class Pieces extends Transform {
  #chunks: Uint8Array[] = []
  #bytes = 0
  #leastBytes = 0
  readonly #intake: Intake
  readonly #payer: Payer
  readonly #priceOf: (piece: Buffer) => number | null

  /** `priceOf`: what a piece costs besides its bytes, ms. Null drops it. */
  constructor(intake: Intake, payer: Payer, priceOf: (piece: Buffer) => number | null = () => 0) {
    super({ writableHighWaterMark: 1 }) // what has to wait stays in the body, where it is joined
    this.#priceOf = priceOf
    this.#intake = intake
    this.#payer = payer
  }

  override _transform(chunk: Uint8Array, _encoding: string, done: TransformCallback): void {
    this.#intake.pass(() => {
      this.#chunks.push(chunk)
      joinSmallParts(this.#chunks)
      this.#bytes += chunk.length
      if (this.#bytes >= this.#leastBytes) this.#pass(done)
      else done()
    })
  }

  override _flush(done: TransformCallback): void {
    this.#pass(done)
  }

  /** Calls `done` when the piece is paid. */
  #pass(done: () => void): void {
    const piece = Buffer.concat(this.#chunks, this.#bytes)
    const price = piece.length > 0 ? this.#priceOf(piece) : null
    if (price !== null) this.push(piece)
    this.#chunks = []
    this.#bytes = 0
    this.#leastBytes = this.#intake.pieceBytes
    const paid = this.#payer.pays?.(piece.length * work.fileByteIn + (price ?? 0))
    if (paid === undefined) done()
    else void paid.then(done)
  }
}
