import type { UserId } from '../ids/user-id.ts'
import { J, R } from './access-mode.ts'
import type { EntityResult, Env } from './entity.ts'
import type { TopicEvent } from './event.ts'
import { clearMark } from './json-merge.ts'
import { maxReactionLength } from './reactions.ts'
import { respond } from './replies.ts'
import type { TopicState } from './topic-state.ts'
import { pres } from './turn.ts'

export interface ImportedReaction {
  readonly uid: UserId
  readonly val: string
}

export interface ReactionsRequest {
  /**
   * Conversation: how members reacted to a message in another system. → number: of reactions that were not taken |
   * false: there is no such message
   */
  readonly kind: 'import-reactions'
  readonly seq: number
  readonly reactions: readonly ImportedReaction[]
}

/**
 * Whoever has reacted to the message keeps that reaction, so the same request may come again, and none undoes what people did
 * here. They may have reacted with anything: what is allowed counts for those who choose now.
 */
export function importReactions(
  s: TopicState,
  { seq, reactions }: Omit<ReactionsRequest, 'kind'>,
  env: Env,
): EntityResult {
  const isThere = s.live && seq >= 1 && seq <= s.head.seq
  if (!isThere || s.goneFor('', seq, seq + 1, env).length > 0) return respond(false)
  const known = s.rare.reactions.users(seq)
  const events: TopicEvent[] = []
  let refused = 0
  for (const { uid, val } of reactions) {
    if (known.has(uid)) continue
    const isFit = val !== '' && val !== clearMark && val.length <= maxReactionLength
    // Somebody who had left is there only to write, and must not read.
    const isMember = ((s.members.subscribed(uid)?.mode ?? 0) & J) !== 0
    if (!isFit || !isMember || !s.rare.reactions.set(seq, uid, val, s.times.gaps)) {
      refused++
      continue
    }
    known.add(uid)
    const act = s.description.channel ? {} : { act: uid }
    events.push(
      pres('attached', 'react', { seq, id2: s.rare.reactions.last, val, ...act, needs: R }),
    )
  }
  return { response: refused, events, outbox: [] }
}
