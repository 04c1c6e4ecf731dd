import type { EntityRequest, EntityResponse, FileFacts } from '../chat/ask.ts'
import { FairPlaces } from '../edge/fair-places.ts'
import type { FileId } from '../ids/file-id.ts'
import { parseFileUrl } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Clock, Counter, Gauge, Logger, Metrics } from '../ports.ts'
import { Bucket, BucketFailed, lostObjectCure } from './bucket.ts'
import type { BucketPatience, S3Settings } from './bucket.ts'
import type { CopyReader } from './copy-reader.ts'
import { FileUnavailable } from './file-store.ts'
import type { FileStore, Upload } from './file-store.ts'
import { ifIntact } from './intact.ts'

/** Files are sent in parts of this size, bytes; so much of each upload is in memory. S3 wants 5 MiB at least. */
const partBytes = 8 * 1024 * 1024
/** Files that are on their way to the bucket at the same time. One user has about half of them at most. Above: they wait on this disk. */
const atOnce = 16
/** Listing a bucket costs money. Objects that nobody knows, which broken uploads leave, are looked for this often, ms. */
const listEveryMs = 6 * 3_600_000

/** Lost files that one line of the log names. Above: it only counts them. */
const maxLogged = 100

/** This object says whose files the bucket keeps. */
const ownerKey = 'flotilla-cluster'
/** This one names the disk of one of its members. A cluster that is founded anew, with the same file and secret, has the same id. */
const diskKey = 'flotilla-disk'
/** Longest answer for one of these two, bytes. Above: it is not from the bucket. */
const maxNameBytes = 4_096

export interface S3StoreDeps {
  readonly settings: S3Settings
  readonly clusterId: string
  /** The incarnations that the cluster has committed, of all its members, also of removed ones. */
  incarnations(): readonly string[]
  /** Tests may have less. */
  readonly patience?: BucketPatience
  partitionOf(file: FileId): GroupId
  /** Partitions whose rows this node has. */
  held(): readonly GroupId[]
  /** The term in which this node owns the partition. Undefined: it does not. */
  ownedInTerm(partition: GroupId): number | undefined
  ask(entity: string, ask: EntityRequest): Promise<EntityResponse | undefined>
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: Metrics
}

/** What was known of a partition when its objects were last looked at. */
interface Looked {
  readonly at: number
  readonly files: ReadonlySet<FileId>
  /** Those of them that the bucket did not list. */
  readonly lost: readonly FileId[]
  /** Files that had ended. Their objects are gone, or among the strays. */
  readonly ended: ReadonlySet<FileId>
  /** Objects that may have no manifest, and are still to be removed. */
  readonly strays: Set<FileId>
}

/** Keeps files in a bucket of an S3 server: an object for each, `PARTITION/ID`. */
export class S3Store implements FileStore {
  readonly left: readonly GroupId[] = []
  readonly isBehind = false
  readonly failure = 'bucket-failed'
  readonly #deps: S3StoreDeps
  readonly #bucket: Bucket
  readonly #failed: Counter
  readonly #missing: Gauge
  readonly #sending = new FairPlaces({ inAll: atOnce, forOne: atOnce })
  /** Why this cluster may not use the bucket; empty: it may, as far as is known. */
  #refusal = ''
  /** Null: it is not certain yet. */
  #owned: Promise<void> | null = null
  readonly #looked = new Map<GroupId, Looked>()
  /** Why partitions could not be tended. Other requests may succeed all the while: a key may read, and not list or delete. */
  readonly #untended = new Map<GroupId, string>()

  constructor(deps: S3StoreDeps) {
    this.#deps = deps
    this.#bucket = new Bucket(deps.settings, deps.patience)
    const help = 'Requests to the S3 server that failed'
    this.#failed = deps.metrics.counter('files_s3_failures_total', help)
    const lacks = 'Files that the bucket lacks, of the partitions that this node owns'
    this.#missing = deps.metrics.gauge('files_s3_missing', lacks)
  }

