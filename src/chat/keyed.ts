import { sometimes } from '../assert.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Command } from './command.ts'
import { replies } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import type { TopicState } from './topic-state.ts'
import type { Turn } from './turn.ts'

/**
 * Changes that a program may repeat through any node ({@link Keyed}) are remembered like publishes: each
 * is a producer with one message. So a repetition does not undo what others did since.
 */

/** What to answer if the command was carried out before. Null: it was not, or has no key. */
export function wasDone({ s, actor }: Turn, command: Command): CtrlPart | null {
  if (!('key' in command) || command.key === undefined) return null
  const { kind } = s.producers.look(actor.uid, command.key, 1)
  sometimes(kind === 'known', 'chat: a keyed change came twice')
  if (kind === 'known') return replies.doneBefore
  return kind === 'forgotten' ? replies.keyRetired : null
}

/** Remembers the command if it was carried out. Does nothing without a key. */
export function noteDone({ s, actor, env, d }: Turn, command: Command): void {
  if (!('key' in command) || command.key === undefined) return
  const [first] = d.parts
  if (first?.kind !== 'ctrl' || first.code >= 300 || !s.live) return
  noteKey(s, actor.uid, command.key, env.now)
}

export function noteKey(s: TopicState, uid: UserId, key: string, now: number): void {
  s.producers.add(uid, key, 1, Math.max(1, s.head.seq), 0, now)
}
