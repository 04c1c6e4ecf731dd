import { assert, sometimes } from '../assert.ts'
import { refuseNewer } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { BulkChunks } from '../peer/bulk-port.ts'
import type { Clock, Counter, Logger, Metrics } from '../ports.ts'
import type { Index, RaftId, SnapshotMeta, Term } from '../raft/entry.ts'
import type { Message } from '../raft/message.ts'
import { unwatchedSpace } from '../store/free-space.ts'
import type { Log } from '../store/log.ts'
import type { Pair, Store } from '../store/store.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { decodeRaft } from '../wire/raft-frames.ts'
import { dataFormat } from '../wire/versions.ts'
import type { Group } from './group.ts'
import { forgetGroup } from './removal.ts'
import { decodeChunk } from './snapshot-chunk.ts'
import { clearStaging, forgetMark } from './staged-rows.ts'
import { adopt, markStaged, stage, swapIn } from './staging.ts'

/** Snapshots that this node receives at a time. Above: refused, and the leader tries again. */
const maxInstalls = 4
/** So many if the further ones come from nodes that send no other: one slow leader must not keep out the rest. */
const maxInstallsOfAll = 8
/** A leader with more snapshots for this node begins the next one within this time, unless it is busy with other nodes, ms. */
const nextWithinMs = 1_000
/** The log tells so often how far a snapshot is, ms. */
const tellEveryMs = 10_000

/** A snapshot that this node receives. Bytes are those of keys and values. */
interface Install {
  readonly from: RaftId
  readonly term: Term
  readonly chunks: BulkChunks
  /** Gathered so far. */
  bytes: number
  /** Put in place so far. */
  movedBytes: number
  /** Monotonic ms. */
  loggedAt: number
}

/** The stream is not for this node, comes at the wrong time, or is not whole. */
export class SnapshotRefused extends Error {
  override readonly name = 'SnapshotRefused'
}

/**
 * Receives snapshots. It gathers the new rows beside the old ones, exchanges them, and then tells
 * Raft.
 */
export class SnapshotSink {
  readonly #node: RaftId
  readonly #log: Log
  readonly #store: Store
  readonly #space: { readonly isFull: boolean }
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #guard: (task: () => void) => void
  readonly #installed: Counter
  readonly #installing = new Map<Group, Install>()
  /** Snapshots of groups in which this node votes: how many arrive now, and when the last one ended, monotonic ms. */
  readonly #asVoter = { arriving: 0, endedAt: -Infinity }
  /** A snapshot has filled the disk. Its leader will try again and again. */
  #hasLackedSpace = false
  /**
   * Groups whose rows are being exchanged. Each promise resolves when that is done, or when the
   * node is about to stop.
   */
  readonly #exchanging = new Map<GroupId, Promise<void>>()
  /**
   * The index of the snapshot behind each mark. A later snapshot may have replaced the mark of an
   * earlier one.
   */
  readonly #marked = new Map<GroupId, Index>()
  /** Groups that may have gathered rows, and who began to gather last. A start has removed those of earlier runs. */
  readonly #staged = new Map<GroupId, Group>()

