import type { Json } from './command.ts'

/** Typing, recording audio or video, and from 0.26 on uploading a file, a picture or a video. */
const typingWords = ['kp', 'kpa', 'kpv', 'kpu', 'kpui', 'kpuv'] as const
/** What a `{note}` may say (protocol.md 7.1). */
export const noteWords = [...typingWords, 'recv', 'read', 'data', 'call'] as const

export interface NoteCommand {
  readonly kind: 'note'
  readonly what: (typeof noteWords)[number]
  readonly seq: number
  readonly event?: string
  readonly payload?: Json
}

export function isTyping(what: string): boolean {
  return (typingWords as readonly string[]).includes(what)
}

/** True for the signals that lead to a message about the call. */
export function mayChangeCall({ what, event }: NoteCommand): boolean {
  return what === 'call' && (event === 'accept' || event === 'hang-up')
}
