import type { Index, RaftId } from './entry.ts'

/**
 * How the leader sends to a member:
 *
 * - probe: one append at a time, until the follower says how far it has got;
 * - replicate: one append after the other without waiting, within the in-flight window;
 * - snapshot: nothing, until the snapshot has arrived or failed.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot'

/** What the leader knows about one member. It keeps one for itself, too. */
export class Progress {
  readonly id: RaftId
  /** The highest index that is known to be on disk there. It never falls within a term. */
  match: Index = 0
  /** The first index to send next. Always above `match`. */
  next: Index
  state: ProgressState = 'probe'
  /** In state snapshot: the index up to which the snapshot will bring the follower. */
  pendingSnapshot: Index = 0
  /** True if the member was heard since the last check of the quorum. */
  recentActive = false
  /** In state probe: an append is on its way, and the leader waits for the answer. */
  probeSent = false
  /** Send an append even without entries: the answer shows whether earlier ones were lost. */
  nudge = false
  isLearner: boolean
  /** True if the commit index has last risen without this member. */
  isSpare = false
  /** The highest commit index that was sent to the member. */
  sentCommit: Index = 0
  /** The commit index that the member has said it knows. */
  knownCommit: Index = 0
  /** The newest round of reads that the member has confirmed in this term. */
  readAcked = 0
  readonly inflights: Inflights

  constructor(id: RaftId, next: Index, isLearner: boolean, inflights: Inflights) {
    this.id = id
    this.next = next
    this.isLearner = isLearner
    this.inflights = inflights
  }

  becomeProbe(): void {
    const arrived = this.state === 'snapshot' ? this.pendingSnapshot : 0
    this.#become('probe')
    this.next = Math.max(this.match, arrived) + 1
    this.sentCommit = Math.min(this.sentCommit, this.next - 1)
  }

  becomeReplicate(): void {
    this.#become('replicate')
    this.next = this.match + 1
  }

  becomeSnapshot(index: Index): void {
    this.#become('snapshot')
    this.pendingSnapshot = index
    this.next = index + 1
    this.sentCommit = index
  }

  /** True if no append may be sent now. */
  get isPaused(): boolean {
    switch (this.state) {
      case 'probe':
        return this.probeSent
      case 'replicate':
        return this.inflights.isFull
      case 'snapshot':
        return true
    }
  }

  /** An append with `count` entries of `bytes` was sent. */
  sent(count: number, bytes: number, commit: Index): void {
    if (this.state === 'replicate') {
      if (count > 0) {
        this.next += count
        this.inflights.add(this.next - 1, bytes)
      }
    } else {
      this.probeSent = true
    }
    this.nudge = false
    if (commit > this.sentCommit) this.sentCommit = commit
  }

  /** The follower holds everything up to `index`. Returns false if that was known. */
  acknowledge(index: Index): boolean {
    if (index <= this.match) return false
    this.match = index
    if (this.next <= index) this.next = index + 1
    this.probeSent = false
    return true
  }

  /**
   * The follower refused the append after `rejected`; the logs may agree at `hint`. Returns false
   * if the answer is old. `next` must then stay, or a late refusal would make the leader send
   * everything again.
   */
  refuse(rejected: Index, hint: Index): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false
      this.inflights.narrow()
      this.next = this.match + 1
      this.sentCommit = Math.min(this.sentCommit, this.match)
      return true
    }
    if (this.state === 'snapshot' || this.next - 1 !== rejected) return false
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1)
    this.sentCommit = Math.min(this.sentCommit, this.next - 1)
    this.probeSent = false
    return true
  }

  #become(state: ProgressState): void {
    this.state = state
    this.probeSent = false
    this.nudge = false
    this.pendingSnapshot = 0
    this.inflights.reset()
  }
}

/**
 * The appends that are on their way to one follower. Their number and their bytes are bounded. They
 * are kept in a ring of (last index, bytes), which grows when needed, because most groups are idle.
 */
export class Inflights {
  readonly maxMessages: number
  readonly maxBytes: number
  count = 0
  bytes = 0
  /**
   * How many appends may be on their way now. A refusal halves it; each append that arrives adds
   * one.
   */
  allowed: number
  #start = 0
  #capacity = 8
  #indexes: Index[] = []
  #sizes: number[] = []

  constructor(maxMessages: number, maxBytes: number) {
    this.maxMessages = maxMessages
    this.maxBytes = maxBytes
    this.allowed = maxMessages
  }

  /** One message may go above the bound in bytes, so that a large entry can always pass. */
  get isFull(): boolean {
    return this.count >= this.allowed || this.bytes >= this.maxBytes
  }

  add(lastIndex: Index, bytes: number): void {
    if (this.count === this.#capacity) this.#grow()
    const at = (this.#start + this.count) % this.#capacity
    this.#indexes[at] = lastIndex
    this.#sizes[at] = bytes
    this.count++
    this.bytes += bytes
  }

  /** Frees the appends up to `index`: they have arrived. */
  freeTo(index: Index): void {
    while (this.count > 0 && (this.#indexes[this.#start] as Index) <= index) {
      this.bytes -= this.#sizes[this.#start] as number
      this.#start = (this.#start + 1) % this.#capacity
      this.count--
      if (this.allowed < this.maxMessages) this.allowed++
    }
  }

  /** An append was lost or overtaken, so those behind it were sent in vain. */
  narrow(): void {
    this.allowed = Math.max(1, this.count >> 1)
  }

  reset(): void {
    this.count = 0
    this.bytes = 0
    this.#start = 0
  }

  #grow(): void {
    const indexes: Index[] = []
    const sizes: number[] = []
    for (let i = 0; i < this.count; i++) {
      const at = (this.#start + i) % this.#capacity
      indexes.push(this.#indexes[at] as Index)
      sizes.push(this.#sizes[at] as number)
    }
    this.#indexes = indexes
    this.#sizes = sizes
    this.#start = 0
    this.#capacity *= 2
  }
}
