import { assert } from '../assert.ts'
import { KeyWriter, keyAfter, readU64 } from './keys.ts'
import type { KeyRange, NewMessageRows, Op, Pair, RangeQuery } from './store.ts'

/*
 * Each row costs LevelDB time, however small it is. So the messages 16 n to 16 n + 15 of a topic share one row, a *block*,
 * if they are written together. Nobody outside this room sees blocks.
 *
 *     key of a message   group:u16 10 topic:17 80 number:u64       (partition/rows.ts)
 *     key of a block     the key of the message before its first, and 00
 *     value of a block   16 × length:u16, then the 16 values
 *
 * Where there is a block, single rows with its numbers do not count (STORE-10). Before one of its messages is changed or
 * removed, the block is split into single rows.
 */

const blockRows = 16
/** Larger messages stay single rows: to read or remove one of them, the whole block must be read. Bytes of all 16. */
const maxBlockBytes = 8 * 1024
/** Blocks that are split in one batch. */
const maxSplitBlocks = 64
/** So many rows are read in one step even if they may be blocks: a second step would cost more. */
const fewRows = 8
const allRows = 2 ** blockRows - 1
const lengthsBytes = 2 * blockRows
const numberAt = 21
const messageKeyBytes = numberAt + 8

/** True for keys of messages and of blocks, and for bounds between them. */
export function isNumbered(key: Uint8Array): boolean {
  return key.length >= messageKeyBytes && key[2] === 0x10 && key[numberAt - 1] === 0x80
}

function isMessageKey(key: Uint8Array): boolean {
  return key.length === messageKeyBytes && isNumbered(key)
}

function isBlockKey(key: Uint8Array): boolean {
  return key.length === messageKeyBytes + 1 && isNumbered(key)
}

/** The key of another message of the same topic. */
function withNumber(key: Uint8Array, number: number): Uint8Array {
  return new KeyWriter(messageKeyBytes).bytes(key.subarray(0, numberAt)).u64(number).key()
}

/** The key of the block that would hold this message. Null: there can be none. */
function blockKeyOf(key: Uint8Array): Buffer | null {
  const number = isNumbered(key) ? readU64(key, numberAt) : 0
  if (number < blockRows || !Number.isSafeInteger(number)) return null
  const before = number - (number % blockRows) - 1
  return new KeyWriter(messageKeyBytes + 1).bytes(key.subarray(0, numberAt)).u64(before).u8(0).key()
}

/** Null: they are too large. */
function joinBlock(values: readonly Uint8Array[]): Buffer | null {
  const bytes = values.reduce((sum, { length }) => sum + length, 0)
  if (bytes > maxBlockBytes) return null
  const block = Buffer.allocUnsafe(lengthsBytes + bytes)
  let at = lengthsBytes
  for (const [i, value] of values.entries()) {
    block.writeUInt16BE(value.length, 2 * i)
    block.set(value, at)
    at += value.length
  }
  return block
}

/** The messages of a block, ascending. */
function splitBlock(key: Uint8Array, block: Uint8Array): Pair[] {
  const first = readU64(key, numberAt) + 1
  let at = lengthsBytes
  const rows = Array.from({ length: blockRows }, (_, i): Pair => {
    const length = (block[2 * i] ?? 0) * 256 + (block[2 * i + 1] ?? 0)
    at += length
    return [withNumber(key, first + i), block.subarray(at - length, at)]
  })
  assert(at === block.length, 'STORE-10', { first, at, length: block.length })
  return rows
}

/** Reads rows of LevelDB as they are. Undefined for each that is not there. */
export type GetMany = (keys: Uint8Array[]) => Promise<(Uint8Array | undefined)[]>

/** The same writes, with a row for each message. */
export function withoutBlocks(writes: readonly (Op | NewMessageRows)[]): Op[] {
  const ops: Op[] = []
  for (const write of writes) {
    if ('values' in write) addMessages(ops, write, () => false)
    else ops.push(write)
  }
  return ops
}

/**
 * What LevelDB must write for `writes`. First `split` is called with bounded batches that change nothing for readers, and must
 * write them. Nothing else may be written meanwhile.
 */
export async function withBlocks(
  writes: readonly (Op | NewMessageRows)[],
  getMany: GetMany,
  split: (ops: readonly Op[]) => Promise<void>,
): Promise<Op[]> {
  const changed = changedBlocks(writes)
  const ops: Op[] = []
  const partly: Buffer[] = []
  for (const { key, rows } of changed.values()) {
    if (rows === allRows) ops.push({ key, value: null })
    else partly.push(key)
  }
  for (let at = 0; at < partly.length; at += maxSplitBlocks) {
    const singles = await splitting(partly.slice(at, at + maxSplitBlocks), getMany)
    if (singles.length > 0) await split(singles)
  }
  const isUnchanged = (block: Buffer): boolean =>
    changed.size === 0 || !changed.has(block.toString('latin1'))
  for (const write of writes) {
    if ('values' in write) addMessages(ops, write, isUnchanged)
    else ops.push(write)
  }
  return ops
}

/** A block that may exist, and those of its messages that are changed or removed: one bit each. */
interface ChangedBlock {
  readonly key: Buffer
  rows: number
}

function changedBlocks(writes: readonly (Op | NewMessageRows)[]): Map<string, ChangedBlock> {
  const changed = new Map<string, ChangedBlock>()
  for (const write of writes) {
    const key = 'values' in write || !isMessageKey(write.key) ? null : blockKeyOf(write.key)
    if (key === null) continue
    const name = key.toString('latin1')
    const block = changed.get(name) ?? { key, rows: 0 }
    block.rows |= 1 << ((write.key.at(-1) as number) % blockRows)
    changed.set(name, block)
  }
  return changed
}

