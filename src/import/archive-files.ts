import { statSync } from 'node:fs'
import { open, readdir } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { TextDecoder } from 'node:util'
import { crc32 } from 'node:zlib'
import type { Entry, ZipFile } from 'yauzl'
import yauzl from 'yauzl'
import { encodingOf } from '../config/edited-file.ts'
import { asError, isOutOfDescriptors } from '../errors.ts'
import { ArchiveUnusable } from './archive.ts'
import { ZipReader } from './zip-reader.ts'

/** The files of an export, which is a zip or a folder with its content. */
export interface ArchiveFiles {
  /** Paths with `/`. In a zip it also stands for each backslash. Their letters are composed (NFC), which macOS undoes. */
  readonly names: readonly string[]
  open(name: string): Promise<Readable>
  /** Bytes, as they are read. */
  sizeOf(name: string): number
  close(): void
}

/** Throws ArchiveUnusable. */
export async function openArchive(path: string): Promise<ArchiveFiles> {
  try {
    return statSync(path).isDirectory() ? await folder(path) : await zip(path)
  } catch (error) {
    if (error instanceof ArchiveUnusable) throw error
    const says = asError(error).message
    const cure = path.endsWith('.jsonl')
      ? '. Put it into a folder of its own, with its attachments in data/, and name that folder'
      : ''
    throw new ArchiveUnusable(
      `${path} is neither a folder nor a zip that can be read: ${says}${cure}`,
    )
  }
}

/** Throws ArchiveUnusable if the file is not JSON. */
export async function readJson(files: ArchiveFiles, name: string): Promise<unknown> {
  const written = await text(textIn(files, name))
  try {
    return JSON.parse(written)
  } catch (error) {
    throw new ArchiveUnusable(`${name} is not JSON: ${(error as Error).message}`)
  }
}

/** The lines of a file of any size. Throws ArchiveUnusable. */
export async function* linesIn(files: ArchiveFiles, name: string): AsyncIterable<string> {
  let begun = ''
  for await (const part of textIn(files, name)) {
    const lines = part.split('\n')
    lines[0] = begun + lines[0]
    begun = lines.pop() ?? ''
    yield* lines
  }
  yield begun
}

/** People correct exports, and their editors save them as they save cluster files. */
async function* textIn(files: ArchiveFiles, name: string): AsyncIterable<string> {
  let decoder: TextDecoder | undefined
  const decoded = (bytes?: Buffer): string => {
    decoder ??= new TextDecoder(encodingOf(bytes ?? empty), { fatal: true })
    try {
      return decoder.decode(bytes, { stream: bytes !== undefined })
    } catch {
      throw new ArchiveUnusable(
        `${name} has a letter that is not UTF-8: save the file again, with the encoding UTF-8`,
      )
    }
  }
  for await (const bytes of await files.open(name)) yield decoded(bytes as Buffer)
  yield decoded()
}

async function folder(path: string): Promise<ArchiveFiles> {
  const found = await readdir(path, { recursive: true, withFileTypes: true })
  // What is behind a link would count as missing. To follow it could bring any file of this machine into a chat.
  const link = found.find((entry) => entry.isSymbolicLink())
  if (link !== undefined) {
    throw new ArchiveUnusable(
      `${join(link.parentPath, link.name)} is a symbolic link, and the import follows none. Put what it leads to in its place, or remove it`,
    )
  }
  const places = new Map<string, string>()
  for (const { parentPath, name } of found.filter((entry) => entry.isFile())) {
    const place = join(parentPath, name)
    places.set(relative(path, place).split(sep).join('/').normalize(), place)
  }
  const placeOf = (name: string): string => places.get(name) ?? join(path, name)
  return {
    names: namesIn(places),
    open: (name) => openInFolder(placeOf(name)),
    sizeOf: (name) => statSync(placeOf(name)).size,
    close: () => undefined,
  }
}

