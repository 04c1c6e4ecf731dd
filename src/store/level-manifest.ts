import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Varints } from './varints.ts'

/*
 * LevelDB's manifest and its write-ahead logs are rows of records in blocks of 32 KiB, in pieces with a head of 7 bytes:
 * checksum, length (2 bytes), place in the record (1: all of it, 2: its beginning, 3: its middle, 4: its end).
 * LevelDB documents it as its log format.
 */
const blockBytes = 32 * 1024
const headBytes = 7
const [whole, beginning, , end] = [1, 2, 3, 4]
const [oldestWalTag, newTableTag] = [2, 7]

/** What LevelDB will go by when it is opened next. */
export interface LevelManifest {
  readonly name: string
  /** The number of the write-ahead log with which an opening begins. */
  readonly oldestWal: number
  /** The numbers of those from there on that are in the folder, in order. */
  readonly wals: readonly number[]
  /** The numbers of all table files that it has ever named. Each was synced before. */
  readonly tables: ReadonlySet<number>
}

/** Null: the store is new, or its manifest is missing or makes no sense, which LevelDB says itself. */
export async function readManifest(dir: string): Promise<LevelManifest | null> {
  const names = await readdir(dir)
  if (!names.includes('CURRENT')) return null
  const name = (await readFile(join(dir, 'CURRENT'), 'utf8')).trim()
  const said = names.includes(name) ? editsIn(await readFile(join(dir, name))) : null
  if (said === null) return null
  const logs = names.flatMap((it) => /^(\d+)\.log$/.exec(it)?.[1] ?? []).map(Number)
  return {
    ...said,
    name,
    wals: logs.filter((it) => it >= said.oldestWal).toSorted((a, b) => a - b),
  }
}

function editsIn(manifest: Buffer): Pick<LevelManifest, 'oldestWal' | 'tables'> | null {
  let oldestWal: number | null = null
  const tables = new Set<number>()
  try {
    for (const edit of recordsOf(manifest)) {
      const reader = new Varints(edit)
      while (reader.at < edit.length) {
        const tag = reader.next()
        const pass = fieldsOf[tag]
        if (tag === oldestWalTag) oldestWal = reader.next()
        else if (tag === newTableTag) tables.add(newTable(reader))
        else if (pass === undefined) return null
        else pass(reader)
      }
    }
  } catch (error) {
    if (error instanceof RangeError) return null // a record ends in the middle of a number
    throw error
  }
  return oldestWal === null ? null : { oldestWal, tables }
}

/** Reads level, number, size, first and last key, and returns the number. */
function newTable(reader: Varints): number {
  number(reader)
  const table = reader.next()
  for (const pass of [number, bytes, bytes]) pass(reader)
  return table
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
  6: (it) => (number(it), number(it)), // level and number of a removed file
  9: number, // previous log
}

/** Ends with the last whole record. What is damaged before, LevelDB finds itself. */
export function* recordsOf(file: Buffer): Generator<Buffer> {
  let pieces: Buffer[] = []
  for (let at = 0; at + headBytes <= file.length;) {
    const left = blockBytes - (at % blockBytes)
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
    if (kind === whole || kind === end) yield Buffer.concat(pieces)
  }
}
