import { sometimes } from '../assert.ts'
import { countUse } from '../limits.ts'
import type { MemoryShare } from '../limits.ts'
import type { Counter, Timers } from '../ports.ts'

/** A connection whose client has not taken all that was sent. */
interface Reader {
  /** Ends the connection at once, and drops what waits. */
  cut(): void
}

/** What a frame takes besides its bytes. */
const overheadBytes = 200

/**
 * The memory of frames that clients have not taken. Each client may have a little waiting, and one frame of any size, so thousands
 * that never read could take all memory of a node. Above the bound those are cut who have taken nothing for longest.
 * A frame that waits for many clients counts once, so a large message to a large group cuts nobody.
 */
export class UntakenFrames {
  readonly #memory: MemoryShare
  readonly #timers: Timers
  readonly #cuts: Counter
  /** Who has taken nothing for longest comes first. */
  readonly #byReader = new Map<Reader, Buffer[]>()
  /** How often each frame is in those lists. */
  readonly #uses = new Map<Buffer, number>()

  constructor(memory: MemoryShare, timers: Timers, cuts: Counter) {
    this.#memory = memory
    this.#timers = timers
    this.#cuts = cuts
  }

  /** These frames wait for `reader`, behind the others. */
  wait(reader: Reader, frames: readonly Buffer[]): void {
    const waiting = this.#byReader.get(reader) ?? []
    this.#byReader.set(reader, waiting)
    for (const frame of frames) {
      waiting.push(frame)
      this.#use(frame, 1)
    }
    if (this.#memory.isFull) this.#makeRoom()
  }

  /** Call it only when needed: to find its first key, a Map steps over all that were deleted of late. */
  #makeRoom(): void {
    for (const oldest of this.#byReader.keys()) {
      if (!this.#memory.isFull) return
      sometimes(true, 'session: a client that took nothing was cut to make room')
      this.taken(oldest)
      this.#cuts.add()
      this.#timers.soon(() => oldest.cut()) // not while a topic goes through its readers
    }
  }

  /** So many of the first frames of `reader` wait no more. */
  taken(reader: Reader, count = Infinity): void {
    const waiting = this.#byReader.get(reader)
    if (waiting === undefined) return
    for (const frame of waiting.splice(0, count)) this.#use(frame, -1)
    this.#byReader.delete(reader)
    if (waiting.length > 0) this.#byReader.set(reader, waiting)
  }

  #use(frame: Buffer, more: 1 | -1): void {
    if (countUse(this.#uses, frame, more)) this.#memory.add(more * (frame.length + overheadBytes))
  }
}
