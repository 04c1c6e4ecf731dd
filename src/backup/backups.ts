import { randomBytes } from 'node:crypto'
import type { StoredFiles } from '../files/stored-files.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { restoreCure } from '../partition/restore-marks.ts'
import type { Clock, Logger } from '../ports.ts'
import { isCutFailure } from './cut-messages.ts'
import type {
  CutId,
  CutRequest,
  LedPartitions,
  PutResult,
  RestoreState,
  RowsPage,
  TimedPage,
} from './cut-messages.ts'
import type { NodeCuts } from './node-cuts.ts'
import { PartSize } from './part-size.ts'
import type { Restorer } from './restorer.ts'

/**
 * Messages wait for so long at most, ms. Usually a cut takes some 20 ms. It must stay well below the time within which
 * clients want an answer.
 */
const holdMs = 1_500
const holdAnswerMs = 500
const takeAnswerMs = 1_000
const readAnswerMs = 10_000
/** Messages wait behind the pages on a narrow link for about so long, ms. */
const pageSlackMs = 100
/** While a cut is read, all nodes hear so this often, ms. Some have their turn only after a long time. */
const keepEveryMs = 30_000
/** Cuts that this node remembers to have coordinated. Above: the oldest is forgotten. */
const maxKnown = 16
/** A put may have to ask all members who leads: in a large cluster most do not hold the partition. It asks so many times more. */
const maxExtraHops = 3

/** The state of the whole cluster at one moment. */
export interface NewCut {
  readonly id: CutId
  /** Wall time, ms. */
  readonly at: number
  /** How long messages were held back, ms. */
  readonly heldMs: number
  readonly partitions: number
}

/** A cluster that takes a backup. */
export interface PreparedRestore {
  readonly partitions: number
  /** It has all rows already, and only `finish` is missing. */
  readonly isComplete: boolean
}

export interface BackupsDeps {
  readonly partitions: number
  readonly cuts: NodeCuts
  readonly restorer: Restorer
  readonly files: StoredFiles
  /** All members that can be reached, with this node. */
  members(): readonly NodeIndex[]
  nameOf(node: NodeIndex): string
  /** Asks a node, which may be this one. Undefined: no answer in time. */
  ask(to: NodeIndex, request: CutRequest, timeoutMs: number): Promise<unknown>
  readonly clock: Clock
  readonly logger: Logger
}

/** A cut that this node has coordinated. */
interface KnownCut {
  readonly made: NewCut
  readonly run: string | undefined
  /** Which node has a partition. */
  readonly places: ReadonlyMap<GroupId, NodeIndex>
  readonly pageSizes: Map<NodeIndex, PartSize>
  /** When the nodes were last told to keep their views, monotonic ms. */
  keptAt: number
}

/** Something that an operator can do something about. The message has the cure. */
export class BackupFailed extends Error {
  override readonly name = 'BackupFailed'
  /** The same request may succeed in a moment. */
  readonly isPassing: boolean

  constructor(says: string, isPassing = false) {
    super(says)
    this.isPassing = isPassing
  }
}

const noLeader =
  'not every partition has a leader that serves it. See flotilla doctor, and try again'

/**
 * Takes cuts of the cluster, and writes the rows of backups to it. Each node can do it: it asks the others.
 *
 * A cut has three steps. First every node holds back all messages about topics. Then each takes a view of its store,
 * as soon as that has everything which was released before. Last, all go on. Whatever happened before the first step and can have been
 * seen by anybody is in the cut, and so is nothing that was caused by something outside.
 */
export class Backups {
  readonly files: StoredFiles
  readonly #deps: BackupsDeps
  readonly #known = new Map<CutId, KnownCut>()
  /** Leaders of partitions, as far as restores have found them. */
  readonly #leaders = new Map<GroupId, NodeIndex>()

  constructor(deps: BackupsDeps) {
    this.files = deps.files
    this.#deps = deps
  }

