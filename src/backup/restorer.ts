import { groupPrefix } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { someAtOnce } from '../limits.ts'
import { decodeEffects, encodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import type { Partition } from '../partition/partition.ts'
import { completeSuffix } from '../partition/restore-marks.ts'
import type { RestoreMarks, UnfinishedRestore } from '../partition/restore-marks.ts'
import { backupRange, dueRowFor, restoringKey } from '../partition/rows.ts'
import type { Timers } from '../ports.ts'
import type { Index, Term } from '../raft/entry.ts'
import type { RaftStatus } from '../raft/status.ts'
import type { Store } from '../store/store.ts'
import type { LedPartitions, PutResult, RestoreState } from './cut-messages.ts'

export { restoreCure } from '../partition/restore-marks.ts'

/** What a restore needs of a partition's group. */
export interface RestoredGroup {
  readonly isLeader: boolean
  readonly term: Term
  /** 0: unknown. */
  readonly lead: number
  status(): Pick<RaftStatus, 'progress'>
  propose(data: Uint8Array, term: Term): { index: Index; term: Term } | { error: string }
}

export interface HeldPartition {
  readonly partition: Partition
  readonly group: RestoredGroup
}

export interface RestorerDeps {
  readonly store: Store
  /** The partitions that this node holds, with their groups. */
  held(): readonly HeldPartition[]
  /** One of them, without a look at all: a restore asks several times for each. */
  find(id: GroupId): HeldPartition | undefined
  /** Why nothing can be written now. Null: there is room. */
  full(): string | null
  readonly marks: RestoreMarks
  readonly timers: Timers
}

/** A copy of the rows, because the frame is used again. Backups leave out what follows from other rows. */
function withDueRows(rows: Uint8Array, effects: readonly Effect[]): Uint8Array {
  const due = effects.flatMap(({ key, value }) => dueRowFor(key, value !== null) ?? [])
  return due.length === 0 ? new Uint8Array(rows) : encodeEffects([...effects, ...due])
}

/** Null: these rows take the mark away. Undefined: they leave it as it is. */
function markIn(effects: readonly Effect[]): string | null | undefined {
  const value = effects.find(({ key }) => Buffer.compare(key, restoringKey) === 0)?.value
  return value && Buffer.from(value).toString()
}

/** What the mark of a partition says when it has all rows of the backup. Before that it is the id alone. */
export function completeMark(backup: string): string {
  return backup + completeSuffix
}

/** A commit takes ms; if it takes this long the group has no majority, ms. */
const commitMs = 8_000
/** A put waits so long for the followers that its commit did not need, and looks at them this often, ms. Above: it goes on without. */
const followersMs = 3_000
const lookEveryMs = 5
/** Partitions that `prepare` looks at together. One after the other, thousands would take longer than its caller waits. */
const readsAtOnce = 64

const overtaken =
  'another restore has taken over, or people use the cluster already. Let that one go on: flotilla status tells while a restore is not finished'

/**
 * Writes the rows of a backup into the partitions that this node leads. While a partition has the mark of a restore nobody owns it, so no
 * client and no background task sees half a topic. If the restore is broken off, it stays closed until that is repeated.
 */
export class Restorer {
  readonly #deps: RestorerDeps
  /**
   * The run that has marked a partition last. It counts in that term only: another leader may have seen a later one. Null: the
   * mark is being taken away, and a request that comes late must not put it back.
   */
  readonly #runs = new Map<GroupId, { readonly run: string | null; readonly term: Term }>()
  /** A restore has finished, and none has been prepared since. A partition may be empty all the same. */
  #isOpened = false
  #finishing: Promise<GroupId[]> | null = null

  constructor(deps: RestorerDeps) {
    this.#deps = deps
  }

  /** Null: none, as far as the partitions that this node leads can tell. */
  unfinished(): UnfinishedRestore | null {
    const led = this.#deps.held().filter(({ group }) => group.isLeader)
    return this.#deps.marks.unfinished(led.map(({ partition }) => partition.id))
  }

  /** The partitions that this node leads, and that have all rows of a restore. Nothing changes there until it is finished. */
  async written(): Promise<LedPartitions> {
    const led = this.#deps.held().filter(({ group }) => group.isLeader)
    const waiting = led.filter(({ partition }) => !partition.isOwner)
    const marks = await Promise.all(waiting.map(({ partition }) => this.#markOf(partition.id)))
    return waiting
      .filter((_, i) => marks[i]?.endsWith(completeSuffix) === true)
      .map(({ partition, group }) => [partition.id, group.term])
  }

  /** The same backup may be restored again after an interruption; then nothing counts as occupied. */
  async prepare(backup: string): Promise<RestoreState> {
    const held = this.#deps.held()
    const led = held.filter(({ group }) => group.isLeader).map(({ partition }) => partition.id)
    const occupied: GroupId[] = []
    const complete: GroupId[] = []
    await someAtOnce(readsAtOnce, led, async (id) => {
      const mark = await this.#markOf(id)
      if (mark === completeMark(backup)) complete.push(id)
      else if (mark === null ? !(await this.#isEmpty(id)) : mark !== backup) occupied.push(id)
    })
    if (occupied.length === 0 && complete.length === 0) this.#isOpened = false
    return [led, occupied, complete]
  }

  /**
   * `run`: tells two commands apart that restore at the same time. Their leaps differ, so only the later one goes on. Throws for the
   * other, and for any that would write where all rows are there already, or where people live.
   */
  async put(id: GroupId, rows: Uint8Array, run = ''): Promise<PutResult> {
    const found = this.#deps.find(id)
    if (found === undefined) return 0
    const { partition, group } = found
    if (!group.isLeader) return group.lead
    const full = this.#deps.full()
    if (full !== null) throw new Error(`${full}. Make room, and run the same restore again`)
    const effects = decodeEffects(rows, new Uint8Array(0))
    const entry = withDueRows(rows, effects)
    const next = markIn(effects)
    const mark = await this.#markOf(id)
    // A new leader may not have applied the mark yet.
    if (mark === null && next === undefined && !partition.isOwner) return 0
    if (next !== null && !(await this.#mayFollow(id, mark, next))) throw new Error(overtaken)
    const { term } = group
    const last = this.#runs.get(id)
    if (next === null) this.#runs.set(id, { run: null, term })
    else if (next?.endsWith(completeSuffix) === false) this.#runs.set(id, { run, term })
    else if (last?.term === term && last.run !== run) throw new Error(overtaken)
    if (partition.isOwner) partition.follow(term, 0)
    const proposed = group.propose(entry, term)
    if ('error' in proposed) return 0
    const isThere = await this.#applied(partition, proposed.index)
    this.#deps.marks.note(id, await this.#markRow(id))
    // What commits in the term of the proposal, at its index, is the proposal.
    if (!isThere || !group.isLeader || group.term !== term) return 0
    await this.#replicated(group, proposed.index)
    return true
  }

  /**
   * Takes away the marks of the restore. Returns the partitions that this node serves then. A request that is repeated meanwhile
   * shares the work: it would begin a partition's term anew while people write there.
   */
  finish(): Promise<GroupId[]> {
    this.#finishing ??= this.#finish().finally(() => (this.#finishing = null))
    return this.#finishing
  }

  async #finish(): Promise<GroupId[]> {
    this.#isOpened = true
    const unmark = encodeEffects([{ key: restoringKey, value: null }])
    // All at once: one sync of the disk is enough for them.
    const served = this.#deps.held().map(async ({ partition, group }) => {
      if (!group.isLeader) return []
      if (!partition.isOwner) {
        if ((await this.put(partition.id, unmark)) !== true) return []
        partition.lead(group.term)
      }
      return [partition.id]
    })
    return (await Promise.all(served)).flat()
  }

  /** A partition goes from empty to marked to complete, and takes other rows only while it is marked. */
  async #mayFollow(id: GroupId, mark: string | null, next: string | undefined): Promise<boolean> {
    if (mark === null) return next !== undefined && !this.#isOpened && this.#isEmpty(id)
    if (next === undefined) return !mark.endsWith(completeSuffix)
    return next === mark || next === completeMark(mark)
  }

  #markRow(id: GroupId): Promise<Uint8Array | undefined> {
    return this.#deps.store.get(Buffer.concat([groupPrefix(id), restoringKey]))
  }

  async #markOf(id: GroupId): Promise<string | null> {
    const mark = await this.#markRow(id)
    return mark === undefined ? null : Buffer.from(mark).toString()
  }

  async #isEmpty(id: GroupId): Promise<boolean> {
    const prefix = groupPrefix(id)
    const gte = Buffer.concat([prefix, backupRange.gte])
    const lt = Buffer.concat([prefix, backupRange.lt])
    return (await this.#deps.store.range({ gte, lt, limit: 1 })).length === 0
  }

  /** A restore at the pace of the majority would fill the link of a slower node, and the partitions that it leads would stand still. */
  async #replicated(group: RestoredGroup, index: Index): Promise<void> {
    const isOnItsWay = (): boolean =>
      Object.values(group.status().progress).some(
        ({ state, match }) => state === 'replicate' && match < index,
      )
    for (let ms = 0; ms < followersMs && isOnItsWay(); ms += lookEveryMs) {
      await new Promise<void>((look) => void this.#deps.timers.after(lookEveryMs, look))
    }
  }

  #applied(partition: Partition, index: Index): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = this.#deps.timers.after(commitMs, () => resolve(false))
      partition.rows.whenApplied(index, () => {
        cancel()
        resolve(true)
      })
    })
  }
}
