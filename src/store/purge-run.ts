import type { Clock, Timers } from '../ports.ts'
import type { KeyRange, Store } from './store.ts'

/** A purge has not reached its end. The message names the cure. The node goes on. */
export class PurgeFailed extends Error {
  override readonly name = 'PurgeFailed'
}

/** Verifies the files of `range`. Rejects if they are damaged, or others were before. */
export async function refuseDamage(
  store: Pick<Store, 'verify' | 'damage'>,
  range: KeyRange,
): Promise<void> {
  await store.verify?.(range)
  if (store.damage === undefined) return
  const cure = 'Restore a backup from before the damage: docs/operating/running.md'
  throw new PurgeFailed(`its store is damaged, and a purge would hide where. ${cure}`)
}

/** Says what is still waited for. Null: nothing. */
type Look = () => string | null | Promise<string | null>

/** The pause between two looks doubles from the first to the last of these, ms. */
const firstPauseMs = 4
const lastPauseMs = 256

export interface PurgeRunDeps {
  readonly clock: Clock
  readonly timers: Timers
  /** Throws PurgeFailed if the purge cannot go on. */
  readonly check: () => void
}

/** One purge, as its steps see it: here they wait, and say how far they are (docs/decisions/0031-purge.md). */
export class PurgeRun {
  waitsFor: string | null = null
  /** Of the table files that the store had. */
  doneBytes = 0
  totalBytes = 0
  readonly check: () => void
  readonly #deps: PurgeRunDeps

  constructor(deps: PurgeRunDeps) {
    this.#deps = deps
    this.check = deps.check
  }

  /** Looks again and again, for `ms` at most. Resolves with what the last look has said. */
  async wait(ms: number, look: Look): Promise<string | null> {
    const { clock, timers } = this.#deps
    const end = clock.monotonic() + ms
    for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, lastPauseMs)) {
      this.check()
      const what = await look()
      const isOver = what === null || clock.monotonic() >= end
      this.waitsFor = isOver ? null : what
      if (isOver) return what
      await new Promise<void>((resolve) => timers.after(pauseMs, resolve))
    }
  }

  /** The same for what the purge cannot do without. */
  async need(ms: number, cure: string, look: Look): Promise<void> {
    const what = await this.wait(ms, look)
    if (what !== null) throw new PurgeFailed(`it has waited ${ms / 1_000} s for ${what}. ${cure}`)
  }
}
