import { isNoSpace } from '../errors.ts'
import type { Cancel, Clock, Gauge, Logger, Metrics, Timers } from '../ports.ts'
import type { FreeSpace } from './free-space.ts'
import type { Free, Volume } from './volume.ts'

/** How often the free space is looked at, ms. */
const lookEveryMs = 250
/** With so much more than is needed it is looked at every fourth time: no disk fills it faster, bytes. */
const plentyBytes = 8 * 1024 ** 3
/** The reserve is first added to so long after the start, ms: a start should not wait for the disk. */
const settleMs = 10_000
/** A reserve that grows in steps takes several of them in this time on a fast disk, ms, before the others have it again. */
const stepsMs = 5
/**
 * The disk counts as full for so long after a write has found no space, ms. Not long, because nodes
 * that have space again are needed. If the file system only pretends to have some, taking the reserve
 * fails.
 */
const refusedMs = 1_000

/*
 * Bounds of the free space, in sizes of the reserve. The reserve itself is no free space, and what
 * is missing of it does not count as free either.
 */
const fullBelow = 2
/** Above `fullBelow`, so that the node does not change its mind all the time. */
const roomyAbove = 2.5
/**
 * With less than this the reserve is given up, and writes that wait go on waiting. LevelDB needs up
 * to 32 MiB to open, which is this much of the smallest reserve.
 */
const lowBelow = 0.5
/** This part of the reserve is only given up when the node has to start on a full disk. */
const keptForStart = 0.5
/**
 * For free inodes the bounds are in this unit: so many, or this part of all if that is less. Uploads
 * use them up, and log and store need some to go on.
 */
const spareInodes = { most: 500, part: 0.005 } as const

/** With so much free space a new node counts its disk as roomy, bytes. */
export function spaceToBegin(reserveBytes: number): number {
  return (roomyAbove + 1) * reserveBytes
}

export interface DiskSpaceDeps {
  readonly volume: Volume
  readonly reserveBytes: number
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metrics: Metrics
}

/**
 * Watches the free space of the node's disk. While it is full, the cluster takes nothing from
 * clients that grows (placement/full-disks.ts), and the rest uses what is left. Writes that find no
 * space at all wait here. A reserve, which no other program can use up, is given up when nearly
 * nothing else is left, and taken again when there is space.
 */
