import type { Json } from '../chat/command.ts'
import { jsonSize } from '../chat/json-memory.ts'
import type { HistoryPart } from '../chat/outcome.ts'
import { Shares } from '../limits.ts'
import type { MemoryShare } from '../limits.ts'
import type { PageMessage } from '../wire/topic-messages.ts'

/** What a message takes beside its text, bytes. */
const messageBytes = 64
/** A value in a list of reactions, bytes. Most are the ids of users. */
const reactedBytes = 40

export function bytesOfMessages(messages: readonly PageMessage[]): number {
  let bytes = 0
  for (const [, , , head, content] of messages)
    bytes += messageBytes + (head?.length ?? 0) + content.length
  return bytes
}

export function bytesOfReactions(reactions: HistoryPart['reactions'] | Json): number {
  return jsonSize(reactions as Json | undefined).values * reactedBytes
}

/**
 * Pages of history and lists of reactions that have come before their turn have one bound on a node. A user may have as much as
 * is free, so one who does not read leaves room for the others. What finds no room is dropped, and read again in its turn.
 */
export class KeptPages {
  readonly #memory: MemoryShare
  readonly #shares = new Shares()

  constructor(memory: MemoryShare) {
    this.#memory = memory
  }

  /** Null: there is no room. Otherwise call the result once, to give the bytes back. */
  keep(payer: string, bytes: number): (() => void) | null {
    if (!this.#shares.admits(payer, this.#memory.freeBytes)) return null
    this.#shares.take(payer, bytes)
    this.#memory.add(bytes)
    return () => {
      this.#shares.leave(payer, bytes)
      this.#memory.add(-bytes)
    }
  }
}