  get problem(): string {
    // A partition that has moved away may never be tended here again.
    const [untended] = this.#deps.held().flatMap((partition) => this.#untended.get(partition) ?? [])
    return this.#refusal || this.#bucket.failure || untended || this.#loss
  }

  /** The next visit may be long after the partition has got another owner, which counts for itself. */
  get #lost(): FileId[] {
    const owned = this.#deps.held().filter((it) => this.#deps.ownedInTerm(it) !== undefined)
    return owned.flatMap((partition) => this.#looked.get(partition)?.lost ?? [])
  }

  get #loss(): string {
    const lost = this.#lost
    const [first] = lost
    if (first === undefined) return ''
    return `the bucket ${this.#deps.settings.endpoint} lacks files: ${lost.length}, first ${first} (the object ${this.#keyOf(first)}). ${lostObjectCure}`
  }

  begin(): null {
    return null
  }

  async keep(file: FileId, { reader, type, by = '' }: Upload): Promise<boolean> {
    const key = this.#keyOf(file)
    try {
      await this.#own()
      await this.#sending.enter(by, new AbortController().signal)
      await this.#send(key, reader, type).finally(() => this.#sending.leave(by))
      return true
    } catch (error) {
      this.#failed.add()
      this.#deps.logger.warn({ file, error: String(error) }, 'a file could not be stored')
      return false
    } finally {
      await reader.close()
    }
  }

  async #send(key: string, reader: CopyReader, type: string): Promise<void> {
    if (reader.foot.size > partBytes) await this.#bucket.putParts(key, partsOf(reader), type)
    else await this.#bucket.put(key, await wholeOf(reader), type)
  }

  keepersOf(): readonly [] {
    return []
  }

  isKeptBy(): Promise<boolean> {
    return Promise.resolve(true)
  }

  async *read(
    file: FileId,
    facts: FileFacts,
    from: number,
    to: number,
  ): AsyncGenerator<Uint8Array> {
    if (from === to) return
    try {
      const key = this.#keyOf(file)
      const size = to - from
      const hash = size === facts.size && facts.hash !== '' ? facts.hash : null
      if (yield* ifIntact(this.#bucket.read(key, from, to), { size, hash })) return
      throw new BucketFailed(`the object ${key} is not what was uploaded. Put the right one back`)
    } catch (error) {
      this.#failed.add()
      throw new FileUnavailable((error as Error).message, { cause: error })
    }
  }

  /** The partition's owner removes objects whose manifests are gone, and notices manifests whose objects are. */
  async tend(
    partition: GroupId,
    known: ReadonlyMap<FileId, FileFacts>,
    isOwner: boolean,
    ended: readonly FileId[],
  ): Promise<void> {
    try {
      if (isOwner) await this.#compare(partition, known, ended)
      else this.#looked.delete(partition)
      this.#untended.delete(partition)
    } catch (error) {
      if (error instanceof BucketFailed) this.#untended.set(partition, error.message)
      throw error
    } finally {
      this.countMissing()
    }
  }

  countMissing(): void {
    this.#missing.set(this.#lost.length)
  }

  async #compare(
    partition: GroupId,
    known: ReadonlyMap<FileId, FileFacts>,
    ended: readonly FileId[],
  ): Promise<void> {
    const before = this.#looked.get(partition)
    const now = this.#deps.clock.monotonic()
    await this.#own()
    const isDue =
      before === undefined || now - before.at > listEveryMs || (await this.#isBack(before.lost[0]))
    const suspects = isDue ? await this.#list(partition) : before.files
    const earlier = before?.strays ?? new Set()
    const news = isDue ? [] : ended.filter((file) => !before.ended.has(file))
    const fresh = [...suspects, ...news].filter((file) => !known.has(file) && !earlier.has(file))
    const strays = new Set([...fresh, ...earlier])
    // An object is stored before its manifest is committed. Nobody asks the bucket for an empty file.
    const absent = isDue ? [...known.keys()].filter((file) => !suspects.has(file)) : before.lost
    const lost = absent.filter((file) => (known.get(file)?.size ?? 0) > 0)
    const at = isDue ? now : before.at
    const files = new Set(known.keys())
    this.#looked.set(partition, { at, files, lost, ended: new Set(ended), strays })
    if (isDue && lost.length > 0) {
      this.#deps.logger.warn({ partition, files: lost.slice(0, maxLogged) }, this.#loss)
    }
    await this.#removeAll(strays)
  }

  /** Ends at the first failure, because the bucket or the owner may be down. That object goes last next time: it may be locked for good. */
  async #removeAll(strays: Set<FileId>): Promise<void> {
    for (const file of strays) {
      strays.delete(file)
      const found = await this.#deps.ask(file, { kind: 'file-find' })
      if (found === undefined) return void strays.add(file)
      if (found !== null) continue
      await this.#bucket.remove(this.#keyOf(file)).catch((error: unknown) => {
        strays.add(file)
        throw error
      })
    }
  }

  /** Costs less than a list. */
  async #isBack(lost: FileId | undefined): Promise<boolean> {
    return lost !== undefined && (await this.#bucket.readPart(this.#keyOf(lost), 0, 1)) !== null
  }

  /**
   * Makes sure that the bucket is this cluster's alone. It would remove the files of another one, of which it
   * knows nothing.
   */
  #own(): Promise<void> {
    this.#owned ??= this.#claim().catch((error: unknown) => {
      this.#owned = null
      throw error
    })
    return this.#owned
  }

  async #claim(): Promise<void> {
    const { clusterId, settings } = this.#deps
    const owner = await this.#bucket.readWhole(ownerKey, maxNameBytes)
    // An owner of 0.2.0 has named no disk.
    const disk = owner === null ? null : await this.#bucket.readWhole(diskKey, maxNameBytes)
    const disks = this.#deps.incarnations()
    const [first] = disks
    this.#refusal = ''
    if (first === undefined) throw new BucketFailed('the cluster has not begun yet')
    const isOwn = String(owner) === clusterId && (disk === null || disks.includes(String(disk)))
    if (owner !== null && !isOwn) {
      this.#refusal = `the bucket ${settings.endpoint} keeps the files of another cluster. Make one for this cluster, or, if the other is gone for good, remove the object ${ownerKey}: then its files go, too`
      throw new BucketFailed(this.#refusal)
    }
    if (disk === null) await this.#bucket.put(diskKey, Buffer.from(first), 'text/plain')
    if (owner === null) await this.#bucket.put(ownerKey, Buffer.from(clusterId), 'text/plain')
  }

  async #list(partition: GroupId): Promise<ReadonlySet<FileId>> {
    const keys = await this.#bucket.list(`${partition}/`)
    const files = keys.map((key) => parseFileUrl(key.slice(key.indexOf('/') + 1)))
    return new Set(files.filter((file) => file !== null))
  }

  #keyOf(file: FileId): string {
    return objectKey(this.#deps.partitionOf(file), file)
  }
}

/** Where a bucket keeps a file of this partition. */
export function objectKey(partition: GroupId, file: FileId): string {
  return `${partition}/${file.slice(file.indexOf(':') + 1)}`
}

async function wholeOf(reader: CopyReader): Promise<Buffer> {
  for await (const part of partsOf(reader)) return part
  return Buffer.alloc(0)
}

async function* partsOf(reader: CopyReader): AsyncGenerator<Buffer> {
  let gathered: Buffer[] = []
  let bytes = 0
  for await (const block of reader.read(0, reader.foot.size)) {
    gathered.push(block)
    bytes += block.length
    if (bytes < partBytes) continue
    yield Buffer.concat(gathered)
    gathered = []
    bytes = 0
  }
  if (bytes > 0) yield Buffer.concat(gathered)
}
