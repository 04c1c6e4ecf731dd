import { assert } from '../assert.ts'
import { tables } from '../chat/tables.ts'
import { lastOfLive } from '../chat/topic-rows.ts'
import type { Index } from '../raft/entry.ts'
import type { LaterWrite, NewMessageRows, Op } from '../store/store.ts'
import { EffectReader } from './effect.ts'
import { appliedKey, counterValue, isEntityRow, rowKeyOffset } from './rows.ts'

const messageKeyBytes = rowKeyOffset + 8

/**
 * Committed entries of one partition that the store has not taken yet. They stay the bytes that they are until its batch
 * begins, and then become as few writes as they can.
 */
export class Unwritten implements LaterWrite {
  /** Of the last entry. */
  index: Index = 0
  #isTaken = false
  readonly #prefix: Uint8Array
  readonly #onRemoved: (key: Uint8Array) => void
  readonly #payloads: Uint8Array[] = []

  /** `prefix`: of the partition's keys in the store. `onRemoved`: gets the key of each message that is removed. */
  constructor(prefix: Uint8Array, onRemoved: (key: Uint8Array) => void) {
    this.#prefix = prefix
    this.#onRemoved = onRemoved
  }

  add(payloads: readonly Uint8Array[], index: Index): void {
    assert(!this.#isTaken, 'PARTITION-5', { index })
    for (const payload of payloads) this.#payloads.push(payload)
    this.index = index
  }

  /** The effects of all entries, and last the applied index. */
  take(): (Op | NewMessageRows)[] {
    this.#isTaken = true
    const writes = new Writes(this.#prefix, this.#onRemoved, this.#payloads.length > 1)
    for (const payload of this.#payloads.splice(0)) writes.add(new EffectReader(payload))
    const key = Buffer.concat([this.#prefix, appliedKey])
    writes.all.push({ key, value: counterValue(this.index) })
    return writes.all
  }
}

/** Turns effects into writes. Of rows other than messages only the last value is left. */
class Writes {
  readonly all: (Op | NewMessageRows)[] = []
  readonly #prefix: Uint8Array
  readonly #onRemoved: (key: Uint8Array) => void
  /** Such rows by the hashes of their keys. If two keys have the same, both are written. Null: no key comes twice. */
  readonly #rows: Map<number, { readonly key: Uint8Array; value: Uint8Array | null }> | null
  /** The latest new messages, which the next one may follow. */
  #messages: { readonly key: Uint8Array; readonly values: Uint8Array[] } | null = null
  /** That of their topic. It is the same object in all entries. */
  #head: Op | null = null
  #nextSeq = 0

  constructor(prefix: Uint8Array, onRemoved: (key: Uint8Array) => void, mayRepeat: boolean) {
    this.#prefix = prefix
    this.#onRemoved = onRemoved
    this.#rows = mayRepeat ? new Map() : null
  }

  /**
   * A topic writes its head before its new messages. If that head is live and counts a message, no publish can ever have
   * the same number again; and the restore of a whole cluster, whose entries look the same, only ever repeats itself. Other
   * messages come from a backup into a deleted topic, and may meet whatever was there.
   */
  add(effect: EffectReader): void {
    const { data } = effect
    let head: Op | null = null
    /** The last message that the head counts. -1: not read yet. */
    let last = -1
    /** Where the key of the head begins. */
    let headAt = 0
    while (effect.next()) {
      const { keyAt, keyBytes } = effect
      const table = isEntityRow(data, keyAt) ? data[keyAt + rowKeyOffset - 1] : undefined
      if (table !== tables.messages || keyBytes !== messageKeyBytes) {
        const row = this.#row(effect)
        if (table !== tables.self || keyBytes !== rowKeyOffset) continue
        head = row
        headAt = keyAt
        last = -1
      } else if (head?.value && !effect.isRemoval && effect.beginsAs(headAt, rowKeyOffset - 1)) {
        if (last < 0) last = lastOfLive(head.value)
        if (effect.lastNumber <= last) this.#newMessage(effect, head)
        else this.#otherMessage(effect)
      } else this.#otherMessage(effect)
    }
  }

  #row(effect: EffectReader): Op {
    const value = effect.value()
    const hash = this.#rows === null ? 0 : effect.keyHash()
    const known = this.#rows?.get(hash)
    const { keyBytes } = effect
    const isSame = known?.key.length === this.#prefix.length + keyBytes
    if (isSame && this.#begins(known.key, effect)) {
      known.value = value
      return known
    }
    const row = { key: effect.key(this.#prefix), value }
    this.#rows?.set(hash, row)
    this.all.push(row)
    return row
  }

  #newMessage(effect: EffectReader, head: Op): void {
    const seq = effect.lastNumber
    const value = effect.value() as Uint8Array
    const messages = this.#messages
    if (messages !== null && seq === this.#nextSeq && head === this.#head) {
      messages.values.push(value)
    } else {
      this.#messages = { key: effect.key(this.#prefix), values: [value] }
      this.#head = head
      this.all.push(this.#messages)
    }
    this.#nextSeq = seq + 1
  }

  #otherMessage(effect: EffectReader): void {
    const op = { key: effect.key(this.#prefix), value: effect.value() }
    this.all.push(op)
    this.#messages = null // no later message may be written before this one
    if (op.value === null) this.#onRemoved(op.key)
  }

  /** True if `key` begins with that of the effect, behind the prefix. */
  #begins(key: Uint8Array, { data, keyAt, keyBytes }: EffectReader): boolean {
    const from = this.#prefix.length
    for (let i = 0; i < keyBytes; i++) if (key[from + i] !== data[keyAt + i]) return false
    return true
  }
}
