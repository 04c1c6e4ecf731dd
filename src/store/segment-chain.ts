import { assert, sometimes } from '../assert.ts'
import { isDiskFailure, isOutOfDescriptors } from '../errors.ts'
import type { Disk, Done } from './disk.ts'
import { writeSynced } from './disk.ts'
import { sealBytes } from './frame.ts'
import { fillerBytes } from './record.ts'
import type { Incarnation, Segment } from './segment.ts'
import { segmentHeadBytes, segmentName, writeSegmentHead } from './segment.ts'
import type { NextFile, SpareSegments } from './spare-segments.ts'

/**
 * Size of the first segment of a run, bytes: a node cannot start before the disk has taken all of it.
 * Each further one is twice as large, up to what is configured.
 */
const firstSegmentBytes = 2 * 1024 * 1024

/**
 * Makes the first frame of a segment, which holds the state of all groups at this point, but no
 * entries.
 */
export type FirstFrame = (segment: number, offset: number) => Buffer

/**
 * The segments of a log, oldest first. The last one is written to. When it is half full, the next
 * one gets a file: a spare one, or one that is allocated in the background, at a rate that leaves the disk to the log. The file gets
 * its real name when its head and first frame are on disk.
 */
export class SegmentChain {
  readonly #disk: Disk
  readonly #incarnation: Incarnation
  readonly #segmentBytes: number
  readonly #segments: Segment[]
  readonly #spares: SpareSegments | undefined
  /** Those that this run has made, and whose files have exactly the configured size. */
  #reusable = new WeakSet<Segment>()
  #next: Promise<NextFile | null> | null = null
  /** The disk has failed to allocate `#next`. */
  #failure: Error | null = null
  /** Somebody waits for `#next`. */
  #hurry = new AbortController()
  /** Size of the segment that is written to, bytes. 0 before the first `roll`. */
  #size = 0
  #offset = 0
  /** Behind `#offset` lie the frames of an earlier segment. */
  #hasOldRest = false
  /** See `endSegment`. */
  #isEnded = false

  /** `segments`: those of earlier runs. Without `spares` no file is used twice. Call `roll` before you write. */
  constructor(
    disk: Disk,
    incarnation: Incarnation,
    segmentBytes: number,
    segments: Segment[],
    spares?: SpareSegments,
  ) {
    this.#spares = spares
    this.#disk = disk
    this.#incarnation = incarnation
    this.#segmentBytes = segmentBytes
    this.#segments = segments
  }

  get current(): Segment {
    return this.#segments[this.#segments.length - 1] as Segment
  }

  get oldest(): Segment {
    return this.#segments[0] as Segment
  }

  get length(): number {
    return this.#segments.length
  }

  /**
   * Where the next frame goes. Everything before it is on disk, because one write runs at a time.
   */
  get offset(): number {
    return this.#offset
  }

  find(number: number): Segment | undefined {
    return this.#segments[number - this.oldest.number]
  }

  /**
   * True if a frame of `bytes` fits into the segment. A frame is never split; one that is larger
   * than a segment gets one for itself.
   */
  fits(bytes: number): boolean {
    return this.#offset + bytes <= this.#size && !this.#isEnded
  }

  /** The next frame begins a segment in a new file. No file that exists then is used again. */
  endSegment(): void {
    this.#isEnded = true
  }

