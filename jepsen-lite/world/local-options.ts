import type { Prng } from '../prng.ts'
import type { RunFolder } from '../store.ts'
import type { Need } from './world.ts'

/** What a cluster on this machine is made of. */
export interface LocalOptions {
  readonly nodes: number
  readonly partitions: number
  /** Dealt to the founders in turn. */
  readonly zones?: readonly string[]
  readonly folder: RunFolder
  readonly prng: Prng
  /** The server's program; missing: the one built beside the harness. */
  readonly program?: string
  /** What the chosen faults need: only that is loaded in front of the servers. */
  readonly uses?: ReadonlySet<Need>
  /** Of the servers, besides ours: FLOTILLA_TICK_MS and the like. */
  readonly environment?: Readonly<Record<string, string>>
  /** Of another cluster, whose logins are to count here. Missing: a new one. */
  readonly secretFile?: string
  /** The names of the founders begin with it. Missing: n. */
  readonly prefix?: string
}
