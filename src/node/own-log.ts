import { stopAfterLoss, type StopDeps } from '../group/lost-tail.ts'
import type { BootId } from '../peer/identity.ts'
import type { LogReach, WitnessedLog } from '../peer/witness.ts'
import { rememberStart, type LogStart } from './log-starts.ts'

/** Compares the log of this node with what other nodes have heard of it. Make it before they can hear of this start. */
export class OwnLog implements WitnessedLog {
  readonly #bootId: BootId
  readonly #deps: StopDeps
  readonly #starts: readonly LogStart[]
  #isLost = false

  /** `data`: the node's folder, where this start is noted. */
  constructor(bootId: BootId, data: string, deps: StopDeps) {
    this.#bootId = bootId
    this.#deps = deps
    this.#starts = rememberStart(data, [bootId, deps.log.stats().syncedFrames], deps.logger)
  }

  reach(): LogReach {
    const { syncedFrames, ceiling } = this.#deps.log.stats()
    return [this.#bootId, syncedFrames, ceiling]
  }

  lacks([bootId, frames, ceiling]: LogReach): boolean {
    const { log } = this.#deps
    // The fence that is about to be stored counts only for the next start.
    if (this.#isLost) return true
    if (ceiling <= log.fence) return false
    // Within one start the log goes back if a machine is put back together with its memory.
    if (bootId === this.#bootId) return frames > log.stats().syncedFrames
    // Each later start has added frames, which would hide the lost ones.
    const [, framesThen] = this.#starts.find(([start]) => start > bootId) ?? this.#starts.at(-1)!
    return frames > framesThen
  }

  lost([, frames, ceiling]: LogReach, witness: string): void {
    if (this.#isLost) return
    this.#isLost = true
    const says = `${witness} has heard of ${frames} writes of this node's log, and the disk has fewer: it was put back from a snapshot, or has lost what it had synced`
    // The node may have gone on to a higher ceiling after the witness last heard of it.
    stopAfterLoss(new Error(says), ceiling + 1, this.#deps)
  }
}
