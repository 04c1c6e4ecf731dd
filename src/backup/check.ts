import { createHash } from 'node:crypto'
import { messageFacts } from '../chat/message-row.ts'
import { RowReader, ifReadable } from '../chat/row-bytes.ts'
import { tables } from '../chat/tables.ts'
import { decodeDescription, decodeHead, selfKeys } from '../chat/topic-rows.ts'
import { numberFromKey } from '../chat/row-bytes.ts'
import type { GroupId } from '../ids/group-id.ts'
import { topicFromKey } from '../ids/topic-key.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { Effect } from '../partition/effect.ts'
import { hasMailLeapt, mayLeapBetween } from '../partition/mail-leap.ts'
import { isEntityRow, readMailRow } from '../partition/rows.ts'
import { nameOf, topicRowOf } from './row-facts.ts'
import type { TopicRow } from './row-facts.ts'

/** The topic that is being read. */
interface ReadTopic {
  readonly entity: Uint8Array
  /** Its last message. */
  seq: number
  description?: Uint8Array
}

/**
 * Checks that the rows of all partitions belong to one moment: whatever one of them has taken from another, that one has sent; what is
 * sent and not taken is still there; the topics in the lists of users exist; no message is beyond the end of its topic.
 * One that is deleted, or has only messages, has no end: a restore may be bringing it back (single.ts). If somebody makes it
 * meanwhile, the messages of that restore stay. They are older than the topic, and may lie beyond its end.
 * A row that cannot be parsed proves nothing. Give it the rows of each partition in the order of their keys.
 */
export class CutCheck {
  /** `source target` → the last message that was sent, or taken. */
  readonly #sent = new Map<string, number>()
  readonly #taken = new Map<string, number>()
  /** Messages that are still in an outbox. */
  readonly #waiting = new Map<string, Set<number>>()
  readonly #topics = new Set<string>()
  readonly #listed = new Set<string>()
  #current: ReadTopic = { entity: new Uint8Array(0), seq: 0 }
  readonly #faults: string[] = []
  /** XOR of the hashes of all messages. It does not depend on their order, nor on the number of partitions. */
  readonly #digest = Buffer.alloc(32)

  take(partition: GroupId, row: Effect): void {
    const found = topicRowOf(row)
    if (found !== null) this.#topicRow(found)
    else if (!isEntityRow(row.key) && row.value !== null) this.#mailRow(partition, row)
  }

  /** Says in words what is wrong. Empty: nothing is. */
  faults(): readonly string[] {
    const faults = [...this.#faults]
    for (const [lane, taken] of this.#taken) {
      const sent = this.#sent.get(lane) ?? 0
      if (taken > sent)
        faults.push(`${lane}: message ${taken} was taken, and only ${sent} were sent`)
    }
    for (const [lane, sent] of this.#sent) {
      const taken = this.#taken.get(lane) ?? 0
      if (mayLeapBetween(taken, sent)) continue
      const waiting = this.#waiting.get(lane) ?? new Set()
      const lost = sent - taken - [...waiting].filter((n) => n > taken && n <= sent).length
      let first = taken + 1
      while (waiting.has(first)) first++
      if (lost > 0) faults.push(`${lane}: messages are lost: ${lost}, the first is ${first}`)
    }
    for (const name of this.#listed) {
      if (!this.#topics.has(name)) faults.push(`a user has the topic ${name}, which is missing`)
    }
    return faults
  }

  /** A partition has gone on after `accept-loss`. Names and lists may then disagree, also if no message is missing. */
  get hasLeapt(): boolean {
    return [...this.#sent.values()].some(hasMailLeapt)
  }

  get digest(): string {
    return this.#digest.toString('hex')
  }

  #topicRow(row: TopicRow): void {
    const { entity, table, key, value } = row
    if (Buffer.compare(entity, this.#current.entity) !== 0)
      this.#current = { entity, seq: table === tables.messages ? Infinity : 0 }
    if (table === tables.messages) return this.#message(row)
    if (table === tables.self && key.length === 0) {
      const name = nameOf(row)
      if (kindOf(name) === 'me') return
      this.#topics.add(name)
      const head = ifReadable(() => decodeHead(value))
      this.#current.seq = head?.state === 'live' ? head.seq : Infinity
    }
    if (table === tables.self && key[0] === selfKeys.description[0])
      this.#current.description = value
    if (table !== tables.list) return
    if (ifReadable(() => isLeft(value)) === false) this.#listed.add(topicFromKey(key))
  }

  #message(row: TopicRow): void {
    const { entity, key, value } = row
    const [seq, last] = [numberFromKey(key), this.#current.seq]
    if (seq > last && !isOlderThan(this.#current, value))
      this.#faults.push(`${nameOf(row)} ends at ${last} and has message ${seq}`)
    const hash = createHash('sha256').update(entity).update(key).update(value).digest()
    for (const [i, byte] of hash.entries()) this.#digest[i] = (this.#digest[i] ?? 0) ^ byte
  }

  #mailRow(partition: GroupId, { key, value }: Effect): void {
    const row = readMailRow(key, value ?? new Uint8Array(0))
    if (row.kind === 'inbox') {
      this.#taken.set(`from ${row.source} to ${partition}`, row.counter)
      return
    }
    const lane = `from ${partition} to ${row.target}`
    if (row.kind === 'counter') this.#sent.set(lane, row.counter)
    else {
      const waiting = this.#waiting.get(lane) ?? new Set()
      this.#waiting.set(lane, waiting.add(row.counter))
    }
  }
}

function isOlderThan({ description }: ReadTopic, message: Uint8Array): boolean {
  if (description === undefined) return false
  return (
    ifReadable(() => messageFacts(message).ts < decodeDescription(description).created) === true
  )
}

/** Of a row in the list of a user. */
function isLeft(value: Uint8Array): boolean {
  const reader = new RowReader(value)
  reader.varint()
  return reader.varint() > 0
}
