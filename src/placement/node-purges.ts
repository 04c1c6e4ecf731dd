import type { PurgeReport, Purges } from '../admin/purge-routes.ts'
import { BrokenInvariant } from '../assert.ts'
import type { ChatLimits } from '../chat/entity.ts'
import type { Hub } from '../edge/hub.ts'
import { asError } from '../errors.ts'
import type { Group } from '../group/group.ts'
import type { GroupHost } from '../group/group-host.ts'
import { catchUp, purgeLog } from '../group/purged-log.ts'
import { hasStagedRows } from '../group/staged-rows.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { Partition } from '../partition/partition.ts'
import type { PartitionRows } from '../partition/partition-rows.ts'
import { conversationsOf, hasRowsToSweep, waitingMail } from '../partition/unfinished-deletions.ts'
import type { Clock, Logger, Timers } from '../ports.ts'
import { asideFolders } from '../store/damage.ts'
import type { Log } from '../store/log.ts'
import { PurgeFailed, PurgeRun } from '../store/purge-run.ts'
import type { Store } from '../store/store.ts'
import type { Replicas } from './replicas.ts'

export interface NodePurgesDeps {
  /** The data folder. */
  readonly data: string
  readonly bootId: number
  readonly partitions: number
  readonly replicas: Pick<Replicas, 'groups'>
  readonly groups: Pick<GroupHost, 'removing'>
  readonly log: Log
  readonly store: Store
  readonly hub: Pick<Hub, 'order'>
  readonly limits: ChatLimits
  readonly space: { readonly isFull: boolean }
  readonly nameOf: (node: NodeIndex) => string
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  /** Ends the node. */
  readonly fatal: (error: unknown) => void
}

/** For messages to other partitions, and for rows that came or went with a move, ms. Above: the purge fails. */
const arrivalMs = 120_000
/** For the sweeps of one topic, ms. Above: the purge fails. */
const sweepsMs = 600_000
const doctorCure = 'flotilla doctor says what helps. Then purge again'

/** The purges of this node, one at a time. Without one it does nothing. */
export class NodePurges implements Purges {
  readonly #deps: NodePurgesDeps
  #asked = 0
  #ended = 0
  #error: string | null = null
  #leftovers: readonly string[] = []
  #step: PurgeReport['step'] = null
  #run: PurgeRun | null = null

  constructor(deps: NodePurgesDeps) {
    this.#deps = deps
  }

