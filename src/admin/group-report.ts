import type { GroupStatus } from '../group/group-status.ts'
import type { GroupReport } from './facts.ts'

/** What `/v1/status` says of one group. */
export function groupReport(status: GroupStatus): GroupReport {
  const { group, role, term, lead, commit, applied, last, voters, config, isMuted, opened } = status
  const { learners, outgoing } = config
  const joint = outgoing.length > 0
  return {
    group,
    role,
    term,
    storedTerm: status.storedTerm,
    lead,
    commit,
    applied,
    last,
    voters,
    learners,
    joint,
    muted: isMuted,
    opened,
  }
}