  /** Carries out what another node asks. */
  async serve(request: CutRequest): Promise<unknown> {
    const { clock, cuts, restorer } = this.#deps
    switch (request[0]) {
      case 'hold':
        return cuts.hold(request[1], request[2])
      case 'take':
        return [...(await restorer.written()), ...(await cuts.take(request[1]))]
      case 'release':
        return cuts.release(request[1])
      case 'rows': {
        const began = clock.monotonic()
        const page = await cuts.rows(request[1], request[2], request[3], request[4])
        return [...page, clock.monotonic() - began] satisfies TimedPage
      }
      case 'keep':
        return cuts.keep(request[1])
      case 'end':
        return cuts.end(request[1])
      case 'prepare':
        return restorer.prepare(request[1])
      case 'put':
        return restorer.put(request[1], request[2], request[3])
      case 'finish':
        return restorer.finish()
    }
  }

  /**
   * Throws BackupFailed. You may try again. `run` names the command that asks. If it has missed the answer and asks again, it gets
   * the same cut: each new one would take one of the few views of every node.
   */
  async cut(run?: string): Promise<NewCut> {
    const { clock, partitions, logger, restorer } = this.#deps
    const earlier = [...this.#known.values()].findLast((it) => run !== undefined && it.run === run)
    if (earlier !== undefined && (await this.#keepViews(earlier))) return earlier.made
    const restore = restorer.unfinished()
    if (restore !== null && (await restorer.written()).length === 0) {
      throw new BackupFailed(`a restore is not finished; ${restoreCure(restore.backup)}`)
    }
    const id = randomBytes(9).toString('base64url')
    const members = this.#deps.members()
    const began = clock.monotonic()
    const at = clock.now()
    try {
      await this.#askAll(members, ['hold', id, holdMs], holdAnswerMs)
      const led = (await this.#askAll(members, ['take', id], takeAnswerMs)) as LedPartitions[]
      const held = await this.#askAll(members, ['release', id], holdAnswerMs)
      const heldMs = Math.round(clock.monotonic() - began)
      if (held.includes(false)) {
        throw new BackupFailed('messages could not be held back for long enough. Try again', true)
      }
      const made = { id, at, heldMs, partitions }
      this.#remember(made, run, placesOf(members, led, partitions))
      logger.info({ heldMs, partitions }, 'a cut of the cluster was taken for a backup')
      return made
    } catch (error) {
      await this.end(id)
      throw error
    }
  }

  /** The next rows of a partition of the cut: fewer at first, and on a narrow link. Throws BackupFailed if they cannot be had any more. */
  async rows(id: CutId, partition: GroupId, after: Uint8Array | null): Promise<RowsPage> {
    const { clock } = this.#deps
    const cut = this.#known.get(id)
    const node = cut?.places.get(partition)
    if (cut === undefined || node === undefined) {
      throw new BackupFailed('there is no such cut any more. Start again')
    }
    if (clock.monotonic() - cut.keptAt >= keepEveryMs) void this.#keepViews(cut)
    const size = cut.pageSizes.get(node) ?? new PartSize(pageSlackMs)
    cut.pageSizes.set(node, size)
    const [asked, began] = [size.bytes, clock.monotonic()]
    const request = ['rows', id, partition, after, asked] as const
    const [rows, next, readMs] = (await this.#askOne(node, request, readAnswerMs)) as TimedPage
    // The pauses of an older node would look like a narrow link, and it makes them after small pages, too.
    size.arrived(asked, rows.length, readMs === undefined ? 0 : clock.monotonic() - began - readMs)
    return [rows, next]
  }

  async end(id: CutId): Promise<void> {
    this.#known.delete(id)
    const deps = this.#deps
    await Promise.all(deps.members().map((node) => deps.ask(node, ['end', id], holdAnswerMs)))
  }

  /** Throws BackupFailed if the cluster holds something already, unless it is a part of this backup. */
  async prepare(backup: string): Promise<PreparedRestore> {
    const { partitions } = this.#deps
    const asked = this.#askAll(this.#deps.members(), ['prepare', backup], readAnswerMs)
    const states = (await asked) as RestoreState[]
    const led = new Set(states.flatMap(([all]) => all))
    if (led.size < partitions) throw new BackupFailed(noLeader, true)
    const isComplete = states.some(([, , complete]) => complete.length > 0)
    if (!isComplete && states.some(([, occupied]) => occupied.length > 0)) {
      const begun = this.#deps.restorer.unfinished()?.backup ?? backup
      if (begun !== backup) {
        throw new BackupFailed(
          `the restore of another backup is not finished; ${restoreCure(begun)}. For this one, found a new cluster`,
        )
      }
      throw new BackupFailed(
        'the cluster is not empty: a restore would mix two sets of users. If an earlier run of this one has finished, nothing is left to do. Otherwise found a new one, with empty data folders. For a single topic or user there are --topic and --user',
      )
    }
    return { partitions, isComplete }
  }

  /** `run`: names the command that sends the rows. */
  async put(partition: GroupId, rows: Uint8Array, run = ''): Promise<void> {
    const members = this.#deps.members()
    const known = this.#leaders.get(partition)
    this.#leaders.delete(partition) // it is put back when it has answered
    const isThere = known !== undefined && members.includes(known)
    let node = isThere ? known : (members[partition % members.length] ?? 0)
    for (let hop = 0; hop < members.length + maxExtraHops; hop++) {
      const result = (await this.#askOne(
        node,
        ['put', partition, rows, run],
        readAnswerMs,
      )) as PutResult
      if (result === true) return void this.#leaders.set(partition, node)
      node = result > 0 ? result : (members[hop % members.length] ?? 0)
    }
    throw new BackupFailed(`nobody leads partition ${partition} now. Try again`, true)
  }

  /** Serves all partitions. Throws BackupFailed if one has no leader now; call it again. */
  async finish(): Promise<void> {
    const served = await this.#askAll(this.#deps.members(), ['finish'], 3 * readAnswerMs)
    if (new Set(served.flat()).size < this.#deps.partitions) throw new BackupFailed(noLeader, true)
  }

  /** Resolves with false if a node says that it has given up its view. One that is silent fails the backup only if it stays so. */
  async #keepViews(cut: KnownCut): Promise<boolean> {
    cut.keptAt = this.#deps.clock.monotonic()
    const keep = (node: NodeIndex) => this.#deps.ask(node, ['keep', cut.made.id], holdAnswerMs)
    return !(await Promise.all([...new Set(cut.places.values())].map(keep))).includes(false)
  }

  #remember(made: NewCut, run: string | undefined, places: KnownCut['places']): void {
    this.#known.set(made.id, { made, run, places, pageSizes: new Map(), keptAt: -Infinity })
    const [oldest] = this.#known.keys()
    if (this.#known.size > maxKnown && oldest !== undefined) this.#known.delete(oldest)
  }

  #askAll(nodes: readonly NodeIndex[], request: CutRequest, timeoutMs: number): Promise<unknown[]> {
    return Promise.all(nodes.map((node) => this.#askOne(node, request, timeoutMs)))
  }

  async #askOne(node: NodeIndex, request: CutRequest, timeoutMs: number): Promise<unknown> {
    const answer = await this.#deps.ask(node, request, timeoutMs)
    const name = this.#deps.nameOf(node)
    if (answer === undefined) {
      throw new BackupFailed(
        `node ${name} does not answer. Try again; flotilla doctor names nodes that are down, and slow links`,
        true,
      )
    }
    if (isCutFailure(answer)) {
      throw new BackupFailed(`node ${name}: ${answer.failed}`, request[0] === 'hold')
    }
    return answer
  }
}

/** Throws BackupFailed if a partition has no leader. */
function placesOf(
  members: readonly NodeIndex[],
  led: readonly LedPartitions[],
  partitions: number,
): ReadonlyMap<GroupId, NodeIndex> {
  const places = new Map<GroupId, NodeIndex>()
  for (const [i, node] of members.entries()) {
    for (const [partition] of led[i] ?? []) places.set(partition, node)
  }
  if (places.size < partitions) {
    throw new BackupFailed(noLeader, true)
  }
  return places
}