  async prepare(): Promise<Pick<PurgeReport, 'error'>> {
    const groups = [...this.#deps.replicas.groups()]
    return { error: await this.#errorOf(deliverMail(groups, this.#runOver(groups))) }
  }

  start(): PurgeReport {
    const isIdle = this.#asked === this.#ended
    // The one that runs may be past what the caller has deleted. All who come meanwhile share the next.
    this.#asked = this.#ended + (isIdle ? 1 : 2)
    if (isIdle) void this.#purgeAll()
    return this.report()
  }

  report(): PurgeReport {
    const { waitsFor = null, doneBytes = 0, totalBytes = 0 } = this.#run ?? {}
    // Writes wait for space without a bound, and so does the step that has made them.
    const lacksSpace = this.#step !== null && this.#deps.space.isFull
    return {
      bootId: String(this.#deps.bootId),
      asked: this.#asked,
      ended: this.#ended,
      error: this.#error,
      leftovers: this.#leftovers,
      step: this.#step,
      waitsFor: lacksSpace ? 'space on its disk, which is full' : waitsFor,
      doneBytes,
      totalBytes,
    }
  }

  async #purgeAll(): Promise<void> {
    const { logger } = this.#deps
    while (this.#ended < this.#asked) {
      logger.info({}, 'a purge begins')
      const error = await this.#errorOf(this.#purge())
      if (error === null) logger.info({ leftovers: this.#leftovers }, 'the purge is done')
      else logger.warn({ error }, 'the purge has failed')
      this.#error = error
      this.#step = null
      this.#ended++
    }
  }

  async #purge(): Promise<void> {
    const { replicas, store, data } = this.#deps
    const groups = [...replicas.groups()]
    const run = (this.#run = this.#runOver(groups))
    this.#step = 'deletions'
    await deliverMail(groups, run)
    for (const group of groups) await this.#sweep(group, run)
    await run.need(arrivalMs, doctorCure, () => this.#moves())
    this.#step = 'log'
    await purgeLog({ ...this.#deps, groups }, run)
    this.#step = 'store'
    await store.purge?.(run)
    run.check()
    this.#leftovers = await asideFolders(data)
  }

  async #errorOf(work: Promise<void>): Promise<string | null> {
    try {
      await work
      return null
    } catch (error) {
      if (error instanceof BrokenInvariant) this.#deps.fatal(error)
      return asError(error).message
    }
  }

  /** A group that comes may bring old entries or rows, and one that goes is not swept. */
  #runOver(groups: readonly Group[]): PurgeRun {
    const { replicas, space, clock, timers } = this.#deps
    const check = (): void => {
      if (space.isFull) throw new PurgeFailed('its disk is full. Make space, and purge again')
      if ([...replicas.groups()].length === groups.length && groups.every((it) => it.isOpen)) return
      const says = 'partitions have moved meanwhile, or the node stops'
      throw new PurgeFailed(`${says}. Purge again when nothing moves (flotilla nodes)`)
    }
    return new PurgeRun({ clock, timers, check })
  }

  async #moves(): Promise<string | null> {
    const { groups, partitions, store } = this.#deps
    for (let id = 1; id <= partitions; id++)
      if (groups.removing(id) !== undefined) return `the removal of partition ${id}`
    return (await hasStagedRows(store)) ? 'a snapshot that is arriving' : null
  }

  /** Has the owner remove the rows of hidden messages now. Its own round may take hours to come to them. */
  async #sweep(group: Group, run: PurgeRun): Promise<void> {
    const { hub, limits, clock } = this.#deps
    const rows = rowsOf(group)
    if (rows === null) return
    const now = clock.isInDoubt === true ? 0 : clock.now()
    for await (const name of conversationsOf(rows)) {
      const cure = `If flotilla topic show ${name} cannot read it, delete it. Then purge again`
      const isDue = () =>
        hasRowsToSweep(rows, name, limits, now).catch((cause: unknown) => {
          throw new PurgeFailed(`${name} cannot be read (${String(cause)}). ${cure}`, { cause })
        })
      await run.need(sweepsMs, cure, async () => {
        if (!(await isDue())) return null
        await hub.order(name, { kind: 'sweep' }) // the rows tell what has come of it
        await catchUp([group], run)
        return (await isDue()) ? `the deleted messages of ${name} to be removed` : null
      })
    }
  }
}

/** Resolves when the groups have applied here what was committed at the call, and what that tells other partitions has arrived. */
async function deliverMail(groups: readonly Group[], run: PurgeRun): Promise<void> {
  await catchUp(groups, run)
  await run.need(arrivalMs, doctorCure, async () => {
    let hasDeletion = false
    for (const group of groups) {
      const rows = rowsOf(group)
      if (rows === null) continue
      const mail = await waitingMail(rows)
      hasDeletion ||= mail.hasDeletion
      await run.need(arrivalMs, doctorCure, async () => {
        const isLeft = (await rows.at(mail.lasts)).some((value) => value !== undefined)
        return isLeft ? `what partition ${group.id} has to tell others` : null
      })
    }
    await catchUp(groups, run) // what has arrived is committed, and may not be applied here
    return hasDeletion ? 'topics to hear of deleted accounts' : null
  })
}

function rowsOf({ machine }: Group): PartitionRows | null {
  return machine instanceof Partition ? machine.rows : null
}
