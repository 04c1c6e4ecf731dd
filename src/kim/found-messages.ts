import type { DataObject } from '../session/client-protocol.ts'

/** Messages of one chat that are looked at for an index, the newest first. Above: older ones are left out. */
export const maxOfChat = 2_000
/** Messages of all chats in an index. Above: the chats that have most lose their oldest ones. */
export const maxFound = 20_000

/** What an index says of a message. Contents are fetched later. */
export interface FoundMessage extends Pick<DataObject, 'topic' | 'seq' | 'ts'> {
  readonly id: bigint
  /** Undefined in channels, which do not say who writes. */
  readonly from: string | undefined
}

/** Collects an index. Anybody may add the user to groups and fill them, so no chat may take the place of a quieter one (P10). */
export class FoundMessages {
  /** The newest message of each chat, the second newest of each, and so on. */
  readonly #ranks: FoundMessage[][] = []
  #count = 0

  /** How many messages of a chat are worth reading. */
  get room(): number {
    return this.#count < maxFound ? maxOfChat : this.#ranks.length
  }

  /** Messages of one chat, the newest first, behind so many `newer` ones of it. Together they fit into {@link room}. */
  add(messages: readonly FoundMessage[], newer: number): void {
    for (const [n, message] of messages.entries()) (this.#ranks[newer + n] ??= []).push(message)
    for (this.#count += messages.length; this.#count > maxFound; this.#count--) {
      const oldest = this.#ranks.at(-1) as FoundMessage[]
      oldest.pop()
      if (oldest.length === 0) this.#ranks.pop()
    }
  }

  /** In the order of their numbers. */
  all(): FoundMessage[] {
    return this.#ranks.flat().sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0))
  }
}