  constructor(deps: {
    node: RaftId
    log: Log
    store: Store
    space?: { readonly isFull: boolean }
    clock: Clock
    logger: Logger
    metrics: Metrics
    guard: (task: () => void) => void
  }) {
    this.#node = deps.node
    this.#log = deps.log
    this.#store = deps.store
    this.#space = deps.space ?? unwatchedSpace
    this.#clock = deps.clock
    this.#logger = deps.logger
    this.#guard = deps.guard
    this.#installed = deps.metrics.counter(
      'group_snapshots_installed_total',
      'Snapshots whose rows replaced those of a group here',
    )
  }

  async receive(
    from: RaftId,
    header: unknown,
    chunks: BulkChunks,
    find: (id: GroupId) => Group | undefined,
  ): Promise<void> {
    const decoded = Array.isArray(header) ? decodeRaft(header as unknown as PeerMessage) : null
    const m = decoded?.message
    const group = decoded === null ? undefined : find(decoded.group)
    if (m?.kind !== 'snapshot' || m.snapshot === null || m.from !== from || m.to !== this.#node) {
      throw new SnapshotRefused('the head of the stream is no snapshot for this node')
    }
    if (group === undefined) throw new SnapshotRefused('the group is not open here')
    if (this.#installing.has(group) || !this.#hasRoomFor(from)) {
      throw new SnapshotRefused('others are being taken in')
    }
    if (this.#space.isFull) throw new SnapshotRefused('the disk is full')
    const loggedAt = this.#clock.monotonic()
    const install = { from, term: m.term, chunks, bytes: 0, movedBytes: 0, loggedAt }
    this.#installing.set(group, install)
    const votes = m.snapshot.meta.conf.voters.includes(this.#node)
    if (votes) this.#asVoter.arriving++
    try {
      this.#checkFormat(m.snapshot.data[0])
      await this.#install(group, m, m.snapshot.meta, install)
    } finally {
      this.#installing.delete(group)
      if (votes) {
        this.#asVoter.arriving--
        this.#asVoter.endedAt = this.#clock.monotonic()
      }
    }
  }

  #hasRoomFor(node: RaftId): boolean {
    const isSending = [...this.#installing.values()].some(({ from }) => from === node)
    return this.#installing.size < (isSending ? maxInstalls : maxInstallsOfAll)
  }

  /**
   * Breaks off snapshots whose term has ended. They would be thrown away at their end, and until then keep out those of the
   * new leader. The next chunk would be too late for that: the term may have ended because the sender fell silent.
   */
  tick(): void {
    for (const [group, install] of this.#installing) {
      if (install.term < group.term) install.chunks.abort('its term has ended')
      if (this.#clock.monotonic() - install.loggedAt >= tellEveryMs) this.#tell(group.id, install)
    }
  }

  #tell(group: GroupId, install: Install): void {
    const { from, bytes, movedBytes } = install
    install.loggedAt = this.#clock.monotonic()
    if (!this.isInstalling(group))
      this.#logger.info({ group, from, bytes }, 'a snapshot is arriving')
    else
      this.#logger.info(
        { group, bytes, movedBytes },
        'the rows of a snapshot are being put in place',
      )
  }

  get hasLackedSpace(): boolean {
    return this.#hasLackedSpace
  }

  /** True while this node gets snapshots of groups that count on it for a majority, also between two of them. Not if they do not fit. */
  get isCatchingUp(): boolean {
    if (this.#hasLackedSpace) return false
    const { arriving, endedAt } = this.#asVoter
    return arriving > 0 || this.#clock.monotonic() - endedAt < nextWithinMs
  }

  /** True while the rows of a group are being exchanged. It cannot be opened then. */
  isInstalling(id: GroupId): boolean {
    return this.#exchanging.has(id)
  }

  /**
   * Removes rows and log of a closed group when nobody writes rows any more. `group`: the object
   * that was open last.
   */
  async remove(id: GroupId, group: Group | undefined): Promise<void> {
    await this.#exchanging.get(id)
    await group?.machine.restoring?.()
    this.#marked.delete(id)
    await forgetGroup(this.#log, this.#store, id)
  }

  /**
   * This node cannot read the snapshot and could never catch up, so it stops instead of falling
   * behind unnoticed.
   */
  #checkFormat(format: number | undefined): void {
    try {
      refuseNewer('a snapshot', format, dataFormat)
    } catch (error) {
      this.#broken(error)
    }
  }

  async #install(group: Group, m: Message, meta: SnapshotMeta, install: Install): Promise<void> {
    await this.#gather(group, install)
    let isStale: boolean
    const release = group.delivery.hold()
    try {
      await group.delivery.quiet(group.appliedIndex)
      if (!group.isOpen) throw new SnapshotRefused('the group was closed')
      // The machine will not get entries that Raft had handed out before the snapshot.
      const { delivered, handedOut } = group.delivery
      const isHere = meta.index <= Math.max(delivered, handedOut)
      isStale = isHere || group.isLeader || m.term < group.term
      sometimes(isStale, 'group: a snapshot came too late')
      if (!isStale) await this.#exchangeAlone(group, meta, install)
      // Raft answers even if the snapshot is old, so that the leader learns how far this member has
      // got.
      this.#guard(() => group.receive(m))
    } finally {
      this.#guard(release)
    }
    // The next snapshot would remove them, too, but there may never be one.
    if (isStale && group.isOpen) await this.#clear(group)
  }

  async #clear(group: Group): Promise<void> {
    await clearStaging(this.#store, group.id)
    if (this.#staged.get(group.id) === group) this.#staged.delete(group.id)
  }

  /** If it fails, nothing of it stays on the disk: perhaps no other snapshot ever comes to remove it. */
  async #gather(group: Group, install: Install): Promise<void> {
    // To step over the removed rows of the last snapshot takes as long as to read them, and all writes of the store would wait.
    if (this.#staged.has(group.id)) await clearStaging(this.#store, group.id)
    this.#staged.set(group.id, group)
    try {
      for await (const chunk of install.chunks) {
        this.#hasLackedSpace ||= this.#space.isFull
        if (this.#space.isFull) throw new SnapshotRefused('the disk is full')
        if (!group.isOpen) throw new SnapshotRefused('the group was closed')
        const pairs = decodeChunk(chunk)
        if (pairs === null) throw new SnapshotRefused('a chunk is not what was sent')
        await stage(this.#store, group.id, pairs)
        install.bytes += bytesOf(pairs)
      }
    } catch (error) {
      if (!group.isOpen) throw error
      await this.#clear(group)
      throw error
    }
  }

  /** Others wait for the end of the exchange. An error concerns the node, not them. */
  async #exchangeAlone(group: Group, meta: SnapshotMeta, install: Install): Promise<void> {
    const exchange = this.#exchange(group, meta, install)
    this.#exchanging.set(
      group.id,
      exchange.catch(() => {}),
    )
    try {
      await exchange
    } catch (error) {
      this.#broken(error)
    } finally {
      this.#exchanging.delete(group.id)
    }
  }

  /**
   * Makes the rows of the snapshot the rows of the group. If the node crashes from here on,
   * finishInstalls completes it.
   */
  async #exchange(group: Group, meta: SnapshotMeta, install: Install): Promise<void> {
    await group.machine.restoring?.()
    this.#marked.set(group.id, meta.index)
    await markStaged(this.#store, group.id, meta)
    await swapIn(this.#store, group.id, meta, (rows) => (install.movedBytes += bytesOf(rows)))
    this.#staged.delete(group.id)
    await group.machine.restored()
    const applied = group.machine.applied()
    assert(applied === meta.index, 'GROUP-8', { group: group.id, applied, index: meta.index })
    const forget = (): Promise<void> => this.#forget(group.id, meta.index)
    if (group.isOpen) group.installed(meta.index, () => void forget())
    else {
      // The group was closed meanwhile, so Raft will not store the snapshot.
      await adopt(this.#log, group.id, meta)
      await forget()
    }
    this.#installed.add()
    this.#logger.info({ group: group.id, index: meta.index }, 'snapshot installed')
  }

  /**
   * Rows that are half exchanged must not be read. The node stops, and its next start completes the
   * exchange (P11).
   */
  #broken(error: unknown): never {
    this.#guard(() => {
      throw error
    })
    throw error
  }

  /** The log holds the snapshot at `index`, so the mark can go. */
  async #forget(id: GroupId, index: Index): Promise<void> {
    const isLater = this.#marked.get(id) !== index
    sometimes(isLater, 'group: the log took a snapshot when the mark was of another one')
    if (isLater) return
    this.#marked.delete(id)
    try {
      await forgetMark(this.#store, id)
    } catch (error) {
      // The store has called its own onFatal.
      const seen = { group: id, error: String(error) }
      this.#logger.error(seen, 'the mark of a taken snapshot could not be cleared')
    }
  }
}

function bytesOf(rows: readonly Pair[]): number {
  return rows.reduce((sum, [key, value]) => sum + key.length + value.length, 0)
}
