import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { assert } from '../assert.ts'
import { noMetrics } from '../ports.ts'
import type { Disk, DiskFile } from './disk.ts'
import { writeSynced } from './disk.ts'
import type { FreeSpace } from './free-space.ts'
import type { Term } from '../raft/entry.ts'
import { LogDamaged } from './log.ts'
import { NodeDisk } from './node-disk.ts'
import { PatientDisk } from './patient-disk.ts'
import type { Incarnation } from './segment.ts'
import { incarnationBytes } from './segment.ts'
import { syncPath } from './sync-path.ts'

/** What is known about the log even if its end is lost. */
export interface Mark {
  /**
   * A position that the log has reached on disk. A log that ends before it has lost acknowledged
   * records.
   */
  readonly segment: number
  readonly offset: number
  /** A loss was found, and other nodes have not refilled this one since. */
  readonly lost: boolean
  /** No group has ever stored a term above this one. */
  readonly ceiling: Term
  /**
   * The ceiling at the last loss. This node may have forgotten votes of terms up to here. 0:
   * nothing was ever lost.
   */
  readonly fence: Term
}

/**
 * The ceiling rises this many terms ahead of use, so that few new terms cost a sync of their own.
 */
const ceilingStep = 16

/** The ceiling that must be on disk before `term` is stored. */
export function ceilingFor(term: Term): Term {
  return Math.ceil(term / ceilingStep) * ceilingStep
}

/** The same twice, so that the loss of one file loses nothing. */
const names = ['high-water', 'high-water-copy'] as const
/** One more, in the folder of the store. It is written last, so the newest mark is never behind it. */
const besideRows = 'HIGH-WATER'
const slotBytes = 512
const usedBytes = 56
const magic = Buffer.from('FLHW', 'latin1')

/**
 * Keeps the mark in two files apart from the log. They are written one after the other, so a
 * torn write leaves a whole file; each has two slots that are written in turn. One write runs at a time. If marks come meanwhile, only the newest
 * is written next.
 */
export class HighWater {
  readonly incarnation: Incarnation
  #files: readonly DiskFile[]
  #mark: Mark
  #counter: number
  /** The last write, which may still wait for the one before it. After an error it stays rejected. */
  #writing = Promise.resolve()
  /** The mark of a write that waits. */
  #wanted: Mark | null = null

  private constructor(files: readonly DiskFile[], { incarnation, mark, counter }: Slot) {
    this.#files = files
    this.incarnation = incarnation
    this.#mark = mark
    this.#counter = counter
  }

  /** Null if there are no such files. A damaged or missing one is made anew from the other. */
  static async open(disk: Disk): Promise<HighWater | null> {
    const there = await disk.list()
    if (!names.some((name) => there.includes(name))) return null
    const read = await Promise.all(
      names.map(async (name) => (there.includes(name) ? newestSlot(await disk.read(name)) : null)),
    )
    const newest = read.reduce(newer)
    if (newest === null)
      throw new LogDamaged('bad-high-water', 'neither "high-water" nor its copy is whole')
    const files: DiskFile[] = []
    for (const [at, name] of names.entries()) {
      files.push(await (read[at] === null ? make(disk, name, newest) : disk.open(name)))
    }
    const opened = new HighWater(files, newest)
    // What a killed process wrote may only be in the memory of the machine, or in one of the files.
    // Promises will depend on its ceiling.
    await opened.save({})
    return opened
  }

  static async create(disk: Disk, incarnation: Incarnation): Promise<HighWater> {
    const mark = { segment: 0, offset: 0, lost: false, ceiling: 0, fence: 0 }
    const first = { incarnation, mark, counter: 1 }
    const files: DiskFile[] = []
    for (const name of names) files.push(await make(disk, name, first))
    return new HighWater(files, first)
  }

  /** The newest mark, on disk or on its way there. */
  get mark(): Mark {
    return this.#wanted ?? this.#mark
  }

