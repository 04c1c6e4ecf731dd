import { assert } from '../assert.ts'
import { metaGroup, type GroupId } from '../ids/group-id.ts'
import type { Counter, Gauge } from '../ports.ts'
import type { Entry, Index, Term } from '../raft/entry.ts'
import type { Disk } from './disk.ts'
import { closeAll, type Closable } from './close-all.ts'
import { synced } from './disk.ts'
import { unwatchedSpace } from './free-space.ts'
import type { GroupLog } from './group-log.ts'
import { ceilingFor, openHighWater, type HighWater } from './high-water.ts'
import type { CutGroups, Log, LogStats, Step } from './log.ts'
import { LogBroken } from './log.ts'
import type { SegmentedLogOptions } from './log-options.ts'
import type { LogSlot, MemoryBound } from './log-slot.ts'
import { boundMemory, evict, newSlot, statesOf } from './log-slot.ts'
import { LogWriter } from './log-writer.ts'
import { NodeDisk } from './node-disk.ts'
import { PatientDisk } from './patient-disk.ts'
import type { Position } from './position-index.ts'
import { lastEntries, purgeSegments } from './purged-segments.ts'
import { ReadBack } from './read-back.ts'
import { Reclaim } from './reclaim.ts'
import type { LogRecord } from './record.ts'
import { recover } from './recovery.ts'
import { segmentName, type Segment } from './segment.ts'
import { SegmentChain } from './segment-chain.ts'
import { SpareSegments } from './spare-segments.ts'

const mebibyte = 1024 * 1024
const defaultSegmentBytes = 16 * mebibyte
const defaultMemoryBytes = 128 * mebibyte
const defaultGroupFloorBytes = 256 * 1024
const defaultMaxSegments = 8
/** With more segments than this, `pinned` names the groups that must be cut: a start reads them all. */
const manySegments = 4
/** So many stay then. Each cut costs a sync of the store, so it frees two. */
const keptSegments = 3
/** Segments that are looked through for one cut. */
const maxCutSegments = 8
/** The mark is written after this many bytes of log, with each new segment, after entries were replaced, and at the end. */
const markEveryBytes = 8 * mebibyte

/** The log on disk: segments that only grow at the end, and one writer for all groups. */
export class SegmentedLog implements Log {
  readonly #disk: Disk
  readonly #chain: SegmentChain
  readonly #writer: LogWriter
  readonly #highWater: HighWater
  readonly #reclaim: Reclaim
  readonly #readBack: ReadBack
  readonly #slots: Map<GroupId, LogSlot>
  /** Groups whose removal is not on disk yet. Their entries still keep segments. */
  readonly #leaving = new Set<LogSlot>()
  readonly #bound: MemoryBound
  readonly #segmentBytes: number
  readonly #fatal: (error: Error) => void
  readonly #meters: { readonly memory: Gauge; readonly readBack: Counter }
  #memoryBytes = 0
  #markedAt = 0
  #closing: Promise<void> | null = null

  /** Throws LogDamaged if the folder is in use, or if what it holds cannot be trusted. */
  static open(dir: string, options: SegmentedLogOptions): Promise<SegmentedLog> {
    return SegmentedLog.openOn(new NodeDisk(dir, options.metrics), options)
  }

  static async openOn(on: Disk, options: SegmentedLogOptions): Promise<SegmentedLog> {
    const disk = new PatientDisk(on, options.space ?? unwatchedSpace)
    await disk.lock()
    const opened: Closable[] = []
    try {
      return await SegmentedLog.#open(disk, { ...options, onFatal: once(options.onFatal) }, opened)
    } catch (error) {
      // The node may set damaged segments aside, and open the log again.
      await Promise.allSettled(opened.map((it) => it.close()))
      await disk.close()
      throw error
    }
  }