export class DiskSpace implements FreeSpace {
  readonly #deps: DiskSpaceDeps
  readonly #meters: {
    readonly free: Gauge
    readonly full: Gauge
    readonly reserve: Gauge
    readonly waiting: Gauge
  }
  readonly #watching: Cancel
  readonly #settledAt: number
  /** Each writer waits for one write at a time. */
  #waiting: ((isWorthIt: boolean) => void)[] = []
  #free = Infinity
  /** The file system has had free inodes, so it counts them. */
  #countsInodes = false
  #lacksInodes = false
  #reserved = 0
  /** The reserve is not made smaller than this, bytes. */
  #leastReserve = 0
  #refusedAt = -Infinity
  #isFull = false
  #isClosed = false
  #looking: Promise<void> | null = null
  #looks = 0
  /** Why the last look failed, so that it is logged once. */
  #failure = ''

  /** Gives up the whole reserve if the disk is full: a node needs some space to start. */
  static async open(deps: DiskSpaceDeps): Promise<DiskSpace> {
    const space = new DiskSpace(deps)
    space.#reserved = await deps.volume.reserved()
    space.#meters.reserve.set(space.#reserved)
    if (space.#reserved > deps.reserveBytes) await space.#reserve(deps.reserveBytes)
    await space.#look()
    space.#leastReserve = keptForStart * deps.reserveBytes
    return space
  }

  private constructor(deps: DiskSpaceDeps) {
    const { clock, logger, metrics, timers } = deps
    this.#deps = deps
    this.#settledAt = clock.monotonic() + settleMs
    this.#meters = {
      free: metrics.gauge('disk_free_bytes', 'Free space of the disk with the data folder'),
      full: metrics.gauge('disk_full', '1 while this node has no space for anything that grows'),
      reserve: metrics.gauge('disk_reserve_bytes', 'Space that this node keeps for a full disk'),
      waiting: metrics.gauge('disk_waiting_writes', 'Writes that wait for space on the disk'),
    }
    this.#watching = timers.every(lookEveryMs, () => {
      if (this.#looks++ % 4 !== 0 && this.#hasPlenty) return
      this.#look().then(
        () => (this.#failure = ''),
        (error: unknown) => {
          if (String(error) === this.#failure) return
          this.#failure = String(error)
          logger.error({ error: this.#failure }, 'the free space of the disk is not known')
        },
      )
    })
  }

  get isFull(): boolean {
    return this.#isFull
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Why nothing that grows is taken; null: the disk has space. */
  get reason(): string | null {
    if (!this.#isFull) return null
    const needed = roomyAbove * this.#deps.reserveBytes + this.#missing
    const other = this.#lacksInodes
      ? 'but too few inodes (df -i)'
      : 'but it refuses writes (a quota, or no inodes left: df -i)'
    const lack = this.#free < needed ? `${mebibytes(needed)} needed` : other
    const waits = this.#waiting.length > 0 ? ', and writes wait' : ''
    return `the disk is full: ${mebibytes(this.#free)} free, ${lack}${waits}`
  }

  /** A write has found no space, whatever the file system says. */
  refused(): void {
    this.#refusedAt = this.#deps.clock.monotonic()
  }

  freed(): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false)
    this.refused()
    return this.#nextSpace()
  }

  /** Resolves when there is enough space for a node to open its log and its store. */
  async enoughToStart(): Promise<void> {
    if (this.#free >= this.#low) return
    this.#deps.logger.error(
      { freeBytes: this.#free, neededBytes: this.#low },
      'the disk is full: this node starts when it has space',
    )
    if (!(await this.#nextSpace())) throw new Error('stopped before the disk had space')
  }

  /** Writes that wait are given up. */
  close(): void {
    this.#isClosed = true
    this.#watching()
    this.#wake(false)
  }

  get #hasPlenty(): boolean {
    const isWhole = this.#missing === 0 && this.#waiting.length === 0 && !this.#isFull
    return isWhole && this.#free > roomyAbove * this.#deps.reserveBytes + plentyBytes
  }

  get #low(): number {
    return lowBelow * this.#deps.reserveBytes
  }

  /** Bytes that the reserve lacks. */
  get #missing(): number {
    return Math.max(0, this.#deps.reserveBytes - this.#reserved)
  }

  #nextSpace(): Promise<boolean> {
    return new Promise((go) => this.#waiting.push(go))
  }

  #wake(isWorthIt: boolean): void {
    for (const go of this.#waiting.splice(0)) go(isWorthIt)
  }

  /** One at a time, because a full disk may be slow. */
  #look(): Promise<void> {
    this.#looking ??= this.#measure().finally(() => {
      this.#looking = null
    })
    return this.#looking
  }

  async #measure(): Promise<void> {
    const { clock, reserveBytes, volume } = this.#deps
    this.#note(await volume.free())
    const isRefused = clock.monotonic() - this.#refusedAt < refusedMs
    if ((isRefused || this.#free < this.#low) && this.#reserved > this.#leastReserve) {
      await this.#reserve(this.#leastReserve)
      this.#note(await volume.free())
    }
    const bound = (this.#isFull ? roomyAbove : fullBelow) * reserveBytes
    let isFull = isRefused || this.#lacksInodes || this.#free - this.#missing < bound
    const isTime = clock.monotonic() > this.#settledAt && !this.#isClosed
    const until = clock.monotonic() + stepsMs
    while (!isFull && this.#missing > 0 && isTime) {
      isFull = !(await this.#reserve(reserveBytes))
      if (clock.monotonic() >= until) break
    }
    this.#tell(isFull)
    this.#meters.free.set(this.#free)
    this.#meters.waiting.set(this.#waiting.length)
    if (this.#free >= this.#low) this.#wake(true)
  }

  #note({ bytes, inodes }: Free): void {
    this.#free = bytes
    this.#countsInodes ||= inodes.free > 0
    const spare = Math.min(spareInodes.most, spareInodes.part * inodes.all)
    const bound = (this.#lacksInodes ? roomyAbove : fullBelow) * spare
    this.#lacksInodes = this.#countsInodes && inodes.free < bound
  }

  /** False: there is no space for it, whatever the file system says (a quota, for example). */
  async #reserve(bytes: number): Promise<boolean> {
    const { volume } = this.#deps
    try {
      await volume.reserve(bytes)
      return true
    } catch (error) {
      if (!isNoSpace(error)) throw error
      this.refused()
      return false
    } finally {
      this.#reserved = await volume.reserved()
      this.#meters.reserve.set(this.#reserved)
    }
  }

  #tell(isFull: boolean): void {
    if (isFull === this.#isFull) return
    this.#isFull = isFull
    this.#meters.full.set(isFull ? 1 : 0)
    const { logger } = this.#deps
    const seen = { freeBytes: this.#free }
    if (isFull) logger.error(seen, `${this.reason}; this node takes nothing that grows`)
    else logger.info(seen, 'the disk has space again')
  }
}

function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 1024 / 1024)} MiB`
}
