import { pack } from 'msgpackr'
import type { PeerMessage } from '../../src/wire/peer-frames.ts'
import type { VirtualTime } from './virtual-time.ts'

/** The directed links of a cluster, each named `from>to`. Frames arrive in order, and on a narrow link bit by bit. */
export class Lines {
  bytesPerMs = Infinity
  /** If set, only the links of this node have that limit. */
  narrowAt: number | null = null
  /** Bytes of a long frame arrive so many at a time. */
  lumpBytes = 4_096
  readonly #time: VirtualTime
  /** When the last frame of each link has left, and when it arrives. */
  readonly #ends = new Map<string, { readonly left: number; readonly arrives: number }>()
  readonly #brought = new Map<string, number>()
  readonly #isCut: (link: string) => boolean

  constructor(time: VirtualTime, isCut: (link: string) => boolean) {
    this.#time = time
    this.#isCut = isCut
  }

  /** Bytes that have arrived. On links without a limit each frame counts as one. */
  brought(link: string): number {
    return this.#brought.get(link) ?? 0
  }

  /** Bytes that have not left yet. */
  waiting(link: string): number {
    const ms = (this.#ends.get(link)?.left ?? 0) - this.#time.monotonic()
    return ms > 0 ? ms * this.bytesPerMs : 0
  }

  send(link: string, frame: PeerMessage, delayMs: number, arrive: () => void): void {
    const now = this.#time.monotonic()
    const before = this.#ends.get(link) ?? { left: 0, arrives: 0 }
    const isNarrow = this.narrowAt === null || link.split('>').includes(`${this.narrowAt}`)
    const bytesPerMs = isNarrow ? this.bytesPerMs : Infinity
    const bytes = bytesPerMs === Infinity ? 1 : pack(frame).length
    const begins = Math.max(before.left, now)
    const left = begins + bytes / bytesPerMs
    const arrives = Math.max(before.arrives, left + delayMs)
    this.#ends.set(link, { left, arrives })
    for (let sent = this.lumpBytes; sent < bytes; sent += this.lumpBytes) {
      const at = begins + sent / bytesPerMs + delayMs
      this.#time.after(at - now, () => this.#bring(link, this.lumpBytes))
    }
    this.#time.after(arrives - now, () => {
      this.#bring(link, bytes % this.lumpBytes || this.lumpBytes)
      arrive()
    })
  }

  #bring(link: string, bytes: number): void {
    if (!this.#isCut(link)) this.#brought.set(link, this.brought(link) + bytes)
  }
}
