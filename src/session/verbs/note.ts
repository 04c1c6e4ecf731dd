import type { Json } from '../../chat/command.ts'
import type { NoteCommand } from '../../chat/note-command.ts'
import { isTyping, noteWords } from '../../chat/note-command.ts'
import { addressOf } from '../addressing.ts'
import type { VerbHandler } from '../dispatch.ts'
import { isRefusal, refusal } from '../refusal.ts'
import { shape, text, whole } from '../schema.ts'
import type { Maybe } from '../schema.ts'
import { optional } from '../set-parts.ts'

interface NoteBody {
  topic?: Maybe<string>
  what?: Maybe<string>
  seq?: Maybe<number>
  event?: Maybe<string>
  payload?: Json
}

/** Typing, read and received marks, call signals (protocol.md 7.1). */
export const note: VerbHandler = {
  isWellFormed: shape({ topic: text, what: text, seq: whole, unread: whole, event: text }),
  run(session, body: NoteBody, extra) {
    const address = addressOf(session, body, extra)
    if (isRefusal(address)) return address
    const command = commandOf(body)
    return command === null ? refusal('malformed') : session.request(address, body, command)
  },
}

function commandOf(body: NoteBody): NoteCommand | null {
  const what = noteWords.find((word) => word === body.what)
  const seq = body.seq ?? 0
  if (what === undefined || !isGoodSeq(what, seq)) return null
  if (what === 'data' && (body.payload === undefined || body.payload === null)) return null
  const command = { kind: 'note', what, seq } as const
  if (body.event === undefined && body.payload === undefined) return command
  return { ...command, ...optional('event', body.event), ...optional('payload', body.payload) }
}

/** Typing has no seq. Marks and calls must have one. */
function isGoodSeq(what: NoteCommand['what'], seq: number): boolean {
  if (!Number.isSafeInteger(seq) || seq < 0) return false
  return what === 'data' || isTyping(what) === (seq === 0)
}
