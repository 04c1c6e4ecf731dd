import type { Group } from '../group/group.ts'
import type { GroupId } from '../ids/group-id.ts'
import { isMajority } from '../majority.ts'
import type { Index, Term } from '../raft/entry.ts'
import type { RaftStatus } from '../raft/status.ts'

interface Seal {
  readonly term: Term
  /** Index of the change of members that this is about. */
  readonly conf: Index
  /** Index of the entry that the leader appended after it had applied the change. */
  readonly index: Index
}

/** Everybody knows the members with which a group begins. */
const founding: Index = 1

/**
 * Finds out whether a majority of a group's voters *knows* that the last change of members is
 * committed. It is not enough that they hold its entry: members act by what they have applied.
 * After the loss of the leader they might still need the vote of a node that was removed and has
 * forgotten the group. So the leader appends another entry after it has applied the change. A
 * member that has stored this entry knows of the change.
 */
export class Seals {
  readonly #seals = new Map<GroupId, Seal>()

  /**
   * Ask this for groups that this node leads, with their current status. It appends the entry if it
   * is missing.
   */
  isSealed(group: Group, { term, config, progress, confPending }: RaftStatus): boolean {
    const conf = group.log.conf?.index ?? 0
    if (conf <= founding) return true
    const seal = this.#seals.get(group.id)
    if (seal?.term !== term || seal.conf !== conf) {
      if (!confPending && group.appliedIndex >= conf) this.#append(group, term, conf)
      return false
    }
    const holding = config.voters.filter((node) => (progress[node]?.match ?? 0) >= seal.index)
    return isMajority(holding.length, config.voters.length)
  }

  forget(group: GroupId): void {
    this.#seals.delete(group)
  }

  #append(group: Group, term: Term, conf: Index): void {
    const proposed = group.propose(new Uint8Array(0), term)
    // If the proposal is refused, it is made again at the next call.
    if (proposed.error === undefined) {
      this.#seals.set(group.id, { term, conf, index: proposed.index })
    }
  }
}
