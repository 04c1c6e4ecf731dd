import { MemoryShare } from '../limits.ts'
import type { Timers } from '../ports.ts'
import { UntakenFrames } from './untaken-frames.ts'

export interface QueueBounds {
  readonly frames: number
  readonly bytes: number
}

/**
 * What one client may have waiting while the queues of all clients together are above their bound.
 * Above: closed, as above its own bound.
 */
const crowdedBytes = 64 * 1024
/** Above this share of its bounds a queue is slow: it gets answers, but no streams. */
const highShare = 1 / 2
/** A slow queue stops being slow when it has fallen to this share. */
const lowShare = 1 / 8
/**
 * Sockets that are written to before other work at the end of the turn goes on. About 1 ms of work.
 * The event loop runs again after eight such slices at the latest (`Timers.soon`).
 */
const socketsPerSlice = 200
/**
 * Joined buffers that are remembered within a slice, for other sockets that get the same frames.
 * Above: joined again.
 */
const maxRemembered = 64

/** A send queue, as its flusher sees it. */
interface Flushable {
  flush(): void
}

/** Without `memory` and `untaken`, only each queue has a bound. */
export interface FlusherOptions {
  readonly onWritten?: (frames: number, bytes: number) => void
  readonly progressPing?: Buffer
  readonly memory?: MemoryShare
  readonly untaken?: UntakenFrames
  /** Of a message. A queue that is not slow yet may get one, and answers must still fit behind it. */
  readonly largestBytes?: number
}

/**
 * Flushes the queues that were written to in this turn, a slice at a time. All sockets of a node
 * share one.
 */
export class TurnFlusher {
  readonly low: QueueBounds
  /** The bounds have room for a frame of this size. A queue that gets a larger one adds the excess to its own. */
  readonly largestBytes: number
  /** What waits for all clients together. A frame counts for each of them. */
  readonly memory: MemoryShare
  readonly untaken: UntakenFrames
  readonly #bounds: QueueBounds
  readonly #high: QueueBounds
  readonly #crowded: QueueBounds
  readonly #crowdedHigh: QueueBounds
  readonly #timers: Timers
  readonly #onWritten: (frames: number, bytes: number) => void
  /** A ping that the client answers when it has read up to there. Null if there is none. */
  readonly progressPing: Buffer | null
  #dirty: Flushable[] = []
  #running = false
  readonly #run = (): void => this.#slice()
  /** The joined buffers of this slice, by their first frame. */
  #joined = new Map<Buffer, { readonly frames: Buffer[]; readonly whole: Buffer }>()

  constructor(timers: Timers, bounds: QueueBounds, options: FlusherOptions = {}) {
    this.#timers = timers
    this.memory = options.memory ?? unbounded()
    this.untaken = options.untaken ?? new UntakenFrames(unbounded(), timers, { add() {} })
    this.#high = shareOf(bounds, highShare)
    this.low = shareOf(bounds, lowShare)
    this.largestBytes = options.largestBytes ?? Infinity
    const needed = this.#high.bytes + (options.largestBytes ?? 0) + this.low.bytes
    this.#bounds = { ...bounds, bytes: Math.max(bounds.bytes, needed) }
    this.#crowded = { ...bounds, bytes: Math.min(bounds.bytes, crowdedBytes) }
    this.#crowdedHigh = shareOf(this.#crowded, highShare)
    this.#onWritten = options.onWritten ?? (() => {})
    this.progressPing = options.progressPing ?? null
  }

  /** What may wait for one client. */
  get bounds(): QueueBounds {
    return this.memory.isFull ? this.#crowded : this.#bounds
  }

  /** From here on a client that does not read is slow. */
  get high(): QueueBounds {
    return this.memory.isFull ? this.#crowdedHigh : this.#high
  }

  /** Flushes `queue` at the end of this turn. A queue calls this once before each flush. */
  plan(queue: Flushable): void {
    this.#dirty.push(queue)
    if (this.#running) return
    this.#running = true
    this.#timers.soon(this.#run)
  }

  /** Returns the frames as one buffer. Sockets that get the same frames in one slice share it. */
  joined(frames: Buffer[], bytes: number): Buffer {
    const first = frames[0] as Buffer
    const known = this.#joined.get(first)
    if (known !== undefined && isSameList(known.frames, frames)) return known.whole
    const whole = Buffer.concat(frames, bytes)
    if (this.#joined.size < maxRemembered) this.#joined.set(first, { frames, whole })
    return whole
  }

  /** Runs `task` at the end of this turn. */
  soon(task: () => void): void {
    this.#timers.soon(task)
  }

  written(frames: number, bytes: number): void {
    this.#onWritten(frames, bytes)
  }

  #slice(): void {
    const slice =
      this.#dirty.length <= socketsPerSlice ? this.#dirty : this.#dirty.slice(0, socketsPerSlice)
    this.#dirty = this.#dirty.length <= socketsPerSlice ? [] : this.#dirty.slice(socketsPerSlice)
    for (const queue of slice) queue.flush()
    // Not `clear`: V8 would keep all these frames until it collects all garbage.
    if (this.#joined.size > 0) this.#joined = new Map()
    this.#running = this.#dirty.length > 0
    if (this.#running) this.#timers.soon(this.#run)
  }
}

function unbounded(): MemoryShare {
  return new MemoryShare(Infinity, { set() {} })
}

function shareOf({ frames, bytes }: QueueBounds, share: number): QueueBounds {
  return { frames: frames * share, bytes: bytes * share }
}

function isSameList(a: readonly Buffer[], b: readonly Buffer[]): boolean {
  if (a.length !== b.length) return false
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false
  return true
}
