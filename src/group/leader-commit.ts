import type { Index } from '../raft/entry.ts'
import type { RaftStatus } from '../raft/status.ts'

interface Member {
  status(): RaftStatus
}

/** How far the leaders of a group have committed, as their appends tell a follower before it has the entries. */
export class LeaderCommit {
  /** Of the last append that went on with the log. It may lie far beyond its end. 0: none came yet. */
  index: Index = 0
  readonly #member: Member
  /** The first `index`, until a voter has reached it. Otherwise 0. */
  #missedUpTo: Index = 0

  constructor(member: Member) {
    this.#member = member
  }

  heard(commit: Index): void {
    if (this.index === 0) {
      const { id, config } = this.#member.status()
      if (config.voters.includes(id)) this.#missedUpTo = commit
    }
    this.index = commit
  }

  /** This voter still lacks entries that were committed before it first heard from a leader. Few entries may be many bytes. */
  get lacksMissed(): boolean {
    const missed = Math.min(this.#missedUpTo, this.index)
    if (missed > 0 && this.#member.status().commit >= missed) this.#missedUpTo = 0
    return this.#missedUpTo > 0
  }
}
