import { isAuditName } from '../chat/audit.ts'
import type { Entity, Row } from '../chat/entity.ts'
import { endOfStep, openEntity, openInSteps } from '../chat/open.ts'
import { remainsOf } from '../chat/remains.ts'
import type { Remains } from '../chat/remains.ts'
import { tables } from '../chat/tables.ts'
import { NewerFormat } from '../errors.ts'
import { limits } from '../limits.ts'
import type { Timers } from '../ports.ts'
import { StoreBroken } from '../store/store.ts'
import { keyOf, type Slot } from './entity-cache.ts'
import type { PartitionMeters } from './meters.ts'
import type { PartitionDeps } from './partition-deps.ts'
import type { PartitionRows } from './partition-rows.ts'
import { StandIn } from './stand-in.ts'

const cure =
  'compare GET /v1/digest of the replicas of this partition: if only this node differs, replace it; ' +
  'otherwise report this line as a bug; a topic or user can be deleted, and then restored from a backup ' +
  '(docs/operating/running.md, "A row that cannot be parsed")'

/** Opens the entities of one partition. One whose rows cannot be parsed harms no other. */
export class EntityOpener {
  readonly #deps: Pick<PartitionDeps, 'id' | 'clock' | 'timers' | 'logger' | 'memory'>
  readonly #rows: PartitionRows
  readonly #meters: PartitionMeters

  constructor(deps: PartitionDeps, rows: PartitionRows, meters: PartitionMeters) {
    this.#deps = deps
    this.#rows = rows
    this.#meters = meters
  }

  /** A request that began to wait for its rows before this would be answered too late, monotonic ms. */
  get oldestInTime(): number {
    return this.#deps.clock.monotonic() - this.#deps.memory.readTime.maxWaitMs
  }

  /**
   * `read` is called when the store has answered. Null: nobody wants the entity any more. Rejected only if the node must
   * end: with NewerFormat, or because the store has failed.
   */
  async open(slot: Slot, read: () => void, isWanted: () => boolean): Promise<Entity | null> {
    const { id, clock, timers, logger, memory } = this.#deps
    const began = clock.monotonic()
    try {
      const rows = await this.#read(slot).finally(read)
      memory.readTime.add(clock.monotonic() - began)
      return isWanted() ? await entityFrom(slot.name, rows, timers) : null
    } catch (error) {
      if (error instanceof StoreBroken) throw error
      if (!isWanted()) return null // its rows may be leaving this node
      // If this disk has changed the row, the node ends here, and another replica serves.
      await this.#rows.verify(keyOf(slot))
      if (error instanceof NewerFormat) throw error
      this.#meters.unreadable.add()
      logger.error(
        { partition: id, entity: slot.name, error: String(error), cure },
        'a row cannot be parsed: all requests to this entity are refused',
      )
      return new StandIn(slot.name, await this.#remains(slot, isWanted), id, logger)
    }
  }

  /**
   * The entity as far as its first row tells of it; never keep that. Null: it is too late, the term is over, or the row cannot be parsed.
   * Rejected only if the store has failed. `kind`: of the request, which waits for its turn among the loads.
   */
  async glance(slot: Slot, kind: string): Promise<Entity | null> {
    const { clock, memory } = this.#deps
    const lateAt = clock.monotonic() + limits.maxWaitAtOwnerMs
    const rows = await new Promise<Row[] | null>((resolve) =>
      memory.loads.add(kind, (done) => {
        if (clock.monotonic() <= lateAt && slot.cache.isUnopened(slot))
          return resolve(this.#rows.firstRow(keyOf(slot)).finally(done))
        done()
        resolve(null)
      }),
    )
    try {
      return rows && openEntity(slot.name, rows)
    } catch {
      return null // `open` finds the same, and deals with it
    }
  }

  #read(slot: Slot): Promise<Row[]> {
    const key = keyOf(slot)
    if (!isAuditName(slot.name)) return this.#rows.readEntity(key, this.#deps.clock.now())
    return this.#rows.read(key, tables.entry, tables.entry + 1, { limit: 1, reverse: true })
  }

  /** Null also if a newer version has written one of the rows: that one must not be taken for rubbish. */
  async #remains(slot: Slot, isWanted: () => boolean): Promise<Remains | null> {
    const [name, key] = [slot.name, keyOf(slot)]
    const { clock, timers } = this.#deps
    const end = (reverse: boolean): Promise<Row[]> =>
      this.#rows.read(key, tables.messages, tables.messages + 1, { limit: 1, reverse })
    try {
      const rows = await this.#rows.belowMessages(key)
      const ends = [...(await end(false)), ...(await end(true))]
      return isWanted() ? await inTurns(remainsOf(name, { rows, ends }, clock.now()), timers) : null
    } catch (error) {
      if (error instanceof StoreBroken) throw error
      return null
    }
  }
}

/**
 * The entity of these rows. One with very many is opened over several turns of the event loop: in one go it would hold up the node
 * for longer than its followers wait, and then the next owner as well.
 */
async function entityFrom(name: string, rows: readonly Row[], timers: Timers): Promise<Entity> {
  if (endOfStep(rows, 0) === rows.length) return openEntity(name, rows)
  return inTurns(openInSteps(name, rows), timers)
}

async function inTurns<T>(steps: Generator<void, T>, timers: Timers): Promise<T> {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    await new Promise<void>((resolve) => timers.after(1, resolve))
  }
}
