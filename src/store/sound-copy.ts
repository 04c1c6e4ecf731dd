import {
  copyFile,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { GroupId } from '../ids/group-id.ts'
import { StoreDamaged } from './damage.ts'
import { storeFolder } from './folders.ts'
import { mergedTables, readMerged } from './kept-tables.ts'
import { damagedTable, emptyDamagedBlocks, finishedTables, spoiledByMerge } from './table-file.ts'
import type { KeyBounds } from './table-file.ts'

/** A store without the blocks whose checksums are wrong. The rows of all groups but `damaged` are as they were written. */
export interface SoundCopy {
  /** It lies there as in the data folder of a node. */
  readonly data: string
  /** What is wrong with the first damaged table. */
  readonly fault: string
  /** Groups that may have had rows in those blocks. Older or wrong rows may show in their place. */
  readonly damaged: readonly GroupId[]
  /** Removes the copy. */
  close(): Promise<void>
}

/** Keys from this prefix on are notes about any group, such as that only half of its rows are there. */
const notesPrefix = 0xfff0
/** What an opening reads besides the tables. */
const otherFiles = /^(CURRENT|LIFE|MANIFEST-\d+|\d+\.log)$/

/**
 * Verifies the tables of the store in the folder `data`. Null: all are sound. Otherwise LevelDB must never open that store: it may merge
 * tables, and would give wrong bytes a new checksum. Throws StoreDamaged if the damage may concern any group.
 */
export async function soundCopyOf(data: string): Promise<SoundCopy | null> {
  const fault = await damagedTable(storeFolder(data))
  if (fault === null) return null
  const copy = await mkdtemp(join(tmpdir(), 'flotilla-sound-'))
  const close = (): Promise<void> => rm(copy, { recursive: true })
  try {
    const damaged = await copySound(resolve(storeFolder(data)), storeFolder(copy))
    if (damaged === null) throw new StoreDamaged(fault)
    return { data: copy, fault, damaged, close }
  } catch (error) {
    await close()
    throw error
  }
}

/** Sound tables are only linked: LevelDB never changes one. Resolves with the damaged groups. Null: any may be. */
async function copySound(from: string, to: string): Promise<GroupId[] | null> {
  await mkdir(to)
  const spoiled: KeyBounds[] = []
  for (const name of await readdir(from)) {
    if (otherFiles.test(name)) await copyFile(join(from, name), join(to, name))
  }
  for (const name of await finishedTables(from)) {
    const [source, target] = [join(from, name), join(to, name)]
    const table = await readFile(source)
    const holes = emptyDamagedBlocks(table)
    if (holes === null) return null
    spoiled.push(...holes)
    await (holes.length === 0 ? symlink(source, target) : writeFile(target, table))
  }
  for (const name of await mergedTables(from)) {
    const table = await readMerged(join(from, name))
    const wrong = table === null ? [] : spoiledByMerge(table)
    if (wrong === null) return null
    spoiled.push(...wrong)
  }
  return groupsWithin(spoiled)
}

/** Null: notes about any group may be among them. */
function groupsWithin(spoiled: readonly KeyBounds[]): GroupId[] | null {
  const groups = new Set<GroupId>()
  for (const { first, last } of spoiled) {
    if (groupOf(last) >= notesPrefix) return null
    for (let id = groupOf(first); id <= groupOf(last); id++) groups.add(id)
  }
  return [...groups]
}

/** The index of a table shortens its keys, even to one byte. */
function groupOf(key: Uint8Array): GroupId {
  return ((key[0] ?? 0) << 8) | (key[1] ?? 0)
}
