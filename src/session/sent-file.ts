import type { Readable } from 'node:stream'
import type { ErrorCode } from '../errors.ts'
import type { Person } from './check-secret.ts'
import type { HttpCall } from './http-route.ts'

/** A file that somebody sends who has said who they are. */
export interface SentFile {
  /** The file while it arrives. If it closes before its end, the sender has broken off. */
  readonly body: Readable
  /** As the sender says, bytes. A file that is shorter is refused. 0: not known. */
  readonly size: number
  /** The address of the sender. */
  readonly address: string
  /** What the sender says of it; may be empty. */
  readonly type: string
  /** Whether the sender has taken it back, even after its end. Missing: senders cannot. */
  readonly isCancelled?: () => boolean
  /** Charges the sender. Missing: nobody is charged. */
  readonly pays?: HttpCall['pays']
}

/** What is known of a stored file. */
export interface FileAbout {
  /** Bytes. */
  readonly size: number
  readonly type: string
  /** Another file has another one. */
  readonly etag: string
}

export interface KeptFile extends FileAbout {
  /** Names it in messages and descriptions. */
  readonly url: string
  /** It is removed at this time, ms, unless something names it before. */
  readonly expires: number
}

export interface FileContent extends FileAbout {
  /** All of it, in order. Use each chunk before you ask for the next. Throws if no node has the rest. `pays`: charges the reader. */
  chunks(pays: HttpCall['pays']): AsyncIterable<Uint8Array>
}

/** The files of the cluster, for protocols other than HTTP. */
export interface ClientFiles {
  readonly uploads: {
    takeFor(who: Pick<Person, 'uid' | 'serial'>, file: SentFile): Promise<KeptFile | ErrorCode>
  }
  readonly downloads: {
    /** `url`: as in KeptFile. */
    find(url: string): Promise<FileContent | ErrorCode>
  }
}
