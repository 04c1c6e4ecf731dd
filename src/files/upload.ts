import { randomBytes } from 'node:crypto'
import type { EntityRequest, EntityResponse, FileFacts } from '../chat/ask.ts'
import type { FileUsage } from '../chat/file-request.ts'
import { usageOf, usageOfAll } from '../chat/file-manifest.ts'
import { Unanswered } from '../edge/topics.ts'
import { timeText } from '../edge/times.ts'
import { isNoSpace } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import { fileIdBytes, fileIdFromBytes, fileUrl } from '../ids/file-id.ts'
import type { FileId } from '../ids/file-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { Shares } from '../limits.ts'
import type { Clock, Counter, Gauge, Histogram, Metrics, Timers } from '../ports.ts'
import type { Person } from '../session/check-secret.ts'
import type { HttpCall } from '../session/http-route.ts'
import type { FormFields } from '../session/http-who.ts'
import type { KeptFile, SentFile } from '../session/sent-file.ts'
import { isRefusal } from '../session/refusal.ts'
import { contentTypeOf, extensionOf, sniffedBytes } from './content-type.ts'
import type { Copies } from './copies.ts'
import { inPieces } from './copy-disk.ts'
import { CopyReader } from './copy-reader.ts'
import type { CopyWriter } from './copy-writer.ts'
import type { EarlyCopies } from './early-copies.ts'
import { answerCtrl, answerError } from './file-answer.ts'
import type { FileCommits } from './file-commits.ts'
import { aboutFile } from './file-store.ts'
import type { FileStore } from './file-store.ts'
import { Intake } from './intake.ts'
import { StrangerBudget } from './stranger-budget.ts'
import { BrokenOff, sentBody, readForm } from './upload-form.ts'
import type { FilePart, FormFault } from './upload-form.ts'

/** Uploads that a node takes at the same time, half of them from one address. Above: 503. */
const maxUploads = 512
/**
 * Size of an upload without a login, bytes: avatars for new accounts, and what comes before the
 * client has said who it is. Above: 413.
 */
const maxStrangerBytes = 1024 * 1024
/** Size of a form apart from its file, bytes. */
const formBytes = 64 * 1024
/** An upload of this size goes to the other nodes while it arrives, bytes. */
const earlyBytes = 1024 * 1024
/**
 * A user may have one file for so many bytes of their quota, and `fewFiles` in any case. Above: 422. However small a file is, it takes
 * a block of each disk, and a row in the lists of the operator.
 */
const bytesPerFile = 4_096
const fewFiles = 64

export interface FileLimits {
  readonly maxFileBytes: number
  /** For one user, and for the cluster, bytes; 0: no limit. */
  readonly userQuotaBytes: number
  readonly clusterQuotaBytes: number
  readonly graceMs: number
  /** People can sign up, and so may upload an avatar before they have an account. */
  readonly takesStrangers: boolean
}

export interface UploadDeps {
  readonly copies: Copies
  readonly store: FileStore
  readonly commits: FileCommits
  readonly space: { readonly isFull: boolean }
  readonly limits: FileLimits
  /** Data nodes that differ from this one in whether a bucket keeps the files. They would not find what it stores. */
  otherKeepers(): readonly string[]
  ask(entity: string, ask: EntityRequest): Promise<EntityResponse | undefined>
  order(entity: string, ask: EntityRequest): Promise<EntityResponse | Unanswered>
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
}

/** The user who uploads. Null for a stranger who creates an account. */
type Uploader = Pick<Person, 'uid' | 'serial'> | null

/** What the sender says of a file. */
type Said = Pick<SentFile, 'type' | 'isCancelled'>

/** A file on its way. */
interface Arrival {
  readonly file: FileId
  readonly writer: CopyWriter
  early: EarlyCopies | null
}

/** Takes files from clients (protocol.md 10.2). docs/internals/files.md lists the steps. */
export class Uploads {
  readonly #deps: UploadDeps
  readonly #open: Gauge
  readonly #taken: Counter
  readonly #refused: Counter
  readonly #bytes: Counter
  readonly #seconds: Histogram
  readonly #shares = new Shares()
  readonly #strangers: StrangerBudget
  readonly #intake: Intake
  #count = 0

  constructor(deps: UploadDeps) {
    const { metrics } = deps
    this.#deps = deps
    this.#strangers = new StrangerBudget(deps.limits.clusterQuotaBytes, deps.limits.graceMs)
    this.#intake = new Intake({ ...deps, disk: deps.copies.disk, uploads: () => this.#count })
    this.#open = metrics.gauge('files_uploads', 'Uploads under way')
    this.#taken = metrics.counter('files_uploaded_total', 'Files taken from clients')
    this.#refused = metrics.counter('files_refused_total', 'Uploads that were refused or broke off')
    this.#bytes = metrics.counter('files_uploaded_bytes_total', 'Bytes of files taken from clients')
    const buckets = [0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30, 100]
    const help = 'Seconds from the last byte of an upload until it is kept and answered'
    this.#seconds = metrics.histogram('files_keep_seconds', help, buckets)
  }

