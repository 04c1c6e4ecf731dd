import { crc32 } from 'node:zlib'
import { maxReactionLength, maxReactions } from '../chat/reactions.ts'
import { ApiRefused, isKeyRefused } from './api-calls.ts'
import type { ApiCalls } from './api-calls.ts'
import type { OldMessage } from './archive.ts'
import { emojiOf } from './emoji.ts'
import type { Guests } from './group-members.ts'
import type { ImportedPeople } from './imported-people.ts'

export interface ReactionsDeps {
  readonly calls: Pick<ApiCalls, 'call'>
  readonly people: ImportedPeople
  /** So many are in the cluster now. */
  readonly brought: (count: number) => void
  readonly leaveOut: (why: string, count: number) => void
}

/** Where a message stands in the cluster. */
export interface MessagePlace {
  /** As answers name it: `grp…`, `p2p…` or `slf…`. */
  readonly topic: string
  readonly seq: number
  readonly guests: Guests | undefined
}

interface Reaction {
  readonly user: string
  readonly reaction: string
}

/** Brings how people reacted to messages. Here everybody has one reaction to a message: their first one. */
export class ImportedReactions {
  readonly #deps: ReactionsDeps

  constructor(deps: ReactionsDeps) {
    this.#deps = deps
  }

  /** `before`: what this returned for the message in an earlier run. Then only what has changed is brought. */
  async bring(
    place: MessagePlace,
    message: OldMessage,
    before?: number,
  ): Promise<number | undefined> {
    if (message.reactions.length === 0) return undefined
    const checksum = crc32(JSON.stringify(message.reactions))
    if (checksum === before) return checksum
    const { people, brought, leaveOut } = this.#deps
    const reactions: Reaction[] = []
    for (const [from, reaction] of this.#firstOfEach(message)) {
      reactions.push({ user: (await people.bringUnlisted(from)).uid, reaction })
    }
    try {
      let refused = await this.#send(place, reactions)
      if (refused > 0 && place.guests !== undefined) {
        // A group that is full takes former members one after the other.
        refused = 0
        for (const reaction of reactions) refused += await this.#send(place, [reaction])
      }
      brought(reactions.length - refused)
      if (refused > 0) leaveOut('reactions of people who are not in the chat', refused)
    } catch (error) {
      if (!(error instanceof ApiRefused) || isKeyRefused(error)) throw error
      leaveOut(`reactions: ${error.message}`, reactions.length)
      return before // the next run tries again
    }
    return checksum
  }

  /** Returns how many were refused. */
  async #send(
    { topic, seq, guests }: MessagePlace,
    reactions: readonly Reaction[],
  ): Promise<number> {
    if (reactions.length === 0) return 0
    for (const { user } of reactions) await guests?.let(user)
    const path = `/v1/topics/${topic}/messages/${seq}/reactions`
    const { calls } = this.#deps
    return (await calls.call<{ refused: number }>('POST', path, { json: { reactions } })).refused
  }

  #firstOfEach({ reactions }: OldMessage): Map<string, string> {
    const { leaveOut } = this.#deps
    const first = new Map<string, string>()
    for (const { from, name } of reactions) {
      const shown = emojiOf(name) ?? `:${name}:`
      if (from === undefined) leaveOut('reactions of people whom the archive does not name', 1)
      else if (first.has(from)) leaveOut('further reactions of somebody to the same message', 1)
      else if (shown.length > maxReactionLength) leaveOut('reactions with a long name', 1)
      else if (first.size === maxReactions)
        leaveOut(`reactions above ${maxReactions} to a message`, 1)
      else first.set(from, shown)
    }
    return first
  }
}
