import type { NodeIndex } from '../ids/node-index.ts'
import type { Dropped } from '../wire/topic-messages.ts'

/** The `{sub}` requests of one session for one topic. */
interface Line {
  open: number
  /** The latest word of its node that the session is gone. */
  dropped: Dropped | undefined
}

/** What has happened while a `{sub}` waited for its outcome. */
interface Meanwhile {
  readonly dropped: Dropped | undefined
  /** The link to its node broke. That node asks again, unless it has ended: then nobody would ever say that the session is gone. */
  readonly isCutOff: boolean
}

/**
 * Sessions whose `{sub}` is being evaluated or committed. That may take longer than their node waits. The node then says that the
 * session is gone before it is attached, and ignores the answer. So its word must count once more afterwards.
 */
export class Entering {
  /** By node, session and topic. */
  readonly #lines = new Map<string, Line>()
  /** How often the link to each node broke. */
  readonly #breaks = new Map<NodeIndex, number>()

  /** Call the result once, when the request has its outcome. */
  begin(node: NodeIndex, key: string): () => Meanwhile {
    const line = this.#lines.get(key) ?? { open: 0, dropped: undefined }
    this.#lines.set(key, line)
    line.open++
    const before = line.dropped
    const breaks = this.#breaks.get(node)
    return () => {
      if (--line.open === 0) this.#lines.delete(key)
      const dropped = line.dropped === before ? undefined : line.dropped
      return { dropped, isCutOff: this.#breaks.get(node) !== breaks }
    }
  }

  nodeDown(node: NodeIndex): void {
    this.#breaks.set(node, (this.#breaks.get(node) ?? 0) + 1)
  }

  dropped(key: string, message: Dropped): void {
    const line = this.#lines.get(key)
    if (line !== undefined) line.dropped = message
  }
}
