import { expect } from 'vitest'
import type { MetaEntry, MetaRaft } from '../../src/meta/meta-group.ts'

/** A Raft group of one node by hand: proposals wait in `log` until `commit` is called. */
export class HandRaft implements MetaRaft {
  isLeader = true
  term = 1
  lead = 1
  /** What the state machine has reported. */
  reported = 0
  readonly log: MetaEntry[] = []
  committed = 0

  propose(data: Uint8Array, term: number) {
    if (!this.isLeader || term !== this.term) return { error: 'not leader' }
    return this.append(data)
  }

  append(data: Uint8Array, kind: MetaEntry['kind'] = 'normal') {
    const at = { index: this.log.length + 1, term: this.term }
    this.log.push({ ...at, kind, data })
    return at
  }

  applied(index: number): void {
    expect(index).toBeGreaterThan(this.reported)
    this.reported = index
  }

  /** What a new leader makes of entries that were not committed. */
  truncate(): void {
    this.log.length = this.committed
  }
}
