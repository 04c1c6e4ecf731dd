import type { Beginning } from './beginnings.ts'

/** What a connection knows of a topic to which its session is attached, or is about to be. */
export class Stream {
  /** The code with which the session was attached, or will be: that may be refused. */
  entered = Promise.resolve(200)
  /** Behind which message it begins. */
  begins = 0
  old: Beginning['old'] = null
  /** The last message that it has brought. */
  last = 0
  /** The received mark that this client has set. */
  received = 0
}