  async take(call: HttpCall): Promise<void> {
    const declared = Number(call.request.headers['content-length'] ?? 0)
    const refused = await this.#arrive(call.address, declared, (arrival) =>
      this.#receive(call, arrival, declared),
    )
    if (refused !== undefined) this.#refuse(call, refused)
  }

  /** Takes a file of `who`, whom the sender acts for or has proved to be. */
  async takeFor(who: Uploader & object, sent: SentFile): Promise<KeptFile | ErrorCode> {
    const { body, address, size } = sent
    const kept = await this.#arrive(address, size, async (arrival) => {
      if (size >= earlyBytes) arrival.early = this.#deps.store.begin(arrival.file)
      const { maxFileBytes } = this.#deps.limits
      const fault = await this.#write(sentBody(body, this.#intake, sent), arrival, maxFileBytes)
      if (fault !== null) return fault
      return arrival.writer.size < size ? 'malformed' : this.#kept(who, arrival, sent)
    })
    if (typeof kept === 'string') this.#refused.add()
    return kept
  }

  /** Gives a file a place while `use` fills it. Returns why there is none. */
  async #arrive<T>(
    address: string,
    declared: number,
    use: (arrival: Arrival) => Promise<T>,
  ): Promise<T | ErrorCode> {
    if (!this.#shares.admits(address, maxUploads - this.#count)) return 'queue-full'
    if (declared > this.#deps.limits.maxFileBytes + formBytes) return 'too-large'
    if (this.#deps.space.isFull) return 'disk-full'
    if (this.#deps.otherKeepers().length > 0) return 'storage-differs'
    this.#open.set(++this.#count)
    this.#shares.take(address)
    let arrival: Arrival | undefined
    try {
      const file = fileIdFromBytes(randomBytes(fileIdBytes))
      arrival = { file, writer: await this.#deps.copies.begin(), early: null }
      return await use(arrival)
    } catch (error) {
      if (error instanceof BrokenOff) return 'malformed' // nobody is there to read the answer
      if (!isNoSpace(error)) throw error
      return 'disk-full'
    } finally {
      this.#open.set(--this.#count)
      this.#shares.leave(address)
      arrival?.early?.abort()
      await arrival?.writer.abort() // there is nothing to remove once the copy has its place
    }
  }

  async #receive(call: HttpCall, arrival: Arrival, declared: number): Promise<void> {
    const fields = new Map<string, string>()
    let type = ''
    let known: Uploader = null
    const take = async (part: FilePart): Promise<FormFault | null> => {
      type = part.type
      const said = await call.who(part.fields)
      if (said !== null && isRefusal(said)) return said.error
      known = said
      const isEarly = said !== null && declared >= earlyBytes && call.hasKey(part.fields)
      if (isEarly) arrival.early = this.#deps.store.begin(arrival.file)
      const { maxFileBytes } = this.#deps.limits
      // Clients without a login may only send little; the end of the form may still name the user.
      const most = said === null ? Math.min(maxStrangerBytes, maxFileBytes) : maxFileBytes
      return this.#write(part.chunks, arrival, most)
    }
    const fault = await readForm(call.request, this.#intake, fields, take, call)
    const id = fields.get('id')
    if (fault === 'aborted') return this.#refused.add()
    if (fault !== null) return this.#refuse(call, fault, id)
    if (!call.hasKey(fields)) return this.#refuse(call, 'denied', id)
    const who = known ?? (await call.who(fields))
    if (who !== null && isRefusal(who)) return this.#refuse(call, who.error, id)
    const refused = who === null ? this.#refuseStranger(call, fields, arrival) : null
    if (refused !== null) return this.#refuse(call, refused, id)
    const kept = await this.#kept(who, arrival, { type })
    if (typeof kept === 'string') return this.#refuse(call, kept, id)
    const params = { url: kept.url, expires: timeText(kept.expires) }
    answerCtrl(call.response, this.#deps.clock.now(), 200, 'ok', id, params)
  }

  /** Null if the file is taken as the avatar of a new account. */
  #refuseStranger(call: HttpCall, fields: FormFields, { writer }: Arrival): ErrorCode | null {
    const { limits, clock } = this.#deps
    if (!limits.takesStrangers || fields.get('topic') !== 'newacc') return 'auth-required'
    return this.#strangers.take(call.address, writer.size, clock.now()) ? null : 'quota'
  }

  /** All of it is here: stores and counts it. */
  async #kept(who: Uploader, arrival: Arrival, said: Said): Promise<KeptFile | ErrorCode> {
    const { clock, limits } = this.#deps
    const began = clock.monotonic()
    const kept = await this.#intake.end(() => this.#keep(who, arrival, said))
    if (typeof kept === 'string') return kept
    this.#seconds.observe((clock.monotonic() - began) / 1_000)
    this.#taken.add()
    this.#bytes.add(arrival.writer.size)
    return { ...kept, expires: clock.now() + limits.graceMs }
  }

  /** Writes a file of at most `most` bytes to disk while it arrives. */
  async #write(
    chunks: AsyncIterable<Uint8Array>,
    { writer, early }: Arrival,
    most: number,
  ): Promise<ErrorCode | null> {
    for await (const chunk of chunks) {
      if (writer.size + chunk.length > most) return 'too-large'
      for (const piece of inPieces(chunk, this.#deps.copies.disk.pieceBytes)) {
        const written = writer.write(piece)
        await Promise.all([written, early?.write(piece, writer.lastSum)])
      }
    }
    return null
  }

  /** Null if the login still counts: a file may have taken hours to come. */
  async #revoked(who: Uploader): Promise<ErrorCode | null> {
    if (who === null) return null
    const serial = await this.#deps.ask(who.uid, { kind: 'serial' })
    if (serial === undefined) return 'no-owner'
    return typeof serial === 'number' && serial !== who.serial ? 'auth-failed' : null
  }

  /** Null if there is room. Other uploads at the same moment are not counted yet. */
  async #overQuota(who: Uploader, size: number): Promise<ErrorCode | null> {
    const { userQuotaBytes, clusterQuotaBytes } = this.#deps.limits
    const quotas: [string, number][] = [[usageOfAll, clusterQuotaBytes]]
    if (who !== null) quotas.push([usageOf(who.uid), userQuotaBytes])
    for (const [entity, quota] of quotas) {
      if (quota === 0) continue
      const usage = await this.#deps.ask(entity, { kind: 'file-usage' })
      if (usage === undefined) return 'no-owner'
      const { files, bytes } = usage as FileUsage
      const isOneTooMany = files >= fewFiles && (files + 1) * bytesPerFile > quota
      if (bytes + size > quota || (isOneTooMany && entity !== usageOfAll)) return 'quota'
    }
    return null
  }

  /** Registers the file. Null if it may be stored. What was begun in vain is given up after a while: nobody can name it. */
  async #begin(who: Uploader, file: FileId, size: number): Promise<ErrorCode | null> {
    const uid: UserId | '' = who?.uid ?? ''
    const [begun, revoked, overQuota] = await Promise.all([
      this.#deps.order(file, { kind: 'file-begin', uid }),
      this.#revoked(who),
      this.#overQuota(who, size),
    ])
    const refused = revoked ?? overQuota
    if (!(begun instanceof Unanswered)) return refused
    return begun.why === 'disk-full' ? begun.why : (refused ?? 'no-owner')
  }

  async #keep(
    who: Uploader,
    { file, writer, early }: Arrival,
    said: Said,
  ): Promise<Omit<KeptFile, 'expires'> | ErrorCode> {
    const { store, clock } = this.#deps
    const { hash } = await writer.finish()
    const reader = await CopyReader.open(writer.path)
    if (reader === null) throw new Error('an upload has vanished from the disk')
    let type: string
    let refused: ErrorCode | null | undefined
    try {
      type = await contentTypeOf(await firstBytes(reader), said.type)
      refused = await this.#begin(who, file, writer.size)
    } finally {
      if (refused !== null) await reader.close() // otherwise the store does
    }
    if (refused !== null) return refused
    this.#deps.copies.disk.uploaded()
    const keepers = store.keepersOf(file)
    const isKept = await store.keep(file, { path: writer.path, reader, type, early, by: who?.uid })
    // Owners up to 0.3.31 let an erasure of the user pass over a file that is still coming.
    const revoked = isKept ? await this.#revoked(who) : store.failure
    if (revoked !== null || said.isCancelled?.() === true) {
      await this.#deps.order(file, { kind: 'file-give-up' })
      return revoked ?? 'no-owner'
    }
    const facts: FileFacts = { size: writer.size, type, hash, at: clock.now() }
    const committed = await this.#deps.commits.commit(file, facts, keepers)
    if (committed instanceof Unanswered) return committed.why
    if (committed !== 'ok') return 'no-owner'
    return { url: fileUrl(file, extensionOf(type)), ...aboutFile(facts) }
  }

  #refuse(call: HttpCall, error: ErrorCode, id?: string): void {
    this.#refused.add()
    answerError(call.response, this.#deps.clock.now(), error, id)
  }
}

async function firstBytes(reader: CopyReader): Promise<Uint8Array> {
  const to = Math.min(sniffedBytes, reader.foot.size)
  for await (const bytes of reader.read(0, to)) return bytes
  return new Uint8Array(0)
}
