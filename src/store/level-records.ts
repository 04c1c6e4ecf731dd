import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { StoreDamaged } from './damage.ts'
import { Varints } from './varints.ts'

/*
 * LevelDB takes the end of its manifest and of its write-ahead logs for what a crash has left. If somebody cut them, it opens an older
 * state, or one with a hole, and says nothing. What only a kill has interrupted has no such end, so that can be told here.
 *
 * Both are rows of records in blocks of 32 KiB, in pieces with a head of 7 bytes: checksum, length (2 bytes), place in the record
 * (1: all of it, 2: its beginning, 3: its middle, 4: its end). LevelDB documents it as its log format.
 */
const blockBytes = 32 * 1024
const headBytes = 7
const [whole, beginning, , end] = [1, 2, 3, 4]

/**
 * True if the store in `dir` has lost writes that LevelDB does not miss, and that were not synced. Throws StoreDamaged if it has lost
 * others. Call it before an opening, and only if the machine has not lost power since the last run.
 */
export async function hasLostWrites(dir: string): Promise<boolean> {
  const names = await readdir(dir)
  if (!names.includes('CURRENT')) return false // the store is new
  const manifest = (await readFile(join(dir, 'CURRENT'), 'utf8')).trim()
  if (!names.includes(manifest)) return false // LevelDB says so itself
  const oldest = oldestLog(await readFile(join(dir, manifest)))
  if (oldest === null) return false
  const logs = names.flatMap((name) => /^(\d+)\.log$/.exec(name)?.[1] ?? [])
  const needed = logs.filter((it) => Number(it) >= oldest).toSorted((a, b) => Number(a) - Number(b))
  // A log is removed only when the manifest names a later one.
  if (Number(needed[0]) !== oldest) {
    throw new StoreDamaged(`${manifest} was cut, or ${oldest}.log is missing`)
  }
  let next: number | null = null
  for (const number of needed) {
    for (const batch of recordsOf(await readFile(join(dir, `${number}.log`)))) {
      const first = Number(batch.readBigUInt64LE(0))
      if (next !== null && first !== next) return true
      next = first + batch.readUInt32LE(8)
    }
  }
  return false
}

/** The number of the write-ahead log with which an opening begins. Null: LevelDB does not know all of it either, and says so. */
function oldestLog(manifest: Buffer): number | null {
  let log: number | null = null
  for (const edit of recordsOf(manifest)) {
    const reader = new Varints(edit)
    while (reader.at < edit.length) {
      const tag = reader.next()
      const pass = fieldsOf[tag]
      if (tag === 2) log = reader.next()
      else if (pass === undefined) return null
      else pass(reader)
    }
  }
  return log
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
  7: (it) => (number(it), number(it), number(it), bytes(it), bytes(it)), // new file: level, number, size, first and last key
  9: number, // previous log
}

/** Ends with the last whole record. What is damaged before, LevelDB finds itself. */
function* recordsOf(file: Buffer): Generator<Buffer> {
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
