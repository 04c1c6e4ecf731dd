import { groupPrefix } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { encodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import type { Partition } from '../partition/partition.ts'
import { backupRange, restoringKey } from '../partition/rows.ts'
import type { Cancel, Logger, Timers } from '../ports.ts'
import type { Term } from '../raft/entry.ts'
import type { FreeSpace } from '../store/free-space.ts'
import type { Store, StoreSnapshot } from '../store/store.ts'
import type { CutId, LedPartitions, RowsPage } from './cut-messages.ts'
import type { Gate } from './gate.ts'
import type { BackupPace } from './pace.ts'

/** Cuts that a node keeps at a time. Above: refused. Each keeps LevelDB from deleting old files. */
const maxCuts = 4
/** A cut from which nobody has read for so long is given up, ms. */
const idleMs = 120_000
/** While it keeps a view, it looks at the disk this often, ms. */
const lookEveryMs = 250
const outOfSpace =
  'its disk has become full, and the backup held space there. Make room (docs/operating/full-disk.md), or back up when less is written'
const viewGone = 'it has restarted, or nobody has read from it for too long. Start the backup again'
/** The page that begins at this key is empty. To read it only keeps the cut. */
export const behindLastRow = backupRange.lt

export interface NodeCutsDeps {
  readonly store: Store
  readonly space: Pick<FreeSpace, 'isFull'>
  readonly gate: Pick<Gate<unknown>, 'hold' | 'release' | 'isHeld'>
  /** The partitions that this node owns now. */
  owned(): readonly Partition[]
  /** Missing: rows are read as fast as somebody asks. */
  readonly pace?: BackupPace
  readonly timers: Timers
  readonly logger: Logger
}

interface Cut {
  readonly view: StoreSnapshot
  idle: Cancel
  readonly looking: Cancel
  /** The view is closed, because the disk has become full. */
  isOutOfSpace: boolean
}

/** The part of this node in the cuts of the cluster: it holds messages back, and keeps views of its store. */
export class NodeCuts {
  readonly #deps: NodeCutsDeps
  readonly #cuts = new Map<CutId, Cut>()
  #holding: { readonly cut: CutId; readonly end: Cancel } | null = null

  constructor(deps: NodeCutsDeps) {
    this.#deps = deps
  }

  /** Throws if another cut is being taken. */
  hold(cut: CutId, ms: number): true {
    if (this.#holding !== null) throw new Error('another backup is being taken at this moment')
    if (this.#cuts.size >= maxCuts) throw new Error(`${maxCuts} backups are being read already`)
    const end = this.#deps.timers.after(ms, () => {
      this.#deps.logger.warn({ ms }, 'a backup held back messages for too long: it is given up')
      this.release(cut)
    })
    this.#holding = { cut, end }
    this.#deps.gate.hold()
    return true
  }

  /** Resolves with the partitions whose state at this moment is in the view. */
  async take(cut: CutId): Promise<LedPartitions> {
    const owned = this.#deps.owned()
    const terms = await Promise.all(owned.map(settled))
    if (!this.#isHeldFor(cut)) throw new Error('messages were held back for too long')
    const view = this.#deps.store.snapshot()
    this.#cuts.set(cut, {
      view,
      idle: this.#untilIdle(cut),
      looking: this.#untilFull(cut),
      isOutOfSpace: false,
    })
    return owned.flatMap((partition, i): [GroupId, Term][] => {
      const term = terms[i]
      const isSame = partition.isOwner && partition.term === term
      return isSame && term !== undefined ? [[partition.id, term]] : []
    })
  }

  /** Returns true if messages were held back until now. */
  release(cut: CutId): boolean {
    if (this.#holding?.cut !== cut) return false
    this.#holding.end()
    this.#holding = null
    return this.#deps.gate.release()
  }

  async rows(
    cut: CutId,
    partition: GroupId,
    after: Uint8Array | null,
    maxBytes: number,
  ): Promise<RowsPage> {
    const found = this.#cuts.get(cut)
    if (found === undefined) throw new Error(viewGone)
    this.keep(cut)
    const { pace } = this.#deps
    const read = () =>
      readPage(found.view, partition, after, maxBytes).finally(() => {
        if (found.isOutOfSpace) throw new Error(outOfSpace)
      })
    return pace === undefined ? read() : pace.take(maxBytes, read)
  }

  /** The view is still needed. Returns false if it is not there any more. */
  keep(cut: CutId): boolean {
    const found = this.#cuts.get(cut)
    if (found === undefined) return false
    found.idle()
    found.idle = this.#untilIdle(cut)
    return true
  }

  end(cut: CutId): true {
    this.release(cut)
    const found = this.#cuts.get(cut)
    this.#cuts.delete(cut)
    found?.idle()
    if (found !== undefined) this.#closeView(found)
    return true
  }

  close(): void {
    for (const cut of this.#cuts.keys()) this.end(cut)
    this.#holding?.end()
  }

  #isHeldFor(cut: CutId): boolean {
    return this.#holding?.cut === cut && this.#deps.gate.isHeld
  }

  #closeView({ view, looking }: Cut): void {
    looking()
    view.close().catch((error: unknown) => {
      this.#deps.logger.warn({ error: String(error) }, 'a view of the store could not be closed')
    })
  }

  /**
   * A view keeps the files that the store merges, and what people delete. If the disk fills up meanwhile, messages would be refused
   * until the backup ends, so the backup gives way. A disk that is full already takes little more, and can be backed up.
   */
  #untilFull(cut: CutId): Cancel {
    const { logger, space, timers } = this.#deps
    let hadSpace = !space.isFull
    return timers.every(lookEveryMs, () => {
      hadSpace ||= !space.isFull
      const found = this.#cuts.get(cut)
      if (found === undefined || !hadSpace || !space.isFull) return
      logger.warn({}, 'the disk has become full: a backup can read no more rows of this node')
      found.isOutOfSpace = true
      this.#closeView(found)
    })
  }

  #untilIdle(cut: CutId): Cancel {
    return this.#deps.timers.after(idleMs, () => {
      this.#deps.logger.warn({ idleMs }, 'nobody reads the backup any more: it is given up')
      this.end(cut)
    })
  }
}

