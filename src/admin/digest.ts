import { createHash } from 'node:crypto'
import type { GroupHost } from '../group/group-host.ts'
import type { GroupId } from '../ids/group-id.ts'
import { groupPrefix, metaGroup } from '../ids/group-id.ts'
import { appliedKey } from '../partition/rows.ts'
import type { Timers } from '../ports.ts'
import { groupRange } from '../store/keys.ts'
import { ViewLost } from '../store/store.ts'
import type { Pair, Store, StoreSnapshot } from '../store/store.ts'
import type { DigestReport, GroupDigest } from './facts.ts'

/** Bytes of rows that are hashed in one go. The event loop runs in between. */
const chunkBytes = 256 * 1024
/**
 * How long a group may take to come to rest, ms. After that the report leaves it out: it was
 * closed, or its disk hangs.
 */
const restMs = 5_000

/**
 * Makes digests of the replicated rows of each group on this node. Replicas that have applied the
 * same index have the same digest (I17). One report is made at a time, group after group; callers
 * who ask for the same meanwhile get the same report.
 */
export class Digests {
  readonly #groups: Pick<GroupHost, 'exactly' | 'statuses'>
  readonly #store: Store
  readonly #timers: Timers
  /** By their groups; undefined: all. */
  readonly #making = new Map<GroupId | undefined, Promise<DigestReport>>()

  constructor(deps: {
    groups: Pick<GroupHost, 'exactly' | 'statuses'>
    store: Store
    timers: Timers
  }) {
    this.#groups = deps.groups
    this.#store = deps.store
    this.#timers = deps.timers
  }

  /** Of all groups, or `only` of one. */
  report(only?: GroupId): Promise<DigestReport> {
    if (this.#wanted(only).length === 0) return Promise.resolve({ groups: [] })
    const report =
      this.#making.get(only) ??
      Promise.allSettled(this.#making.values())
        .then(() => this.#make(only))
        .finally(() => this.#making.delete(only))
    this.#making.set(only, report)
    return report
  }

  #wanted(only: GroupId | undefined): GroupId[] {
    const open = this.#groups.statuses().map(({ group }) => group)
    return open.filter((group) => only === undefined || group === only)
  }

  async #make(only: GroupId | undefined): Promise<DigestReport> {
    const groups: GroupDigest[] = []
    for (const group of this.#wanted(only)) {
      try {
        const digest = await this.#of(group)
        if (digest !== null) groups.push(digest)
      } catch (error) {
        if (!(error instanceof ViewLost)) throw error // else it is there when you ask again
      }
    }
    return { groups }
  }

  async #of(group: GroupId): Promise<GroupDigest | null> {
    const seen = await this.#view(group)
    if (seen === null) return null
    try {
      return { group, applied: seen.applied, digest: await this.#digestOf(group, seen.view) }
    } finally {
      await seen.view.close()
    }
  }

  #view(group: GroupId): Promise<{ applied: number; view: StoreSnapshot } | null> {
    return new Promise((resolve, reject) => {
      let isLate = false
      const cancel = this.#timers.after(restMs, () => {
        isLate = true
        resolve(null)
      })
      this.#groups
        .exactly(group, (applied) => (isLate ? null : { applied, view: this.#store.snapshot() }))
        .then(resolve, reject)
        .finally(cancel)
    })
  }

  /**
   * SHA-256 over the length and the bytes of each key and value, in key order. Rows that belong to
   * this node alone are left out.
   */
  async #digestOf(group: GroupId, view: StoreSnapshot): Promise<string> {
    const hash = createHash('sha256')
    await view.iterate(groupRange(group), chunkBytes, (pairs) => {
      for (const [key, value] of pairs) {
        if (isOwn(group, key)) continue
        hash.update(lengths(key, value))
        hash.update(key)
        hash.update(value)
      }
      return new Promise((resolve) => this.#timers.soon(() => resolve(true)))
    })
    return hash.digest('hex').slice(0, 32)
  }
}

/** The applied index of a partition is not part of its state. Meta keeps both in one row. */
function isOwn(group: GroupId, key: Pair[0]): boolean {
  return group !== metaGroup && Buffer.compare(key.subarray(prefixBytes), appliedKey) === 0
}

const prefixBytes = groupPrefix(metaGroup).length

function lengths(key: Uint8Array, value: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeUInt32BE(key.length, 0)
  bytes.writeUInt32BE(value.length, 4)
  return bytes
}
