import { Attachments } from './attachments.ts'
import { Edits } from './edits.ts'
import type { Row } from './entity.ts'
import type { Write } from './outcome.ts'
import { Reactions } from './reactions.ts'
import { Scheduled } from './scheduled.ts'
import { SentKeys } from './sent-keys.ts'
import type { Span } from './seq-ranges.ts'
import { tables } from './tables.ts'

const { sentKey, attachment, edit, reaction, scheduled, takenBack } = tables
const rare: readonly number[] = [sentKey, attachment, edit, reaction, scheduled, takenBack]

/**
 * The tables that many topics have no rows in. Those topics do without these objects: a node holds tens of thousands of topics,
 * and V8 visits every object each time it collects all garbage.
 */
export class RareTables {
  readonly sentKeys: SentKeys
  readonly attachments: Attachments
  readonly edits: Edits
  readonly reactions: Reactions
  readonly scheduled: Scheduled

  /** `rows`: all of the topic. `sentKeys`: those of its life before this one. Null: there is nothing for them. */
  static open(rows: readonly Row[], sentKeys: SentKeys | undefined): RareTables | null {
    const isNeeded = sentKeys !== undefined || rows.some(({ table }) => rare.includes(table))
    return isNeeded ? new RareTables(rows, sentKeys) : null
  }

  constructor(rows: readonly Row[], sentKeys?: SentKeys) {
    const of = (table: number): Row[] => rows.filter((row) => row.table === table)
    this.sentKeys = sentKeys ?? new SentKeys(of(sentKey))
    this.attachments = new Attachments(of(attachment))
    this.edits = new Edits(of(edit))
    this.reactions = new Reactions(rows)
    this.scheduled = new Scheduled(of(scheduled))
  }

  /** Approximate bytes in memory. */
  get weight(): number {
    return this.#all.reduce((sum, { weight }) => sum + weight, 1_300)
  }

  /** The part of that which grows with the messages of the topic. */
  get bytesAboutMessages(): number {
    return this.reactions.weight + this.edits.weight + this.attachments.weight
  }

  /** The rows of the messages in `spans` are removed, and what was known about them goes along. */
  forget(spans: readonly Span[]): void {
    this.reactions.forget(spans)
    this.edits.forget(spans)
  }

  takeWrites(writes: Write[]): void {
    for (const table of this.#all) table.takeWrites(writes)
  }

  get #all(): readonly { readonly weight: number; takeWrites(writes: Write[]): void }[] {
    return [this.sentKeys, this.attachments, this.edits, this.reactions, this.scheduled]
  }
}
