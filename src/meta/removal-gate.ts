import type { NodeIndex } from '../ids/node-index.ts'
import type { MetaCommand } from './command.ts'
import { memberAt } from './meta-state.ts'
import type { MetaState } from './meta-state.ts'
import type { NodeReport } from './node-report.ts'
import { isRemoval, removalFault } from './removal.ts'
import type { RemovalFault } from './removal.ts'

/** What the leader has committed and applied. */
interface Applied {
  readonly state: MetaState | null
  readonly index: number
  /** Of the last entry. */
  readonly term: number
}

/**
 * Lets the leader of meta put one removal of a node at a time into the log. The next one is judged
 * by what has become of it, so two administrators cannot together take more copies than either saw.
 */
export class RemovalGate {
  /** The last removal that this node has put into the log. */
  #last = { index: 0, term: 0 }
  #reports: (() => ReadonlyMap<NodeIndex, NodeReport>) | null = null
  #hasHeardAll = (): boolean => true

  /**
   * The newest reports of the nodes. Without them nothing is refused. `hasHeardAll`: false while this node leads for so short a
   * time that some have reported only to the leader before it.
   */
  judgeBy(
    reports: () => ReadonlyMap<NodeIndex, NodeReport>,
    hasHeardAll = this.#hasHeardAll,
  ): void {
    this.#reports = reports
    this.#hasHeardAll = hasHeardAll
  }

  /** True if the log of the leader of `term` may have a removal that is not applied yet. */
  isUndecided(term: number, applied: Applied): boolean {
    return applied.term !== term || (this.#last.term === term && this.#last.index > applied.index)
  }

  /**
   * Why the leader of `term` must not take the command. `not-owner`: it does not know yet what
   * earlier leaders have committed or ordered. `queue-full`: the removal before this one is not decided yet.
   */
  refusal(
    command: MetaCommand,
    term: number,
    applied: Applied,
  ): RemovalFault | 'not-owner' | 'queue-full' | null {
    const { state } = applied
    if (this.#reports === null || state === null || !isRemoval(command)) return null
    if (memberAt(state, command.index)?.role !== 'edge') {
      if (applied.term !== term) return 'not-owner'
      if (this.isUndecided(term, applied)) return 'queue-full'
      if (command.kind === 'remove-member' && !this.#hasHeardAll()) return 'not-owner'
    }
    return removalFault({ state, reports: this.#reports() }, command)
  }

  /** The command stands in the log. */
  proposed(command: MetaCommand, at: { readonly index: number; readonly term: number }): void {
    if (isRemoval(command)) this.#last = at
  }
}
