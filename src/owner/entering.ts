import type { Dropped } from '../wire/topic-messages.ts'

/** The `{sub}` requests of one session for one topic. */
interface Line {
  open: number
  /** The latest word of its node that the session is gone. */
  dropped: Dropped | undefined
}

/**
 * Sessions whose `{sub}` is being evaluated or committed. That may take longer than their node waits. The node then says that the
 * session is gone before it is attached, and ignores the answer. So its word must count once more afterwards.
 */
export class Entering {
  /** By node, session and topic. */
  readonly #lines = new Map<string, Line>()

  /** Call the result once, when the request has its outcome. It returns what the node has said since the request came. */
  begin(key: string): () => Dropped | undefined {
    const line = this.#lines.get(key) ?? { open: 0, dropped: undefined }
    this.#lines.set(key, line)
    line.open++
    const before = line.dropped
    return () => {
      if (--line.open === 0) this.#lines.delete(key)
      return line.dropped === before ? undefined : line.dropped
    }
  }

  dropped(key: string, message: Dropped): void {
    const line = this.#lines.get(key)
    if (line !== undefined) line.dropped = message
  }
}