/**
 * Resolves with the term when the store has all that the partition has released until now, and this
 * node is confirmed as its leader. A read does that: it is released in its order. Undefined: not leader.
 */
function settled(partition: Partition): Promise<Term | undefined> {
  const { term } = partition
  return new Promise((resolve) => {
    partition.ask(
      'use:all',
      { kind: 'file-usage' },
      {
        released: (_result, _receipts, after) =>
          partition.rows.whenApplied(after, () => resolve(term)),
        refused: () => resolve(undefined),
      },
    )
  })
}

async function readPage(
  view: StoreSnapshot,
  partition: GroupId,
  after: Uint8Array | null,
  maxBytes: number,
): Promise<RowsPage> {
  const prefix = groupPrefix(partition)
  const gte = Buffer.concat([prefix, after ?? backupRange.gte])
  const lt = Buffer.concat([prefix, backupRange.lt])
  const rows: Effect[] = []
  let bytes = 0
  await view.iterate({ gte, lt }, maxBytes, async (pairs) => {
    for (const [key, value] of pairs) {
      const row = { key: key.subarray(prefix.length), value }
      if (Buffer.compare(row.key, restoringKey) === 0) continue
      rows.push(row)
      bytes += key.length + value.length
      if (bytes >= maxBytes) return false
    }
    return true
  })
  const last = rows.at(-1)
  const next = bytes < maxBytes || last === undefined ? null : behind(last.key)
  return [encodeEffects(rows), next]
}

/** The first key behind this one. */
function behind(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Buffer.of(0)])
}
