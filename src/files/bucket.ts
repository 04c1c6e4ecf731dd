import { setTimeout as pause } from 'node:timers/promises'
import { S3NetworkError, S3ServiceError } from 's3mini'
import type { S3mini } from 's3mini'
import { readSettingsFile } from '../config/settings-file.ts'
import { tlsCureFor } from '../config/tls-cure.ts'
import { shownUrl, withoutPassword } from '../config/url-password.ts'
import { SharedLine, Silent, tooLong } from './bucket-pace.ts'
import { otherRange, replaced, resumedObject } from './resumed-object.ts'
import type { ObjectRange } from './resumed-object.ts'
import { clientOf, rootsOf } from './s3-client.ts'
import type { Root } from './s3-client.ts'

/** Where a bucket is. The files of `file-s3` and `backup-s3` hold this as JSON. */
export interface S3Settings {
  /** With the bucket, and perhaps a folder in it: `https://s3.example.org/bucket`. */
  readonly endpoint: string
  readonly region?: string
  readonly accessKeyId: string
  readonly secretAccessKey: string
}

const text = { type: 'string', minLength: 1 }
const schema = {
  type: 'object',
  additionalProperties: false,
  required: ['endpoint', 'accessKeyId', 'secretAccessKey'],
  properties: { endpoint: text, region: text, accessKeyId: text, secretAccessKey: text },
}

/** Throws when the file is not there, or has not all that is needed. */
export function readS3Settings(path: string): S3Settings {
  const settings = readSettingsFile(path, schema) as S3Settings
  const { endpoint } = settings
  if (!namesBucket(endpoint)) {
    throw new Error(
      `the endpoint in ${path} is ${shownUrl(endpoint)}, but must be a URL with the bucket, such as https://s3.example.org/bucket`,
    )
  }
  // Keys in the endpoint count for nothing, and many messages name it.
  return { ...settings, endpoint: withoutPassword(endpoint) }
}