  /** Adds to `opened` what must be closed if it fails. */
  static async #open(
    disk: Disk,
    options: SegmentedLogOptions,
    opened: Closable[],
  ): Promise<SegmentedLog> {
    const bound: MemoryBound = {
      maxBytes: options.memoryBytes ?? defaultMemoryBytes,
      floorBytes: options.groupFloorBytes ?? defaultGroupFloorBytes,
    }
    const highWater = await openHighWater(disk, options.hasBegun ?? false)
    opened.push(highWater)
    const { incarnation } = highWater
    const found = await recover(disk, incarnation, highWater.mark, bound)
    const segments: Segment[] = []
    const segmentBytes = options.segmentBytes ?? defaultSegmentBytes
    const chain = new SegmentChain(
      disk,
      incarnation,
      segmentBytes,
      segments,
      sparesOf(disk, options),
    )
    opened.push(chain)
    for (const number of found.segments) {
      segments.push({ number, file: await disk.open(segmentName(number)), readers: 0 })
    }
    // What a killed process wrote last may only be in the memory of the machine. From now on it
    // counts, so it must be on disk.
    const last = segments.at(-1)
    if (last !== undefined) await synced(last.file)
    if (found.isShort) await highWater.saveLoss()
    const log = new SegmentedLog({ disk, chain, highWater, bound, segmentBytes, found, options })
    await log.#writer.start(found.end)
    await log.#mark()
    return log
  }

  private constructor(deps: {
    disk: Disk
    chain: SegmentChain
    highWater: HighWater
    bound: MemoryBound
    segmentBytes: number
    found: { slots: Map<GroupId, LogSlot>; nextSequence: number }
    options: SegmentedLogOptions
  }) {
    const { chain, found, options } = deps
    this.#disk = deps.disk
    this.#chain = chain
    this.#readBack = new ReadBack(chain)
    this.#highWater = deps.highWater
    this.#bound = deps.bound
    this.#segmentBytes = deps.segmentBytes
    this.#slots = found.slots
    this.#fatal = options.onFatal
    for (const { log } of found.slots.values()) this.#memoryBytes += log.bytes
    const { metrics } = options
    this.#meters = {
      memory: metrics.gauge('log_memory_bytes', 'Bytes of entries in memory'),
      readBack: metrics.counter('log_read_back_total', 'Reads of old entries from the disk'),
    }
    this.#writer = new LogWriter({
      chain,
      incarnation: deps.highWater.incarnation,
      states: statesOf(found.slots.values()),
      sequence: found.nextSequence,
      onFatal: this.#fatal,
      rolled: () => this.#rolled(),
      admit: (term) => this.#admit(term),
      metrics,
    })
    this.#reclaim = new Reclaim({
      chain,
      slots: this.#slots,
      leaving: this.#leaving,
      maxSegments: options.maxSegments ?? defaultMaxSegments,
      segmentBytes: deps.segmentBytes,
      load: (id, lo, hi) => this.load(id, lo, hi),
      again: (slot, entries) => this.#again(slot, entries),
      onFatal: (cause) => this.#fatal(broken(cause)),
      metrics,
    })
  }

  get lostTail(): boolean {
    return this.#highWater.mark.lost
  }

  get fence(): Term {
    return this.#highWater.mark.fence
  }

  noteLoss(term: Term): Promise<void> {
    return this.#highWater.saveLoss(term)
  }

  copyMark(disk: Disk): Promise<void> {
    return this.#highWater.copyTo(disk)
  }

  refilled(): Promise<void> {
    return this.#highWater.save({ lost: false })
  }

  group(id: GroupId): GroupLog {
    return this.#slot(id).log
  }

  groups(): readonly GroupId[] {
    return [...this.#slots.values()].filter(({ log }) => !log.isNew).map(({ id }) => id)
  }

  append(group: GroupId, step: Step, sync: boolean, done: () => void): void {
    const slot = this.#slot(group)
    const { log, positions, replacing } = slot
    const { hardState, entries, snapshot, conf } = step
    const from = snapshot !== null ? snapshot.index + 1 : (entries[0]?.index ?? Infinity)
    const replaces = snapshot !== null || from <= log.lastIndex()
    const before = log.bytes
    log.step(step)
    if (replaces) replacing.push(from)
    this.#memoryBytes += log.bytes - before
    const confs = snapshot !== null ? [{ index: snapshot.index, conf: snapshot.conf }] : []
    if (conf !== null) confs.push(conf)
    const marker = snapshot === null ? null : { index: snapshot.index, term: snapshot.term }
    // Made in one go, as its `Queued` is: V8 takes ten times as long for objects that begin as copies of others.
    const record: LogRecord = { kind: 'step', group, hardState, marker, owed: null, confs, entries }
    const [first, last] = [entries[0], entries[entries.length - 1]]
    const moves = first !== undefined || snapshot !== null
    const settled = (at: Position): void => {
      if (replaces) replacing.shift()
      if (snapshot !== null) positions.clear()
      if (first !== undefined && last !== undefined) positions.add(first.index, last.index, at)
      if (replaces || this.#reclaim.isCrowded) this.#reclaim.consider()
      // Without this record the log would not be shorter, only wrong: no row and no leader could show the loss.
      if (replaces) this.#markInBackground()
    }
    this.#writer.enqueue({ record, sync, settled: moves ? settled : null, done })
    if (this.#memoryBytes > this.#bound.maxBytes) this.#forget()
    this.#markIfFar()
  }

  compact(group: GroupId, upTo: Index): void {
    const slot = this.#slots.get(group)
    if (slot === undefined || upTo < slot.log.firstIndex()) return
    const { log, positions } = slot
    const before = log.bytes
    log.compact(upTo)
    this.#memoryBytes += log.bytes - before
    const { marker } = log
    const record: LogRecord = { ...nothing, kind: 'compact', group, marker }
    const settled = (): void => {
      positions.dropTo(marker.index)
      this.#reclaim.consider()
    }
    this.#writer.enqueue({ record, sync: false, settled, done: null })
  }

  release(group: GroupId, upTo: Index): void {
    const slot = this.#slots.get(group)
    if (slot === undefined) return
    slot.log.forgetReadBack(upTo)
    this.#memoryBytes -= evict(slot, Infinity, upTo)
    this.#meters.memory.set(this.#memoryBytes)
  }

  removeGroup(group: GroupId, done: () => void): void {
    const slot = this.#slots.get(group)
    if (slot === undefined) return queueMicrotask(done)
    this.#memoryBytes -= slot.log.bytes
    const { memory } = slot.log
    this.#slots.set(group, newSlot(group, memory))
    const record: LogRecord = { ...nothing, ...memory, kind: 'removed', group }
    this.#leaving.add(slot)
    const settled = (): void => {
      this.#leaving.delete(slot)
      this.#reclaim.consider()
    }
    this.#writer.enqueue({ record, sync: true, settled, done })
  }

  async load(group: GroupId, lo: Index, hi: Index): Promise<void> {
    const slot = this.#slots.get(group)
    if (slot === undefined) return
    this.#meters.readBack.add()
    try {
      const entries = await this.#readBack.entries(slot, lo, hi)
      if (this.#slots.get(group) === slot && lo >= slot.log.firstIndex()) slot.log.readBack(entries)
    } catch (cause) {
      // It was cut meanwhile, together with its segment: nobody needs it.
      if (lo < slot.log.firstIndex() || this.#slots.get(group) !== slot) return
      if (this.#closing === null) this.#fatal(broken(cause)) // otherwise its file was closed
      throw broken(cause)
    } finally {
      this.#reclaim.consider() // a segment stays while it is read
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  pinned(): ReadonlyMap<GroupId, Index> {
    if (this.#chain.length <= manySegments) return new Map()
    const count = Math.min(this.#chain.length - keptSegments, maxCutSegments)
    return lastEntries(this.#slots, this.#chain.oldest.number + count - 1)
  }

  purge(cut: CutGroups): Promise<void> {
    const parts = { chain: this.#chain, reclaim: this.#reclaim, slots: this.#slots }
    return purgeSegments({ ...parts, written: () => this.#written() }, cut)
  }

  stats(): LogStats {
    return {
      segments: this.#chain.length,
      segmentBytes: this.#segmentBytes,
      memoryBytes: this.#memoryBytes,
      lastSequence: this.#writer.sequence - 1,
      syncedFrames: this.#writer.syncedFrames,
      ceiling: this.#highWater.mark.ceiling,
    }
  }

  async #close(): Promise<void> {
    await this.#reclaim.end()
    await this.#writer.flush()
    try {
      if (!this.#writer.broken) await this.#mark()
    } finally {
      await closeAll([this.#highWater, this.#chain, this.#disk])
    }
  }

  /** Writes a step that says nothing. A flush might never end, because others go on appending. */
  #written(): Promise<void> {
    if (this.#closing !== null) return Promise.reject(new Error('the log is closed'))
    const step = { hardState: null, entries: [], snapshot: null, conf: null }
    return new Promise((resolve) => this.append(this.groups()[0] ?? metaGroup, step, true, resolve))
  }

  #slot(id: GroupId): LogSlot {
    let slot = this.#slots.get(id)
    if (slot === undefined) {
      assert(Number.isInteger(id) && id >= 0 && id < 0xffff, 'STORE-7', { group: id })
      slot = newSlot(id)
      this.#slots.set(id, slot)
    }
    return slot
  }

  #again(slot: LogSlot, entries: readonly Entry[]): void {
    const [first, last] = [entries[0], entries[entries.length - 1]]
    if (first === undefined || last === undefined) return
    const record: LogRecord = { ...nothing, kind: 'again', group: slot.id, entries }
    const settled = (at: Position): void => {
      if (last.index < slot.log.firstIndex()) return
      slot.positions.relocate(first.index, last.index, at)
      this.#reclaim.consider()
    }
    this.#writer.enqueue({ record, sync: true, settled, done: null })
  }

  #forget(): void {
    this.#memoryBytes = boundMemory(this.#slots.values(), this.#memoryBytes, this.#bound)
    this.#meters.memory.set(this.#memoryBytes)
  }

  #rolled(): void {
    this.#markInBackground()
    this.#reclaim.consider()
  }

  #markIfFar(): void {
    if (this.#chain.offset - this.#markedAt > markEveryBytes) this.#markInBackground()
  }

  #markInBackground(): void {
    this.#mark().catch((cause: unknown) => this.#fatal(broken(cause)))
  }

  /** Notes that everything before the current end is on disk. */
  #mark(): Promise<void> {
    this.#markedAt = this.#chain.offset
    return this.#highWater.save({ segment: this.#chain.current.number, offset: this.#markedAt })
  }

  /**
   * A term above the mark's ceiling must not be promised yet. If the record were lost, nobody could
   * tell later (STORE-8).
   */
  #admit(term: Term): Promise<void> | null {
    if (term <= this.#highWater.mark.ceiling) return null
    return this.#highWater.save({ ceiling: ceilingFor(term) })
  }
}

const nothing = { hardState: null, marker: null, owed: null, confs: [], entries: [] } as const

function sparesOf(disk: Disk, options: SegmentedLogOptions): SpareSegments | undefined {
  const { timers, metrics, space = unwatchedSpace } = options
  const onFatal = (cause: unknown): void => options.onFatal(broken(cause))
  return timers && new SpareSegments({ disk, space, timers, metrics, onFatal })
}

function broken(cause: unknown): LogBroken {
  return cause instanceof LogBroken ? cause : new LogBroken('the log has failed', { cause })
}

function once(tell: (error: Error) => void): (error: Error) => void {
  let isDone = false
  return (error) => {
    if (isDone) return
    isDone = true
    tell(error)
  }
}