  /** Resolves when the mark with these changes, or a newer one, is on disk. */
  save(changes: Partial<Mark>): Promise<void> {
    if (this.#wanted === null) this.#writing = this.#writing.then(() => this.#write())
    this.#wanted = { ...this.mark, ...changes }
    return this.#writing
  }

  /** The lost records can only have held promises of terms up to the ceiling; or up to `term`, if the mark is old, too. */
  saveLoss(term: Term = 0): Promise<void> {
    const ceiling = Math.max(this.mark.ceiling, ceilingFor(term))
    return this.save({ lost: true, ceiling, fence: Math.max(this.mark.fence, ceiling) })
  }

  /** See `Log.copyMark`. */
  async copyTo(disk: Disk): Promise<void> {
    // The counter of now may be on its way still, and the copy must never be ahead.
    const first = { mark: this.#mark, counter: 0, incarnation: this.incarnation }
    const file = await make(disk, besideRows, first)
    this.#files = [...this.#files, file]
    await this.save({})
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#writing]) // whoever saved has got the error
    for (const file of this.#files) await file.close()
  }

  async #write(): Promise<void> {
    const [mark, before] = [this.mark, this.#mark]
    // The mark may go back only if the log is known to have lost its end.
    assert(mark.lost || !isBehind(mark, before), 'STORE-5', { mark, before })
    assert(mark.ceiling >= before.ceiling, 'STORE-8', { mark, before })
    this.#mark = mark
    this.#wanted = null
    const slot = { mark, counter: ++this.#counter, incarnation: this.incarnation }
    for (const file of this.#files) await writeSlot(file, slot)
  }
}

/** Nobody can refill a node that does not know up to where it has forgotten. */
const forgottenCure =
  'Cure: remove the node (flotilla nodes remove NAME --dead), move its folder away, and join with a token. If it was the only node, restore a backup'

/** The mark is made before the first segment, so segments without it are damage. */
export async function openHighWater(disk: Disk, hasBegun: boolean): Promise<HighWater> {
  const found = await HighWater.open(disk)
  if (found !== null) return found
  if (hasBegun || (await disk.list()).some((name) => name.endsWith('.seg'))) {
    const says =
      'the files "high-water" and "high-water-copy" are missing, and with them what this node has promised'
    throw new LogDamaged('bad-high-water', `${says}. ${forgottenCure}`)
  }
  return HighWater.create(disk, randomBytes(incarnationBytes))
}

/** The mark of the log in `dir`, which is neither opened nor made. Null: there is no whole one. Throws if it may not look. */
export function markIn(dir: string): Mark | null {
  return slotIn(dir, names)?.mark ?? null
}

/**
 * The copy of the mark in the folder `store` (`Log.copyMark`), if it shows that the log in the folder `log` is no old one.
 * Otherwise null. Ask while you hold the lock, and before the log is opened. Rejects if the log's own marks cannot be read.
 *
 * Each start writes marks, also one that is refused, so an old log would catch up with the copy. So a copy that is ahead or
 * `unreadable` is removed. First the log gets its ceiling: if it is refilled later, its fence must be above all that was promised.
 */
export async function trustedCopy(
  { log, store, space }: { log: string; store: string; space: FreeSpace },
  unreadable: (error: unknown) => void,
): Promise<Mark | null> {
  const own = slotIn(log, names)
  if (own === null) return null
  let copy: Slot | null
  try {
    copy = slotIn(store, [besideRows])
  } catch (error) {
    unreadable(error)
    return forgetCopy(store)
  }
  if (copy === null || !copy.incarnation.equals(own.incarnation)) return null
  if (copy.counter <= own.counter) return copy.mark
  await raiseCeiling(new PatientDisk(new NodeDisk(log, noMetrics), space), copy.mark.ceiling)
  return forgetCopy(store)
}

async function raiseCeiling(disk: Disk, least: Term): Promise<void> {
  const highWater = await openHighWater(disk, true)
  try {
    const { lost, ceiling } = highWater.mark
    await (lost ? highWater.saveLoss(least) : highWater.save({ ceiling: Math.max(ceiling, least) }))
  } finally {
    await highWater.close()
  }
}

function forgetCopy(store: string): null {
  const path = join(store, besideRows)
  if (!existsSync(path)) return null
  rmSync(path)
  syncPath(store)
  return null
}

function slotIn(dir: string, files: readonly string[]): Slot | null {
  const paths = files
    .map((name) => join(dir, name))
    .filter((path) => statSync(path, { throwIfNoEntry: false }) !== undefined)
  return paths.map((path) => newestSlot(readFileSync(path))).reduce(newer, null)
}

function isBehind(mark: Mark, other: Mark): boolean {
  return (
    mark.segment < other.segment || (mark.segment === other.segment && mark.offset < other.offset)
  )
}

interface Slot {
  readonly incarnation: Incarnation
  readonly mark: Mark
  /** Rises with each write. */
  readonly counter: number
}

/** Makes the file, or puts a whole one in place of a damaged one. */
async function make(disk: Disk, name: string, slot: Slot): Promise<DiskFile> {
  const file = await disk.create(`${name}.new`, 2 * slotBytes)
  await writeSlot(file, slot)
  await disk.rename(`${name}.new`, name)
  await disk.syncDir()
  return file
}

function newestSlot(bytes: Buffer): Slot | null {
  return newer(readSlot(bytes, 0), readSlot(bytes, slotBytes))
}

function newer(a: Slot | null, b: Slot | null): Slot | null {
  return a === null || (b !== null && b.counter > a.counter) ? b : a
}

/*
 * Layout of a slot: magic(4) crc32:u32 counter:f64 segment:u32 offset:u32 lost:u8, 7 unused,
 * incarnation(8) ceiling:f64 fence:f64.
 */
function writeSlot(file: DiskFile, { mark, counter, incarnation }: Slot): Promise<void> {
  const bytes = Buffer.alloc(slotBytes)
  magic.copy(bytes, 0)
  bytes.writeDoubleLE(counter, 8)
  bytes.writeUInt32LE(mark.segment, 16)
  bytes.writeUInt32LE(mark.offset, 20)
  bytes.writeUInt8(mark.lost ? 1 : 0, 24)
  incarnation.copy(bytes, 32)
  bytes.writeDoubleLE(mark.ceiling, 40)
  bytes.writeDoubleLE(mark.fence, 48)
  bytes.writeUInt32LE(crc32(bytes.subarray(8, usedBytes)), 4)
  return writeSynced(file, bytes, (counter % 2) * slotBytes)
}

function readSlot(bytes: Buffer, at: number): Slot | null {
  const slot = bytes.subarray(at, at + usedBytes)
  if (slot.length < usedBytes || !slot.subarray(0, 4).equals(magic)) return null
  if (crc32(slot.subarray(8)) !== slot.readUInt32LE(4)) return null
  return {
    mark: {
      segment: slot.readUInt32LE(16),
      offset: slot.readUInt32LE(20),
      lost: slot[24] === 1,
      ceiling: slot.readDoubleLE(40),
      fence: slot.readDoubleLE(48),
    },
    counter: slot.readDoubleLE(8),
    incarnation: Buffer.from(slot.subarray(32, 32 + incarnationBytes)),
  }
}
