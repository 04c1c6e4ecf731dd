import type { EntityRequest, EntityResponse, FileFacts } from '../chat/ask.ts'
import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { someAtOnce } from '../limits.ts'
import { majority } from '../majority.ts'
import type { Clock, Counter, Gauge, Metrics } from '../ports.ts'
import { type AtOnce, BytesUnderWay } from './at-once.ts'
import { ClusterReads } from './cluster-reads.ts'
import { CopyDamaged } from './copy-format.ts'
import type { CopyLinks } from './copy-links.ts'
import type { EarlyCopies } from './early-copies.ts'
import type { FileStore, Upload } from './file-store.ts'
import { type FetchOrderDeps, fetchOrder } from './fetch-order.ts'
import { readIntact } from './intact.ts'
import { MissingCopies, type MissingCopiesDeps } from './missing-copies.ts'

/** Copies that a round fetches, or reads before it gives up its own. Each waits for five round trips, however small it is. */
export const copiesAtOnce: AtOnce = { count: 8, bytes: 2 * 1024 * 1024 }
const maxRepairPauseMs = 3_600_000
const cure =
  'Check the disk. The node replaces the copy if others have the good bytes. If flotilla_files_missing stays above 0, see docs/operating/files.md'

export interface ClusterStoreDeps extends FetchOrderDeps, MissingCopiesDeps {
  readonly links: CopyLinks
  readonly space: { readonly isFull: boolean }
  partitionOf(file: FileId): GroupId
  /** True if a member that may have copies cannot be reached. */
  isAnyAway(): boolean
  ask(entity: string, ask: EntityRequest): Promise<EntityResponse | undefined>
  readonly clock: Clock
  readonly metrics: Metrics
}

/** When it was found, and from when on a good copy may be looked for, monotonic ms. */
interface Damage {
  readonly since: number
  nextTry: number
  /** A repair has failed, although all members were there and the disk had room. */
  isBeyondRepair?: true
}

/**
 * Keeps files on the nodes of the cluster. The table that places a partition places the files with
 * it.
 */
export class ClusterStore implements FileStore {
  readonly failure = 'no-copies'
  readonly #deps: ClusterStoreDeps
  readonly #reads: ClusterReads
  readonly #fetched: Counter
  readonly #damaged: Counter
  readonly #lacking: Gauge
  readonly #missing: MissingCopies
  readonly #underWay = new BytesUnderWay(copiesAtOnce.bytes)
  /** Copies that are known to be damaged. Until a good one has come they count as missing, but are better than none. */
  readonly #toReplace = new Map<FileId, Damage>()
  /** Copies that would be given up, if a keeper had an intact one. */
  readonly #lastResorts = new Map<FileId, Damage>()

