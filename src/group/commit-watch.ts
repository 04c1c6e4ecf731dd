import { sometimes } from '../assert.ts'
import type { Index, RaftId } from '../raft/entry.ts'
import { none } from '../raft/entry.ts'
import { message } from '../raft/message.ts'
import { voteResult } from '../raft/quorum.ts'
import type { RaftStatus } from '../raft/status.ts'
import type { Group } from './group.ts'
import type { GroupDeps } from './group-deps.ts'
import { bestHeir, isHeirDue } from './heir.ts'

/**
 * A leader counts as stuck if it has something to commit and commits nothing for so many election
 * timeouts.
 */
const patience = 4
/** It waits for a snapshot that gets no further for so many election timeouts. Above: the snapshot may hang only from here. */
const snapshotPatience = 120
/** It waits one timeout more for so many chunks that were sent: nothing moves while the follower puts their rows in place. */
const chunksPerTimeout = 8

const nowhere = { chunks: 0, ticks: 0 }

/**
 * Notices a leader that everybody hears and that commits nothing. Its followers answer heartbeats,
 * so it would stay leader for ever, and all writes to the group would wait. The watch says why, and
 * lets another member campaign that has all committed entries. The entries that this leader could
 * not commit are then lost with its term; their callers get an unknown outcome.
 */
export class CommitWatch {
  readonly #group: Group
  readonly #deps: GroupDeps
  readonly #limit: number
  #commit: Index = 0
  #ticks = 0
  /** How far its snapshots have come at most since the last commit, and at which of these ticks. */
  #furthest = nowhere
  /** Since the last commit it has stayed once for the sake of a snapshot, although another could have led. */
  #hasStayed = false
  /** One entry at a time is timed until its commit. `took`: the ticks of the last one that has got there. */
  readonly #timed = { index: 0, ticks: 0, took: 0 }
  /** Where the log ended at the last tick. */
  #last: Index = 0

  constructor(group: Group, deps: GroupDeps, electionTick: number) {
    this.#group = group
    this.#deps = deps
    this.#limit = electionTick * patience
  }

  /** Why this leader is stuck; null if it is not. */
  get reason(): string | null {
    const isStuck = this.#ticks >= this.#limit && this.#group.isLeader
    return isStuck ? reasonOf(this.#group.status()) : null
  }

  /** How long the latest commit of this leader took, or the next one is taking, in ticks. */
  get commitTicks(): number {
    return this.#group.isLeader ? Math.max(this.#timed.ticks, this.#timed.took) : Infinity
  }

  tick(isLeader: boolean): void {
    const { log } = this.#group
    const { commit } = log
    this.#time(isLeader ? commit : Infinity, log.lastIndex())
    if (!isLeader || commit !== this.#commit || commit === log.lastIndex()) {
      this.#commit = commit
      this.#ticks = 0
      this.#furthest = nowhere
      this.#hasStayed = false
      return
    }
    this.#ticks++
    if (isHeirDue(this.#ticks, this.#limit, this.#limit / patience)) this.#handOver()
  }

  #time(commit: Index, last: Index): void {
    const timed = this.#timed
    const isNew = last !== this.#last
    this.#last = last
    if (commit < timed.index) return void timed.ticks++
    timed.took = timed.ticks
    if (!isNew) return
    timed.index = last
    timed.ticks = 0
  }

  /**
   * Not by passing on the leadership: that waits until the next leader has the whole log, and here
   * it never gets it.
   */
  #handOver(): void {
    const { id: group } = this.#group
    const status = this.#group.status()
    const heir = this.#snapshotsMove() && needsSnapshot(status) ? none : bestHeir(status)
    const holdsAll = heir !== none && (status.progress[heir]?.match ?? 0) >= status.commit
    if (holdsAll && refillsVoter(status) && !this.#hasStayed) {
      // The heir may have come back a moment ago. Then a commit is near, and a new term would begin the snapshot anew.
      this.#hasStayed = true
      return
    }
    const why = reasonOf(status)
    this.#deps.logger.error(
      { group, term: status.term, why, heir: holdsAll ? heir : none },
      `this leader cannot commit: ${holdsAll ? 'another member campaigns' : 'no other would do better'}`,
    )
    sometimes(holdsAll, 'group: a leader that could not commit had another stand')
    if (!holdsAll) return
    const order = message('timeout-now', { from: status.id, to: heir, term: status.term })
    this.#deps.post(this.#group, order)
  }

  /** One that breaks and begins anew moves only when it comes further than before. */
  #snapshotsMove(): boolean {
    const chunks = this.#deps.snapshots.chunksSent(this.#group)
    if (chunks > this.#furthest.chunks) this.#furthest = { chunks, ticks: this.#ticks }
    const timeouts = snapshotPatience + this.#furthest.chunks / chunksPerTimeout
    return this.#ticks - this.#furthest.ticks < (this.#limit / patience) * timeouts
  }
}

/**
 * True if those who answer are no majority without a voter that is getting a snapshot. Any other leader would wait for that,
 * too, and would begin it anew. So one that takes longer than this watch waits would never arrive.
 */
function needsSnapshot(status: RaftStatus): boolean {
  const { id, config, progress } = status
  const helps = (voter: RaftId): boolean =>
    voter === id || (progress[voter]?.active === true && progress[voter].state !== 'snapshot')
  return (
    refillsVoter(status) && voteResult(config.voters, config.outgoing, { get: helps }) !== 'won'
  )
}

function refillsVoter({ config: { voters, outgoing }, progress }: RaftStatus): boolean {
  return [...voters, ...outgoing].some((voter) => progress[voter]?.state === 'snapshot')
}

const doing = { probe: 'answers', replicate: 'answers', snapshot: 'being refilled' } as const

/** For example `entry 7 waits for node 2 (silent), node 3 (answers)`. */
function reasonOf({ id, commit, config, progress }: RaftStatus): string {
  const waited = [...new Set([...config.voters, ...config.outgoing])].flatMap((voter) => {
    const peer = progress[voter]
    if (voter === id || (peer !== undefined && peer.match > commit)) return []
    const state = peer?.active !== true ? 'silent' : doing[peer.state]
    return `node ${voter} (${state})`
  })
  return `entry ${commit + 1} waits for ${waited.length === 0 ? 'the log of this node' : waited.join(', ')}`
}
