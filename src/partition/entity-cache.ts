import type { Entity } from '../chat/entity.ts'
import type { Index } from '../raft/entry.ts'
import type { EntityMemory } from './entity-memory.ts'
import { entityKey } from './rows.ts'

/** An entity in memory, or one whose rows are being read. */
export interface Slot {
  readonly name: string
  /** A letter for each byte; see {@link keyOf}. As a list of bytes it would take 250 bytes of memory, and not 40. */
  readonly key: string
  entity: Entity | null
  /** Tasks that wait until the rows have been read, or for the next time slice. `since` is given if they are too late. */
  readonly waiting: ((since?: number) => void)[]
  /** When the latest task began to wait for its rows, monotonic ms. Infinity: one of them is never too late. */
  askedAt: number
  /** The reading of its rows has begun, or was given up. */
  isRead: boolean
  /**
   * Index of the last entry that carries rows of this entity. Until the store has applied it, the
   * rows there are out of date.
   */
  lastIndex: Index
  /** True while the entity is part of the open batch. */
  touched: boolean
  /** It was needed again since EntityMemory last looked. */
  isUsed: boolean
  /** It was needed, even if only once, since unused entities were last dropped. */
  isRecent: boolean
  weight: number
  readonly cache: EntityCache
}

/** The key of the entity in the store. */
export function keyOf({ key }: Slot): Uint8Array {
  return Buffer.from(key, 'latin1')
}

/**
 * Runs the tasks that wait for an entity. Those that must wait longer join its line again, in their order. `release` comes first:
 * an answer that waited behind all other entities once more would be too late.
 */
export function runWaiting(slot: Slot, release?: () => void): void {
  release?.()
  for (const task of slot.waiting.splice(0)) task()
}

/**
 * The entities of one partition that its owner holds in memory. All
 * partitions of a node share one EntityMemory, which drops idle entities when they weigh too much;
 * their rows are read again when needed. An entity stays, whatever it weighs, until the store has
 * applied its changes.
 */
export class EntityCache {
  readonly #slots = new Map<string, Slot>()
  readonly #memory: EntityMemory
  readonly #applied: () => Index

  /** `applied`: how far the store has come. */
  constructor(memory: EntityMemory, applied: () => Index) {
    this.#memory = memory
    this.#applied = applied
  }

  get size(): number {
    return this.#slots.size
  }

  /** Returns the slot of `name`, and makes it if there is none. */
  touch(name: string): Slot {
    let slot = this.#slots.get(name)
    if (slot === undefined) {
      slot = {
        name,
        key: Buffer.from(entityKey(name)).toString('latin1'),
        entity: null,
        waiting: [],
        askedAt: 0,
        isRead: false,
        lastIndex: 0,
        touched: false,
        isUsed: false,
        isRecent: true,
        weight: 0,
        cache: this,
      }
      this.#slots.set(name, slot)
      this.#memory.enter(slot)
    } else slot.isUsed = slot.isRecent = true
    return slot
  }

  /**
   * It is the turn of the slot to be read. Returns false if there is no need. If all its tasks have waited too long, they are told
   * so. Otherwise a disk that has fallen behind would read only for requests that were given up.
   * `oldest`: a task that began to wait before it is too late, monotonic ms.
   */
  beginsRead(slot: Slot, oldest: number): boolean {
    if (slot.isRead || slot.cache !== this) return false
    slot.isRead = true
    if (slot.askedAt >= oldest) return true
    this.#remove(slot)
    for (const task of slot.waiting.splice(0)) task(-Infinity)
    return false
  }

  /** True if nobody has opened the entity since the slot was made. Then its rows have not changed, either. */
  isUnopened(slot: Slot): boolean {
    return slot.entity === null && this.#slots.get(slot.name) === slot
  }

  /** A row was read without opening the entity. True if it still holds. The slot goes then, unless others wait for it. */
  endsGlance(slot: Slot): boolean {
    if (!this.isUnopened(slot)) return false
    if (slot.waiting.length === 0) this.#remove(slot)
    return true
  }

  /** The entity has grown or shrunk. */
  reweigh(slot: Slot): void {
    const weight = slot.entity?.weight() ?? 0
    this.#memory.add(weight - slot.weight)
    slot.weight = weight
  }

  /** Returns false, and keeps the entity, if it is in use or the store has not applied its changes. */
  drop(slot: Slot): boolean {
    const isInUse = slot.entity === null || slot.touched || slot.waiting.length > 0
    if (isInUse || slot.lastIndex > this.#applied()) return false
    this.#remove(slot)
    return true
  }

  #remove(slot: Slot): void {
    this.#slots.delete(slot.name)
    this.#memory.remove(slot)
  }

  /**
   * Drops everything, because this node is not the owner any more. Returns the tasks that waited
   * for rows. The cache must not be used again.
   */
  close(): (() => void)[] {
    const waiting = [...this.#slots.values()].flatMap((slot) => slot.waiting.splice(0))
    for (const slot of this.#slots.values()) this.#memory.remove(slot)
    this.#slots.clear()
    return waiting
  }
}
