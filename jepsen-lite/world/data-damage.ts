import {
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
} from 'node:fs'
import { basename, join, relative } from 'node:path'
import type { Random } from '../../src/ports.ts'
import { align, frameHeadBytes, frameMagic, readFrameHead } from '../../src/store/frame.ts'
import { readSegmentHead } from '../../src/store/segment.ts'
import { filesBelow } from './power-loss.ts'
import type { DamageKind } from './world.ts'

/** Log segments, tables and manifests of the store, its own log. Notes for people are left alone. */
const worthSpoiling = /\.seg$|\.ldb$|\.sst$|^MANIFEST-\d+$|^CURRENT$|\d+\.log$/
/** Where the server puts damaged files. */
const aside = /^damaged-/
const sectorBytes = 512

/**
 * Spoils one file below `folder`, of a node that is down, inside what was written: flips a bit,
 * zeroes a sector, cuts the end off, or removes the file. Tells the file and the place. Rejects when there is none.
 */
export function damage(folder: string, random: Random, kind: DamageKind): string {
  const files = filesBelow(folder)
    .filter((path) => worthSpoiling.test(basename(path)) && !aside.test(relative(folder, path)))
    .map((path) => ({ path, written: writtenBytes(path) }))
    .filter(({ written }) => written > 0)
  const chosen = files[files.length === 0 ? 0 : random.below(files.length)]
  if (!chosen) throw new Error(`there is nothing to damage below ${folder}`)
  const { path, written } = chosen
  const name = path.slice(folder.length + 1)
  if (kind === 'truncate') {
    const size = random.below(written)
    truncateSync(path, size)
    return `${name} cut at ${size} of ${written} bytes`
  }
  if (kind === 'remove') {
    rmSync(path)
    return `${name} removed`
  }
  const bytes = readFileSync(path)
  let at = random.below(written)
  // Most of a quiet log is zeroes already.
  while (kind === 'zero' && bytes[at] === 0) at++
  const file = openSync(path, 'r+')
  if (kind === 'flip') {
    const byte = bytes[at] ?? 0
    writeSync(file, Buffer.from([byte ^ (1 << random.below(8))]), 0, 1, at)
  } else {
    const from = at - (at % sectorBytes)
    writeSync(file, Buffer.alloc(Math.min(sectorBytes, written - from)), 0, undefined, from)
  }
  closeSync(file)
  return kind === 'flip'
    ? `a bit of byte ${at} of ${name} flipped`
    : `the sector around byte ${at} of ${name} zeroed`
}

/** What the server has moved out of its way, one text for each of its folders. */
export function setAside(folder: string): string[] {
  return readdirSync(folder)
    .filter((name) => aside.test(name))
    .map((name) => {
      const hasLog = readdirSync(join(folder, name, 'log')).length > 0
      return `${name}: the store${hasLog ? ' and the log' : ''}`
    })
}

/** Up to the last byte that is not zero: files may be allocated ahead. Frames of the segment that had the file before do not count. */
export function writtenBytes(path: string): number {
  if (statSync(path).size === 0) return 0
  const bytes = readFileSync(path)
  let end = endOfFrames(bytes)
  while (end > 0 && bytes[end - 1] === 0) end--
  return end
}

/** Where the last frame of a segment ends, also behind damage. Of any other file: its length. */
function endOfFrames(bytes: Buffer): number {
  const head = readSegmentHead(bytes)
  if (typeof head === 'string') return bytes.length
  for (let at = bytes.lastIndexOf(frameMagic); at > 0; at = bytes.lastIndexOf(frameMagic, at - 1)) {
    const frame = readFrameHead(bytes, at, head.number, head.incarnation)
    if (frame !== null) return Math.min(align(at + frameHeadBytes + frame.bodyBytes), bytes.length)
  }
  return bytes.length
}
