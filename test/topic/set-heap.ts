import type { Cancel, Heap } from '../../src/ports.ts'

/** A heap that is as full as the test says. */
export class SetHeap implements Heap {
  limitBytes = 100_000_000
  /** What the next collection finds. */
  share = 0
  #measured: ((share: number) => void) | null = null

  watch(measured: (share: number) => void): Cancel {
    this.#measured = measured
    return () => (this.#measured = null)
  }

  measure(done: () => void): void {
    this.collected(this.share)
    done()
  }

  /** V8 has collected by itself. */
  collected(share: number): void {
    this.share = share
    this.#measured?.(share)
  }
}
