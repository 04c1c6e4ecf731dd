import type { EntityRequest } from '../chat/ask.ts'
import { lastWrites } from '../chat/bring-back.ts'
import type { Actor, Command } from '../chat/command.ts'
import type { ChatLimits, Entity, EntityResult, Env } from '../chat/entity.ts'
import type { Fact } from '../chat/fact.ts'
import type { Outcome, Write } from '../chat/outcome.ts'
import type { Remains } from '../chat/remains.ts'
import { respond } from '../chat/replies.ts'
import { isFileId } from '../ids/file-id.ts'
import type { Logger } from '../ports.ts'

/** Thrown for each request to an entity whose rows cannot be parsed. Nothing has changed. */
export class Unreadable extends Error {
  override readonly name = 'Unreadable'
}

/** Rows that cannot be parsed, of which one request removes so many. Above: it answers `more`. */
export const maxRemovals = 4_096

/**
 * Stands in memory in the place of an entity whose rows cannot be parsed, so that they are not read again for each request. It
 * refuses all requests but an operator's deletion, and from then on it is the deleted entity.
 */
export class StandIn implements Entity {
  readonly name: string
  readonly #remains: Remains | null
  readonly #partition: number
  readonly #logger: Logger
  #deleted: Entity | null = null
  #writes: Write[] = []
  #lost = 0
  #nextLogged = 1

  /** `remains` null: it cannot be deleted. */
  constructor(name: string, remains: Remains | null, partition: number, logger: Logger) {
    this.name = name
    this.#remains = remains
    this.#partition = partition
    this.#logger = logger
  }

  evaluate(actor: Actor, command: Command, env: Env): Outcome {
    if (this.#deleted === null) throw new Unreadable(this.name)
    return this.#deleted.evaluate(actor, command, env)
  }

  ask(ask: EntityRequest, env: Env): EntityResult {
    if (this.#deleted !== null) return this.#deleted.ask(ask, env)
    // After a refusal the sweeper would stay away for an hour, also from what a deletion leaves to it.
    if (ask.kind === 'sweep') return respond(false)
    const isMeant = isFileId(this.name)
      ? ask.kind === 'file-delete'
      : 'evenUnreadable' in ask && (ask.kind === 'close') === this.name.startsWith('usr')
    if (!isMeant || this.#remains === null) throw new Unreadable(this.name)
    const { entity, removals, madeUp } = this.#remains
    // The last of them go in the entry that deletes. So whoever owns it in between cannot open it either.
    this.#writes = this.#writes.concat(removals.splice(-maxRemovals))
    if (removals.length > 0) return respond('more')
    this.#writes.push(...madeUp)
    this.#deleted = entity
    return entity.ask(ask, env)
  }

  /** Drops the message: a refused one would come again, and hold up all behind it. The log tells of the 1st, 10th, 100th and so on. */
  fact(fact: Fact, env: Env): EntityResult {
    if (this.#deleted !== null) return this.#deleted.fact(fact, env)
    if (++this.#lost === this.#nextLogged) {
      this.#nextLogged *= 10
      this.#logger.error(
        { partition: this.#partition, entity: this.name, fact: fact.kind, lost: this.#lost },
        'a row cannot be parsed: messages from other partitions to this entity are lost',
      )
    }
    return respond(null)
  }

  takeWrites(): readonly Write[] {
    const writes = this.#deleted?.takeWrites() ?? []
    return this.#writes.length === 0 ? writes : lastWrites([...this.#writes.splice(0), ...writes])
  }

  weight(): number {
    const remains = this.#remains
    return 512 + (remains === null ? 0 : remains.entity.weight() + remains.removals.length * 200)
  }

  needsSweep(): boolean {
    return this.#deleted?.needsSweep?.() ?? false
  }

  sweepAt(limits: ChatLimits): number {
    return this.#deleted?.sweepAt?.(limits) ?? Infinity
  }

  dueAt(): number {
    return this.#deleted?.dueAt?.() ?? Infinity
  }
}
