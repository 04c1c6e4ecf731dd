import type { HistoryWriter } from '../history.ts'
import type { Prng } from '../prng.ts'
import type { Need, World } from '../world/world.ts'
import type { Load, LoadKind } from './load.ts'

/** What clients do during a run. Its operations and what they mean are listed in README.md. */
export interface Workload {
  readonly name: string
  /** One sentence, with the number of the guide. */
  readonly says: string
  /** Operations that must each have succeeded at least once. */
  readonly mustSucceed: readonly string[]
  /**
   * What one of its operations costs, in messages; missing: 1. So many fewer operations are asked for, and due
   * before the first fault.
   */
  readonly cost?: number
  /** What it cannot do without in the world; missing: nothing special. */
  readonly needs?: readonly Need[]
  /** Faults of load that mean nothing here, and why; they are skipped. */
  readonly withoutLoad?: Readonly<Partial<Record<LoadKind, string>>>
  /** It has a crowd, and means nothing without a fault that calls it. */
  readonly hasCrowd?: boolean
  /** Accounts, topics, whatever clients need; before any fault. Rejects with CouldNotRun. */
  prepare(context: WorkloadContext): Promise<Prepared>
}

/** All faults of load that mean nothing to a workload, and why. */
export function loadsWithout({
  withoutLoad,
  hasCrowd,
}: Pick<Workload, 'withoutLoad' | 'hasCrowd'>): NonNullable<Workload['withoutLoad']> {
  const crowd = 'it has no crowd that could come back; take backlog or backlog-pages'
  return { ...(hasCrowd !== true && { crowd }), ...withoutLoad }
}

export interface WorkloadContext {
  readonly world: World
  readonly history: HistoryWriter
  readonly prng: Prng
  /** Operations per second, all lanes together. */
  readonly rate: number
  readonly lanes: number
  /** What faults of load want of the clients. It has lanes of its own for bursts. */
  readonly load: Load
  readonly topics: number
  /** Hostile users will come, and `fairness` will judge what they cost the lanes. */
  readonly isAttacked?: boolean
  /** Of a single call, ms. */
  readonly callDeadlineMs: number
}

/** When clients stop. It is put off while the cluster warms up, so ask for it anew each time. */
export interface Deadline {
  /** Of the monotonic clock, ms. */
  readonly at: number
}

export interface Prepared {
  /** Runs all lanes until then. */
  run(until: Deadline): Promise<void>
  /** After the last heal: final reads, catching up. Within `deadlineMs`, done or not. */
  finish(deadlineMs: number): Promise<void>
}
