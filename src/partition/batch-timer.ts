import { sometimes } from '../assert.ts'
import { afterLull } from '../ports.ts'
import type { Timers } from '../ports.ts'
import type { OpenBatch } from './batch.ts'

/** A partition is crowded while so many evaluations wait for their commits. */
export const crowd = 32

/**
 * Says when the open batches of a node close: as a rule at the end of the turn. But a commit costs far more than what is in it.
 *
 * - A message in a chat brings two receipts, for which nobody waits. Batches with nothing but such notes close together, in all
 *   partitions, and so share their syncs and frames. Any other evaluation takes the notes of its partition along.
 * - In a crowded partition a batch stays open until it has half as many evaluations as wait before it. So it closes when those
 *   have committed at the latest, and could not have been released before them anyway.
 */
export class BatchTimer {
  readonly #timers: Timers
  /** Some may have closed meanwhile. */
  #waiting: OpenBatch[] = []
  #isDraining = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Something joins the batch, or an entry before it has committed. `isNote`: it is typing or a receipt. */
  plan(batch: OpenBatch, isNote: boolean): void {
    const mayWait = isNote && !this.#isDraining
    if (batch.closes === 'after-turn' || (mayWait && batch.closes !== null)) return
    batch.closes = mayWait ? 'after-lull' : 'after-turn'
    if (!mayWait) this.#timers.soon(() => closeUnlessCrowded(batch))
    else if (this.#waiting.push(batch) === 1) afterLull(this.#timers, this.#closeWaiting)
  }

  /** The node is about to stop, so no note waits any more. Resolves when the groups have taken those that did. */
  drain(): Promise<void> {
    this.#isDraining = true
    this.#closeWaiting()
    return new Promise((resolve) => this.#timers.soon(resolve))
  }

  readonly #closeWaiting = (): void => {
    const waiting = this.#waiting
    this.#waiting = []
    for (const batch of waiting) batch.close()
  }
}

function closeUnlessCrowded(batch: OpenBatch): void {
  const { uncommitted } = batch.before
  if (uncommitted < crowd || 2 * batch.releases.length >= uncommitted) return batch.close()
  sometimes(true, 'partition: a batch stayed open behind a crowd')
  batch.closes = 'after-commit'
}
