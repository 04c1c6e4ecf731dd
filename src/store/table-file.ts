import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import crc32c from 'crc-32/crc32c.js'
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

interface Place {
  readonly offset: number
  readonly size: number
}

/**
 * Yields after each block, so that the caller may rest: null if it is as it was written, otherwise what is wrong. A file without a footer is
 * still being written, and yields nothing.
 */
export function* checkTable(file: Buffer): Generator<string | null> {
  const footer = file.subarray(-footerBytes)
  if (footer.length < footerBytes || !footer.subarray(-magic.length).equals(magic)) return
  const reader = new Varints(footer)
  for (const index of [placeAt(reader), placeAt(reader)]) {
    const fault = faultIn(file, index)
    yield fault
    if (fault !== null) return
    for (const block of placesIn(contentOf(file, index))) yield faultIn(file, block)
  }
}

/** Reads all table files of a folder, and says what is wrong with the first that is not as it was written. Null: all are. */
export async function damagedTable(dir: string): Promise<string | null> {
  for (const name of (await readdir(dir)).filter((it) => it.endsWith('.ldb'))) {
    for (const fault of checkTable(await readFile(join(dir, name)))) {
      if (fault !== null) return `${name}: ${fault}`
    }
  }
  return null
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

/** An index block: entries of `shared, rest, length, rest of the key, value`, then the offsets of some of them, and how many. */
function* placesIn(block: Buffer): Generator<Place> {
  const restarts = block.readUInt32LE(block.length - 4)
  const end = block.length - 4 - 4 * restarts
  const reader = new Varints(block)
  while (reader.at < end) {
    reader.next()
    const keyBytes = reader.next()
    reader.next()
    reader.at += keyBytes
    yield placeAt(reader)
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
