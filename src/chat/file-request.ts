import type { UserId } from '../ids/user-id.ts'
import type { FileFacts } from './ask.ts'

/** What the cluster asks the entity of a file. */
export type FileRequest =
  /**
   * File: it is about to be sent to the nodes that store it. `uid` is empty for an upload at
   * sign-up. `holdMs`: it stays so much longer while nothing names it, also if it is there already.
   * `needsLogin`: for a manifest that is made anew, as a backup had it. Owners up to 0.4.9 ignore it.
   * → 'ok' | 'gone' (an administrator has deleted it)
   */
  | {
      readonly kind: 'file-begin'
      readonly uid: UserId | ''
      readonly holdMs?: number
      readonly needsLogin?: true
    }
  /**
   * File: a majority of the nodes that store it have it. → 'ok' | 'gone' (too late: the upload was
   * given up). `namesVoters`: instead of 'ok' the owner names who votes in the partition after the commit.
   */
  | { readonly kind: 'file-commit'; readonly file: FileFacts; readonly namesVoters?: true }
  /** File: it will not be committed. → true */
  | { readonly kind: 'file-give-up' }
  /** File: finds it. → FoundFile | 'coming' | null */
  | { readonly kind: 'file-find' }
  /**
   * File: ends it for good, whatever names it. Owners up to 0.3.8 answer null. → DeletedFile | false (there
   * is no such file; owners up to 0.3.31 also say that of one that is coming)
   */
  | { readonly kind: 'file-delete'; readonly admin: string }
  /** File: removes it if nothing has named it for so long. → true if it was removed */
  | { readonly kind: 'file-sweep'; readonly graceMs: number }

export interface DeletedFile {
  /** Who had uploaded it. Empty for an upload at sign-up. */
  readonly uid: UserId | ''
  /** False: it was deleted already. */
  readonly changed: boolean
}

export interface FileUsage {
  readonly files: number
  readonly bytes: number
}
