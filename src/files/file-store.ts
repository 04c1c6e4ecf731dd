import type { FileFacts } from '../chat/ask.ts'
import type { ErrorCode } from '../errors.ts'
import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { FileAbout } from '../session/sent-file.ts'
import { CopyReader } from './copy-reader.ts'
import type { CopyWriter } from './copy-writer.ts'
import type { EarlyCopies } from './early-copies.ts'

/** This file in the data folder says what keeps the files of the cluster: `nodes` or `bucket`. */
export const keeperFile = 'files-kept-by'

/** A complete upload, as a copy on this node's disk. */
export interface Upload {
  readonly path: string
  readonly reader: CopyReader
  readonly type: string
  /** Who has uploaded it. Missing: nobody who is logged in. */
  readonly by?: string | undefined
  /** What `begin` returned, if the content was written there, too. */
  readonly early?: EarlyCopies | null
  /** Who shall have it, instead of the keepers. */
  readonly nodes?: readonly NodeIndex[] | undefined
}

/** What clients learn of a file. */
export function aboutFile({ size, type, hash }: FileFacts): FileAbout {
  return { size, type, etag: hash.slice(0, 32) }
}

/** No node that can be reached has these bytes. */
export class FileUnavailable extends Error {
  override readonly name = 'FileUnavailable'
}

/**
 * Stores the bytes of files. The manifests are entities of the cluster, wherever the bytes are. A
 * manifest exists before the first byte is stored, and as long as anybody may read the bytes.
 */
export interface FileStore {
  /** What clients are told if `keep` or `read` fails. */
  readonly failure: ErrorCode
  /**
   * Begins to store a file that is still arriving. Null: `keep` will do it all. Whoever calls this
   * aborts the result in the end.
   */
  begin(file: FileId): EarlyCopies | null
  /**
   * Stores the content of an upload, and closes its reader afterwards. Returns true if the file is
   * as durable as messages are. The upload's path may be gone then.
   */
  keep(file: FileId, upload: Upload): Promise<boolean>
  /** The nodes to which `keep` would give the file now. */
  keepersOf(file: FileId): readonly NodeIndex[]
  /** True if the file outlasts the loss of all nodes but a majority of these. */
  isKeptBy(file: FileId, nodes: readonly NodeIndex[]): Promise<boolean>
  /**
   * Yields content [from, to), in order. Use each chunk before you ask for the next, which may take its memory.
   * Throws {@link FileUnavailable}, perhaps in the middle.
   */
  read(file: FileId, facts: FileFacts, from: number, to: number): AsyncIterable<Uint8Array>
  /**
   * Makes what is stored match the manifests of a partition. `known`: the manifests that this node
   * has. `isOwner`: this node leads the partition, and does what only one node must do. `ended`: files whose manifests
   * have just been removed, and all that were ever taken down.
   */
  tend(
    partition: GroupId,
    known: ReadonlyMap<FileId, FileFacts>,
    isOwner: boolean,
    ended: readonly FileId[],
  ): Promise<void>
  /** Sets the gauge of what is missing. A partition that has left this node is not tended again, and must not count any more. */
  countMissing(): void
  /** Partitions that are placed elsewhere, while copies of their files are still here. */
  readonly left: readonly GroupId[]
  /** What keeps files from being stored, and what helps; empty: nothing that is known. */
  readonly problem: string
  /** `tend` could not do all that is due. */
  readonly isBehind: boolean
}

/** Ends the copy, and gives it to the store. False: it has another hash, or too few have it. The caller aborts the writer afterwards. */
export async function keepWritten(
  store: Pick<FileStore, 'keep'>,
  file: FileId,
  writer: CopyWriter,
  { hash, type }: Pick<FileFacts, 'hash' | 'type'>,
  nodes?: readonly NodeIndex[],
): Promise<boolean> {
  const foot = await writer.finish()
  const reader = foot.hash === hash ? await CopyReader.open(writer.path) : null
  return reader !== null && store.keep(file, { path: writer.path, reader, type, nodes })
}
