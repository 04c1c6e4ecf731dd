import type { Group } from '../group/group.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { noNode } from '../ids/node-index.ts'
import { isMajority } from '../majority.ts'
import type { Cancel, Clock, Timers } from '../ports.ts'
import type { Table } from '../ring/table.ts'
import { leadOrder } from './succession.ts'

const lookEveryMs = 50
/** After so many looks without success the node campaigns again: others may not have opened the group before. */
const patience = 2
/** Looks by which each member campaigns later than the one before it. */
const headStart = 5
/** After a look the node rests `lookEveryMs` for each so many groups that wait. Otherwise it asks faster than the others answer. */
const groupsPerLook = 128

export interface FirstLeadersDeps {
  readonly self: NodeIndex
  groups(): Iterable<Group>
  table(): Table | null
  isUp(node: NodeIndex): boolean
  /** True when every group is open here that the table gives this node. */
  isComplete(): boolean
  readonly clock: Clock
  readonly timers: Timers
}

/**
 * After a start of the whole cluster nobody leads, and all members would wait for an election
 * timeout. So whoever should lead a group campaigns as soon as a majority of its members is linked:
 * the preferred owner of a partition, and the first voter of meta. That one cannot win if it stopped before the others
 * and lacks their last entries, so the next in the table follows a moment later. If the group has a leader of whom this
 * node has not heard yet, the others refuse, and no term ends (pre-vote). Ends when all groups here have had a
 * leader. From then on Raft's own timeouts are enough.
 */
export class FirstLeaders {
  readonly #deps: FirstLeadersDeps
  /** For how many looks each group could have had a leader, and its term at the first of them. */
  readonly #waited = new Map<GroupId, { looks: number; readonly term: number }>()
  readonly #looking: Cancel
  /** No look until then, monotonic ms. */
  #restsUntil = -Infinity

  constructor(deps: FirstLeadersDeps) {
    this.#deps = deps
    this.#looking = deps.timers.every(lookEveryMs, () => this.#look())
  }

  close(): void {
    this.#looking()
  }

  #look(): void {
    const now = this.#deps.clock.monotonic()
    if (now < this.#restsUntil) return
    const table = this.#deps.table()
    let leaderless = 0
    let waiting = 0
    for (const group of this.#deps.groups()) {
      if (group.lead !== noNode) continue
      leaderless++
      const rank = this.#rank(group, table)
      if (rank === null) continue
      waiting++
      this.#wait(group, rank)
    }
    this.#restsUntil = now + Math.floor(waiting / groupsPerLook) * lookEveryMs
    if (leaderless === 0 && this.#deps.isComplete()) this.close()
  }

  /** How many members should lead rather than this one. Null: one of them, or a majority, is not linked yet. */
  #rank(group: Group, table: Table | null): number | null {
    const { self } = this.#deps
    const isThere = (node: NodeIndex): boolean => node === self || this.#deps.isUp(node)
    const { voters } = group.status().config
    const order = leadOrder(group, table)
    const rank = order.indexOf(self)
    if (rank < 0 || !voters.includes(self) || !order.slice(0, rank).every(isThere)) return null
    return isMajority(voters.filter(isThere).length, voters.length) ? rank : null
  }

  #wait(group: Group, rank: number): void {
    const waited = this.#waited.get(group.id) ?? { looks: 0, term: group.term }
    this.#waited.set(group.id, waited)
    const looks = waited.looks++
    // The others try once, and not if an election has begun: on slow disks they would end it again and again.
    const isDue =
      rank === 0 ? looks % patience === 0 : looks === rank * headStart && group.term === waited.term
    if (isDue && group.status().role !== 'candidate') group.campaign()
  }
}