  constructor(deps: ClusterStoreDeps) {
    const { metrics } = deps
    this.#deps = deps
    this.#missing = new MissingCopies(deps)
    this.#reads = new ClusterReads({
      ...deps,
      others: (file) => this.#others(file),
      onDamaged: (file, damage) => this.replace(file, damage),
    })
    this.#fetched = metrics.counter(
      'files_fetched_total',
      'Copies that this node lacked and has fetched',
    )
    this.#damaged = metrics.counter('files_damaged_total', 'Copies that were found damaged')
    this.#lacking = metrics.gauge('files_missing', 'Copies that this node should have and lacks')
    deps.copies.onReplaced = (file) => {
      if (this.#toReplace.delete(file)) this.countMissing()
    }
  }

  /** Partitions that have moved away, while copies of their files are still here. */
  get left(): readonly GroupId[] {
    const { copies, self } = this.#deps
    return [...copies.partitions].filter((it) => !this.#deps.keepersOf(it).includes(self))
  }

  /** Partitions in which `tend` could not fetch a copy that another node may have. */
  get lacking(): readonly GroupId[] {
    return this.#missing.unfetched.flatMap(([id, it]) => (it.count > it.lost.size ? [id] : []))
  }

  get problem(): string {
    const lost = this.#missing.unfetched.flatMap(([, it]) => [...it.lost])
    const damaged = [...this.#toReplace].flatMap(([file, it]) => (it.isBeyondRepair ? [file] : []))
    const named = (which: string, files: readonly FileId[]): string[] =>
      files.length === 0 ? [] : [`${which}: ${files.length}, first ${files[0]}`]
    const all = [
      ...named('files that no node has', lost),
      ...named('damaged files that no node could mend', damaged),
    ]
    if (all.length === 0) return ''
    return `${all.join('; ')}; the log names all. If this lasts, bring them back from a backup (flotilla backup restore PLACE --files) or the folder of a removed node, or give them up: flotilla file delete`
  }

  /** True if there are copies to fetch or to remove. */
  get isBehind(): boolean {
    return this.lacking.length > 0 || this.left.length > 0
  }

  begin(file: FileId): EarlyCopies | null {
    const { self, links } = this.#deps
    const up = new Set(this.#deps.reachable())
    const others = this.keepersOf(file).filter((node) => node !== self && up.has(node))
    return links.begin(file, others)
  }

  async keep(file: FileId, { path, reader, early, nodes }: Upload): Promise<boolean> {
    const { self, copies, links, logger } = this.#deps
    const keepers = nodes ?? this.keepersOf(file)
    const others = keepers.filter((node) => node !== self)
    const sent = others.map(async (node) => {
      if (!this.#deps.reachable().includes(node)) return false // it would hold up the line
      if (early && (await early.finish(node, reader.foot))) return true
      return links.push(node, file, reader)
    })
    // A node that does not get the copy in time fetches it later.
    Promise.allSettled(sent)
      .then(() => reader.close())
      .catch((error: unknown) => logger.warn({ error: String(error) }, 'an upload stays open'))
    if (keepers.includes(self)) sent.push(copies.place(path, file).then(() => true))
    const own = sent.slice(others.length)
    const isKept = await atLeast(sent, majority(keepers.length))
    // The caller may use the path again afterwards.
    await Promise.all(own).catch((error: unknown) => {
      logger.warn({ file, error: String(error) }, 'this node could not keep its copy of an upload')
    })
    return isKept
  }

  keepersOf(file: FileId): readonly NodeIndex[] {
    return this.#deps.keepersOf(this.#deps.partitionOf(file))
  }

  isKeptBy(file: FileId, nodes: readonly NodeIndex[]): Promise<boolean> {
    const answers = nodes.map(async (node) => (await this.#deps.links.has(node, file)) === true)
    return atLeast(answers, majority(nodes.length))
  }

  read(file: FileId, facts: FileFacts, from: number, to: number): AsyncGenerator<Uint8Array> {
    return this.#reads.read(file, facts, from, to)
  }

  /** Fetches a good copy for one of this node that is damaged. If there is none now, later calls and `tend` try again. */
  replace(file: FileId, damage: CopyDamaged): void {
    const { clock, logger } = this.#deps
    if (!this.#toReplace.has(file)) {
      this.#toReplace.set(file, { since: clock.monotonic(), nextTry: -Infinity })
      this.#damaged.add()
      logger.error({ file, error: String(damage), cure }, 'a copy of a file is damaged')
    }
    this.#repair(file).catch((error: unknown) => {
      logger.warn({ file, error: String(error) }, 'a damaged copy could not be replaced')
    })
  }

  async tend(partition: GroupId, known: ReadonlyMap<FileId, FileFacts>): Promise<void> {
    const here = await this.#deps.copies.of(partition)
    const isKeeper = this.#deps.keepersOf(partition).includes(this.#deps.self)
    for (const file of this.#toReplace.keys()) {
      const isGone = this.#deps.partitionOf(file) === partition && !here.has(file)
      if (isGone) this.#toReplace.delete(file)
    }
    await this.#fetchAll(partition, isKeeper ? known : new Map(), here)
    const failures: unknown[] = []
    const removeIfNeedless = async (file: FileId): Promise<void> => {
      if (await this.#isNeeded(file, isKeeper)) return
      await this.#deps.copies.remove(file).catch((error: unknown) => failures.push(error))
      this.#toReplace.delete(file)
      this.#lastResorts.delete(file)
    }
    const spare = [...here].filter((file) => !isKeeper || !known.has(file))
    await someAtOnce(copiesAtOnce.count, spare, (file) =>
      isKeeper
        ? removeIfNeedless(file)
        : this.#deps.links.whileLeaving(file, () => removeIfNeedless(file)),
    )
    this.countMissing()
    if (failures.length > 0) throw failures[0] // only now: the others must not stay because of it
  }

  /** Fetches the copies that are not `here`, and replaces the damaged ones. */
  async #fetchAll(
    partition: GroupId,
    known: ReadonlyMap<FileId, FileFacts>,
    here: ReadonlySet<FileId>,
  ): Promise<void> {
    const wanted = [...known].filter(([file]) => !here.has(file) || this.#toReplace.has(file))
    const left = {
      count: wanted.filter(([file]) => !here.has(file)).length,
      lost: new Set<FileId>(),
    }
    this.#missing.note(partition, left.count)
    if (left.count > 0) await this.#missing.countAhead()
    this.countMissing()
    await someAtOnce(copiesAtOnce.count, wanted, async ([file, facts]) => {
      if (this.#toReplace.has(file)) await this.#underWay.run(facts.size, () => this.#repair(file))
      if (here.has(file)) return
      if (await this.#underWay.run(facts.size, () => this.#fetch(file, facts))) {
        this.#missing.note(partition, --left.count)
        this.countMissing()
      } else if (await this.#isLost(file, partition)) left.lost.add(file)
    })
    this.#missing.visited(partition, left)
  }

  countMissing(): void {
    this.#lacking.set(this.#missing.count + this.#toReplace.size)
  }

  /** True if every member has said that it has no copy. Then it stays so until one says that it has. */
  async #isLost(file: FileId, partition: GroupId): Promise<boolean> {
    const { copies, links, logger, space } = this.#deps
    const wasLost = this.#missing.wasLost(partition, file)
    if (space.isFull) return wasLost // it has not tried to fetch it
    const isAnyAway = this.#deps.isAnyAway()
    if (!wasLost) {
      // It may have been deleted meanwhile. During a restore the answer waits until the copies have come.
      if (isAnyAway || !isFound(await this.#deps.ask(file, { kind: 'file-find' }))) return false
    }
    const answers = await Promise.all(this.#others(file).map((node) => links.has(node, file)))
    if (answers.includes(true)) return false
    if (wasLost) return true
    if (answers.includes(undefined) || (await copies.has(file))) return false
    logger.error({ file }, 'no node has a copy of a file: docs/operating/files.md')
    return true
  }

  async #repair(file: FileId): Promise<void> {
    const { clock, copies, self } = this.#deps
    const damage = this.#toReplace.get(file)
    if (damage === undefined || clock.monotonic() < damage.nextTry) return
    damage.nextTry = Infinity
    try {
      // Of an upload that it only passes on, this node has no copy, and no round would forget it.
      const isOwn = this.keepersOf(file).includes(self) || (await copies.has(file))
      if (!isOwn) return void this.#toReplace.delete(file)
      const found = await this.#deps.ask(file, { kind: 'file-find' })
      const isFullTry = !this.#deps.space.isFull && !this.#deps.isAnyAway()
      if (!isFound(found) || (await this.#fetch(file, found.file))) return
      // A disk may fail for a while only.
      if (await this.#isIntactAt(self, file, found.file)) this.#toReplace.delete(file)
      else if (isFullTry && !damage.isBeyondRepair) {
        damage.isBeyondRepair = true
        this.#deps.logger.error({ file }, 'no node could mend a file: docs/operating/files.md')
      }
    } finally {
      postpone(damage, clock.monotonic())
      this.countMissing()
    }
  }

  #others(file: FileId): NodeIndex[] {
    return fetchOrder(this.#deps, this.keepersOf(file))
  }

  /** Returns true if the copy is here now. If no other node has a whole one, it is put together from the good blocks of all. */
  async #fetch(file: FileId, facts: FileFacts): Promise<boolean> {
    const { links, space } = this.#deps
    if (space.isFull) return false
    const isPaced = true
    let isAnyBroken = false
    for (const node of this.#others(file)) {
      const whole = () => links.fetch(node, file, 0, facts.size, isPaced)
      const got = await this.#copy(file, facts, node, whole)
      if (got === 'whole') return true
      isAnyBroken ||= got === 'broken'
    }
    if (!isAnyBroken && facts.size > 0) return false // an empty file needs nobody's blocks
    const blocks = async () => lasting(this.#reads.read(file, facts, 0, facts.size, isPaced))
    return (await this.#copy(file, facts, 'all', blocks)) === 'whole'
  }

  /** Makes the copy of this node. `open` gives null if `node` has none. */
  async #copy(
    file: FileId,
    facts: FileFacts,
    node: NodeIndex | 'all',
    open: () => Promise<AsyncIterable<Uint8Array> | null>,
  ): Promise<'whole' | 'broken' | 'none'> {
    const { copies, logger } = this.#deps
    const writer = await copies.begin()
    try {
      const chunks = await open()
      if (chunks === null) {
        await writer.abort()
        return 'none'
      }
      for await (const chunk of chunks) await writer.write(chunk)
      const { hash, size } = await writer.finish()
      if (size < facts.size) throw new CopyDamaged(`it ends at byte ${size}`)
      if (hash !== facts.hash) throw new CopyDamaged('its content is another')
      await copies.place(writer.path, file)
      this.#toReplace.delete(file)
      this.#fetched.add()
      return 'whole'
    } catch (error) {
      logger.warn({ node, file, error: String(error) }, 'a copy could not be fetched')
      await writer.abort()
      return 'broken'
    }
  }

  /**
   * True if a copy must stay although our rows hold no manifest for it. The owner of the partition
   * knows whether the file exists. A node that should no longer have a copy keeps it until all that
   * should have one do, and one of theirs is intact.
   */
  async #isNeeded(file: FileId, isKeeper: boolean): Promise<boolean> {
    const found = await this.#deps.ask(file, { kind: 'file-find' })
    if (found === null) return false
    if (isKeeper || !isFound(found)) return true
    return !(await this.#underWay.run(found.file.size, () => this.#isAtKeepers(file, found.file)))
  }

  async #isAtKeepers(file: FileId, facts: FileFacts): Promise<boolean> {
    const keepers = this.keepersOf(file)
    // This node may be a keeper again by now. Then it asks itself, and `whileLeaving` does not say yes.
    for (const node of keepers) {
      if ((await this.#deps.links.has(node, file)) !== true) return false
    }
    return keepers.length > 0 && this.#isIntactAtAny(keepers, file, facts)
  }

  /** Reads the file from one keeper after the other. That makes each notice its damage, and fetch the copy of this node. */
  async #isIntactAtAny(
    keepers: readonly NodeIndex[],
    file: FileId,
    facts: FileFacts,
  ): Promise<boolean> {
    const { clock, logger } = this.#deps
    const damage = this.#lastResorts.get(file) ?? { since: clock.monotonic(), nextTry: -Infinity }
    if (clock.monotonic() < damage.nextTry) return false
    for (const node of keepers) {
      if (await this.#isIntactAt(node, file, facts)) return true
    }
    logger.warn(
      { file },
      'no keeper has shown an intact copy, so this node keeps its own: docs/operating/files.md',
    )
    postpone(damage, clock.monotonic())
    this.#lastResorts.set(file, damage)
    return false
  }

  async #isIntactAt(node: NodeIndex, file: FileId, facts: FileFacts): Promise<boolean> {
    try {
      return await readIntact(this.#reads.copyAt(node, file, facts), facts)
    } catch (error) {
      this.#deps.logger.info({ node, file, error: String(error) }, 'a node could not give its copy')
      return false
    }
  }
}

/** A read uses the memory of its chunks again, and a writer keeps them for a while. */
async function* lasting(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) yield Buffer.from(chunk)
}

/** Pauses between tries double, because there may never be a good copy. */
function postpone(damage: Damage, now: number): void {
  damage.nextTry = now + Math.min(now - damage.since, maxRepairPauseMs)
}

export function isFound(
  answer: EntityResponse | undefined,
): answer is { readonly file: FileFacts; readonly shown: boolean } {
  return typeof answer === 'object' && answer !== null && 'file' in answer
}

/** Resolves as soon as the result is certain. */
function atLeast(sent: readonly Promise<boolean>[], needed: number): Promise<boolean> {
  if (sent.length < needed) return Promise.resolve(false)
  return new Promise((resolve) => {
    let good = 0
    let left = sent.length
    const count = (ok: boolean): void => {
      left--
      if (ok) good++
      if (good >= needed) resolve(true)
      else if (good + left < needed) resolve(false)
    }
    for (const one of sent) one.then(count, () => count(false))
  })
}