/** Replaces those of the blocks that exist by single rows. */
async function splitting(keys: Buffer[], getMany: GetMany): Promise<Op[]> {
  const found = await getMany(keys)
  return keys.flatMap((key, i): Op[] => {
    const block = found[i]
    if (block === undefined) return []
    const rows = splitBlock(key, block).map(([own, value]) => ({ key: own, value }))
    return [{ key, value: null }, ...rows]
  })
}

function addMessages(
  ops: Op[],
  { key, values }: NewMessageRows,
  mayJoin: (block: Buffer) => boolean,
): void {
  if (values.length === 1) return void ops.push({ key, value: values[0] as Uint8Array })
  const first = readU64(key, numberAt)
  for (let i = 0; i < values.length;) {
    const single = withNumber(key, first + i)
    const isWhole = (first + i) % blockRows === 0 && i + blockRows <= values.length
    const block = isWhole ? blockKeyOf(single) : null
    const joined = block !== null && mayJoin(block) && joinBlock(values.slice(i, i + blockRows))
    if (joined) ops.push({ key: block, value: joined })
    else ops.push({ key: single, value: values[i] as Uint8Array })
    i += joined ? blockRows : 1
  }
}

/** Reads a range of LevelDB as it is: up to `count` rows with each call, and none at the end. */
export interface RawRows {
  next(count: number): Promise<Pair[]>
}

/** The ranges of LevelDB that hold the rows of a query, in its order: its own, and the block that may reach into it. */
export function rawRanges({ gte, lt, reverse = false }: RangeQuery): KeyRange[] {
  const first = isNumbered(gte) ? readU64(gte, numberAt) + (isMessageKey(gte) ? 0 : 1) : 0
  const block = Number.isSafeInteger(first) && first > 0 ? blockKeyOf(withNumber(gte, first)) : null
  if (block === null || Buffer.compare(block, gte) === 0) return [{ gte, lt }]
  const ranges = [
    { gte: block, lt: keyAfter(block) },
    { gte, lt },
  ]
  return reverse ? ranges.reverse() : ranges
}

/** Reads a range step by step, with messages in place of blocks. */
export class RowCursor {
  /** Those that have not been read to their end. */
  readonly #raw: RawRows[]
  readonly #range: KeyRange
  readonly #isReverse: boolean
  /** The last step found a block, or nothing is known yet. */
  #expectsBlocks: boolean
  /** Forwards: the key of the last message of the last block, until a row behind it was read. */
  #covered: Uint8Array | null = null
  /** Backwards: single messages, descending, whose block may still come. */
  #undecided: Pair[] = []

  /** `raw`: for each of the {@link rawRanges} of `query`. All must see the same moment. */
  constructor(raw: readonly RawRows[], query: RangeQuery) {
    this.#raw = [...raw]
    this.#range = query
    this.#isReverse = query.reverse ?? false
    this.#expectsBlocks = query.gte[numberAt - 1] === 0x80
  }

  /** About `count` rows, perhaps none. Null: the range has been read. */
  async next(count: number): Promise<Pair[] | null> {
    const [source] = this.#raw
    if (source === undefined) return this.#undecided.length > 0 ? this.#undecided.splice(0) : null
    const few = Math.max(Math.min(count, fewRows), Math.ceil(count / blockRows))
    const surplus = this.#undecided.length > 0 ? blockRows : 0
    const raw = await source.next((this.#expectsBlocks ? few : count) + surplus)
    if (raw.length === 0) {
      this.#raw.shift()
      return raw
    }
    this.#expectsBlocks = raw.some(([key]) => isBlockKey(key))
    return this.#isReverse ? this.#backwards(raw) : this.#forwards(raw)
  }

  #forwards(raw: Pair[]): Pair[] {
    if (!this.#expectsBlocks && this.#covered === null) return raw
    const rows: Pair[] = []
    for (const pair of raw) {
      if (isBlockKey(pair[0])) {
        const messages = splitBlock(...pair)
        this.#covered = (messages.at(-1) as Pair)[0]
        rows.push(...messages.filter(this.#isInside))
      } else if (this.#covered === null || Buffer.compare(pair[0], this.#covered) > 0) {
        this.#covered = null
        rows.push(pair)
      }
    }
    return rows
  }

  #backwards(raw: Pair[]): Pair[] {
    const rows = this.#undecided
    for (const pair of raw) {
      if (isBlockKey(pair[0])) {
        rows.length -= lastInBlock(rows, pair[0])
        rows.push(
          ...splitBlock(...pair)
            .filter(this.#isInside)
            .reverse(),
        )
      } else rows.push(pair)
    }
    const [last] = raw.at(-1) as Pair
    const block = isMessageKey(last) ? blockKeyOf(last) : null
    this.#undecided = block === null ? [] : rows.splice(rows.length - lastInBlock(rows, block))
    return rows
  }

  readonly #isInside = ([key]: Pair): boolean =>
    Buffer.compare(key, this.#range.gte) >= 0 && Buffer.compare(key, this.#range.lt) < 0
}

/** How many at the end of `rows` have the numbers of a block. They descend, and all stand behind its key. */
function lastInBlock(rows: readonly Pair[], block: Uint8Array): number {
  const end = withNumber(block, readU64(block, numberAt) + blockRows)
  return rows.length - 1 - rows.findLastIndex(([key]) => Buffer.compare(key, end) > 0)
}