  /** The size of a frame of `bytes` at `offset` with its filler and seal: it ends with a sector, so no later write touches it (STORE-9). */
  filled(offset: number, bytes: number): number {
    return bytes + sealBytes + fillerBytes(offset + bytes + sealBytes, this.#disk.sectorBytes)
  }

  /** Writes `bytes` behind the last frame, and syncs. */
  append(bytes: Uint8Array, done: Done): void {
    const { file } = this.current
    if (!this.fits(bytes.length)) this.#reusable.delete(this.current)
    file.write(bytes, this.#offset, (error) => {
      if (error !== null) return done(error)
      file.sync((failed) => {
        if (failed === null) this.#offset += bytes.length
        if (this.#offset > this.#size / 2) this.#prepare()
        done(failed ?? this.#failure)
      })
    })
  }

  /** Begins a new segment. `previousEnd`: where the one before it ends. */
  async roll(firstSequence: number, previousEnd: number, firstFrame: FirstFrame): Promise<void> {
    if (this.#isEnded) await this.#dropUsedFiles()
    const number = this.#segments.length === 0 ? 1 : this.current.number + 1
    const size = this.#nextSize
    this.#hurry.abort()
    await this.#zeroOldRest()
    const { name, file, isUsed } = (await this.#next) ?? (await this.#fileFor(number))
    this.#next = null
    const { allocated = size } = file
    const head = writeSegmentHead({
      number,
      previousEnd,
      firstSequence,
      incarnation: this.#incarnation,
      size: allocated,
      isSealed: true,
    })
    const frame = firstFrame(number, segmentHeadBytes)
    await writeSynced(file, Buffer.concat([head, frame]), 0)
    await this.#disk.rename(name, segmentName(number))
    await this.#disk.syncDir()
    this.#segments.push({ number, file, readers: 0 })
    this.#offset = segmentHeadBytes + frame.length
    this.#size = size
    this.#hasOldRest = isUsed
    if (allocated === this.#segmentBytes && this.fits(0)) this.#reusable.add(this.current)
    sometimes(isUsed, 'store: a segment began in the file of an old one')
  }

  async #dropUsedFiles(): Promise<void> {
    this.#isEnded = false
    this.#reusable = new WeakSet()
    this.#size = 0 // the next segment is small, because writes wait for it
    this.#hurry.abort()
    await this.#spares?.close()
    const next = await this.#next
    this.#next = null
    if (next === null) return
    await next.file.close()
    await this.#disk.remove(next.name)
  }

  /** The end of a file may stay unused each time. Texts that were deleted long ago must not last there. */
  async #zeroOldRest(): Promise<void> {
    const bytes = this.#size - this.#offset
    if (this.#hasOldRest && bytes > 0)
      await writeSynced(this.current.file, Buffer.alloc(bytes), this.#offset)
  }

  /** Takes the oldest segment out of the log. Its file becomes a spare one, or is deleted. */
  async removeOldest(): Promise<void> {
    const { number, readers } = this.oldest
    assert(this.#segments.length > 1 && readers === 0, 'STORE-4', { number, readers })
    const oldest = this.#segments.shift() as Segment
    let name = segmentName(number)
    if (this.#reusable.has(oldest) && this.#spares?.hasRoom === true) {
      name = newName(number)
      await this.#disk.rename(segmentName(number), name)
      await this.#disk.syncDir()
      // The spares may have been dropped meanwhile.
      if (this.#reusable.has(oldest)) return this.#spares.add(name, oldest.file)
    }
    await oldest.file.close()
    await this.#disk.remove(name)
    await this.#disk.syncDir()
  }

  async close(): Promise<void> {
    const next = this.#next
    this.#next = null
    this.#hurry.abort()
    await this.#spares?.close()
    await (await next?.catch(() => null))?.file.close()
    for (const { file } of this.#segments) await file.close()
  }

  /**
   * Allocates the next segment before it is needed. If that fails, `roll` reports the error. That may be days
   * later, so a failure of the disk itself is reported by the next `append` (P11), and after a lack of descriptors `roll` tries anew.
   */
  #prepare(): void {
    if (this.#next !== null) return
    this.#hurry = new AbortController()
    this.#next = this.#fileFor(this.current.number + 1).catch((error: unknown) => {
      if (isOutOfDescriptors(error)) return null
      throw error
    })
    this.#next.catch((error: Error) => {
      if (isDiskFailure(error)) this.#failure = error
    })
  }

  async #fileFor(number: number): Promise<NextFile> {
    const spare = this.#spares?.take()
    if (spare) return spare
    const name = newName(number)
    const file = await this.#disk.create(name, this.#nextSize, this.#hurry.signal)
    return { name, file, isUsed: false }
  }

  get #nextSize(): number {
    return Math.min(this.#segmentBytes, 2 * this.#size || firstSegmentBytes)
  }
}

function newName(number: number): string {
  return `${segmentName(number)}.new`
}
