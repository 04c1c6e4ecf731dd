import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { PubCommand } from '../../chat/command.ts'
import { isProducerId } from '../../chat/producers.ts'
import { loginBehind } from '../../edge/addressee.ts'
import { maxListBytes, scheduledText } from '../../edge/scheduled.ts'
import { ServerMessage } from '../../edge/server-message.ts'
import { timeText } from '../../edge/times.ts'
import { Unanswered } from '../../edge/topics.ts'
import { work } from '../../edge/work-debts.ts'
import { clientTopicName, kindOf } from '../../ids/topic-name.ts'
import type { Address } from '../addressing.ts'
import { forRequest } from '../deadline.ts'
import { timeOf } from '../get-query.ts'
import { malformed, refusal } from '../refusal.ts'
import type { Refusal } from '../refusal.ts'
import type { ExtraBody, NamedBody } from '../schema.ts'
import type { Session } from '../session.ts'

/** Messages that are sent later (docs/protocol-extensions.md). */

/** What `{get}` and `{del}` call them. Earlier versions refuse both. */
export const scheduledWord = 'scheduled'

const keyDigits = 16

/**
 * What a `{pub}` with `extra.time` adds to its command. `producer` stands for this message alone. It comes without `n`, so a
 * node of an earlier version refuses the message, and does not send it at once.
 */
export function scheduling(
  { time, producer, n }: ExtraBody,
  { from: { uid }, topic }: Address,
  hash: number,
  nowMs: number,
): Pick<PubCommand, 'sendAt' | 'idempotencyKey'> | Refusal {
  if (['me', 'fnd', 'sys'].includes(kindOf(topic)))
    return malformed('messages wait only in chats, groups and slf, not in me, fnd or sys')
  const sendAt = timeOf(time)
  const id = producer ?? ''
  if (typeof sendAt !== 'number') return malformed('extra.time looks like 2026-12-01T09:00:00Z')
  if (n || !isProducerId(id, nowMs)) {
    return malformed(
      'a message that is sent later has extra.producer, an id of its own (docs/protocol-extensions.md), and no extra.n',
    )
  }
  const key = createHash('sha256').update(`${uid} ${id}`).digest('hex').slice(0, keyDigits)
  return { sendAt, idempotencyKey: { key, request: crc32(String(sendAt), hash) } }
}

/** Lists what the user has scheduled in a topic, or on `me` in all of theirs. */
export async function listScheduled(
  session: Session,
  { from: { uid }, topic }: Address,
  { id, topic: said }: NamedBody,
): Promise<Refusal | void> {
  const { topics, clock, scheduledLists } = session.deps
  if (!topics.isSure(session.sid)) return refusal('no-owner')
  const inTime = forRequest(session.deps).topics
  const terms = {
    maxBytes: () => maxListBytes,
    sentBy: loginBehind(session),
    onRead: (bytes: number) => topics.debts.charge(uid, work.question + bytes * work.byteOut),
  }
  const found = await (kindOf(topic) === 'me'
    ? scheduledLists.inAll(inTime, uid, terms)
    : scheduledLists.inTopic(inTime, uid, topic, terms))
  if (found instanceof Unanswered) return refusal(found.why)
  const list = found.messages.map((it) => scheduledText(it, clientTopicName(it.topic, uid)))
  const about = JSON.stringify({ id: id ?? undefined, topic: said, code: 200, text: 'ok' })
  const more = found.isCut ? ',"more":true' : ''
  const params = `{"what":"${scheduledWord}","scheduled":[${list.join(',')}]${more}}`
  const ts = timeText(clock.now())
  session.deliver(
    new ServerMessage(`{"ctrl":${about.slice(0, -1)},"params":${params},"ts":"${ts}"}}`),
  )
}

/** Deletes one of them: `extra.scheduled` is its id. */
export async function deleteScheduled(
  session: Session,
  { from: { uid }, topic }: Address,
  { id, topic: said }: NamedBody,
  extra: ExtraBody | undefined,
): Promise<Refusal | void> {
  const which = extra?.scheduled ?? ''
  if (which === '') return malformed('say in extra.scheduled which message, by its id')
  if (!session.deps.topics.isSure(session.sid)) return refusal('no-owner')
  const { topics } = forRequest(session.deps)
  const by = { sentBy: loginBehind(session), ...(uid !== session.uid && { admin: session.uid }) }
  const answer = await topics.order(topic, { kind: 'unschedule', uid, id: which, ...by })
  if (answer instanceof Unanswered) return refusal(answer.why)
  if (answer !== true) return refusal(answer ? 'denied' : 'not-found')
  session.reply(id ?? undefined, said ?? undefined, 200, 'ok')
}
