import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import crc32c from 'crc-32/crc32c.js'
import { readManifest } from './level-manifest.ts'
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
/** LevelDB stores checksums rotated, and with this added. */
const maskDelta = 0xa282ead8
/** Behind each of our keys LevelDB stores the number and the kind of its write. */
const keyTrailerBytes = 8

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
 * Yields after each block, so that the caller may rest: null if it is as it was written, otherwise what is wrong. A file without a footer is
 * still being written, and yields nothing.
 */
export function* checkTable(file: Buffer): Generator<string | null> {
  for (const index of indexesOf(file)) {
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
  const [filters, rows] = indexesOf(file)
  if (filters === undefined || rows === undefined) return []
  const isDamaged = (place: Place): boolean => faultIn(file, place) !== null
  if (isDamaged(filters) || isDamaged(rows)) return null
  if ([...blocksIn(contentOf(file, filters))].some(isDamaged)) return null
  const holes: KeyBounds[] = []
  let first: Uint8Array = new Uint8Array(0)
  for (const block of blocksIn(contentOf(file, rows))) {
    const last = block.key.subarray(0, -keyTrailerBytes)
    if (isDamaged(block)) {
      file.fill(0, block.offset, block.offset + block.size + 1)
      holes.push({ first, last })
    }
    first = last
  }
  return holes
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

/** Reads all finished tables of a folder, and says what is wrong with the first that is not as it was written. Null: all are. */
export async function damagedTable(dir: string): Promise<string | null> {
  for (const name of await finishedTables(dir)) {
    for (const fault of checkTable(await readFile(join(dir, name)))) {
      if (fault !== null) return `${name}: ${fault}`
    }
  }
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
  const crc = crc32c.buf(file.subarray(offset, end))
  const masked = (((crc >>> 15) | (crc << 17)) + maskDelta) >>> 0
  return masked === file.readUInt32LE(end)
    ? null
    : `the checksum of the block at ${offset} is wrong`
}

function contentOf(file: Buffer, { offset, size }: Place): Buffer {
  const bytes = file.subarray(offset, offset + size)
  return file[offset + size] === snappy ? unsnap(bytes) : bytes
}

/**
 * An index block: entries of `0, length of the key, length of the value, key, value`, then their offsets, and how many. Each key
 * lies between the rows of its block and those of the next.
 */
function* blocksIn(block: Buffer): Generator<Place & { readonly key: Buffer }> {
  const restarts = block.readUInt32LE(block.length - 4)
  const end = block.length - 4 - 4 * restarts
  const reader = new Varints(block)
  while (reader.at < end) {
    reader.next()
    const keyBytes = reader.next()
    reader.next()
    const key = block.subarray(reader.at, reader.at + keyBytes)
    reader.at += keyBytes
    yield { key, ...placeAt(reader) }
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
