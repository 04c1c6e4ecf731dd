import { stopAfterLoss, type StopDeps } from '../group/lost-tail.ts'
import type { BootId } from '../peer/identity.ts'
import type { LogReach, WitnessedLog } from '../peer/witness.ts'

/** Compares the log of this node with what other nodes have heard of it. Make it before they can hear of this start. */
export class OwnLog implements WitnessedLog {
  readonly #bootId: BootId
  readonly #deps: StopDeps
  readonly #framesAtStart: number
  #isLost = false

  constructor(bootId: BootId, deps: StopDeps) {
    this.#bootId = bootId
    this.#deps = deps
    this.#framesAtStart = deps.log.stats().syncedFrames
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
    return frames > (bootId === this.#bootId ? log.stats().syncedFrames : this.#framesAtStart)
  }

  lost([, frames, ceiling]: LogReach, witness: string): void {
    if (this.#isLost) return
    this.#isLost = true
    const says = `${witness} has heard of ${frames} writes of this node's log, and the disk has fewer: it was put back from a snapshot, or has lost what it had synced`
    // The node may have gone on to a higher ceiling after the witness last heard of it.
    stopAfterLoss(new Error(says), ceiling + 1, this.#deps)
  }
}