/** The bucket is the path, or the first label of a name such as `bucket.s3.example.org`. */
function namesBucket(endpoint: string): boolean {
  if (!/^https?:\/\//.test(endpoint) || !URL.canParse(endpoint)) return false
  const { pathname, hostname } = new URL(endpoint)
  return pathname !== '/' || /^[^.:]+\.[^.]+\..*[a-z]/.test(hostname)
}

/** A bucket did not do what it was asked for. The message says why, and what helps. */
export class BucketFailed extends Error {
  override readonly name = 'BucketFailed'
}

/** How long a bucket may take, ms. */
export interface BucketPatience {
  /** Until it begins to answer, and then for each `stepBytes` of the answer. */
  readonly answerMs: number
  /** More for each byte that may still be on the line: see {@link SharedLine}. */
  readonly byteMs: number
  /** Servers refuse requests now and then, and restart: each is sent again after these pauses. */
  readonly pausesMs: readonly number[]
}

const patience: BucketPatience = { answerMs: 20_000, byteMs: 0.04, pausesMs: [300, 1_500] }

/** Largest object that is read into memory, bytes. No part of a backup is larger. Above: likewise. */
const maxWholeBytes = 1024 ** 3

/** A bucket of an S3 server. Every method throws {@link BucketFailed} if it cannot do its work. */
export class Bucket {
  readonly #settings: S3Settings
  readonly #patience: BucketPatience
  readonly #client: S3mini
  readonly #line: SharedLine
  /** Where the bucket may end in the endpoint. Once a list has been given, only that one is left. */
  #roots: readonly Root[]
  /** Why the last request failed; empty: it did not. */
  failure = ''

  constructor(settings: S3Settings, its = patience) {
    this.#settings = settings
    this.#patience = its
    this.#line = new SharedLine(its)
    this.#client = clientOf(settings, (input, init) => this.#fetch(input, init))
    this.#roots = rootsOf(settings.endpoint)
  }

  async put(key: string, content: Uint8Array, type: string): Promise<void> {
    await this.#tried(() => this.#client.putObject(key, Buffer.from(content), type))
  }

  /** Each part but the last has 5 MiB at least. Nothing is there before all parts are. */
  async putParts(key: string, parts: AsyncIterable<Buffer>, type: string): Promise<void> {
    const upload = await this.#tried(() => this.#client.getMultipartUploadId(key, type))
    try {
      const sent: { readonly partNumber: number; readonly etag: string }[] = []
      for await (const part of parts) {
        sent.push(
          await this.#tried(() => this.#client.uploadPart(key, upload, part, sent.length + 1)),
        )
      }
      const done = await this.#tried(() => this.#client.completeMultipartUpload(key, upload, sent))
      // S3 begins to answer before it has put the parts together, so a failure can come with status 200.
      if ('Error' in done) throw this.#failed((done.Error as { Code?: string }).Code ?? 'Error')
    } catch (error) {
      await this.#client.abortMultipartUpload(key, upload).catch((also: unknown) => {
        if (codeOf(also) === 'NoSuchUpload') return
        throw new BucketFailed(`${String(error)}. Parts of ${key} are left in the bucket`)
      })
      throw error
    }
  }

  /** Yields bytes [from, to) of an object. */
  async *read(key: string, from: number, to: number): AsyncGenerator<Uint8Array> {
    const range = { from, to }
    yield* this.#bodyOf(await this.#tried(() => this.#get(key, range), key), key, range)
  }

  /** Null: there is no such object. */
  readWhole(key: string, maxBytes = maxWholeBytes): Promise<Buffer | null> {
    return this.#ifThere(key, { from: 0 }, maxBytes)
  }

  /** Bytes [from, to) of an object, as far as it has them. Null: there is no such object, or it ends before them. */
  readPart(key: string, from: number, to: number): Promise<Buffer | null> {
    return this.#ifThere(key, { from, to }, maxWholeBytes)
  }

  /** Nobody has seen its bytes yet. So an object that breaks off and cannot be resumed is read once more from the beginning. */
  async #ifThere(
    key: string,
    range: ObjectRange,
    maxBytes: number,
    isFirst = true,
  ): Promise<Buffer | null> {
    const answer = await this.#tried(async () => {
      try {
        return await this.#get(key, range)
      } catch (error) {
        if (['NoSuchKey', 'InvalidRange'].includes(codeOf(error))) return null
        throw error
      }
    })
    if (answer === null) return null
    const chunks: Uint8Array[] = []
    let bytes = 0
    try {
      for await (const chunk of this.#bodyOf(answer, key, range)) {
        if ((bytes += chunk.length) > maxBytes) break
        chunks.push(chunk)
      }
    } catch (error) {
      if (!isFirst) throw error
      return this.#ifThere(key, range, maxBytes, false)
    }
    if (bytes > maxBytes) throw this.#failed(tooLong)
    return Buffer.concat(chunks)
  }

  #get(key: string, { from, to }: ObjectRange): Promise<Response> {
    return this.#client.getObjectRaw(key, from === 0 && to === undefined, from, to)
  }

  async *#bodyOf(answer: Response, key: string, range: ObjectRange): AsyncGenerator<Uint8Array> {
    const chunks = resumedObject(answer, range, (from) => this.#get(key, { ...range, from }))
    try {
      while (true) {
        const next = await this.#tried(() => chunks.next(), key)
        if (next.done) return
        yield next.value
      }
    } finally {
      await chunks.return()
    }
  }

  /** The keys that begin so. */
  async list(prefix: string): Promise<string[]> {
    const keys = await this.#tried(() => this.#listAtRoot(prefix))
    if (keys === null) throw this.#failed('NoSuchBucket')
    return keys
  }

  /** Objects are reached through a folder, but only the bucket itself gives a list. Null: there is none. */
  async #listAtRoot(prefix: string): Promise<string[] | null> {
    let refusal: S3ServiceError | null = null
    for (const root of this.#roots) {
      const { endpoint, folder } = root
      const pages = new Set<string>()
      const client = clientOf({ ...this.#settings, endpoint }, async (input, init) => {
        const page = new Request(input).url
        if (pages.has(page)) throw new Error(pageRepeats)
        pages.add(page)
        const answer = await this.#fetch(input, init)
        // The connection may break in the middle of a page.
        return onlyList(answer).catch(async () => onlyList(await this.#fetch(input, init)))
      })
      const objects = await client.listObjects('/', folder + prefix).catch((error: unknown) => {
        if (!(error instanceof S3ServiceError)) throw error
        refusal ??= error
        return null
      })
      if (objects === null) continue
      this.#roots = [root]
      // Not by its length: the library leaves entities such as &#39; in the name of the folder.
      const depth = folder.split('/').length - 1
      return objects.map(({ Key }) => Key.split('/').slice(depth).join('/'))
    }
    if (refusal !== null) throw refusal
    return null
  }

  /** May be called twice. Amazon takes that for a success; other servers may say that there is no such object. */
  async remove(key: string): Promise<void> {
    await this.#tried(() =>
      this.#client.deleteObject(key).catch((error: unknown) => {
        if (codeOf(error) !== 'NoSuchKey') throw error
      }),
    )
  }

  get #name(): string {
    return `the bucket ${this.#settings.endpoint}`
  }

  /** `key`: the object that an error names. */
  async #tried<T>(work: () => Promise<T>, key?: string): Promise<T> {
    try {
      const result = await work()
      this.failure = ''
      return result
    } catch (error) {
      throw this.#failed(codeOf(error), error, key)
    }
  }

  #failed(code: string, cause?: unknown, key?: string): BucketFailed {
    const known = tlsCureFor(code) ?? cures.find(([codes]) => codes.test(code))?.[1]
    const cure = known ?? 'See the log of the S3 server'
    this.failure = `${this.#name} failed${key === undefined ? '' : ` to give ${key}`}: ${code}. ${cure}`
    return new BucketFailed(this.failure, { cause })
  }

  /**
   * Bodies are buffers and texts, so they can be sent again. A redirect is not followed: whatever page it leads to would pass for
   * the object, or for the word that it is stored.
   */
  async #fetch(input: Parameters<typeof fetch>[0], init: RequestInit = {}): Promise<Response> {
    for (const pauseMs of [...this.#patience.pausesMs, null]) {
      try {
        const answer = await this.#line.fetch(input, { ...init, redirect: 'manual' })
        if (answer.status < 500 || pauseMs === null) return answer
        await answer.body?.cancel()
      } catch (error) {
        if (pauseMs === null || error instanceof Silent) throw error
      }
      await pause(pauseMs)
    }
    throw new Error('unreachable')
  }
}

