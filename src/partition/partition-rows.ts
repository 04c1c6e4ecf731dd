import { decodeMessage, messageFacts, messageKey } from '../chat/message-row.ts'
import type { StoredMessage } from '../chat/message-row.ts'
import { messageFinder } from '../chat/find-text.ts'
import { repeatMs, rereadMessages } from '../chat/repeats.ts'
import type { Row } from '../chat/entity.ts'
import { rowsPerStep } from '../chat/open.ts'
import type { HistoryPart } from '../chat/outcome.ts'
import { tables } from '../chat/tables.ts'
import { decodeHead, emptyHead, encodeHead, selfKeys } from '../chat/topic-rows.ts'
import type { GroupId } from '../ids/group-id.ts'
import { groupPrefix } from '../ids/group-id.ts'
import { topicFromKey } from '../ids/topic-key.ts'
import { limits } from '../limits.ts'
import type { Index } from '../raft/entry.ts'
import { keyAfter } from '../store/keys.ts'
import { withoutBlocks } from '../store/message-blocks.ts'
import type { Store } from '../store/store.ts'
import { knowEffects } from './effect.ts'
import { RemovedRows } from './removed-rows.ts'
import {
  appliedKey,
  behindEntity,
  conversationRange,
  counterValue,
  entityOf,
  rowKey,
  rowKeyOffset,
  tableRange,
} from './rows.ts'
import { Unwritten } from './unwritten.ts'

/** A message of history with its number. */
export interface PastMessage {
  readonly seq: number
  readonly message: StoredMessage
  /** The size of its row. */
  readonly bytes: number
}

export interface PastPage {
  readonly messages: readonly PastMessage[]
  /** If the page was cut: the last number that it covers. Null if it is complete. */
  readonly cutAt: number | null
  /** Of all messages that were read for it. */
  readonly bytes: number
}

/** A topic with messages, as a walk through all of them finds it. */
export interface FoundConversation {
  readonly name: string
  /** Continue the walk behind this key. */
  readonly after: Uint8Array
}

/** As `sweepOf` takes them, and whether rows of deleted messages are left. */
export interface SweepRows {
  readonly head: Uint8Array
  readonly times: Uint8Array | undefined
  readonly isErasing: boolean
}

/**
 * The latest messages that are read first when a topic is opened. Most topics have fewer recent ones.
 */
const firstLatest = 6
/** How many times as many each further step reads. Not more, because a short burst looks like a busy topic at first. */
const minGrowth = 3
const maxGrowth = 16
/** Bytes of all of them; the last one may pass them. */
const latestBytes = 256 * 1024

/**
 * The rows of a partition in the node's store. Writes committed effects together with the applied
 * index, and reads entities and history.
 */
export class PartitionRows {
  readonly prefix: Uint8Array
  readonly #id: GroupId
  readonly #store: Store
  readonly #onApplied: (index: Index) => void
  #applied: Index
  #unwritten: Unwritten | null = null
  readonly #removed: RemovedRows
  #waiting: { index: Index; wake: () => void }[] = []
  /** Others than those in `#waiting` who want everything to be written at once. */
  #hasty = 0

  constructor(id: GroupId, store: Store, applied: Index, onApplied: (index: Index) => void) {
    this.#id = id
    this.prefix = groupPrefix(id)
    this.#store = store
    this.#removed = new RemovedRows(store)
    this.#applied = applied
    this.#onApplied = onApplied
  }

  /** The applied index in the store; 0 for a new partition. */
  static async readApplied(id: GroupId, store: Store): Promise<Index> {
    const value = await store.get(join(groupPrefix(id), appliedKey))
    if (value === undefined) return 0
    const view = new DataView(value.buffer, value.byteOffset, value.byteLength)
    return view.getUint32(0) * 2 ** 32 + view.getUint32(4)
  }

  /** Sets the applied index that the rows stand for. It is durable with the next sync. */
  static writeApplied(id: GroupId, store: Store, index: Index): Promise<void> {
    return store.write([{ key: join(groupPrefix(id), appliedKey), value: counterValue(index) }])
  }

