import type { FileId } from '../ids/file-id.ts'
import type { UserId } from '../ids/user-id.ts'

/** The id of the backup that shows this moment, ms since 1970. Ids sort by time. */
export function backupId(at: number): string {
  return new Date(at).toISOString().replaceAll(':', '-')
}

/** The moment that a backup shows, ms since 1970. */
export function backupTime(id: string): number {
  return Date.parse(id.replace(/T(\d\d)-(\d\d)-/, 'T$1:$2:'))
}

/** Clocks of machines may differ by so much, ms. */
const maxAheadMs = 3_600_000

/** True if a backup of this moment cannot have been taken yet: its clock was wrong, or this one is. */
export function isInFuture(at: number, now: number): boolean {
  return at - now > maxAheadMs
}

/** Which of these backups are dated in the future, and the cure. Empty: none. */
export function futureText(ids: readonly string[], now: number): string {
  const future = ids.filter((id) => isInFuture(backupTime(id), now))
  if (future.length === 0) return ''
  return `backups are dated in the future: ${future.join(', ')}. If the clock is right now, remove them from the folder "backups" once there is a good one`
}

/** Everything about one backup. */
export interface BackupManifest {
  readonly format: number
  /** When it was begun, as UTC time with dashes. */
  readonly id: string
  /** The moment that it shows, wall time, ms. */
  readonly at: number
  readonly tookMs: number
  /** How long messages were held back for it, ms. */
  readonly heldMs: number
  /** Of the program that made it. */
  readonly version: string
  /** Missing: the program was too old to say it. */
  readonly cluster?: ClusterName
  /** Of the secret that counted. 1: it was never changed. Missing: the program was too old to say it. */
  readonly secretVersion?: number
  readonly counts: Counts
  /** The chunks of each partition, in the order of their rows. The first partition is 1. */
  readonly partitions: readonly (readonly string[])[]
  readonly files: readonly StoredFile[]
  /** Each of `files` was found to have its hash. Missing: the program was too old to look. */
  readonly areFilesChecked?: true
  /** Files that it lacks, because no node could give them. Up to 0.3.4 also those that the cluster had removed since the cut. */
  readonly missingFiles: readonly FileId[]
  /** Files that were deleted, and only waited for their removal. Missing: none, or the program was too old to say it. */
  readonly deletedFiles?: readonly FileId[]
  /** Topics, users and files with a row that cannot be parsed; the first 100. Their rows are in it as they were. Missing: none is known. */
  readonly unreadable?: readonly string[]
  /** Users who have asked to be forgotten. Nothing of theirs is in it. Missing: there are none. */
  readonly erased?: readonly UserId[]
  /** It was made of what a lost cluster had left, so its partitions may be of different moments. Missing: false. */
  readonly isRescued?: boolean
  /** Rows may be wrong: the store that they come from had gone on with this damage. Missing: none was known, or the program was too old. */
  readonly damage?: string
}

export interface ClusterName {
  readonly id: string
  readonly name: string
  /** The incarnation of one of its members. Missing: the node was too old to say it. */
  readonly disk?: string
  /** Those of all members that it has ever had. Missing: the node was too old to say them. */
  readonly disks?: readonly string[]
}

export interface Counts {
  users: number
  topics: number
  messages: number
  /** Bytes of rows and files before they are compressed. */
  bytes: number
  /** Bytes that this backup added to the storage. */
  addedBytes: number
}

export interface StoredFile {
  readonly id: FileId
  readonly size: number
  readonly type: string
  /** SHA-256 of the content, hexadecimal. */
  readonly hash: string
  readonly chunks: readonly string[]
  /** Who has uploaded it. Empty: it was at sign-up. Missing: the program was too old to say it. */
  readonly uid?: string
  /** When it was uploaded, ms. Missing: the program was too old to say it. */
  readonly at?: number
  /** The descriptions that showed it had not made it public. Missing: it is not so, or the program was too old to say it. */
  readonly needsLogin?: true | undefined
}
