import { readdir, readFile, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32c } from '../checksum/crc.ts'
import { Varints } from './varints.ts'

/*
 * LevelDB's manifest and its write-ahead logs are rows of records in blocks of 32 KiB, in pieces with a head of 7 bytes:
 * checksum, length (2 bytes), place in the record (1: all of it, 2: its beginning, 3: its middle, 4: its end).
 * LevelDB documents it as its log format.
 */
export const recordBlockBytes = 32 * 1024
const headBytes = 7
const [whole, beginning, , end] = [1, 2, 3, 4]
const [oldestWalTag, removedTableTag, newTableTag] = [2, 6, 7]
/** Behind each of our keys LevelDB stores the number and the kind of its write. */
export const keyTrailerBytes = 8
/** LevelDB stores checksums rotated, and with this added. */
const maskDelta = 0xa282ead8

/** What LevelDB will go by when it is opened next. */
export interface LevelManifest {
  readonly name: string
  /** The number of the write-ahead log with which an opening begins. */
  readonly oldestWal: number
  /** The numbers of those from there on that are in the folder, in order. */
  readonly wals: readonly number[]
  /** The numbers of all table files that it has ever named. Each was synced before. */
  readonly tables: ReadonlySet<number>
  /** Those of them that LevelDB has not merged into others. */
  readonly inUse: ReadonlySet<number>
  /** Keys with which one table has ended and the next has begun (split-keys.ts), as {@link PlacedTable} has them. */
  readonly splitKeys: ReadonlySet<string>
}

/** A table file, and where LevelDB has it. */
export interface PlacedTable {
  readonly number: number
  readonly level: number
  readonly bytes: number
  /** Its first and its last key, with one character for each byte. */
  readonly first: string
  readonly last: string
}

/** One record of a manifest. A table that moves to another level is removed, and then added. */
export interface ManifestEdit {
  oldestWal: number | null
  readonly removed: number[]
  readonly added: PlacedTable[]
}

/** Null: the store is new, or its manifest is missing or makes no sense, which LevelDB says itself. */
export async function readManifest(dir: string): Promise<LevelManifest | null> {
  const names = await readdir(dir)
  if (!names.includes('CURRENT')) return null
  const name = await manifestName(dir)
  const said = names.includes(name) ? sumOf(await readFile(join(dir, name))) : null
  if (said === null) return null
  const logs = names.flatMap((it) => /^(\d+)\.log$/.exec(it)?.[1] ?? []).map(Number)
  return {
    ...said,
    name,
    wals: logs.filter((it) => it >= said.oldestWal).toSorted((a, b) => a - b),
  }
}

/**
 * A loss of power may tear the record that LevelDB was adding to its manifest, and LevelDB then refuses to open. This cuts it off.
 * LevelDB deletes files only when their record is synced. So if one is missing that the rest needs, this is damage, and stays.
 */
export async function cutTornManifest(dir: string): Promise<void> {
  const names = new Set(await readdir(dir))
  const name = names.has('CURRENT') ? await manifestName(dir) : ''
  if (!names.has(name)) return
  const manifest = await readFile(join(dir, name))
  const bytes = soundBytes(manifest)
  const rest = bytes < manifest.length ? sumOf(manifest.subarray(0, bytes)) : null
  if (rest === null) return
  const needed = [walName(rest.oldestWal), ...[...rest.inUse].map(tableName)]
  if (needed.every((it) => names.has(it))) await truncate(join(dir, name), bytes)
}

/** LevelDB begins a new manifest with each opening. */
export async function manifestName(dir: string): Promise<string> {
  return (await readFile(join(dir, 'CURRENT'), 'utf8')).trim()
}

export function tableName(table: number): string {
  return `${String(table).padStart(6, '0')}.ldb`
}

export function walName(wal: number): string {
  return `${String(wal).padStart(6, '0')}.log`
}

export function levelChecksum(bytes: Uint8Array): number {
  const crc = crc32c(bytes)
  return (((crc >>> 15) | (crc << 17)) + maskDelta) >>> 0
}

