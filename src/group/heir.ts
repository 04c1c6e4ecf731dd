import type { RaftId } from '../raft/entry.ts'
import { none } from '../raft/entry.ts'
import type { RaftStatus } from '../raft/status.ts'

/**
 * Returns the best next leader: the voter that answers and holds most of the log, apart from the
 * leader itself. `none`: there is no such voter.
 */
export function bestHeir({ id: self, config, progress }: RaftStatus): RaftId {
  let heir = none
  let best = -1
  for (const id of config.voters) {
    const peer = progress[id]
    if (id === self || peer?.active !== true || peer.match <= best) continue
    heir = id
    best = peer.match
  }
  return heir
}

/**
 * True if a leader that has waited for `ticks` looks for an heir now: at `limit`, and then again and
 * again. Right after a check of the quorum no voter counts as answering, so the tries are half an
 * election timeout out of step with these checks.
 */
export function isHeirDue(ticks: number, limit: number, electionTick: number): boolean {
  return ticks >= limit && (ticks - limit) % (limit + Math.ceil(electionTick / 2)) === 0
}