  get applied(): Index {
    return this.#applied
  }

  /**
   * Writes the effects of committed entries together with `index` as the applied index, atomically. The log has it all,
   * so this may wait for the rows of other entries, unless it `isUrgent` or somebody waits for it. Throws NewerFormat.
   */
  write(payloads: readonly Uint8Array[], index: Index, isUrgent: boolean): void {
    let bytes = 0
    for (const payload of payloads) {
      knowEffects(payload)
      bytes += payload.length
    }
    const store = this.#store
    const open = this.#unwritten
    if (open !== null && store.growLater?.(open, bytes) === true) open.add(payloads, index)
    else this.#begin(payloads, index, bytes)
    if (isUrgent || this.#hasty > 0 || this.#waiting.length > 0) store.hurry?.()
  }

  /** Begins a write that later entries may join. */
  #begin(payloads: readonly Uint8Array[], index: Index, bytes: number): void {
    const store = this.#store
    const removed: Uint8Array[] = []
    const unwritten = new Unwritten(this.prefix, (key) => removed.push(key))
    this.#unwritten = unwritten
    unwritten.add(payloads, index)
    const written =
      store.writeLater?.(unwritten, bytes) ?? store.write(withoutBlocks(unwritten.take()))
    written.then(
      () => {
        this.#applied = unwritten.index
        this.#onApplied(unwritten.index)
        if (this.#waiting.length > 0) this.#wake()
        if (removed.length > 0) this.#noteRemoved(removed)
      },
      () => {
        // The store has reported the error to its onFatal, which stops the node.
      },
    )
  }

  /** A snapshot has replaced the rows: read the applied index again. */
  async reread(): Promise<void> {
    this.#applied = await PartitionRows.readApplied(this.#id, this.#store)
    this.#wake()
  }

  /** Calls `then` when the store has applied everything up to `index`. */
  whenApplied(index: Index, then: () => void): void {
    if (this.#applied >= index) return then()
    this.#waiting.push({ index, wake: then })
    this.#store.hurry?.()
  }

  /** From now on everything is written at once, until you call the result. */
  hasten(): () => void {
    this.#hasty++
    this.#store.hurry?.()
    return () => void this.#hasty--
  }

  /**
   * Reads what `openEntity` needs: all tables below messages, and the latest messages if some are new enough
   * to be sent again. `now`: ms.
   */
  async readEntity(entity: Uint8Array, now: number): Promise<Row[]> {
    const rows = await this.belowMessages(entity)
    if (!rows.some((row) => row.table === tables.producer)) return rows // nobody has published here
    const head = rows.find((row) => row.table === tables.self && row.key.length === 0)
    if (head === undefined) return rows
    const { touched, seq, swept } = decodeHead(head.value)
    if (touched + repeatMs <= now) return rows
    const most = Math.min(rereadMessages, seq + 1 - swept) // else LevelDB steps over all trimmed ones
    return rows.concat(await this.#latest(entity, now - repeatMs, most))
  }

  /** The row of the table `self` with the empty key, if there is one. */
  async firstRow(entity: Uint8Array): Promise<Row[]> {
    const gte = join(this.prefix, tableRange(entity, tables.self, tables.self).gte)
    return (await this.#store.range({ gte, lt: keyAfter(gte) })).map((row) => this.#row(row))
  }

  /** As `Store.verify`, for all rows of an entity. */
  async verify(entity: Uint8Array): Promise<void> {
    const { gte, lt } = tableRange(entity, 0, 0xff)
    await this.#store.verify?.({ gte: join(this.prefix, gte), lt: join(this.prefix, lt) })
  }

  /** They may be very many, so each turn takes a bounded number. Nobody writes them meanwhile: the entity is not open. */
  async belowMessages(entity: Uint8Array): Promise<Row[]> {
    const range = tableRange(entity, 0, tables.stop)
    const lt = join(this.prefix, range.lt)
    const rows: Row[] = []
    for (let gte = join(this.prefix, range.gte); ;) {
      const found = await this.#store.range({ gte, lt, limit: rowsPerStep })
      for (const row of found) rows.push(this.#row(row))
      if (found.length < rowsPerStep) return rows
      gte = keyAfter(found[rowsPerStep - 1]![0])
    }
  }

  /** The latest messages back to `since` (ms) and some before, newest first. */
  async #latest(entity: Uint8Array, since: number, most: number): Promise<Row[]> {
    const { gte, lt } = tableRange(entity, tables.messages, tables.messages + 1)
    const from = join(this.prefix, gte)
    let before = join(this.prefix, lt)
    const latest: Row[] = []
    let maxBytes = latestBytes
    for (let step = firstLatest; latest.length < most;) {
      const limit = Math.min(step, most - latest.length)
      const found = await this.#store.range({
        gte: from,
        lt: before,
        reverse: true,
        limit,
        maxBytes,
      })
      latest.push(...found.map((row) => this.#row(row)))
      const oldest = found.at(-1)
      if (oldest === undefined || found.length < limit) break
      const { ts } = messageFacts(oldest[1])
      if (ts <= since) break
      // Clients wait for each step, and one costs as much as dozens of rows. So take what the pace of these suggests.
      const msEach = Math.max(1, messageFacts(latest[0]!.value).ts - ts) / latest.length
      const expected = Math.ceil((ts - since) / msEach)
      step = Math.min(Math.max(expected, minGrowth * step), maxGrowth * step)
      before = oldest[0]
      maxBytes -= found.reduce((sum, [, value]) => sum + value.length, 0)
      if (maxBytes <= 0) break
    }
    return latest
  }

  /** Reads the rows of an entity from the tables in [from, to). */
  async read(
    entity: Uint8Array,
    from: number,
    to: number,
    part: { reverse?: boolean; limit?: number; maxBytes?: number } = {},
  ): Promise<Row[]> {
    const { gte, lt } = tableRange(entity, from, to)
    const range = { gte: join(this.prefix, gte), lt: join(this.prefix, lt) }
    const found = await this.#store.range({ ...range, ...part })
    return found.map((row) => this.#row(row))
  }

  #row([key, value]: readonly [Uint8Array, Uint8Array]): Row {
    const offset = this.prefix.length + rowKeyOffset
    return { table: key[offset - 1] ?? 0, key: key.subarray(offset), value }
  }

  /**
   * Reads a page of history, newest first. Hidden messages do not count towards the limit, nor do those that are not
   * searched for. The page ends with the message that brings what was read to `maxBytes`.
   */
  async history(entity: Uint8Array, part: HistoryPart, maxBytes = Infinity): Promise<PastPage> {
    const messages: PastMessage[] = []
    const isFound = part.search === undefined ? null : messageFinder(part.search, part.from)
    let bytes = 0
    for (let i = part.ranges.length - 1; i >= 0 && messages.length < part.limit; i--) {
      const [low, high] = part.ranges[i] ?? [0, 0]
      let before = high
      while (before > low && messages.length < part.limit) {
        const left = maxBytes - bytes
        if (left <= 0) return { messages, cutAt: before, bytes }
        const limit = isFound === null ? part.limit - messages.length : limits.searchedMessages
        const page = await this.#page(entity, low, before, { limit, maxBytes: left, reverse: true })
        for (const past of page) {
          before = past.seq
          bytes += past.bytes
          if (within(part.hidden, past.seq) || isFound?.(past.message) === false) continue
          if (messages.push(past) === part.limit) break
        }
        if (page.length === 0) break
      }
    }
    return { messages, cutAt: null, bytes }
  }

  /**
   * Reads the messages of [low, high), oldest first: at most `limit`, up to the one that brings
   * them to `maxBytes`.
   */
  async ascending(
    entity: Uint8Array,
    low: number,
    high: number,
    { limit, maxBytes = Infinity }: { limit: number; maxBytes?: number | undefined },
  ): Promise<PastPage> {
    const messages = await this.#page(entity, low, high, { limit, maxBytes, reverse: false })
    const last = messages[messages.length - 1]?.seq ?? high
    const bytes = messages.reduce((sum, past) => sum + past.bytes, 0)
    return { messages, cutAt: last + 1 < high ? last : null, bytes }
  }

  /**
   * Finds the first topic with messages behind `after`. Returns null if
   * there is none. This is one short read.
   */
  async nextConversation(after: Uint8Array): Promise<FoundConversation | null> {
    const [row] = await this.#store.range({
      gte: join(this.prefix, after),
      lt: join(this.prefix, conversationRange.lt),
      limit: 1,
    })
    if (row === undefined) return null
    const entity = entityOf(row[0].subarray(this.prefix.length))
    return { name: topicFromKey(entity), after: behindEntity(entity) }
  }

  /** At most `limit` rows of [gte, lt), without the prefix of the partition in their keys. */
  async between(
    gte: Uint8Array,
    lt: Uint8Array,
    part: { readonly limit: number; readonly reverse?: boolean },
  ): Promise<(readonly [Uint8Array, Uint8Array])[]> {
    const range = { gte: join(this.prefix, gte), lt: join(this.prefix, lt), ...part }
    const found = await this.#store.range(range)
    return found.map(([key, value]) => [key.subarray(this.prefix.length), value])
  }

  /**
   * The rows of a topic that tell when it needs a sweep, all of one moment. They are read as a range. Most topics lack two of them,
   * and LevelDB merges a table with the next level after some hundred `get`s that it could not answer from it.
   */
  async sweepRows(entity: Uint8Array): Promise<SweepRows> {
    const rows = await this.read(entity, tables.self, tables.self + 1)
    const valueOf = (key: Uint8Array) => rows.find((it) => Buffer.compare(it.key, key) === 0)?.value
    return {
      head: valueOf(selfKeys.head) ?? encodeHead(emptyHead()),
      times: valueOf(selfKeys.times),
      isErasing: valueOf(selfKeys.erasing) !== undefined,
    }
  }

  /** The values of rows that are no messages, by their keys inside the partition. Undefined: not stored. */
  at(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#store.getMany(keys.map((key) => join(this.prefix, key)))
  }

  async #page(
    entity: Uint8Array,
    low: number,
    high: number,
    { limit, maxBytes, reverse }: { limit: number; maxBytes: number; reverse: boolean },
  ): Promise<PastMessage[]> {
    const found = await this.#store.range({
      gte: join(this.prefix, rowKey(entity, tables.messages, messageKey(low))),
      lt: join(this.prefix, rowKey(entity, tables.messages, messageKey(high))),
      reverse,
      limit: Math.min(limit, high - low), // else LevelDB steps over all removed ones beyond the range
      ...(maxBytes === Infinity ? {} : { maxBytes }),
    })
    const offset = this.prefix.length + rowKeyOffset
    return found.map(([key, value]) => {
      const view = new DataView(key.buffer, key.byteOffset + offset, 8)
      const seq = view.getUint32(0) * 2 ** 32 + view.getUint32(4)
      return { seq, message: decodeMessage(value), bytes: value.length }
    })
  }

  /** Only messages count: other rows are overwritten in place. */
  #noteRemoved(keys: readonly Uint8Array[]): void {
    this.#removed.add(keys).catch(() => {
      // A failure here only wastes space. If the disk is to blame, the next write reports it.
    })
  }

  #wake(): void {
    const ready = this.#waiting.filter((waiter) => waiter.index <= this.#applied)
    if (ready.length === 0) return
    this.#waiting = this.#waiting.filter((waiter) => waiter.index > this.#applied)
    for (const { wake } of ready) wake()
  }
}

function within(ranges: readonly (readonly [number, number])[], seq: number): boolean {
  for (const [low, high] of ranges) if (seq >= low && seq < high) return true
  return false
}

function join(prefix: Uint8Array, key: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(prefix.length + key.length)
  bytes.set(prefix, 0)
  bytes.set(key, prefix.length)
  return bytes
}
