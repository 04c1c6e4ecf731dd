import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { mergedTables, readMerged } from './kept-tables.ts'
import { keyTrailerBytes, levelChecksum, readManifest } from './level-manifest.ts'
import { Varints } from './varints.ts'

/**
 * Verifies table files of LevelDB (`.ldb`), because LevelDB itself does not verify the checksums of what it reads for us: a flipped bit
 * comes back as data, or as an error by luck.
 *
 * A file is a row of blocks, then an index of those, then a footer with the places of the index and of a second one for filters. Behind
 * each block stand its type (0: plain, 1: Snappy) and a CRC-32C of both. LevelDB documents it as its table format.
 */
const footerBytes = 48
const magic = Buffer.from('57fb808b247547db', 'hex')
const snappy = 1

interface Place {
  readonly offset: number
  readonly size: number
}

/** No key of a block is below `first` or above `last`. */
export interface KeyBounds {
  readonly first: Uint8Array
  readonly last: Uint8Array
}

/**
 * Yields after each block, so that the caller may rest: null if it is as it was written, otherwise what is wrong. A file without a footer
 * yields nothing, unless it `wasInUse`: it may be unfinished, and LevelDB refuses to open it. But LevelDB goes on reading one that it has
 * opened before.
 */
export function* checkTable(file: Buffer, wasInUse = false): Generator<string | null> {
  const indexes = indexesOf(file)
  if (indexes.length === 0 && wasInUse) yield 'its footer is gone'
  for (const index of indexes) {
    const fault = faultIn(file, index)
    yield fault
    if (fault !== null) return
    for (const block of blocksIn(contentOf(file, index))) yield faultIn(file, block)
  }
}

/**
 * Fills each damaged block of rows with zeroes, which LevelDB reads as a block without rows, and says which keys these may have held.
 * Null: an index or a filter is damaged, so any row of the file may be hidden.
 */
export function emptyDamagedBlocks(file: Buffer): KeyBounds[] | null {
  const blocks = damagedBlocks(file)
  for (const { offset, size } of blocks ?? []) file.fill(0, offset, offset + size + 1)
  return blocks
}

/**
 * Says which rows may be wrong because LevelDB has merged this table: those that its damaged blocks held, and those among which
 * their keys now belong. Null: any may be.
 */
export function spoiledByMerge(file: Buffer): KeyBounds[] | null {
  if (indexesOf(file).length === 0) return null
  const widened = (block: Place & KeyBounds): KeyBounds => {
    let { first, last } = block
    for (const { key } of entriesIn(contentOf(file, block))) {
      if (key.compare(first) < 0) first = key
      if (key.compare(last) > 0) last = key
    }
    return { first, last }
  }
  try {
    return damagedBlocks(file)?.map(widened) ?? null
  } catch (error) {
    if (error instanceof RangeError) return null // nobody knows what LevelDB has made of it
    throw error
  }
}

/** Null: an index or a filter is damaged. */
function damagedBlocks(file: Buffer): (Place & KeyBounds)[] | null {
  const [filters, rows] = indexesOf(file)
  if (filters === undefined || rows === undefined) return []
  const isDamaged = (place: Place): boolean => faultIn(file, place) !== null
  if (isDamaged(filters) || isDamaged(rows)) return null
  if ([...blocksIn(contentOf(file, filters))].some(isDamaged)) return null
  const found: (Place & KeyBounds)[] = []
  let first: Uint8Array = new Uint8Array(0)
  for (const block of blocksIn(contentOf(file, rows))) {
    if (isDamaged(block)) found.push({ ...block, first })
    first = block.last
  }
  return found
}

/**
 * The table files of a store that is not open. One that the manifest does not name was still being written, so a loss of power may
 * have torn it anywhere, and LevelDB deletes it unread.
 */
export async function finishedTables(dir: string): Promise<string[]> {
  const named = (await readManifest(dir))?.tables
  const all = (await readdir(dir)).filter((name) => name.endsWith('.ldb'))
  return all.filter((name) => named?.has(parseInt(name, 10)) ?? true)
}

/**
 * Reads all finished tables of a folder, and the merged ones that are still kept. Says what is wrong with the first that is not as
 * it was written. Null: all are.
 */
