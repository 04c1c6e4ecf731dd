import type { Entity, Row } from '../chat/entity.ts'
import { endOfStep, openEntity, openInSteps } from '../chat/open.ts'
import { respond } from '../chat/replies.ts'
import { NewerFormat } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Logger, Timers } from '../ports.ts'
import { StoreBroken } from '../store/store.ts'
import type { Slot } from './entity-cache.ts'
import type { PartitionMeters } from './meters.ts'
import type { PartitionDeps } from './partition-deps.ts'
import type { PartitionRows } from './partition-rows.ts'

/** Thrown for each request to an entity whose rows cannot be parsed. Nothing has changed. */
export class Unreadable extends Error {
  override readonly name = 'Unreadable'
}

const cure =
  'compare GET /v1/digest of the replicas of this partition: if only this node differs, replace it; ' +
  'otherwise report this line as a bug (docs/operating/running.md, "A row that cannot be parsed")'

/** Opens the entities of one partition. One whose rows cannot be parsed harms no other. */
export class EntityOpener {
  readonly #deps: Pick<PartitionDeps, 'id' | 'clock' | 'timers' | 'logger'>
  readonly #rows: PartitionRows
  readonly #meters: PartitionMeters

  constructor(deps: PartitionDeps, rows: PartitionRows, meters: PartitionMeters) {
    this.#deps = deps
    this.#rows = rows
    this.#meters = meters
  }

  /**
   * `read` is called when the store has answered. Null: nobody wants the entity any more. Rejected only if the node must
   * end: with NewerFormat, or because the store has failed.
   */
  async open(slot: Slot, read: () => void, isWanted: () => boolean): Promise<Entity | null> {
    const { id, clock, timers, logger } = this.#deps
    try {
      const rows = await this.#rows.readEntity(slot.key, clock.now()).finally(read)
      return isWanted() ? await entityFrom(slot.name, rows, timers) : null
    } catch (error) {
      if (error instanceof StoreBroken) throw error
      if (!isWanted()) return null // its rows may be leaving this node
      // If this disk has changed the row, the node ends here, and another replica serves.
      await this.#rows.verify(slot.key)
      if (error instanceof NewerFormat) throw error
      this.#meters.unreadable.add()
      logger.error(
        { partition: id, entity: slot.name, error: String(error), cure },
        'a row cannot be parsed: all requests to this entity are refused',
      )
      return unreadable(slot.name, id, logger)
    }
  }
}

/**
 * Stands in memory in the place of the entity, so that its rows are not read again for each request. It drops the messages of
 * other partitions: a refused one would come again, and hold up all behind it. The log tells of the 1st, 10th, 100th and so on.
 */
function unreadable(name: string, partition: GroupId, logger: Logger): Entity {
  const refuse = (): never => {
    throw new Unreadable(name)
  }
  let lost = 0
  let nextLogged = 1
  const drop: Entity['fact'] = ({ kind }) => {
    if (++lost === nextLogged) {
      nextLogged *= 10
      logger.error(
        { partition, entity: name, fact: kind, lost },
        'a row cannot be parsed: messages from other partitions to this entity are lost',
      )
    }
    return respond(null)
  }
  const rules = { evaluate: refuse, ask: refuse, fact: drop }
  return { name, ...rules, takeWrites: () => [], weight: () => 512 }
}

/**
 * The entity of these rows. One with very many is opened over several turns of the event loop: in one go it would hold up the node
 * for longer than its followers wait, and then the next owner as well.
 */
async function entityFrom(name: string, rows: readonly Row[], timers: Timers): Promise<Entity> {
  if (endOfStep(rows, 0) === rows.length) return openEntity(name, rows)
  const steps = openInSteps(name, rows)
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    await new Promise<void>((resolve) => timers.after(1, resolve))
  }
}
