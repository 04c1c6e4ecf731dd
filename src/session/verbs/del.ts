import type { Credential, DelCommand, SeqRange } from '../../chat/command.ts'
import { meTopic } from '../../ids/topic-name.ts'
import { parseUserId } from '../../ids/user-id.ts'
import type { UserId } from '../../ids/user-id.ts'
import { normalAddress } from '../addresses.ts'
import { addressOf, askerOf } from '../addressing.ts'
import type { Extra, VerbHandler } from '../dispatch.ts'
import { rangesOf } from '../get-query.ts'
import { isRefusal, malformed, refusal } from '../refusal.ts'
import type { Refusal } from '../refusal.ts'
import { credential, flag, list, range, shape, text } from '../schema.ts'
import type { CredBody, Maybe, NamedBody, RangeBody } from '../schema.ts'
import type { Session } from '../session.ts'
import { credentialOf, optional } from '../set-parts.ts'
import { deleteScheduled, scheduledWord } from './scheduled.ts'

interface DelBody extends NamedBody {
  what?: Maybe<string>
  delseq?: Maybe<RangeBody[]>
  user?: Maybe<string>
  cred?: Maybe<CredBody>
  hard?: Maybe<boolean>
}

/** Deletes messages, a topic, a member, a credential, or an account (protocol.md 5.4, 5.8). */
export const del: VerbHandler = {
  isWellFormed: shape({
    id: text,
    topic: text,
    what: text,
    delseq: list(range),
    user: text,
    cred: credential,
    hard: flag,
  }),
  run(session, body: DelBody, extra) {
    if (body.what === scheduledWord) {
      const place = addressOf(session, body, extra)
      return isRefusal(place) ? place : deleteScheduled(session, place, body, extra)
    }
    const what = wordOf(body.what ?? '')
    const user = body.user ? parseUserId(body.user) : undefined
    if (what === null || user === null)
      return malformed('what is msg, topic, sub, user or cred, and user an id as usr…')
    if (what === 'user') return deleteUser(session, body, extra, user)
    if (what === 'sub' && user === undefined) return malformed('say in user whose membership ends')
    const address = addressOf(session, body, extra)
    if (isRefusal(address)) return address
    const delseq = what === 'msg' ? seqsOf(body) : undefined
    if (delseq === null || (what === 'cred' && !body.cred))
      return malformed(
        what === 'cred'
          ? 'say in cred which one'
          : 'delseq lists ranges such as {"low": 5, "hi": 8}, without the last number',
      )
    // Without the number of a transaction, because apps would go on behind it.
    if (delseq?.length === 0) return session.reply(body.id ?? undefined, body.topic!, 200, 'ok')
    const command: DelCommand = {
      kind: 'del',
      what,
      hard: body.hard === true,
      ...optional('delseq', delseq),
      ...optional('user', user),
      ...(body.cred ? { cred: asStored(credentialOf(body.cred)) } : {}),
    }
    return session.request(address, body, command)
  },
}

/**
 * Deletes the account through the user's own topic. When that is committed, its sessions end on
 * every node.
 */
function deleteUser(
  session: Session,
  { id, hard }: DelBody,
  extra: Extra,
  user: UserId | undefined,
): Refusal | void {
  const from = askerOf(session, extra)
  if (isRefusal(from)) return from
  const uid = user ?? from.uid
  if (uid !== from.uid && from.level !== 'root') return refusal('denied')
  const command: DelCommand = { kind: 'del', what: 'user', user: uid, hard: hard === true }
  const topic = meTopic(uid)
  session.request({ from, topic, asChan: false }, { id }, command)
}

/** People write an address as they did when they added it. */
function asStored(cred: Credential): Credential {
  return normalAddress(cred.meth, cred.val ?? '') ?? cred
}

function wordOf(what: string): DelCommand['what'] | null {
  switch (what) {
    case '':
    case 'msg':
      return 'msg'
    case 'topic':
    case 'sub':
    case 'user':
    case 'cred':
      return what
    default:
      return null
  }
}

/**
 * The ranges without the number 0, which no message has: the apps for phones begin there to clear a chat. If it never had
 * a message, the range ends at 1 and is left out. They keep that one and send it along with later ones, Android as 1 to 1.
 * Null if there are no ranges, or one names no message in another way.
 */
function seqsOf(body: DelBody): SeqRange[] | null {
  const said = rangesOf(body.delseq ?? []).map((span) =>
    span.hi === undefined ? span : { ...span, low: Math.max(span.low, 1) },
  )
  const ranges = said.filter(({ low, hi }) => low !== 1 || hi !== 1)
  const isGood = ranges.every(({ low, hi = low + 1 }) => low >= 1 && hi > low)
  return said.length > 0 && isGood ? ranges : null
}