export async function damagedTable(dir: string): Promise<string | null> {
  return (await firstDamaged(dir, await finishedTables(dir))) ?? damagedMergedTable(dir)
}

/** The same for the merged ones alone. */
export async function damagedMergedTable(
  dir: string,
  onUnreadable?: (error: unknown) => void,
): Promise<string | null> {
  for (const name of await mergedTables(dir)) {
    const file = await readMerged(join(dir, name), onUnreadable)
    const fault = file && firstFault(file, true)
    if (fault !== null) return `${name}: ${fault}`
  }
  return null
}

/** The same for these files in `dir`. */
export async function firstDamaged(dir: string, names: readonly string[]): Promise<string | null> {
  for (const name of names) {
    const fault = firstFault(await readFile(join(dir, name)), false)
    if (fault !== null) return `${name}: ${fault}`
  }
  return null
}

function firstFault(file: Buffer, wasInUse: boolean): string | null {
  for (const fault of checkTable(file, wasInUse)) if (fault !== null) return fault
  return null
}

/** The index of the filters, and that of the rows. None: the file has no footer. */
function indexesOf(file: Buffer): Place[] {
  const footer = file.subarray(-footerBytes)
  if (footer.length < footerBytes || !footer.subarray(-magic.length).equals(magic)) return []
  const reader = new Varints(footer)
  return [placeAt(reader), placeAt(reader)]
}

function placeAt(reader: Varints): Place {
  return { offset: reader.next(), size: reader.next() }
}

function faultIn(file: Buffer, { offset, size }: Place): string | null {
  const end = offset + size + 1
  if (end + 4 > file.length) return `a block at ${offset} is beyond the end`
  return levelChecksum(file.subarray(offset, end)) === file.readUInt32LE(end)
    ? null
    : `the checksum of the block at ${offset} is wrong`
}

function contentOf(file: Buffer, { offset, size }: Place): Buffer {
  const bytes = file.subarray(offset, offset + size)
  return file[offset + size] === snappy ? unsnap(bytes) : bytes
}

/** The entries of an index. Each `last` lies between the rows of its block and those of the next. */
function* blocksIn(index: Buffer): Generator<Place & { readonly last: Buffer }> {
  for (const { key, value } of entriesIn(index)) yield { last: key, ...placeAt(new Varints(value)) }
}

/**
 * A block is entries of `bytes shared with the key before, bytes of the rest, length of the value, rest of the key, value`, then the
 * offsets of those that share nothing, and how many.
 */
function* entriesIn(block: Buffer): Generator<{ readonly key: Buffer; readonly value: Buffer }> {
  const restarts = block.readUInt32LE(block.length - 4)
  const end = block.length - 4 - 4 * restarts
  const reader = new Varints(block)
  const take = (bytes: number): Buffer => block.subarray(reader.at, (reader.at += bytes))
  let key = Buffer.alloc(0)
  while (reader.at < end) {
    const [shared, keyBytes, valueBytes] = [reader.next(), reader.next(), reader.next()]
    key = Buffer.concat([key.subarray(0, shared), take(keyBytes)])
    yield { key: key.subarray(0, -keyTrailerBytes), value: take(valueBytes) }
  }
}

/** Snappy without its framing: the length, then literals and copies of what stands before. */
function unsnap(packed: Buffer): Buffer {
  const reader = new Varints(packed)
  const out = Buffer.alloc(reader.next())
  let to = 0
  while (reader.at < packed.length) {
    const tag = packed.readUInt8(reader.at++)
    const kind = tag & 3
    if (kind === 0) {
      const more = Math.max(0, (tag >> 2) - 59)
      const length = 1 + (more === 0 ? tag >> 2 : packed.readUIntLE(reader.at, more))
      reader.at += more
      to += packed.copy(out, to, reader.at, reader.at + length)
      reader.at += length
      continue
    }
    const length = kind === 1 ? ((tag >> 2) & 7) + 4 : (tag >> 2) + 1
    const bytes = kind === 3 ? 4 : kind
    const back = packed.readUIntLE(reader.at, bytes) + (kind === 1 ? (tag >> 5) << 8 : 0)
    reader.at += bytes
    for (let i = 0; i < length; i++, to++) out[to] = out[to - back] ?? 0
  }
  return out
}