/** Throws ArchiveUnusable. With the code of the system's error, `ApiCalls` would take it for that of a node, and try for minutes. */
async function openInFolder(place: string): Promise<Readable> {
  try {
    return (await open(place)).createReadStream()
  } catch (error) {
    if (isOutOfDescriptors(error)) throw error // that passes
    throw new ArchiveUnusable(
      `${place} cannot be read: ${asError(error).message}. Let this user read it, and try again`,
    )
  }
}

/** Without what macOS notes of folders, and of a file as `._NAME`: beside it, or below `__MACOSX/` in a zip. */
function namesIn(found: ReadonlyMap<string, unknown>): string[] {
  return [...found.keys()].filter((name) => {
    if (/(^|\/)(__MACOSX\/|\.DS_Store$)/.test(name)) return false
    const about = name.replace(/(?<=^|\/)\._(?=[^/]+$)/, '')
    return about === name || !found.has(about)
  })
}

const empty = Buffer.alloc(0)
/** What an entry says of itself, and nobody asks for any more. There may be a million of them. */
const unneeded = {
  fileName: '',
  fileNameRaw: empty,
  fileComment: '',
  fileCommentRaw: empty,
  extraFields: [],
  extraFieldRaw: empty,
}

/** A flag of an entry: its name is in UTF-8. */
const isUtf8 = 0x800

async function zip(path: string): Promise<ArchiveFiles> {
  const file = await open(path)
  const { size } = await file.stat()
  const reader = new ZipReader(file)
  const opened = await new Promise<ZipFile>((resolve, reject) => {
    // yauzl would refuse the whole zip for a file named `..\a`. Nothing is unpacked, so no name does harm.
    const options = { lazyEntries: true, autoClose: false, decodeStrings: false }
    yauzl.fromRandomAccessReader(reader, size, options, (error, found) => {
      if (error === null) return resolve(found)
      file.close().then(() => reject(error), reject)
    })
  })
  const entries = new Map<string, Entry>()
  await new Promise<void>((resolve, reject) => {
    opened.on('entry', (entry: Entry) => {
      // Slack writes names in UTF-8, and does not say so.
      const { generalPurposeBitFlag: flags, fileNameRaw, extraFields } = entry
      const name = yauzl.getFileNameLowLevel(flags | isUtf8, fileNameRaw, extraFields, false)
      if (!name.endsWith('/')) entries.set(name.normalize(), Object.assign(entry, unneeded))
      opened.readEntry()
    })
    opened.once('end', resolve).once('error', (error: Error) => {
      file.close().then(() => reject(error), reject)
    })
    opened.readEntry()
  })
  return {
    names: namesIn(entries),
    async open(name) {
      const entry = entries.get(name)
      if (entry === undefined) throw new Error(`${path} has no ${name}`)
      return Readable.from(checkedBytes(opened, entry, name), { objectMode: false })
    },
    sizeOf: (name) => entries.get(name)?.uncompressedSize ?? 0,
    close: () => opened.close(),
  }
}

/** Throws ArchiveUnusable. A wrong checksum shows only behind the last bytes; yauzl does not look at it. */
async function* checkedBytes(from: ZipFile, entry: Entry, name: string): AsyncIterable<Buffer> {
  const unreadable = (why: string): ArchiveUnusable =>
    new ArchiveUnusable(
      `${name} cannot be read from the zip: ${why}. Download or copy the zip again. If other tools can unpack it, name the folder`,
    )
  let sum = 0
  try {
    const stream = await new Promise<Readable>((resolve, reject) => {
      from.openReadStream(entry, (error, it) => (error === null ? resolve(it) : reject(error)))
    })
    for await (const bytes of stream as AsyncIterable<Buffer>) {
      sum = crc32(bytes, sum)
      yield bytes
    }
  } catch (error) {
    throw unreadable(asError(error).message)
  }
  if (sum !== entry.crc32) throw unreadable('its checksum is wrong')
}