/**
 * What is no bucket may answer with something else, which the client would take for an empty list. That counts as not found.
 * It would also take a page that names no next one for the last, even if that says it is not, and half a page for a whole one.
 */
async function onlyList(answer: Response): Promise<Response> {
  if (answer.status !== 200) return answer
  const body = await answer.text()
  if (!/ListBucketResult/i.test(body)) return new Response(body, { status: 404 })
  if (!/<\/[\w:]*ListBucketResult/i.test(body)) throw new Error('a list ends early')
  const hasMore = /<IsTruncated>\s*true/i.test(body)
  if (hasMore && !/<Next(ContinuationToken|Marker)>\s*[^<\s]/i.test(body))
    throw new Error(noNextPage)
  return new Response(body)
}

const pageRepeats = 'a list comes to the same page again'
const noNextPage = 'a list is not complete, and names no next page'
/** For a file whose object is not in the bucket. Deleting comes last: it cannot be undone. */
export const lostObjectCure =
  'If file-s3 named another bucket before, copy all objects of that one into this. Else put the object back, as flotilla backup restore PLACE --files does. If it is nowhere, delete the message or picture that names the file'
const settingsCure = 'in the file that file-s3 or backup-s3 names'
/** What helps, by the code of the S3 server or of the connection. */
const cures: readonly (readonly [RegExp, string])[] = [
  [/^NoSuchKey$/, lostObjectCure],
  [/^NoSuchBucket$/, `Make the bucket, or correct endpoint ${settingsCure}`],
  [/QuotaExceeded$/, 'The bucket is full: raise its quota, or make room'],
  [/^HTTP status 413$/, 'A proxy before the S3 server limits the size of requests: lift that'],
  [
    /^(AccessDenied|InvalidAccessKeyId|SignatureDoesNotMatch|InvalidToken)$|403/,
    `Correct accessKeyId and secretAccessKey ${settingsCure}, or let this key read, write, list and delete there. A proxy before the S3 server must pass on the header Host as it is`,
  ],
  [
    /^(AuthorizationHeaderMalformed|InvalidRegion|PermanentRedirect|TemporaryRedirect)$/,
    `Correct region ${settingsCure}`,
  ],
  [
    /^(InvalidBucketName|HTTP status (3\d\d|404)|the answer is too long)$/,
    `Correct endpoint ${settingsCure}`,
  ],
  [
    new RegExp(`^(${pageRepeats}|${noNextPage})$`),
    'The S3 server must know ListObjectsV2, and a proxy or cache before it must pass on the whole query',
  ],
  [new RegExp(`^${replaced}$`), 'Try again'],
  [new RegExp(`^${otherRange}$`), 'A proxy before the S3 server must pass on the header Range'],
  [/^RequestTimeTooSkewed$/, 'Correct the clock of this machine'],
  [
    /^(E[A-Z_]+|UND_ERR_.*|silent)$/,
    `Is the S3 server up, and can this machine reach it? If it is elsewhere, correct endpoint ${settingsCure}`,
  ],
]

/** What went wrong, in the words of S3 (`NoSuchKey`) or of Node (`ECONNREFUSED`). */
function codeOf(error: unknown): string {
  if (error instanceof Silent) return 'silent'
  if (error instanceof S3ServiceError) {
    // Garage has no code for it, and says AccessDenied.
    if (error.body?.includes('quota is reached')) return 'QuotaExceeded'
    const said = /<Code>(\w+)<\/Code>/.exec(error.body ?? '')?.[1]
    return said ?? `HTTP status ${error.status}`
  }
  if (error instanceof S3NetworkError) return error.code ?? error.message
  const { cause, message } = error as Error
  return (cause as NodeJS.ErrnoException | undefined)?.code ?? message
}