function sumOf(manifest: Buffer): Omit<LevelManifest, 'name' | 'wals'> | null {
  let oldestWal: number | null = null
  const [tables, inUse, splitKeys] = [new Set<number>(), new Set<number>(), new Set<string>()]
  try {
    for (const [record] of recordsOf(manifest)) {
      const edit = editOf(record)
      oldestWal = edit.oldestWal ?? oldestWal
      for (const table of edit.removed) inUse.delete(table)
      let before: string | null = null
      for (const { number: table, first, last } of edit.added) {
        for (const set of [tables, inUse]) set.add(table)
        if (first === before) splitKeys.add(first)
        before = last
      }
    }
  } catch (error) {
    if (error instanceof RangeError) return null
    throw error
  }
  return oldestWal === null ? null : { oldestWal, tables, inUse, splitKeys }
}

/** Throws RangeError if the record makes no sense. */
export function editOf(record: Buffer): ManifestEdit {
  const edit: ManifestEdit = { oldestWal: null, removed: [], added: [] }
  const reader = new Varints(record)
  const key = (): string => {
    const length = reader.next()
    reader.at += length
    return record.toString('latin1', reader.at - length, reader.at - keyTrailerBytes)
  }
  while (reader.at < record.length) {
    const tag = reader.next()
    const pass = fieldsOf[tag]
    if (tag === oldestWalTag) edit.oldestWal = reader.next()
    else if (tag === removedTableTag) edit.removed.push(tableBehindLevel(reader))
    else if (tag === newTableTag) {
      const [level, table, size] = [reader.next(), reader.next(), reader.next()]
      edit.added.push({ number: table, level, bytes: size, first: key(), last: key() })
    } else if (pass === undefined) throw new RangeError(`the manifest has the unknown tag ${tag}`)
    else pass(reader)
  }
  return edit
}

function tableBehindLevel(reader: Varints): number {
  number(reader)
  return reader.next()
}

const number = (reader: Varints): void => void reader.next()
const bytes = (reader: Varints): void => {
  const length = reader.next()
  reader.at += length
}

/** How to pass over the other parts of a manifest's record, by their tags. */
const fieldsOf: Readonly<Record<number, (reader: Varints) => void>> = {
  1: bytes, // name of the order of keys
  3: number, // next file
  4: number, // last sequence
  5: (it) => (number(it), bytes(it)), // level and key where a compaction goes on
  9: number, // previous log
}

/**
 * Yields each record from the byte `from` on, and where it ends. `file` begins with a block. Ends with the last whole record. What
 * is damaged before, LevelDB finds itself.
 */
export function* recordsOf(file: Buffer, from = 0): Generator<[record: Buffer, end: number]> {
  let pieces: Buffer[] = []
  for (let at = from; at + headBytes <= file.length;) {
    const left = recordBlockBytes - (at % recordBlockBytes)
    const length = file.readUInt16LE(at + 4)
    const kind = file[at + 6] ?? 0
    if (left < headBytes || kind === 0) {
      at += left // the rest of a block is empty
      continue
    }
    const piece = file.subarray(at + headBytes, at + headBytes + length)
    if (piece.length < length) return
    at += headBytes + length
    if (kind === whole || kind === beginning) pieces = []
    pieces.push(piece)
    if (kind === whole || kind === end) yield [Buffer.concat(pieces), at]
  }
}

/** The length of the records before the first that is not as it was written. */
function soundBytes(file: Buffer): number {
  let sound = 0
  for (let at = 0; at + headBytes <= file.length;) {
    const next = at + headBytes + file.readUInt16LE(at + 4)
    const kind = file[at + 6]
    if (file.readUInt32LE(at) !== levelChecksum(file.subarray(at + 6, next))) break
    if (kind === whole || kind === end) sound = next
    const left = recordBlockBytes - (next % recordBlockBytes)
    at = left < headBytes ? next + left : next
  }
  return sound
}
