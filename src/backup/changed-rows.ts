import type { Row } from '../chat/entity.ts'
import type { Write } from '../chat/outcome.ts'
import { tables } from '../chat/tables.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { Effect } from '../partition/effect.ts'
import { rowKey } from '../partition/rows.ts'
import { keyText, nameOf, topicRowOf } from './row-facts.ts'
import type { TopicRow } from './row-facts.ts'

/** The changes of a topic's or user's rows. `rows`: all tables below messages. */
type Change = (name: TopicName, rows: readonly Row[]) => readonly Write[]

/** Changes the topics and users of a backup on the way: `rows` of partitions come in the order of their keys. */
export class ChangedRows {
  readonly #change: Change
  /** The small rows of the topic or user that is being read. */
  #gathered: TopicRow[] = []
  /** Keys of messages that the leap has found to be removed. */
  #removed = new Set<string>()

  constructor(change: Change) {
    this.#change = change
  }

  take(rows: readonly Effect[]): Effect[] {
    const ready: Effect[] = []
    for (const row of rows) this.#take(row, ready)
    return ready
  }

  /** Call it behind the last row. */
  end(): Effect[] {
    const ready: Effect[] = []
    this.#finish(ready)
    return ready
  }

  #take(row: Effect, ready: Effect[]): void {
    const found = topicRowOf(row)
    const current = this.#gathered[0]
    const isSame =
      found !== null && current !== undefined && Buffer.compare(found.entity, current.entity) === 0
    if (!isSame || found.table >= tables.messages) this.#finish(ready)
    if (found === null) {
      ready.push(row)
    } else if (found.table < tables.messages) this.#gathered.push(found)
    else if (!this.#removed.has(keyText(row.key))) ready.push(row)
  }

  #finish(ready: Effect[]): void {
    const [first] = this.#gathered
    if (first === undefined) return
    const { entity } = first
    const rows = new Map<string, Effect>()
    const put = (table: number, key: Uint8Array, value: Uint8Array | null): void => {
      const whole = rowKey(entity, table, key)
      rows.set(keyText(whole), { key: whole, value })
    }
    for (const { table, key, value } of this.#gathered) put(table, key, value)
    for (const { table, key, value } of this.#change(nameOf(first), this.#gathered)) {
      put(table, key, value)
    }
    this.#removed = new Set()
    for (const [key, row] of rows) {
      if (row.value === null) this.#removed.add(key)
      else ready.push(row)
    }
    this.#gathered = []
  }
}
