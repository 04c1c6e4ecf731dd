import { editedBy } from '../../src/chat/edits.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import { clearMark } from '../../src/chat/json-merge.ts'
import { decodeMessage } from '../../src/chat/message-row.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { fromJsonRow, numberFromKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { selfKeys } from '../../src/chat/topic-rows.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { decodeEffects } from '../../src/partition/effect.ts'
import { entityKey, rowKeyOffset } from '../../src/partition/rows.ts'
import type { World } from './world.ts'

/** What `{get aux}` tells apps of the time that members have chosen. */
interface Keeping {
  readonly keepS: number
  readonly from: number
  readonly since: number
}

/** What has committed in a topic, and what the documents say must follow from it. */
export class Annals {
  /** All that were ever sent. */
  readonly messages = new Map<number, StoredMessage>()
  /** Those that have a row. */
  readonly stored = new Set<number>()
  /** By `seq user`. */
  readonly reactions = new Map<string, string>()
  /** How often the topic was deleted. */
  ends = 0
  keeping: Keeping | undefined
  readonly #world: World
  readonly #deleted = new Set<number>()
  /** Their time was over at some moment. No later choice brings them back. */
  readonly #over = new Set<number>()

  constructor(world: World, topic: TopicName) {
    this.#world = world
    const entity = Buffer.from(entityKey(topic))
    world.groupOf(topic).witnesses.push((entries) => {
      for (const { data } of entries)
        for (const { key, value } of decodeEffects(data, new Uint8Array(0)))
          if (key[0] === 0x10 && entity.equals(key.subarray(1, rowKeyOffset - 1)))
            this.#row(key[rowKeyOffset - 1]!, key.subarray(rowKeyOffset), value)
    })
    for (const { topics } of world.nodes)
      topics.overhearers.push((name, event) => name === topic && this.#follow(event))
  }

  /** A message may stay a 32nd of its time too long. Any node may be the owner, also the one whose clock is behind. */
  mustBeGone(seq: number): boolean {
    const now = Math.min(...this.#world.nodes.map(({ clock }) => clock.now()))
    return (
      this.#isDeleted(seq) || this.#isOver(seq, 33 / 32, now) || this.#isTrimmed(seq, 33 / 32, now)
    )
  }

  mayBeGone(seq: number): boolean {
    if (this.mayBeTrimmed(seq)) return true
    return this.#isDeleted(seq) || this.#over.has(this.#firstOf(seq)) || this.#mayBeOver(seq)
  }

  /** Its edits need not outlive such a message: they expire like any other then. */
  mayBeTrimmed(seq: number): boolean {
    const now = Math.max(...this.#world.nodes.map(({ clock }) => clock.now()))
    return this.#isTrimmed(this.#firstOf(seq), 1, now)
  }

  reactionsTo(seq: number, uids: readonly UserId[]): string[] {
    const given = uids.filter((uid) => this.reactions.has(`${seq} ${uid}`))
    return given.map((uid) => `${uid}${this.reactions.get(`${seq} ${uid}`)}`).sort()
  }

  #edited(seq: number): number {
    return editedBy(this.messages.get(seq)?.head ?? null) ?? 0
  }

  #isDeleted(seq: number): boolean {
    return seq > 0 && (this.#deleted.has(seq) || this.#isDeleted(this.#edited(seq)))
  }

  /** An edit shares the fate of its message. */
  #firstOf(seq: number): number {
    return this.#edited(seq) === 0 ? seq : this.#firstOf(this.#edited(seq))
  }

  /** Any node may be the owner, also the one whose clock is ahead. */
  #mayBeOver(seq: number): boolean {
    return this.#isOver(seq, 1, Math.max(...this.#world.nodes.map(({ clock }) => clock.now())))
  }

  #isOver(seq: number, share: number, now: number): boolean {
    const first = this.#firstOf(seq)
    if (this.keeping === undefined || first < this.keeping.from) return false
    const written = Math.max(this.keeping.since, this.messages.get(first)!.ts)
    return written + share * this.keeping.keepS * 1_000 <= now
  }

  /** By the limits of the operator. For them an edit is a message of its own. */
  #isTrimmed(seq: number, share: number, now: number): boolean {
    const { keepMessages, keepMessagesS } = this.#world.limits
    if (keepMessages > 0 && seq <= this.messages.size - keepMessages) return true
    const times = [...this.messages.values()].slice(0, seq).map(({ ts }) => ts)
    return keepMessagesS > 0 && Math.max(...times) + share * keepMessagesS * 1_000 <= now
  }

  #row(table: number, key: Uint8Array, value: Uint8Array | null): void {
    if (table === tables.messages) {
      const seq = numberFromKey(key)
      if (value === null) return void this.stored.delete(seq)
      this.stored.add(seq)
      this.messages.set(seq, decodeMessage(value))
    }
    if (table !== tables.self || key[0] !== selfKeys.times[0] || value === null) return
    for (const seq of this.messages.keys()) if (this.#mayBeOver(seq)) this.#over.add(seq)
    this.keeping = (fromJsonRow(value) as { choice?: Keeping }).choice
  }

  #follow(event: TopicEvent): void {
    if (event.kind === 'closed') {
      this.ends++
      for (const seq of this.messages.keys()) this.#deleted.add(seq)
    }
    if (event.kind !== 'pres' || event.to !== 'attached' || event.isExpiry === true) return
    for (const { low, hi = low + 1 } of event.delseq ?? [])
      for (let seq = low; seq < hi; seq++) this.#deleted.add(seq)
    if (event.what !== 'react') return
    if (event.val === clearMark) this.reactions.delete(`${event.seq} ${event.act}`)
    else this.reactions.set(`${event.seq} ${event.act}`, event.val!)
  }
}
